# On CockroachDB, apply this folder too, in the namespace of each region.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [podmonitor.yaml]
labels:
  - pairs: {app.kubernetes.io/part-of: likewise}
