apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: cockroachdb
spec:
  selector: {matchLabels: {app.kubernetes.io/name: cockroachdb}}
  podMetricsEndpoints:
    - port: http
      scheme: https
      path: /_status/vars
      tlsConfig:
        ca: {secret: {name: cockroachdb-node, key: ca.crt}}
        serverName: cockroachdb-public # Prometheus connects by IP address, which the certificate does not list
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], targetLabel: job}
        - {sourceLabels: [__meta_kubernetes_namespace], regex: likewise-(.+), targetLabel: region}
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
