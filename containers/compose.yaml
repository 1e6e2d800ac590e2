# Three peers on one computer, to try Pinset, with Prometheus and Grafana. README.md explains how to use this file.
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
    PINSET_SECRET: ${PINSET_SECRET:?containers/README.md says how to make it}
    PINSET_API_LINK_URL: http://localhost:9098
  healthcheck:
    test: [CMD, pinset, id]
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

  # At the first start, this service makes a token for Prometheus. This takes some attempts while the peers find each other.
  token:
    <<: *peer
    restart: 'no'
    environment:
      PINSET_API: http://alice:9094
    healthcheck:
      disable: true
    command:
      - sh
      - -c
      - |
        for attempt in $$(seq 100); do
          # Prometheus runs as another user. Only its container has this volume.
          [ -s /shared/token ] && exec chmod 644 /shared/token
          export PINSET_TOKEN="$$(cat /data/local.token)"
          pinset users rm prometheus 2>/dev/null
          pinset users add prometheus --scope read >/shared/token || sleep 3
        done
        exit 1
    depends_on:
      - alice
    volumes:
      - alice:/data:ro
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
