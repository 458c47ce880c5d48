# For a Prometheus without the operator: a file of its scrape_config_files. Its service
# account must be allowed to list and watch pods in these namespaces. The alerts and
# the dashboard want the labels job="likewise", and region, which is what follows
# "likewise-" in the name of the namespace.
scrape_configs:
  - job_name: likewise
    kubernetes_sd_configs:
      - {role: pod, namespaces: {names: [likewise-eu, likewise-us, likewise-ap]}}
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name, __meta_kubernetes_pod_container_port_name]
        regex: likewise;ops
        action: keep
      - {source_labels: [__meta_kubernetes_namespace], regex: likewise-(.+), target_label: region}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}

  - job_name: cockroachdb
    scheme: https
    metrics_path: /_status/vars
    tls_config:
      ca_file: /etc/prometheus/likewise-ca.pem # tls.crt of the secret likewise-ca
      server_name: cockroachdb-public # a name in the nodes' certificate: they are called by address
    kubernetes_sd_configs:
      - {role: pod, namespaces: {names: [likewise-eu, likewise-us, likewise-ap]}}
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name, __meta_kubernetes_pod_container_port_name]
        regex: cockroachdb;http
        action: keep
      - {source_labels: [__meta_kubernetes_namespace], regex: likewise-(.+), target_label: region}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
