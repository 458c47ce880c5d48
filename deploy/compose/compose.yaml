# One Likewise node and its PostgreSQL. ../docs/containers.md explains this file.
#
#   ./prepare && docker compose up --build --wait
name: likewise

services:
  likewise:
    image: likewise
    build:
      context: ../..
      dockerfile: deploy/release/Dockerfile
    command: [serve]
    env_file: .env # the secret of tokens, and your own settings
    environment:
      LIKEWISE_NAME: node-1 # the default, the host name, changes with each container
      LIKEWISE_LISTEN: 0.0.0.0:8080
      LIKEWISE_DATABASE_URL: postgres://likewise_owner:${POSTGRES_PASSWORD:?run ./prepare first}@postgres:5432/likewise?sslmode=disable
      # A proxy on the host connects through the gateway of this network.
      LIKEWISE_TRUSTED_PROXIES: &subnet ${SUBNET:-172.29.80.0/24}
    # Keep the port on loopback: it has no TLS, and a direct client could forge X-Forwarded-For.
    ports: ["127.0.0.1:${HOST_PORT:-8080}:8080"]
    depends_on:
      postgres: {condition: service_healthy}
    healthcheck:
      test: [CMD, likewise, healthcheck]
      interval: 5s
      start_period: 30s
    restart: unless-stopped
    stop_grace_period: 30s # above --drain-timeout (10s)
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  postgres:
    image: postgres:18 # another major version cannot read the volume
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?run ./prepare first}
    configs:
      - {source: init, target: /docker-entrypoint-initdb.d/likewise.sql}
    volumes: ["postgres:/var/lib/postgresql"]
    healthcheck:
      # Check by TCP. During the first start, a temporary server answers on the Unix socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]
      interval: 5s
      start_period: 5m # crash recovery can take minutes
    restart: unless-stopped
    stop_grace_period: 1m # time for the last checkpoint
    shm_size: 256mb # parallel queries can exceed the default of 64 MB

configs:
  # PostgreSQL's superuser runs these statements at the first start. They move the password to an ordinary role,
  # because the node knows the password. Afterwards the superuser can log in only inside PostgreSQL's container.
  init:
    content: |
      ALTER ROLE CURRENT_USER PASSWORD NULL;
      CREATE ROLE likewise_owner LOGIN PASSWORD '${POSTGRES_PASSWORD}';
      CREATE DATABASE likewise OWNER likewise_owner;

networks:
  default:
    ipam:
      config:
        - subnet: *subnet

volumes:
  postgres:
