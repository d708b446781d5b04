# A configuration of Prometheus for ostor: copy it to /etc/prometheus/prometheus.yml, with the two
# rule files beside it, and put a host into "url". docs/monitoring.md shows each step.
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
    # credentials_file is a copy of the file that ostor's --metrics-token names. If ostor has no
    # token, remove both "authorization" entries.
    authorization:
      credentials_file: ostor-token
    # Prometheus asks one host for the list of all hosts, which includes those that are down. In a
    # cluster, put a host's address here. Repeat the entry for a second host, so that Prometheus can
    # start while the first host is down.
    http_sd_configs:
      - url: http://127.0.0.1:9110/targets
        refresh_interval: 15s
        authorization:
          type: Bearer # Prometheus 2.42 has no default type here.
          credentials_file: ostor-token

# Where alerts go. Without an Alertmanager you see them on the page "Alerts" of Prometheus.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [localhost:9093]
