# Three nodes behind HAProxy, for a trial on one machine:
#
#   docker compose -f Packaging/container/compose.yaml up --build
#
# Anonymous clients are accepted, so the ports are published on loopback only.
name: apus

x-node: &node
  image: apus
  pull_policy: never
  restart: unless-stopped
  depends_on:
    key: {condition: service_completed_successfully}
  environment:
    APUS_CLUSTER__NODES: apus1:7947,apus2:7947,apus3:7947
    APUS_CLUSTER__KEY_FILE: /run/cluster/cluster.key
    APUS_ADMIN__API_KEY_FILE: /run/cluster/api-keys
    APUS_LISTENERS__HTTP: 0.0.0.0:8091
    APUS_LISTENERS__LINKS: 0.0.0.0:7947
    APUS_LISTENERS__GOSSIP: 0.0.0.0:7946
    APUS_LISTENERS__TCP__PROXY_PROTOCOL: "true"
    APUS_LISTENERS__TCP__TRUSTED_NETWORKS: 172.29.83.2
    APUS_LISTENERS__WS__PROXY_PROTOCOL: "true"
    APUS_LISTENERS__WS__TRUSTED_NETWORKS: 172.29.83.2
    APUS_AUTHENTICATION__ANONYMOUS: everywhere
    APUS_LOOPS: "2"
  read_only: true
  cap_drop: [ALL]
  ulimits:
    nofile: 65536
  # More than shutdown.drainTimeout (30 s) plus 10 s.
  stop_grace_period: 60s

services:
  # Creates the cluster key and an API key on the first start, and exits.
  key:
    image: apus
    pull_policy: build
    build:
      context: ../..
      dockerfile: Packaging/container/Dockerfile
      # Taken from the environment, if it is set there.
      args: [PROGRAMS_FROM]
    entrypoint:
      - sh
      - -ec
      - |
        umask 077
        test -s cluster.key || head -c 32 /dev/urandom > cluster.key
        test -s admin.key || apus apikey api-keys admin > admin.key
    healthcheck: {disable: true}
    volumes: [key:/var/lib/apus]

  apus1:
    <<: *node
    volumes: [data1:/var/lib/apus, key:/run/cluster:ro]
  apus2:
    <<: *node
    volumes: [data2:/var/lib/apus, key:/run/cluster:ro]
  apus3:
    <<: *node
    volumes: [data3:/var/lib/apus, key:/run/cluster:ro]

  haproxy:
    image: haproxy:3.2
    restart: unless-stopped
    depends_on: [apus1, apus2, apus3]
    volumes: [./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro]
    ports: ["127.0.0.1:1883:1883", "127.0.0.1:8083:8083"]
    ulimits:
      nofile: 65536
    networks:
      # The nodes accept the PROXY protocol from this address only.
      default: {ipv4_address: 172.29.83.2}

networks:
  default:
    ipam:
      config: [{subnet: 172.29.83.0/24, ip_range: 172.29.83.128/25, gateway: 172.29.83.1}]

volumes:
  key:
  data1:
  data2:
  data3:
