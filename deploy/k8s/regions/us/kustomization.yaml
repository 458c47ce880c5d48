# The region us. It has its own namespace, so regions can share a Kubernetes cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: likewise-us
resources: [namespace.yaml, ../../base]
configMapGenerator:
  - {name: likewise, behavior: merge, literals: [LIKEWISE_REGION=us]}
  - {name: cockroachdb, behavior: merge, literals: [REGION=us]}
components: [../../common]
