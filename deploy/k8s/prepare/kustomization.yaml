# Two jobs that initialize the CockroachDB cluster and create Likewise's schema. They run
# in the namespace of the region eu, and it is safe to run them again.
# They are not part of that region's overlay, because a Job's template is immutable.
# Delete the jobs before you apply a new version.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: likewise-eu
resources: [certificate.yaml, jobs.yaml]
configMapGenerator:
  - name: prepare
    files: [cockroach-init.sh]
components: [../common]
