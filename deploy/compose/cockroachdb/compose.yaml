# Likewise on CockroachDB, three regions on one machine: nine CockroachDB nodes, six
# Likewise nodes, a load balancer, Prometheus and Grafana. Use it only to try Likewise:
# CockroachDB runs without TLS and passwords. All ports are published on 127.0.0.1.
#
#   ./prepare && docker compose up --build --detach
#
# ../../docs/containers.md describes this setup, which has not been run.
name: likewise-cockroachdb

x-cockroach: &cockroach
  image: cockroachdb/cockroach:${COCKROACH_TAG:-v25.4.17}
  networks: [database]
  restart: unless-stopped
  stop_grace_period: 30s

x-likewise: &likewise
  image: likewise
  user: ${LIKEWISE_USER:?run ./prepare first}
  command: [serve]
  networks: [database, front]
  volumes: [./secrets:/secrets:ro]
  depends_on:
    migrate: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 30s # above --drain-delay (2s) plus --drain-timeout (10s)
  healthcheck:
    test: [CMD, likewise, healthcheck]
    interval: 2s
    timeout: 2s
    start_period: 30s

x-environment: &environment
  LIKEWISE_LISTEN: 0.0.0.0:8080
  LIKEWISE_OPS_LISTEN: 0.0.0.0:8180 # for Prometheus; not published, and not behind the balancer
  LIKEWISE_DRAIN_DELAY: 2s # twice the check interval in haproxy.cfg
  LIKEWISE_JOIN: likewise-eu-1:7946,likewise-eu-2:7946,likewise-us-1:7946,likewise-us-2:7946,likewise-ap-1:7946,likewise-ap-2:7946
  LIKEWISE_GOSSIP_KEY: ${LIKEWISE_GOSSIP_KEY:?run ./prepare first}
  LIKEWISE_PEER_CA: /secrets/ca.pem
  LIKEWISE_PEER_CERT: /secrets/node.pem
  LIKEWISE_PEER_KEY: /secrets/node.key
  LIKEWISE_MAX_CLOCK_OFFSET: 250ms # must equal --max-offset of the CockroachDB nodes
  LIKEWISE_JWT_SECRET: ${LIKEWISE_JWT_SECRET:?run ./prepare first}
  LIKEWISE_TRUSTED_PROXIES: &subnet ${SUBNET:-172.29.81.0/24} # the network "front", from which the balancer connects

