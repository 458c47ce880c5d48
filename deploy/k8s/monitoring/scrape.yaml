# Scrape configuration for Prometheus without the operator. Add this file to scrape_config_files.
# Prometheus' service account needs the right to list and watch pods in the namespaces below.
# The alerts and the dashboard need the labels job="likewise" and region.
# The region label comes from the namespace: likewise-eu gives region="eu".
scrape_configs:
  - job_name: likewise
    scrape_interval: 15s
    kubernetes_sd_configs:
      - {role: pod, namespaces: {names: [likewise-eu, likewise-us, likewise-ap]}}
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name, __meta_kubernetes_pod_container_port_name]
        regex: likewise;ops|likewise-relay;metrics
        action: keep
      - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], target_label: job}
      - {source_labels: [__meta_kubernetes_namespace], regex: likewise-(.+), target_label: region}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}

  # Remove this job on PostgreSQL.
  - job_name: cockroachdb
    scheme: https
    metrics_path: /_status/vars
    tls_config:
      ca_file: /etc/prometheus/cockroachdb-ca.pem # tls.crt of the secret cockroachdb-ca
      server_name: cockroachdb-public # Prometheus connects by IP address, which the certificate does not list
    kubernetes_sd_configs:
      - {role: pod, namespaces: {names: [likewise-eu, likewise-us, likewise-ap]}}
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name, __meta_kubernetes_pod_container_port_name]
        regex: cockroachdb;http
        action: keep
      - {source_labels: [__meta_kubernetes_namespace], regex: likewise-(.+), target_label: region}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
