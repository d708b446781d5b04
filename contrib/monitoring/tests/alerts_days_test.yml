# These tests are like those in alerts_test.yml, but for alerts that take days to fire. So the rules
# are evaluated only every half hour.
rule_files: [../ostor.rules.yml, ../ostor.alerts.yml]
evaluation_interval: 30m
tests:
  - name: OstorConfirmNames
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x1500
      - series: 'ostor_ns_unconfirmed{instance="h1", service="0800000000000000", volume="v1"}'
        values: 1x1500
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples:
          - {labels: '{alertname="OstorConfirmNames"}', value: 1}
  - name: OstorNoBackup
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x3000
      - series: 'ostor_ns_backups_total{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x10 1x2990
      - series: 'ostor_backup_time_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_backup_max_age_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 172800x3000
      - series: 'ostor_backup_damaged_places{instance="h1", service="8000000000000000", volume="v1"}'
        values: 0x3000
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3000m
        exp_samples:
          - {labels: '{alertname="OstorNoBackup"}', value: 1}
  - name: only backups of the whole store, which then stop
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x3120
      - series: 'ostor_ns_backups_total{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x3120
      - series: 'ostor_backup_time_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 9000x3120
      - series: 'ostor_backup_max_age_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 172800x3120
      - series: 'ostor_backup_damaged_places{instance="h1", service="8000000000000000", volume="v1"}'
        values: 0x3120
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3000m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3120m
        exp_samples:
          - {labels: '{alertname="OstorBackupOverdue"}', value: 1}
  - name: a continuous backup stops
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x120
      - series: 'ostor_backup_time_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 60x120
      - series: 'ostor_backup_max_age_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 3600x120
      - series: 'ostor_backup_damaged_places{instance="h1", service="8000000000000000", volume="v1"}'
        values: 0x120
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="OstorBackupOverdue"}', value: 1}
  - name: a backup is damaged and healed
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x60
      - series: 'ostor_backup_time_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 60x60
      - series: 'ostor_backup_max_age_seconds{instance="h1", service="8000000000000000", volume="v1"}'
        values: 172800x60
      - series: 'ostor_backup_damaged_places{instance="h1", service="8000000000000000", volume="v1"}'
        values: 1x40 0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="OstorBackupDamaged"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  - name: a repository is gone and returns
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x60
      - series: 'ostor_backup_failing_repositories{instance="h1", service="8000000000000000", volume="v1"}'
        values: 1x40 0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="OstorBackupFailing"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  - name: a store has only name backups at first
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x60
      - series: 'ostor_backup_only_names{instance="h1", service="8000000000000000", volume="v1"}'
        values: 1x40 0x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="OstorOnlyNameBackups"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  - name: a cluster that is well
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x3000
      - series: 'ostor_agent_unowned_services{instance="h1"}'
        values: 0x3000
      - series: 'ostor_agent_gateways_down{instance="h1"}'
        values: 0x3000
      - series: 'ostor_agent_unable_hosts{instance="h1"}'
        values: 0x3000
      - series: 'ostor_agent_cut_off_hosts{instance="h1"}'
        values: 0x3000
      - series: 'ostor_svc_start_failed_count_total{instance="h1"}'
        values: 0x3000
      - series: 'ostor_agent_kills_total{instance="h1"}'
        values: 0x3000
      - series: 'ostor_svc_registry_cfg_failed_total{instance="h1"}'
        values: 0x3000
      - series: 'process_cpu_seconds_total{job="ostor", instance="h1"}'
        values: 0+30x3000
      - series: 'go_sched_gomaxprocs_threads{job="ostor", instance="h1"}'
        values: 2x3000
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="1000"}'
        values: 0+60x3000
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="2500"}'
        values: 0+60x3000
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="+Inf"}'
        values: 0+60x3000
      - series: 'ostor_s3gw_req_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+100x3000
      - series: 'ostor_s3gw_req_cancelled_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+1x3000
      - series: 'ostor_req_server_err_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+1x3000
      - series: 'ostor_s3gw_shed_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_s3gw_panics_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_ns_changes_dropped_total{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_ns_replications_waiting{instance="h1", service="0800000000000000", volume="v1"}'
        values: 100x3000
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="262144"}'
        values: 0+60x3000
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="524288"}'
        values: 0+60x3000
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="+Inf"}'
        values: 0+60x3000
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="1000"}'
        values: 0+60x3000
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="2500"}'
        values: 0+60x3000
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="+Inf"}'
        values: 0+60x3000
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="1000"}'
        values: 0+60x3000
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="2500"}'
        values: 0+60x3000
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="+Inf"}'
        values: 0+60x3000
      - series: 'ostor_ns_store_failed{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_os_store_damaged{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_ns_record_copies{instance="h1", service="0800000000000000", volume="v1"}'
        values: 2x3000
      - series: 'ostor_ns_record_copies{instance="h1", service="0800000000000001", volume="v1"}'
        values: 2x3000
      - series: 'ostor_ns_unconfirmed{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_ns_backups_total{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x1000 1x1000 2x1000
      - series: 'ostor_mount_free_bytes{instance="h1"}'
        values: 50000x3000
      - series: 'ostor_mount_size_bytes{instance="h1"}'
        values: 100000x3000
      - series: 'ostor_os_store_full{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_mount_silent_seconds{instance="h1"}'
        values: 0x3000
      - series: 'ostor_agent_heartbeat_failures_total{instance="h1"}'
        values: 0x3000
      - series: 'ostor_agent_late_names_total{instance="h1"}'
        values: 0x3000
      - series: 'ostor_os_damaged_objects{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_os_corrupt_reads_total{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_os_orphans_kept_total{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x3000
      - series: 'ostor_certificate_end_seconds{instance="h1", use="s3"}'
        values: 9000000x3000
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3000m
        exp_samples: []
