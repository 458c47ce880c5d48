global:
  scrape_interval: 5s
  evaluation_interval: 15s

rule_files: [/etc/prometheus/alerts/*.yaml]

scrape_configs:
  - job_name: likewise
    static_configs:
      - labels: {region: eu}
        targets: [likewise-eu-1:8180, likewise-eu-2:8180]
      - labels: {region: us}
        targets: [likewise-us-1:8180, likewise-us-2:8180]
      - labels: {region: ap}
        targets: [likewise-ap-1:8180, likewise-ap-2:8180]

  - job_name: cockroachdb
    metrics_path: /_status/vars
    static_configs:
      - labels: {region: eu}
        targets: [roach-eu-1:8080, roach-eu-2:8080, roach-eu-3:8080]
      - labels: {region: us}
        targets: [roach-us-1:8080, roach-us-2:8080, roach-us-3:8080]
      - labels: {region: ap}
        targets: [roach-ap-1:8080, roach-ap-2:8080, roach-ap-3:8080]
