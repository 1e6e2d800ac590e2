# Three peers on one computer, to try Pinset, with Prometheus and Grafana:
#
#   echo "PINSET_SECRET=$(openssl rand -hex 32)" > containers/.env     # only once
#   docker compose --file containers/compose.yaml up
#
# Grafana is at http://localhost:3000. The web page of Pinset at http://localhost:9094 asks for a token. This command prints one:
#
#   docker compose --file containers/compose.yaml exec alice pinset users add me
#
# Stop one peer and watch the others go on: docker compose --file containers/compose.yaml stop bob
name: pinset

x-peer: &peer
  image: pinset
  build:
    context: ..
    dockerfile: containers/Containerfile
  restart: unless-stopped
  stop_grace_period: 1m
  command: [pinset, start]
  environment:
    PINSET_PEERS: alice,bob,carol
    PINSET_SECRET: ${PINSET_SECRET:?is missing; the first lines of compose.yaml say how to make it}
    PINSET_API_LISTEN: 0.0.0.0:9094
    PINSET_API_GATEWAY: 0.0.0.0:9098
    PINSET_API_LINK_URL: http://localhost:9098
  healthcheck:
    test: [CMD, node, --eval, "fetch('http://127.0.0.1:9094/ready').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 10s
    start_period: 2m

services:
  alice:
    <<: *peer
    hostname: alice
    ports:
      - 127.0.0.1:9094:9094
      - 127.0.0.1:9098:9098
    volumes:
      - alice:/data

  bob:
    <<: *peer
    hostname: bob
    volumes:
      - bob:/data

  carol:
    <<: *peer
    hostname: carol
    volumes:
      - carol:/data

  # Runs beside a peer. At the first start, it makes a token for Prometheus.
  token:
    <<: *peer
    restart: 'no'
    network_mode: service:alice
    pid: service:alice
    healthcheck:
      disable: true
    command:
      - sh
      - -c
      - '[ -s /shared/token ] || pinset users add prometheus --scope read >/shared/token'
    depends_on:
      alice:
        condition: service_healthy
    volumes:
      - alice:/data
      - shared:/shared

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    ports:
      - 127.0.0.1:9090:9090
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yml
    depends_on:
      token:
        condition: service_completed_successfully
    volumes:
      - ../monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
      - shared:/shared:ro

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /boards/pinset.json
    ports:
      - 127.0.0.1:3000:3000
    configs:
      - source: grafana-datasource
        target: /etc/grafana/provisioning/datasources/prometheus.yaml
      - source: grafana-boards
        target: /etc/grafana/provisioning/dashboards/pinset.yaml
    volumes:
      - ../monitoring/grafana-dashboard.json:/boards/pinset.json:ro

configs:
  prometheus:
    content: |
      global:
        scrape_interval: 5s
        evaluation_interval: 5s
      rule_files:
        - alerts.yml
      scrape_configs:
        - job_name: pinset
          authorization:
            credentials_file: /shared/token
          static_configs:
            - targets: ['alice:9094', 'bob:9094', 'carol:9094']
  grafana-datasource:
    content: |
      apiVersion: 1
      datasources:
        - name: Prometheus
          type: prometheus
          url: http://prometheus:9090
          isDefault: true
  grafana-boards:
    content: |
      apiVersion: 1
      providers:
        - name: Pinset
          options:
            path: /boards

volumes:
  alice:
  bob:
  carol:
  prometheus:
  shared:
