# One relay beside the nodes of the region eu. It delivers the changes of all regions.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: likewise-eu
resources: [statefulset.yaml]
components: [../common]
