# An example configuration of Prometheus. List the HTTP APIs of all peers: a peer that is down cannot report itself.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The alerts need this job name.
  - job_name: pinset
    # Peers on other machines need a token: pinset users add prometheus --scope read > token
    # authorization:
    #   credentials_file: token
    # For peers with a certificate (`api.tls` in their config.json):
    # scheme: https
    # The names that a timer adds every night, for the alert PinsetNameStale:
    # params: { names: ['photos,alice/documents'] }
    static_configs:
      - targets:
          - 127.0.0.1:9094
