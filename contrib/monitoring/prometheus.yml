# A configuration of Prometheus for ostor: copy it to /etc/prometheus/prometheus.yml, with the two
# rule files beside it, and put your hosts into "targets". docs/monitoring.md shows each step.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - ostor.rules.yml
  - ostor.alerts.yml

scrape_configs:
  # One target for each host. Its agent also shows the metrics of all its services.
  - job_name: ostor
    scrape_timeout: 10s
    # A copy of the file of --metrics-token. Remove these two lines if the hosts have no token.
    authorization:
      credentials_file: ostor-token
    static_configs:
      - targets:
          - 127.0.0.1:9110
          # In a cluster, list the address that the setting metrics has on each host:
          # - 10.0.0.1:9110
          # - 10.0.0.2:9110

# Where alerts go. Without an Alertmanager you see them on the page "Alerts" of Prometheus.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [localhost:9093]
