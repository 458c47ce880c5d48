# One region: three CockroachDB nodes and three Likewise nodes. Do not apply this base
# directly. Apply an overlay in ../regions.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - certificates.yaml
  - cockroachdb
  - likewise
