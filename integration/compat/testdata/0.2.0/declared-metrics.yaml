# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
ostor_certificate_end_seconds: '{use}'
ostor_commit_latency_us: '{}'
ostor_config_value: '{name}'
ostor_mount_free_bytes: gauge{}
ostor_mount_silent_seconds: '{}'
ostor_mount_size_bytes: gauge{}
ostor_ns_backups_total: counter{}
ostor_ns_req_latency_ms: '{}'
ostor_os_req_latency_ms: '{}'
ostor_s3gw_bucket_log_dropped_total: counter{}
ostor_s3gw_events_pending: gauge{target}
ostor_s3gw_events_total: counter{target,result}
ostor_s3gw_replicated_bytes_total: counter{}
ostor_s3gw_replicated_total: counter{}
ostor_s3gw_replication_delay_seconds: histogram{}
ostor_s3gw_replication_failed_total: counter{}
ostor_s3gw_waiting: gauge{}
ostor_svc_registry_cfg_failed_total: counter{}
ostor_svc_start_failed_count_total: counter{}
