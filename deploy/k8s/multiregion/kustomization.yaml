# Connects the Likewise nodes of the regions eu, us and ap.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [networkpolicy.yaml]
configMapGenerator:
  - {name: likewise, behavior: merge, envs: [likewise.env]}
