# The alerts and the dashboard need the labels job="likewise" and region.
# The region label comes from the namespace: likewise-eu gives region="eu".
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: likewise
spec:
  selector: {matchLabels: {app.kubernetes.io/name: likewise}}
  podMetricsEndpoints:
    - port: ops
      interval: 15s
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], targetLabel: job}
        - {sourceLabels: [__meta_kubernetes_namespace], regex: likewise-(.+), targetLabel: region}
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: likewise-relay
spec:
  selector: {matchLabels: {app.kubernetes.io/name: likewise-relay}}
  jobLabel: app.kubernetes.io/name
  podMetricsEndpoints:
    - port: metrics
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
