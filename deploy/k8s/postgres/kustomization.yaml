# One region on your existing PostgreSQL. The secret "likewise" holds the database's URL.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: likewise-eu
resources: [namespace.yaml, ../base, migrate.yaml]
components: [../common]
configMapGenerator:
  - {name: likewise, behavior: merge, literals: [LIKEWISE_REGION=eu]}
