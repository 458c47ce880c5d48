# Adds three CockroachDB nodes to a region, and connects the region's Likewise nodes to them.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [nodes, certificates.yaml]
patches:
  - path: likewise.yaml
configMapGenerator:
  - {name: likewise, behavior: merge, envs: [likewise.env]}
