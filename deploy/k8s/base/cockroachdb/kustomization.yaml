apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [service.yaml, statefulset.yaml, budget.yaml]
labels:
  - pairs: {app.kubernetes.io/name: cockroachdb}
    includeSelectors: true
configMapGenerator:
  - name: cockroachdb
    literals: [REGION=none] # each region's overlay sets the value
