# Recording rules for the rates over five minutes that the alerts and the dashboards use. The rules
# that begin with instance_vol_svc have the same names and meaning as in other object stores of this
# kind, so that existing dashboards find them. The label "service" has the id that ostor ctl
# agent-status shows.
groups:
  - name: ostor-rates
    rules:
      - record: instance_vol_svc:ostor_s3gw_req:rate5m
        expr: sum by (instance, volume, service) (rate(ostor_s3gw_req_total[5m]))
      - record: instance_vol_svc:ostor_s3gw_req_cancelled:rate5m
        expr: sum by (instance, volume, service) (rate(ostor_s3gw_req_cancelled_total[5m]))
      - record: instance_vol_svc:ostor_req_server_err:rate5m
        expr: sum by (instance, volume, service) (rate(ostor_req_server_err_total[5m]))
      - record: instance_vol_svc:ostor_s3gw_get_req_latency_ms_bucket:rate5m
        expr: sum by (instance, volume, service, le) (rate(ostor_s3gw_get_req_latency_ms_bucket[5m]))
      - record: instance_vol_svc:ostor_commit_latency_us_bucket:rate5m
        expr: sum by (instance, volume, service, le) (rate(ostor_commit_latency_us_bucket[5m]))
      - record: instance_vol_svc_req:ostor_ns_req_latency_ms_bucket:rate5m
        expr: sum by (instance, volume, service, request, le) (rate(ostor_ns_req_latency_ms_bucket[5m]))
      - record: instance_vol_svc_req:ostor_os_req_latency_ms_bucket:rate5m
        expr: sum by (instance, volume, service, request, le) (rate(ostor_os_req_latency_ms_bucket[5m]))

      # The share of a host's processors that ostor uses, from 0 to 1.
      - record: instance:ostor_cpu:ratio_rate5m
        expr: |
          sum by (instance) (rate(process_cpu_seconds_total{job="ostor"}[5m]))
          / max by (instance) (go_sched_gomaxprocs_threads{job="ostor"})

      # This is 1 for a host that may be unreachable, because it restarts cleanly or is in
      # maintenance. Other hosts have no series. The remaining hosts report the id of such a host,
      # and its own last scrape maps that id to an instance.
      - record: instance:ostor_host_excused:max
        expr: |
          max by (instance) (last_over_time(ostor_host_info[8d]) and on (host_id) ostor_host_excused)

      # Services that answer now, by type.
      - record: type:ostor_services:count
        expr: count(ostor_ns_guards)
        labels: {type: name server}
      - record: type:ostor_services:count
        expr: count(ostor_os_objects)
        labels: {type: object server}
      - record: type:ostor_services:count
        expr: count(ostor_s3gw_in_flight)
        labels: {type: gateway}
