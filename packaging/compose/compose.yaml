# Three gopush nodes with PostgreSQL, behind HAProxy. docs/operate/containers.md explains how to create the
# secrets and start the cluster.

name: gopush

services:
  node:
    build:
      context: ../..
      dockerfile: packaging/Containerfile
    deploy:
      replicas: 3 # up to 10; see haproxy.cfg
    environment:
      GOPUSH_STORE: postgres
      GOPUSH_POSTGRES_URL: postgres://gopush@postgres:5432/gopush
      GOPUSH_POSTGRES_PASSWORD_FILE: /run/secrets/postgres-password
      GOPUSH_POSTGRES_OUTBOX: "true"
      GOPUSH_CLUSTER_REGISTRY: store
      GOPUSH_PUBLIC: :6969
      GOPUSH_ADMIN: :6970
      GOPUSH_OPS: :6971
      GOPUSH_AUTH: token
      GOPUSH_API_KEYS_FILE: /run/secrets/api-keys
      GOPUSH_JWT_HMAC_SECRET_FILE: /run/secrets/jwt-secret
      GOPUSH_TRUSTED_PROXIES: 172.28.69.2/32
      # The proxy needs up to two seconds to notice that a node is stopping.
      GOPUSH_DRAIN_DELAY: 3s
    secrets: [api-keys, jwt-secret, postgres-password]
    read_only: true
    cap_drop: [ALL]
    # This must exceed drain_delay + drain_timeout (30s) + 1.5 × shutdown_timeout (10s).
    stop_grace_period: 60s
    restart: unless-stopped
    # A node waits for the database by itself, so this only sets the order of starts and stops.
    depends_on: [postgres]

  proxy:
    image: docker.io/library/haproxy:3.2
    volumes:
      - ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro,z
    # The ports accept connections from this machine only. Add TLS before you open port 6969 to
    # the internet. Never open port 6970 to it.
    ports:
      - 127.0.0.1:6969:6969
      - 127.0.0.1:6970:6970
    networks:
      default:
        ipv4_address: 172.28.69.2
    restart: unless-stopped

  postgres:
    image: docker.io/library/postgres:18
    environment:
      POSTGRES_USER: gopush
      POSTGRES_PASSWORD_FILE: /run/secrets/postgres-password
    secrets: [postgres-password]
    volumes:
      - postgres:/var/lib/postgresql
      - ./postgres-init.sql:/docker-entrypoint-initdb.d/gopush.sql:ro,z
    shm_size: 256m
    restart: unless-stopped

# The nodes trust only the proxy to report the addresses of clients. So the proxy has a fixed
# address, outside the range from which the other containers get theirs.
networks:
  default:
    ipam:
      config:
        - subnet: 172.28.69.0/24
          ip_range: 172.28.69.128/25

secrets:
  api-keys:
    file: secrets/api-keys
  jwt-secret:
    file: secrets/jwt-secret
  postgres-password:
    file: secrets/postgres-password

volumes:
  postgres:
