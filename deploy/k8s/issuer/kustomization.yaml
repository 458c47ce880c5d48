# The issuer that signs the regions' certificates. It has no namespace. Apply it once to
# each Kubernetes cluster, before you apply a region.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [issuer.yaml]
labels:
  - pairs: {app.kubernetes.io/part-of: likewise}
