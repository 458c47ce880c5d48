# Scrape configuration for the Prometheus operator. Apply it in the namespace of each
# region. Without the operator, use scrape.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [podmonitor.yaml]
labels:
  - pairs: {app.kubernetes.io/part-of: likewise}
