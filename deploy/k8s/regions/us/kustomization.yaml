# The region us on CockroachDB. It has its own namespace, so regions can share a Kubernetes cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: likewise-us
resources: [namespace.yaml, ../../base]
components: [../../multiregion, ../../cockroachdb, ../../common]
configMapGenerator:
  - {name: likewise, behavior: merge, literals: [LIKEWISE_REGION=us]}
  - {name: cockroachdb-region, literals: [REGION=us]}
