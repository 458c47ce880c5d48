# The three Likewise nodes of one region, without a database. Do not apply this base directly.
# Apply ../postgres, or an overlay in ../regions.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [service.yaml, statefulset.yaml, budget.yaml, certificate.yaml, networkpolicy.yaml]
labels:
  - pairs: {app.kubernetes.io/name: likewise}
    includeSelectors: true
configMapGenerator:
  - name: likewise
    envs: [likewise.env]
