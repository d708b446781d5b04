# These tests check when each alert fires. Run them with: promtool test rules tests/*.yml
# Each test has the series that make an alert fire, and the names of all alerts that fire then. One
# test has a healthy cluster instead.
rule_files: [../ostor.rules.yml, ../ostor.alerts.yml]
evaluation_interval: 1m
tests:
  - name: OstorNoTargets
    interval: 1m
    input_series:
      - series: 'other'
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="OstorNoTargets"}', value: 1}
  - name: OstorHostDown
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h2"}'
        values: 0x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="OstorHostDown"}', value: 1}
  - name: the problems of ostor status
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x10
      - series: 'ostor_status_problems{instance="h1", state="down"}'
        values: 1x10
      - series: 'ostor_status_problems{instance="h1", state="unknown"}'
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="OstorDown"}', value: 1}
          - {labels: '{alertname="OstorDegraded"}', value: 1}
  - name: the ids of the checks, beside a host of 0.5.0 that has none
    interval: 1m
    input_series:
      - series: 'ostor_status_problems{instance="h1", state="down"}'
        values: 1x10
      - series: 'ostor_status_check_problems{instance="h1", check="host-silent", state="down"}'
        values: 1x10
      - series: 'ostor_status_check_problems{instance="h1", check="storage-low", state="degraded"}'
        values: 0x10
      - series: 'ostor_status_problems{instance="old", state="degraded"}'
        values: 1x10
    promql_expr_test:
      - expr: count by (alertname, check) (ALERTS{alertstate="firing", alertname!="OstorNoTargets"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="OstorDown", check="host-silent"}', value: 1}
          - {labels: '{alertname="OstorDegraded"}', value: 1}
  - name: h2 is in maintenance for 20 minutes, h3 is lost, and h4 is in maintenance with a hanging mount
    interval: 1m
    input_series:
      - {series: 'up{job="ostor", instance="h2"}', values: 1 0x30}
      - {series: 'up{job="ostor", instance="h3"}', values: 1 0x30}
      - {series: 'ostor_host_info{instance="h2", host_id="02"}', values: 1 stale}
      - {series: 'ostor_host_info{instance="h3", host_id="03"}', values: 1 stale}
      - {series: 'ostor_host_info{instance="h4", host_id="04"}', values: 1x30}
      - {series: 'ostor_host_excused{instance="h1", host_id="02"}', values: 1x20 stale}
      - {series: 'ostor_host_excused{instance="h1", host_id="04"}', values: 1x30}
      - {series: 'ostor_mount_silent_seconds{instance="h4"}', values: 0+60x30}
      - {series: 'ostor_agent_cut_off_hosts{instance="h1"}', values: 1x30}
      - {series: 'ostor_status_check_problems{instance="h1", check="host-cut-off", state="degraded"}', values: 0x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="OstorHostDown", instance="h3"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="OstorHostDown", instance="h2"}', value: 1}
          - {labels: '{alertname="OstorHostDown", instance="h3"}', value: 1}
  - name: alerts with different causes, after 10 minutes
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x10
      - series: 'ostor_agent_unowned_services{instance="h1"}'
        values: 2x10
      - series: 'ostor_agent_gateways_down{instance="h1"}'
        values: 1x10
      - series: 'ostor_agent_unable_hosts{instance="h1"}'
        values: 1x10
      - series: 'ostor_agent_cut_off_hosts{instance="h1"}'
        values: 1x10
      - series: 'ostor_svc_start_failed_count_total{instance="h1"}'
        values: 0+1x10
      - series: 'ostor_agent_kills_total{instance="h1"}'
        values: 0x5 1x5
      - series: 'ostor_s3gw_panics_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0x5 1x5
      - series: 'ostor_ns_changes_dropped_total{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x5 7x5
      - series: 'ostor_s3gw_events_total{instance="h1", target="hooks", result="failed"}'
        values: 0+1x10
      - series: 'ostor_ns_store_failed{instance="h1", service="0800000000000000", volume="v1"}'
        values: 0x9 1
      - series: 'ostor_os_store_damaged{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x9 1
      - series: 'ostor_mount_free_bytes{instance="h1"}'
        values: 9x10
      - series: 'ostor_mount_size_bytes{instance="h1"}'
        values: 100x10
      - series: 'ostor_os_store_full{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x5 1x5
      - series: 'ostor_mount_silent_seconds{instance="h1"}'
        values: 0x9 30
      - series: 'ostor_agent_heartbeat_failures_total{instance="h1"}'
        values: 0x5 0+5x5
      - series: 'ostor_agent_late_names_total{instance="h1"}'
        values: 0x5 1x5
      - series: 'ostor_os_damaged_objects{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x9 3
      - series: 'ostor_kms_problem{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0x5 1x5
      - series: 'ostor_repair_time_seconds{instance="h1", host="h2", file="services/1/pool-08.000001"}'
        values: 500x10
      - series: 'ostor_unrepairable_objects{instance="h1", host="h2", file="services/1/pool-08.000001"}'
        values: 0x9 3
      - series: 'ostor_lost_objects{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0x9 3
      - series: 'ostor_os_corrupt_reads_total{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x5 1x5
      - series: 'ostor_os_orphans_kept_total{instance="h1", service="1000000000000000", volume="v1"}'
        values: 0x5 500x5
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="OstorCannotWrite"}', value: 1}
          - {labels: '{alertname="OstorDamageRepaired"}', value: 1}
          - {labels: '{alertname="OstorDamageUnrepairable"}', value: 1}
          - {labels: '{alertname="OstorDamagedObjects"}', value: 1}
          - {labels: '{alertname="OstorDamagedReads"}', value: 1}
          - {labels: '{alertname="OstorEventTargetFails"}', value: 1}
          - {labels: '{alertname="OstorEventsLost"}', value: 1}
          - {labels: '{alertname="OstorGatewayDown"}', value: 1}
          - {labels: '{alertname="OstorHostCutOff"}', value: 1}
          - {labels: '{alertname="OstorHostUnable"}', value: 1}
          - {labels: '{alertname="OstorKMSProblem"}', value: 1}
          - {labels: '{alertname="OstorLostObjects"}', value: 1}
          - {labels: '{alertname="OstorMountFails"}', value: 1}
          - {labels: '{alertname="OstorMountHangs"}', value: 1}
          - {labels: '{alertname="OstorMountUnsafe"}', value: 1}
          - {labels: '{alertname="OstorPanic"}', value: 1}
          - {labels: '{alertname="OstorServiceHangs"}', value: 1}
          - {labels: '{alertname="OstorServiceWithoutHost"}', value: 1}
          - {labels: '{alertname="OstorSpaceLow"}', value: 1}
          - {labels: '{alertname="OstorStartsFail"}', value: 1}
          - {labels: '{alertname="OstorStoreDamaged"}', value: 1}
          - {labels: '{alertname="OstorStoreFailed"}', value: 1}
          - {labels: '{alertname="OstorTooManyOrphans"}', value: 1}
  - name: OstorReplicationLate
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x60
      - series: 'ostor_svc_registry_cfg_failed_total{instance="h1"}'
        values: 0x9 1x9 2x9 3x9 4x9 5x9 6x9
      - series: 'ostor_ns_replications_waiting{instance="h1", service="0800000000000000", volume="v1"}'
        values: 20000x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="OstorConfigurationUnreachable"}', value: 1}
          - {labels: '{alertname="OstorReplicationLate"}', value: 1}
  - name: alerts with different causes, after 20 minutes
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x20
      - series: 'process_cpu_seconds_total{job="ostor", instance="h1"}'
        values: 0+96x20
      - series: 'go_sched_gomaxprocs_threads{job="ostor", instance="h1"}'
        values: 2x20
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="1000"}'
        values: 0x60
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="2500"}'
        values: 0+60x60
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_s3gw_req_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+100x20
      - series: 'ostor_s3gw_req_cancelled_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+6x20
      - series: 'ostor_s3gw_shed_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+1x20
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="262144"}'
        values: 0x60
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="524288"}'
        values: 0+60x60
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="1000"}'
        values: 0x60
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="2500"}'
        values: 0+60x60
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="1000"}'
        values: 0x60
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="2500"}'
        values: 0+60x60
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_ns_record_copies{instance="h1", service="0800000000000000", volume="v1"}'
        values: 1x20
      - series: 'ostor_ns_record_copies{instance="h1", service="0800000000000001", volume="v1"}'
        values: 2x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="OstorBusy"}', value: 1}
          - {labels: '{alertname="OstorCancelled"}', value: 1}
          - {labels: '{alertname="OstorOneCopyOfRecords"}', value: 1}
          - {labels: '{alertname="OstorRefusesLoad"}', value: 1}
          - {labels: '{alertname="OstorSlowCommits"}', value: 1}
          - {labels: '{alertname="OstorSlowNameServer"}', value: 1}
          - {labels: '{alertname="OstorSlowObjectServer"}', value: 1}
          - {labels: '{alertname="OstorSlowReads"}', value: 1}
  - name: alerts with different causes, after 20 minutes
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x20
      - series: 'process_cpu_seconds_total{job="ostor", instance="h1"}'
        values: 0+114x20
      - series: 'go_sched_gomaxprocs_threads{job="ostor", instance="h1"}'
        values: 2x20
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="5000"}'
        values: 0x60
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="10000"}'
        values: 0+60x60
      - series: 'ostor_s3gw_get_req_latency_ms_bucket{instance="h1", service="80aa000000000000", volume="v1", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_s3gw_req_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+100x20
      - series: 'ostor_s3gw_req_cancelled_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+31x20
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="1048576"}'
        values: 0x60
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="2097152"}'
        values: 0+60x60
      - series: 'ostor_commit_latency_us_bucket{instance="h1", service="0800000000000000", volume="v1", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="5000"}'
        values: 0x60
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="10000"}'
        values: 0+60x60
      - series: 'ostor_ns_req_latency_ms_bucket{instance="h1", service="0800000000000000", volume="v1", request="Lookup", le="+Inf"}'
        values: 0+60x60
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="5000"}'
        values: 0x60
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="10000"}'
        values: 0+60x60
      - series: 'ostor_os_req_latency_ms_bucket{instance="h1", service="1000000000000000", volume="v1", request="ReadObject", le="+Inf"}'
        values: 0+60x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="OstorBusy"}', value: 1}
          - {labels: '{alertname="OstorCancelled"}', value: 1}
          - {labels: '{alertname="OstorSlowCommits"}', value: 1}
          - {labels: '{alertname="OstorSlowNameServer"}', value: 1}
          - {labels: '{alertname="OstorSlowObjectServer"}', value: 1}
          - {labels: '{alertname="OstorSlowReads"}', value: 1}
          - {labels: '{alertname="OstorVeryBusy"}', value: 1}
          - {labels: '{alertname="OstorManyCancelled"}', value: 1}
          - {labels: '{alertname="OstorVerySlowCommits"}', value: 1}
          - {labels: '{alertname="OstorVerySlowNameServer"}', value: 1}
          - {labels: '{alertname="OstorVerySlowObjectServer"}', value: 1}
          - {labels: '{alertname="OstorVerySlowReads"}', value: 1}
  - name: OstorFailures
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x20
      - series: 'ostor_s3gw_req_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+100x20
      - series: 'ostor_req_server_err_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+6x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="OstorFailures"}', value: 1}
  - name: OstorManyFailures
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x20
      - series: 'ostor_s3gw_req_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+100x20
      - series: 'ostor_req_server_err_total{instance="h1", service="80aa000000000000", volume="v1"}'
        values: 0+31x20
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="OstorFailures"}', value: 1}
          - {labels: '{alertname="OstorManyFailures"}', value: 1}
  - name: OstorSpaceFull
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x10
      - series: 'ostor_mount_free_bytes{instance="h1"}'
        values: 1x10
      - series: 'ostor_mount_size_bytes{instance="h1"}'
        values: 100x10
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="OstorSpaceFull"}', value: 1}
          - {labels: '{alertname="OstorSpaceLow"}', value: 1}
  - name: OstorSpaceSoonFull
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x600
      - series: 'ostor_mount_free_bytes{instance="h1"}'
        values: 40000-5x600
      - series: 'ostor_mount_size_bytes{instance="h1"}'
        values: 100000x600
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 600m
        exp_samples:
          - {labels: '{alertname="OstorSpaceSoonFull"}', value: 1}
  - name: OstorCertificateEnds
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x120
      - series: 'ostor_certificate_end_seconds{instance="h1", use="s3"}'
        values: 864000x120
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="OstorCertificateEnds"}', value: 1}
  - name: a fresh certificate for a day
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x120
      - series: 'ostor_certificate_end_seconds{instance="h1", use="s3"}'
        values: 86400x120
      - series: 'ostor_certificate_lifetime_seconds{instance="h1", use="s3"}'
        values: 86400x120
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples: []
  - name: a certificate for 6 days that was not renewed
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x120
      - series: 'ostor_certificate_end_seconds{instance="h1", use="s3"}'
        values: 150000x120
      - series: 'ostor_certificate_lifetime_seconds{instance="h1", use="s3"}'
        values: 518400x120
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="OstorCertificateEnds"}', value: 1}
  - name: OstorCertificateEnded
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="h1"}'
        values: 1x120
      - series: 'ostor_certificate_end_seconds{instance="h1", use="s3"}'
        values: 80000x120
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="OstorCertificateEnded"}', value: 1}
          - {labels: '{alertname="OstorCertificateEnds"}', value: 1}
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
        eval_time: 90m
        exp_samples: []
  # This test checks the text that people read in an alert.
  - name: the text of an alert
    interval: 1m
    input_series:
      - series: 'up{job="ostor", instance="10.0.0.2:9100"}'
        values: 0x10
    alert_rule_test:
      - alertname: OstorHostDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: ostor, instance: '10.0.0.2:9100'}
            exp_annotations:
              summary: Host 10.0.0.2:9100 does not answer
              description: >-
                If this is the only server, clients cannot reach their data. In a cluster, other hosts
                take its services over. Run ostor status, on another host if you have one, and
                follow its advice.
              runbook: docs/recovery.md#a-host-is-gone