services:
  roach-eu-1:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=eu,zone=eu-1
      - --advertise-addr=roach-eu-1
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-eu-1:/cockroach/cockroach-data"]
    ports: ["127.0.0.1:8090:8080"] # CockroachDB's web console
    networks: [database, front] # a port of an internal network cannot be published

  roach-eu-2:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=eu,zone=eu-2
      - --advertise-addr=roach-eu-2
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-eu-2:/cockroach/cockroach-data"]
  roach-eu-3:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=eu,zone=eu-3
      - --advertise-addr=roach-eu-3
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-eu-3:/cockroach/cockroach-data"]
  roach-us-1:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=us,zone=us-1
      - --advertise-addr=roach-us-1
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-us-1:/cockroach/cockroach-data"]
  roach-us-2:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=us,zone=us-2
      - --advertise-addr=roach-us-2
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-us-2:/cockroach/cockroach-data"]
  roach-us-3:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=us,zone=us-3
      - --advertise-addr=roach-us-3
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-us-3:/cockroach/cockroach-data"]
  roach-ap-1:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=ap,zone=ap-1
      - --advertise-addr=roach-ap-1
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-ap-1:/cockroach/cockroach-data"]
  roach-ap-2:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=ap,zone=ap-2
      - --advertise-addr=roach-ap-2
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-ap-2:/cockroach/cockroach-data"]
  roach-ap-3:
    <<: *cockroach
    command:
      - start
      - --insecure
      - --locality=region=ap,zone=ap-3
      - --advertise-addr=roach-ap-3
      - --join=roach-eu-1,roach-us-1,roach-ap-1
      - --max-offset=250ms
      - --cache=128MiB
      - --max-sql-memory=128MiB
    volumes: ["roach-ap-3:/cockroach/cockroach-data"]

  # Initializes the CockroachDB cluster, applies its settings, and creates the database.
  init:
    <<: *cockroach
    restart: "no"
    entrypoint: [/bin/bash, /init.sh, --insecure, --host=roach-eu-1]
    volumes: [../../k8s/prepare/cockroach-init.sh:/init.sh:ro]
    depends_on: [roach-eu-1, roach-us-1, roach-ap-1]

  # Builds the image that all Likewise nodes use, and creates the schema and the roles.
  migrate:
    <<: *likewise
    build:
      context: ../../..
      dockerfile: deploy/release/Dockerfile
    command: [migrate]
    restart: "no"
    healthcheck: {disable: true}
    environment:
      LIKEWISE_DATABASE_URL: postgres://root@roach-eu-1:26257,roach-eu-2:26257,roach-eu-3:26257/likewise?sslmode=disable
      LIKEWISE_DB: cockroach
      LIKEWISE_REGIONS: eu,us,ap
      LIKEWISE_SURVIVE: region
      LIKEWISE_ROLES: "true"
    depends_on:
      init: {condition: service_completed_successfully}

  likewise-eu-1:
    <<: *likewise
    environment:
      <<: *environment
      LIKEWISE_REGION: eu
      LIKEWISE_NAME: eu-1
      LIKEWISE_PEER_ADVERTISE: likewise-eu-1:7947
      LIKEWISE_DATABASE_URL: postgres://likewise_write@roach-eu-1:26257,roach-eu-2:26257,roach-eu-3:26257/likewise?sslmode=disable
      LIKEWISE_FOLLOWER_URL: postgres://likewise_read@roach-eu-1:26257,roach-eu-2:26257,roach-eu-3:26257/likewise?sslmode=disable

  likewise-eu-2:
    <<: *likewise
    environment:
      <<: *environment
      LIKEWISE_REGION: eu
      LIKEWISE_NAME: eu-2
      LIKEWISE_PEER_ADVERTISE: likewise-eu-2:7947
      LIKEWISE_DATABASE_URL: postgres://likewise_write@roach-eu-2:26257,roach-eu-3:26257,roach-eu-1:26257/likewise?sslmode=disable
      LIKEWISE_FOLLOWER_URL: postgres://likewise_read@roach-eu-2:26257,roach-eu-3:26257,roach-eu-1:26257/likewise?sslmode=disable

  likewise-us-1:
    <<: *likewise
    environment:
      <<: *environment
      LIKEWISE_REGION: us
      LIKEWISE_NAME: us-1
      LIKEWISE_PEER_ADVERTISE: likewise-us-1:7947
      LIKEWISE_DATABASE_URL: postgres://likewise_write@roach-us-1:26257,roach-us-2:26257,roach-us-3:26257/likewise?sslmode=disable
      LIKEWISE_FOLLOWER_URL: postgres://likewise_read@roach-us-1:26257,roach-us-2:26257,roach-us-3:26257/likewise?sslmode=disable

  likewise-us-2:
    <<: *likewise
    environment:
      <<: *environment
      LIKEWISE_REGION: us
      LIKEWISE_NAME: us-2
      LIKEWISE_PEER_ADVERTISE: likewise-us-2:7947
      LIKEWISE_DATABASE_URL: postgres://likewise_write@roach-us-2:26257,roach-us-3:26257,roach-us-1:26257/likewise?sslmode=disable
      LIKEWISE_FOLLOWER_URL: postgres://likewise_read@roach-us-2:26257,roach-us-3:26257,roach-us-1:26257/likewise?sslmode=disable

  likewise-ap-1:
    <<: *likewise
    environment:
      <<: *environment
      LIKEWISE_REGION: ap
      LIKEWISE_NAME: ap-1
      LIKEWISE_PEER_ADVERTISE: likewise-ap-1:7947
      LIKEWISE_DATABASE_URL: postgres://likewise_write@roach-ap-1:26257,roach-ap-2:26257,roach-ap-3:26257/likewise?sslmode=disable
      LIKEWISE_FOLLOWER_URL: postgres://likewise_read@roach-ap-1:26257,roach-ap-2:26257,roach-ap-3:26257/likewise?sslmode=disable

  likewise-ap-2:
    <<: *likewise
    environment:
      <<: *environment
      LIKEWISE_REGION: ap
      LIKEWISE_NAME: ap-2
      LIKEWISE_PEER_ADVERTISE: likewise-ap-2:7947
      LIKEWISE_DATABASE_URL: postgres://likewise_write@roach-ap-2:26257,roach-ap-3:26257,roach-ap-1:26257/likewise?sslmode=disable
      LIKEWISE_FOLLOWER_URL: postgres://likewise_read@roach-ap-2:26257,roach-ap-3:26257,roach-ap-1:26257/likewise?sslmode=disable

  # Port 8080 balances over all regions. Port 8081 prefers eu, 8082 us, and 8083 ap.
  balancer:
    image: haproxy:${HAPROXY_TAG:-3.2-alpine}
    networks: [front]
    ports:
      - 127.0.0.1:8080:8080
      - 127.0.0.1:8081:8081
      - 127.0.0.1:8082:8082
      - 127.0.0.1:8083:8083
    volumes: [./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro]
    depends_on: [likewise-eu-1, likewise-eu-2, likewise-us-1, likewise-us-2, likewise-ap-1, likewise-ap-2]
    restart: unless-stopped

  prometheus:
    image: prom/prometheus:${PROMETHEUS_TAG:-v3.5.0}
    networks: [front, database]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ../../alerts:/etc/prometheus/alerts:ro
      - prometheus:/prometheus
    restart: unless-stopped

  grafana:
    image: grafana/grafana:${GRAFANA_TAG:-12.1.0}
    networks: [front]
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true" # anonymous users can only view, and the port is on loopback
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?run ./prepare first}
    volumes:
      - ./grafana/datasource.yaml:/etc/grafana/provisioning/datasources/likewise.yaml:ro
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/likewise.yaml:ro
      - ../../dashboards:/var/lib/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    depends_on: [prometheus]
    restart: unless-stopped

networks:
  database:
    internal: true
  front:
    ipam:
      config:
        - subnet: *subnet

volumes:
  roach-eu-1:
  roach-eu-2:
  roach-eu-3:
  roach-us-1:
  roach-us-2:
  roach-us-3:
  roach-ap-1:
  roach-ap-2:
  roach-ap-3:
  prometheus:
  grafana:
