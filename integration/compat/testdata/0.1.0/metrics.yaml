# Written by make record RELEASE=0.1.0.
metrics:
  go_gc_duration_seconds:
    ostor ostor-ns ostor-os ostor-s3gw: {bounds: 0 0.25 0.5 0.75 1, series: {total: any}, type: summary}
    ostor-agentd:
      bounds: 0 0.25 0.5 0.75 1
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: summary
  go_gc_gogc_percent:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_gc_gomemlimit_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_goroutines:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_info:
    ostor ostor-ns ostor-os ostor-s3gw: {labels: [version], series: {version=*: any}, type: gauge}
    ostor-agentd:
      labels: [service, version]
      series:
        service=* version=*: any
        service=0800000000000000 version=*: any
        service=1000000000000000 version=*: any
        version=*: any
      type: gauge
  go_memstats_alloc_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_alloc_bytes_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  go_memstats_buck_hash_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_frees_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  go_memstats_gc_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_heap_alloc_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_heap_idle_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_heap_inuse_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_heap_objects:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_heap_released_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_heap_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_last_gc_time_seconds:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_mallocs_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  go_memstats_mcache_inuse_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_mcache_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_mspan_inuse_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_mspan_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_next_gc_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_other_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_stack_inuse_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_stack_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_memstats_sys_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_sched_gomaxprocs_threads:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  go_threads:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  ostor_agent_handovers_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_heartbeat_failures_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_heartbeats_total: {ostor-agentd: {series: {total: any}, type: counter}}
  ostor_agent_hosts: {ostor-agentd: {series: {total: "1"}, type: gauge}}
  ostor_agent_kills_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_late_names_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_look_failures_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_losses_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_restarts_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_services: {ostor-agentd: {series: {total: "3"}, type: gauge}}
  ostor_agent_starts_total: {ostor-agentd: {series: {total: "3"}, type: counter}}
  ostor_agent_suspicions_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_takeovers_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_yields_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_mount_datasyncs_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_dirsyncs_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_read_bytes_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_reads_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_writes_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_written_bytes_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_ns_collect_errors:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "0"}, type: untyped}
  ostor_ns_collected:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "2"}, type: untyped}
  ostor_ns_guards:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "0"}, type: untyped}
  ostor_ns_guards_expired:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "0"}, type: untyped}
  ostor_ns_queued:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: 2 4}, type: untyped}
  ostor_ns_spared:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "0"}, type: untyped}
  ostor_ns_store_checkpoint_time_seconds:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_checkpoints:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_frozen_bytes:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_frozen_for_seconds:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_bytes:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_commits:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_delays:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_durable:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_free:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_next:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_record_bytes:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_records:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_segments:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_used:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_log_written_bytes:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_memtable_bytes:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_memtable_entries:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_root_lsn:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_stalls:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_steps:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_applies:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_busy_pages:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_cache_bytes:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_cache_hits:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_cache_misses:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_entries:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_files:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_height:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_pages:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_pages_written:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_pending_pages:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_tree_snapshots:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_updates:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_ns_store_views:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: any}, type: untyped}
  ostor_os_allocated:
    ostor ostor-agentd ostor-os:
      labels: [service]
      series: {service=1000000000000000: 385024 405504 708608 712704}
      type: untyped
  ostor_os_corrupt:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_created_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service]
      series: {service=1000000000000000: 395000 415000 715000 715005}
      type: untyped
  ostor_os_creates:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: 5 6 7 8}, type: untyped}
  ostor_os_damaged_objects:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_deletes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "2"}, type: untyped}
  ostor_os_emptied_regions:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_live_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service]
      series: {service=1000000000000000: 375000 395000 695000 695005}
      type: untyped
  ostor_os_moved:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_objects:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: 3 4 5 6}, type: untyped}
  ostor_os_orphan_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_orphan_passes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_orphans_examined:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_orphans_freed:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_orphans_kept:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_pinned:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_datasyncs:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_deferred_blocks:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_files_made:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_files_unlinked:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_preads:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_punched_regions:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_pwrites:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_read_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_sweeps:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_pools_written_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_read_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service]
      series: {service=1000000000000000: 305200 305200 605200}
      type: untyped
  ostor_os_reads:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: 3 3 4}, type: untyped}
  ostor_os_scrub_damaged:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_scrub_passes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_scrubbed_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_scrubbed_objects:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_checkpoint_time_seconds:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_checkpoints:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_frozen_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_frozen_for_seconds:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_commits:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_delays:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_durable:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_free:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_next:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_record_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_records:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_segments:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_used:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_log_written_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_memtable_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_memtable_entries:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_root_lsn:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_stalls:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_steps:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_applies:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_busy_pages:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_cache_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_cache_hits:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_cache_misses:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_entries:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_files:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_height:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_pages:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_pages_written:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_pending_pages:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_tree_snapshots:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_updates:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_store_views:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_os_swept_blocks:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: any}, type: untyped}
  ostor_req_server_err_total:
    ostor ostor-s3gw:
      labels: [operation]
      series:
        operation=AbortMultipartUpload: "0"
        operation=CompleteMultipartUpload: "0"
        operation=CopyObject: "0"
        operation=CreateBucket: "0"
        operation=CreateMultipartUpload: "0"
        operation=DeleteBucket: "0"
        operation=DeleteBucketCors: "0"
        operation=DeleteBucketOwnershipControls: "0"
        operation=DeleteBucketPolicy: "0"
        operation=DeleteBucketTagging: "0"
        operation=DeleteObject: "0"
        operation=DeleteObjectTagging: "0"
        operation=DeleteObjects: "0"
        operation=DeletePublicAccessBlock: "0"
        operation=GetBucketAcl: "0"
        operation=GetBucketCors: "0"
        operation=GetBucketLocation: "0"
        operation=GetBucketOwnershipControls: "0"
        operation=GetBucketPolicy: "0"
        operation=GetBucketPolicyStatus: "0"
        operation=GetBucketRequestPayment: "0"
        operation=GetBucketTagging: "0"
        operation=GetBucketVersioning: "0"
        operation=GetObject: "0"
        operation=GetObjectAcl: "0"
        operation=GetObjectAttributes: "0"
        operation=GetObjectLegalHold: "0"
        operation=GetObjectLockConfiguration: "0"
        operation=GetObjectRetention: "0"
        operation=GetObjectTagging: "0"
        operation=GetObjectTorrent: "0"
        operation=GetPublicAccessBlock: "0"
        operation=HeadBucket: "0"
        operation=HeadObject: "0"
        operation=ListBuckets: "0"
        operation=ListMultipartUploads: "0"
        operation=ListObjectVersions: "0"
        operation=ListObjects: "0"
        operation=ListObjectsV2: "0"
        operation=ListParts: "0"
        operation=None: "0"
        operation=NotImplemented: "0"
        operation=OptionsObject: "0"
        operation=PostObject: "0"
        operation=PutBucketAcl: "0"
        operation=PutBucketCors: "0"
        operation=PutBucketOwnershipControls: "0"
        operation=PutBucketPolicy: "0"
        operation=PutBucketRequestPayment: "0"
        operation=PutBucketTagging: "0"
        operation=PutBucketVersioning: "0"
        operation=PutObject: "0"
        operation=PutObjectAcl: "0"
        operation=PutObjectLegalHold: "0"
        operation=PutObjectLockConfiguration: "0"
        operation=PutObjectRetention: "0"
        operation=PutObjectTagging: "0"
        operation=PutPublicAccessBlock: "0"
        operation=UploadPart: "0"
        operation=UploadPartCopy: "0"
      type: counter
    ostor-agentd:
      labels: [operation, service]
      series:
        operation=AbortMultipartUpload service=*: "0"
        operation=CompleteMultipartUpload service=*: "0"
        operation=CopyObject service=*: "0"
        operation=CreateBucket service=*: "0"
        operation=CreateMultipartUpload service=*: "0"
        operation=DeleteBucket service=*: "0"
        operation=DeleteBucketCors service=*: "0"
        operation=DeleteBucketOwnershipControls service=*: "0"
        operation=DeleteBucketPolicy service=*: "0"
        operation=DeleteBucketTagging service=*: "0"
        operation=DeleteObject service=*: "0"
        operation=DeleteObjectTagging service=*: "0"
        operation=DeleteObjects service=*: "0"
        operation=DeletePublicAccessBlock service=*: "0"
        operation=GetBucketAcl service=*: "0"
        operation=GetBucketCors service=*: "0"
        operation=GetBucketLocation service=*: "0"
        operation=GetBucketOwnershipControls service=*: "0"
        operation=GetBucketPolicy service=*: "0"
        operation=GetBucketPolicyStatus service=*: "0"
        operation=GetBucketRequestPayment service=*: "0"
        operation=GetBucketTagging service=*: "0"
        operation=GetBucketVersioning service=*: "0"
        operation=GetObject service=*: "0"
        operation=GetObjectAcl service=*: "0"
        operation=GetObjectAttributes service=*: "0"
        operation=GetObjectLegalHold service=*: "0"
        operation=GetObjectLockConfiguration service=*: "0"
        operation=GetObjectRetention service=*: "0"
        operation=GetObjectTagging service=*: "0"
        operation=GetObjectTorrent service=*: "0"
        operation=GetPublicAccessBlock service=*: "0"
        operation=HeadBucket service=*: "0"
        operation=HeadObject service=*: "0"
        operation=ListBuckets service=*: "0"
        operation=ListMultipartUploads service=*: "0"
        operation=ListObjectVersions service=*: "0"
        operation=ListObjects service=*: "0"
        operation=ListObjectsV2 service=*: "0"
        operation=ListParts service=*: "0"
        operation=None service=*: "0"
        operation=NotImplemented service=*: "0"
        operation=OptionsObject service=*: "0"
        operation=PostObject service=*: "0"
        operation=PutBucketAcl service=*: "0"
        operation=PutBucketCors service=*: "0"
        operation=PutBucketOwnershipControls service=*: "0"
        operation=PutBucketPolicy service=*: "0"
        operation=PutBucketRequestPayment service=*: "0"
        operation=PutBucketTagging service=*: "0"
        operation=PutBucketVersioning service=*: "0"
        operation=PutObject service=*: "0"
        operation=PutObjectAcl service=*: "0"
        operation=PutObjectLegalHold service=*: "0"
        operation=PutObjectLockConfiguration service=*: "0"
        operation=PutObjectRetention service=*: "0"
        operation=PutObjectTagging service=*: "0"
        operation=PutPublicAccessBlock service=*: "0"
        operation=UploadPart service=*: "0"
        operation=UploadPartCopy service=*: "0"
      type: counter
  ostor_s3gw_bucket_bytes_total:
    ostor ostor-s3gw:
      labels: [bucket, direction]
      series:
        bucket=_other direction=out: absent any
        bucket=watched direction=in: 395000 any
        bucket=watched direction=out: 305200 any
      type: counter
    ostor-agentd:
      labels: [bucket, direction, service]
      series:
        bucket=_other direction=out service=*: absent any
        bucket=watched direction=in service=*: 395000 any
        bucket=watched direction=out service=*: 305200 any
      type: counter
  ostor_s3gw_bucket_cache_total:
    ostor ostor-s3gw:
      labels: [event]
      series: {event=evicted: any, event=hit: any, event=read: any, event=same: any}
      type: counter
    ostor-agentd:
      labels: [event, service]
      series:
        event=evicted service=*: any
        event=hit service=*: any
        event=read service=*: any
        event=same service=*: any
      type: counter
  ostor_s3gw_bucket_req_total:
    ostor ostor-s3gw:
      labels: [bucket, kind]
      series:
        bucket=_other kind=get: absent 1
        bucket=_other kind=list: absent 1
        bucket=_other kind=other: "2"
        bucket=watched kind=delete: 2 4
        bucket=watched kind=get: 7 8
        bucket=watched kind=list: absent 5
        bucket=watched kind=other: absent 6
        bucket=watched kind=put: 5 9 10 11
      type: counter
    ostor-agentd:
      labels: [bucket, kind, service]
      series:
        bucket=_other kind=get service=*: absent any
        bucket=_other kind=list service=*: absent any
        bucket=_other kind=other service=*: any
        bucket=watched kind=delete service=*: 2 4
        bucket=watched kind=get service=*: 7 8
        bucket=watched kind=list service=*: absent 5
        bucket=watched kind=other service=*: absent 6
        bucket=watched kind=put service=*: 5 9 10 11
      type: counter
  ostor_s3gw_get_req_latency_ms:
    ostor ostor-s3gw:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      series: {total: 4 5}
      type: histogram
    ostor-agentd:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [service]
      series: {service=*: 4 5}
      type: histogram
  ostor_s3gw_in_bytes_total:
    ostor ostor-s3gw: {series: {total: 395000 415189 415189 415194}, type: counter}
    ostor-agentd: {labels: [service], series: {service=*: 395000 415189 415189 415194}, type: counter}
  ostor_s3gw_in_flight:
    ostor ostor-s3gw: {series: {total: "0"}, type: gauge}
    ostor-agentd: {labels: [service], series: {service=*: "0"}, type: gauge}
  ostor_s3gw_out_bytes_total:
    ostor ostor-s3gw: {series: {total: 305200 any}, type: counter}
    ostor-agentd: {labels: [service], series: {service=*: 305200 any}, type: counter}
  ostor_s3gw_panics_total:
    ostor ostor-s3gw: {series: {total: "0"}, type: counter}
    ostor-agentd: {labels: [service], series: {service=*: "0"}, type: counter}
  ostor_s3gw_req_cancelled_total:
    ostor ostor-s3gw: {series: {total: "0"}, type: counter}
    ostor-agentd: {labels: [service], series: {service=*: "0"}, type: counter}
  ostor_s3gw_req_latency_ms:
    ostor ostor-s3gw:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [operation]
      series:
        operation=AbortMultipartUpload: 0 1
        operation=CompleteMultipartUpload: 0 1
        operation=CopyObject: 0 0 1
        operation=CreateBucket: "1"
        operation=CreateMultipartUpload: 0 2
        operation=DeleteBucket: "0"
        operation=DeleteBucketCors: "0"
        operation=DeleteBucketOwnershipControls: "0"
        operation=DeleteBucketPolicy: "0"
        operation=DeleteBucketTagging: "0"
        operation=DeleteObject: "2"
        operation=DeleteObjectTagging: "0"
        operation=DeleteObjects: 0 1
        operation=DeletePublicAccessBlock: "0"
        operation=GetBucketAcl: 0 1
        operation=GetBucketCors: "0"
        operation=GetBucketLocation: 0 1
        operation=GetBucketOwnershipControls: "0"
        operation=GetBucketPolicy: "0"
        operation=GetBucketPolicyStatus: "0"
        operation=GetBucketRequestPayment: "0"
        operation=GetBucketTagging: "0"
        operation=GetBucketVersioning: 0 1
        operation=GetObject: 4 5
        operation=GetObjectAcl: 0 1
        operation=GetObjectAttributes: 0 1
        operation=GetObjectLegalHold: "0"
        operation=GetObjectLockConfiguration: "0"
        operation=GetObjectRetention: "0"
        operation=GetObjectTagging: 0 1
        operation=GetObjectTorrent: "0"
        operation=GetPublicAccessBlock: "0"
        operation=HeadBucket: 1 2
        operation=HeadObject: "3"
        operation=ListBuckets: 0 1
        operation=ListMultipartUploads: 0 1
        operation=ListObjectVersions: 0 1
        operation=ListObjects: 0 1
        operation=ListObjectsV2: 0 1
        operation=ListParts: 0 1
        operation=None: "0"
        operation=NotImplemented: "0"
        operation=OptionsObject: "0"
        operation=PostObject: "0"
        operation=PutBucketAcl: "0"
        operation=PutBucketCors: "0"
        operation=PutBucketOwnershipControls: "0"
        operation=PutBucketPolicy: "0"
        operation=PutBucketRequestPayment: "0"
        operation=PutBucketTagging: "0"
        operation=PutBucketVersioning: "0"
        operation=PutObject: 5 5 5 6
        operation=PutObjectAcl: "0"
        operation=PutObjectLegalHold: "0"
        operation=PutObjectLockConfiguration: "0"
        operation=PutObjectRetention: "0"
        operation=PutObjectTagging: "0"
        operation=PutPublicAccessBlock: "0"
        operation=UploadPart: 0 1
        operation=UploadPartCopy: "0"
      type: histogram
    ostor-agentd:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [operation, service]
      series:
        operation=AbortMultipartUpload service=*: 0 1
        operation=CompleteMultipartUpload service=*: 0 1
        operation=CopyObject service=*: 0 0 1
        operation=CreateBucket service=*: "1"
        operation=CreateMultipartUpload service=*: 0 2
        operation=DeleteBucket service=*: "0"
        operation=DeleteBucketCors service=*: "0"
        operation=DeleteBucketOwnershipControls service=*: "0"
        operation=DeleteBucketPolicy service=*: "0"
        operation=DeleteBucketTagging service=*: "0"
        operation=DeleteObject service=*: "2"
        operation=DeleteObjectTagging service=*: "0"
        operation=DeleteObjects service=*: 0 1
        operation=DeletePublicAccessBlock service=*: "0"
        operation=GetBucketAcl service=*: 0 1
        operation=GetBucketCors service=*: "0"
        operation=GetBucketLocation service=*: 0 1
        operation=GetBucketOwnershipControls service=*: "0"
        operation=GetBucketPolicy service=*: "0"
        operation=GetBucketPolicyStatus service=*: "0"
        operation=GetBucketRequestPayment service=*: "0"
        operation=GetBucketTagging service=*: "0"
        operation=GetBucketVersioning service=*: 0 1
        operation=GetObject service=*: 4 5
        operation=GetObjectAcl service=*: 0 1
        operation=GetObjectAttributes service=*: 0 1
        operation=GetObjectLegalHold service=*: "0"
        operation=GetObjectLockConfiguration service=*: "0"
        operation=GetObjectRetention service=*: "0"
        operation=GetObjectTagging service=*: 0 1
        operation=GetObjectTorrent service=*: "0"
        operation=GetPublicAccessBlock service=*: "0"
        operation=HeadBucket service=*: 1 2
        operation=HeadObject service=*: "3"
        operation=ListBuckets service=*: 0 1
        operation=ListMultipartUploads service=*: 0 1
        operation=ListObjectVersions service=*: 0 1
        operation=ListObjects service=*: 0 1
        operation=ListObjectsV2 service=*: 0 1
        operation=ListParts service=*: 0 1
        operation=None service=*: any
        operation=NotImplemented service=*: "0"
        operation=OptionsObject service=*: "0"
        operation=PostObject service=*: "0"
        operation=PutBucketAcl service=*: "0"
        operation=PutBucketCors service=*: "0"
        operation=PutBucketOwnershipControls service=*: "0"
        operation=PutBucketPolicy service=*: "0"
        operation=PutBucketRequestPayment service=*: "0"
        operation=PutBucketTagging service=*: "0"
        operation=PutBucketVersioning service=*: "0"
        operation=PutObject service=*: 5 5 5 6
        operation=PutObjectAcl service=*: "0"
        operation=PutObjectLegalHold service=*: "0"
        operation=PutObjectLockConfiguration service=*: "0"
        operation=PutObjectRetention service=*: "0"
        operation=PutObjectTagging service=*: "0"
        operation=PutPublicAccessBlock service=*: "0"
        operation=UploadPart service=*: 0 1
        operation=UploadPartCopy service=*: "0"
      type: histogram
  ostor_s3gw_req_total:
    ostor ostor-s3gw:
      labels: [class, operation]
      series:
        class=2xx operation=AbortMultipartUpload: 0 1
        class=2xx operation=CompleteMultipartUpload: 0 1
        class=2xx operation=CopyObject: 0 0 1
        class=2xx operation=CreateBucket: "1"
        class=2xx operation=CreateMultipartUpload: 0 2
        class=2xx operation=DeleteBucket: "0"
        class=2xx operation=DeleteBucketCors: "0"
        class=2xx operation=DeleteBucketOwnershipControls: "0"
        class=2xx operation=DeleteBucketPolicy: "0"
        class=2xx operation=DeleteBucketTagging: "0"
        class=2xx operation=DeleteObject: "2"
        class=2xx operation=DeleteObjectTagging: "0"
        class=2xx operation=DeleteObjects: 0 1
        class=2xx operation=DeletePublicAccessBlock: "0"
        class=2xx operation=GetBucketAcl: 0 1
        class=2xx operation=GetBucketCors: "0"
        class=2xx operation=GetBucketLocation: 0 1
        class=2xx operation=GetBucketOwnershipControls: "0"
        class=2xx operation=GetBucketPolicy: "0"
        class=2xx operation=GetBucketPolicyStatus: "0"
        class=2xx operation=GetBucketRequestPayment: "0"
        class=2xx operation=GetBucketTagging: "0"
        class=2xx operation=GetBucketVersioning: 0 1
        class=2xx operation=GetObject: "3"
        class=2xx operation=GetObjectAcl: 0 1
        class=2xx operation=GetObjectAttributes: 0 1
        class=2xx operation=GetObjectLegalHold: "0"
        class=2xx operation=GetObjectLockConfiguration: "0"
        class=2xx operation=GetObjectRetention: "0"
        class=2xx operation=GetObjectTagging: 0 1
        class=2xx operation=GetObjectTorrent: "0"
        class=2xx operation=GetPublicAccessBlock: "0"
        class=2xx operation=HeadBucket: 0 1
        class=2xx operation=HeadObject: "1"
        class=2xx operation=ListBuckets: 0 1
        class=2xx operation=ListMultipartUploads: 0 1
        class=2xx operation=ListObjectVersions: 0 1
        class=2xx operation=ListObjects: 0 1
        class=2xx operation=ListObjectsV2: 0 1
        class=2xx operation=ListParts: 0 1
        class=2xx operation=None: "0"
        class=2xx operation=NotImplemented: "0"
        class=2xx operation=OptionsObject: "0"
        class=2xx operation=PostObject: "0"
        class=2xx operation=PutBucketAcl: "0"
        class=2xx operation=PutBucketCors: "0"
        class=2xx operation=PutBucketOwnershipControls: "0"
        class=2xx operation=PutBucketPolicy: "0"
        class=2xx operation=PutBucketRequestPayment: "0"
        class=2xx operation=PutBucketTagging: "0"
        class=2xx operation=PutBucketVersioning: "0"
        class=2xx operation=PutObject: 5 5 5 6
        class=2xx operation=PutObjectAcl: "0"
        class=2xx operation=PutObjectLegalHold: "0"
        class=2xx operation=PutObjectLockConfiguration: "0"
        class=2xx operation=PutObjectRetention: "0"
        class=2xx operation=PutObjectTagging: "0"
        class=2xx operation=PutPublicAccessBlock: "0"
        class=2xx operation=UploadPart: 0 1
        class=2xx operation=UploadPartCopy: "0"
        class=3xx operation=AbortMultipartUpload: "0"
        class=3xx operation=CompleteMultipartUpload: "0"
        class=3xx operation=CopyObject: "0"
        class=3xx operation=CreateBucket: "0"
        class=3xx operation=CreateMultipartUpload: "0"
        class=3xx operation=DeleteBucket: "0"
        class=3xx operation=DeleteBucketCors: "0"
        class=3xx operation=DeleteBucketOwnershipControls: "0"
        class=3xx operation=DeleteBucketPolicy: "0"
        class=3xx operation=DeleteBucketTagging: "0"
        class=3xx operation=DeleteObject: "0"
        class=3xx operation=DeleteObjectTagging: "0"
        class=3xx operation=DeleteObjects: "0"
        class=3xx operation=DeletePublicAccessBlock: "0"
        class=3xx operation=GetBucketAcl: "0"
        class=3xx operation=GetBucketCors: "0"
        class=3xx operation=GetBucketLocation: "0"
        class=3xx operation=GetBucketOwnershipControls: "0"
        class=3xx operation=GetBucketPolicy: "0"
        class=3xx operation=GetBucketPolicyStatus: "0"
        class=3xx operation=GetBucketRequestPayment: "0"
        class=3xx operation=GetBucketTagging: "0"
        class=3xx operation=GetBucketVersioning: "0"
        class=3xx operation=GetObject: "1"
        class=3xx operation=GetObjectAcl: "0"
        class=3xx operation=GetObjectAttributes: "0"
        class=3xx operation=GetObjectLegalHold: "0"
        class=3xx operation=GetObjectLockConfiguration: "0"
        class=3xx operation=GetObjectRetention: "0"
        class=3xx operation=GetObjectTagging: "0"
        class=3xx operation=GetObjectTorrent: "0"
        class=3xx operation=GetPublicAccessBlock: "0"
        class=3xx operation=HeadBucket: "0"
        class=3xx operation=HeadObject: "0"
        class=3xx operation=ListBuckets: "0"
        class=3xx operation=ListMultipartUploads: "0"
        class=3xx operation=ListObjectVersions: "0"
        class=3xx operation=ListObjects: "0"
        class=3xx operation=ListObjectsV2: "0"
        class=3xx operation=ListParts: "0"
        class=3xx operation=None: "0"
        class=3xx operation=NotImplemented: "0"
        class=3xx operation=OptionsObject: "0"
        class=3xx operation=PostObject: "0"
        class=3xx operation=PutBucketAcl: "0"
        class=3xx operation=PutBucketCors: "0"
        class=3xx operation=PutBucketOwnershipControls: "0"
        class=3xx operation=PutBucketPolicy: "0"
        class=3xx operation=PutBucketRequestPayment: "0"
        class=3xx operation=PutBucketTagging: "0"
        class=3xx operation=PutBucketVersioning: "0"
        class=3xx operation=PutObject: "0"
        class=3xx operation=PutObjectAcl: "0"
        class=3xx operation=PutObjectLegalHold: "0"
        class=3xx operation=PutObjectLockConfiguration: "0"
        class=3xx operation=PutObjectRetention: "0"
        class=3xx operation=PutObjectTagging: "0"
        class=3xx operation=PutPublicAccessBlock: "0"
        class=3xx operation=UploadPart: "0"
        class=3xx operation=UploadPartCopy: "0"
        class=4xx operation=AbortMultipartUpload: "0"
        class=4xx operation=CompleteMultipartUpload: "0"
        class=4xx operation=CopyObject: "0"
        class=4xx operation=CreateBucket: "0"
        class=4xx operation=CreateMultipartUpload: "0"
        class=4xx operation=DeleteBucket: "0"
        class=4xx operation=DeleteBucketCors: "0"
        class=4xx operation=DeleteBucketOwnershipControls: "0"
        class=4xx operation=DeleteBucketPolicy: "0"
        class=4xx operation=DeleteBucketTagging: "0"
        class=4xx operation=DeleteObject: "0"
        class=4xx operation=DeleteObjectTagging: "0"
        class=4xx operation=DeleteObjects: "0"
        class=4xx operation=DeletePublicAccessBlock: "0"
        class=4xx operation=GetBucketAcl: "0"
        class=4xx operation=GetBucketCors: "0"
        class=4xx operation=GetBucketLocation: "0"
        class=4xx operation=GetBucketOwnershipControls: "0"
        class=4xx operation=GetBucketPolicy: "0"
        class=4xx operation=GetBucketPolicyStatus: "0"
        class=4xx operation=GetBucketRequestPayment: "0"
        class=4xx operation=GetBucketTagging: "0"
        class=4xx operation=GetBucketVersioning: "0"
        class=4xx operation=GetObject: 0 1
        class=4xx operation=GetObjectAcl: "0"
        class=4xx operation=GetObjectAttributes: "0"
        class=4xx operation=GetObjectLegalHold: "0"
        class=4xx operation=GetObjectLockConfiguration: "0"
        class=4xx operation=GetObjectRetention: "0"
        class=4xx operation=GetObjectTagging: "0"
        class=4xx operation=GetObjectTorrent: "0"
        class=4xx operation=GetPublicAccessBlock: "0"
        class=4xx operation=HeadBucket: "1"
        class=4xx operation=HeadObject: "2"
        class=4xx operation=ListBuckets: "0"
        class=4xx operation=ListMultipartUploads: "0"
        class=4xx operation=ListObjectVersions: "0"
        class=4xx operation=ListObjects: "0"
        class=4xx operation=ListObjectsV2: "0"
        class=4xx operation=ListParts: "0"
        class=4xx operation=None: "0"
        class=4xx operation=NotImplemented: "0"
        class=4xx operation=OptionsObject: "0"
        class=4xx operation=PostObject: "0"
        class=4xx operation=PutBucketAcl: "0"
        class=4xx operation=PutBucketCors: "0"
        class=4xx operation=PutBucketOwnershipControls: "0"
        class=4xx operation=PutBucketPolicy: "0"
        class=4xx operation=PutBucketRequestPayment: "0"
        class=4xx operation=PutBucketTagging: "0"
        class=4xx operation=PutBucketVersioning: "0"
        class=4xx operation=PutObject: "0"
        class=4xx operation=PutObjectAcl: "0"
        class=4xx operation=PutObjectLegalHold: "0"
        class=4xx operation=PutObjectLockConfiguration: "0"
        class=4xx operation=PutObjectRetention: "0"
        class=4xx operation=PutObjectTagging: "0"
        class=4xx operation=PutPublicAccessBlock: "0"
        class=4xx operation=UploadPart: "0"
        class=4xx operation=UploadPartCopy: "0"
        class=5xx operation=AbortMultipartUpload: "0"
        class=5xx operation=CompleteMultipartUpload: "0"
        class=5xx operation=CopyObject: "0"
        class=5xx operation=CreateBucket: "0"
        class=5xx operation=CreateMultipartUpload: "0"
        class=5xx operation=DeleteBucket: "0"
        class=5xx operation=DeleteBucketCors: "0"
        class=5xx operation=DeleteBucketOwnershipControls: "0"
        class=5xx operation=DeleteBucketPolicy: "0"
        class=5xx operation=DeleteBucketTagging: "0"
        class=5xx operation=DeleteObject: "0"
        class=5xx operation=DeleteObjectTagging: "0"
        class=5xx operation=DeleteObjects: "0"
        class=5xx operation=DeletePublicAccessBlock: "0"
        class=5xx operation=GetBucketAcl: "0"
        class=5xx operation=GetBucketCors: "0"
        class=5xx operation=GetBucketLocation: "0"
        class=5xx operation=GetBucketOwnershipControls: "0"
        class=5xx operation=GetBucketPolicy: "0"
        class=5xx operation=GetBucketPolicyStatus: "0"
        class=5xx operation=GetBucketRequestPayment: "0"
        class=5xx operation=GetBucketTagging: "0"
        class=5xx operation=GetBucketVersioning: "0"
        class=5xx operation=GetObject: "0"
        class=5xx operation=GetObjectAcl: "0"
        class=5xx operation=GetObjectAttributes: "0"
        class=5xx operation=GetObjectLegalHold: "0"
        class=5xx operation=GetObjectLockConfiguration: "0"
        class=5xx operation=GetObjectRetention: "0"
        class=5xx operation=GetObjectTagging: "0"
        class=5xx operation=GetObjectTorrent: "0"
        class=5xx operation=GetPublicAccessBlock: "0"
        class=5xx operation=HeadBucket: "0"
        class=5xx operation=HeadObject: "0"
        class=5xx operation=ListBuckets: "0"
        class=5xx operation=ListMultipartUploads: "0"
        class=5xx operation=ListObjectVersions: "0"
        class=5xx operation=ListObjects: "0"
        class=5xx operation=ListObjectsV2: "0"
        class=5xx operation=ListParts: "0"
        class=5xx operation=None: "0"
        class=5xx operation=NotImplemented: "0"
        class=5xx operation=OptionsObject: "0"
        class=5xx operation=PostObject: "0"
        class=5xx operation=PutBucketAcl: "0"
        class=5xx operation=PutBucketCors: "0"
        class=5xx operation=PutBucketOwnershipControls: "0"
        class=5xx operation=PutBucketPolicy: "0"
        class=5xx operation=PutBucketRequestPayment: "0"
        class=5xx operation=PutBucketTagging: "0"
        class=5xx operation=PutBucketVersioning: "0"
        class=5xx operation=PutObject: "0"
        class=5xx operation=PutObjectAcl: "0"
        class=5xx operation=PutObjectLegalHold: "0"
        class=5xx operation=PutObjectLockConfiguration: "0"
        class=5xx operation=PutObjectRetention: "0"
        class=5xx operation=PutObjectTagging: "0"
        class=5xx operation=PutPublicAccessBlock: "0"
        class=5xx operation=UploadPart: "0"
        class=5xx operation=UploadPartCopy: "0"
      type: counter
    ostor-agentd:
      labels: [class, operation, service]
      series:
        class=2xx operation=AbortMultipartUpload service=*: 0 1
        class=2xx operation=CompleteMultipartUpload service=*: 0 1
        class=2xx operation=CopyObject service=*: 0 0 1
        class=2xx operation=CreateBucket service=*: "1"
        class=2xx operation=CreateMultipartUpload service=*: 0 2
        class=2xx operation=DeleteBucket service=*: "0"
        class=2xx operation=DeleteBucketCors service=*: "0"
        class=2xx operation=DeleteBucketOwnershipControls service=*: "0"
        class=2xx operation=DeleteBucketPolicy service=*: "0"
        class=2xx operation=DeleteBucketTagging service=*: "0"
        class=2xx operation=DeleteObject service=*: "2"
        class=2xx operation=DeleteObjectTagging service=*: "0"
        class=2xx operation=DeleteObjects service=*: 0 1
        class=2xx operation=DeletePublicAccessBlock service=*: "0"
        class=2xx operation=GetBucketAcl service=*: 0 1
        class=2xx operation=GetBucketCors service=*: "0"
        class=2xx operation=GetBucketLocation service=*: 0 1
        class=2xx operation=GetBucketOwnershipControls service=*: "0"
        class=2xx operation=GetBucketPolicy service=*: "0"
        class=2xx operation=GetBucketPolicyStatus service=*: "0"
        class=2xx operation=GetBucketRequestPayment service=*: "0"
        class=2xx operation=GetBucketTagging service=*: "0"
        class=2xx operation=GetBucketVersioning service=*: 0 1
        class=2xx operation=GetObject service=*: "3"
        class=2xx operation=GetObjectAcl service=*: 0 1
        class=2xx operation=GetObjectAttributes service=*: 0 1
        class=2xx operation=GetObjectLegalHold service=*: "0"
        class=2xx operation=GetObjectLockConfiguration service=*: "0"
        class=2xx operation=GetObjectRetention service=*: "0"
        class=2xx operation=GetObjectTagging service=*: 0 1
        class=2xx operation=GetObjectTorrent service=*: "0"
        class=2xx operation=GetPublicAccessBlock service=*: "0"
        class=2xx operation=HeadBucket service=*: 0 1
        class=2xx operation=HeadObject service=*: "1"
        class=2xx operation=ListBuckets service=*: 0 1
        class=2xx operation=ListMultipartUploads service=*: 0 1
        class=2xx operation=ListObjectVersions service=*: 0 1
        class=2xx operation=ListObjects service=*: 0 1
        class=2xx operation=ListObjectsV2 service=*: 0 1
        class=2xx operation=ListParts service=*: 0 1
        class=2xx operation=None service=*: any
        class=2xx operation=NotImplemented service=*: "0"
        class=2xx operation=OptionsObject service=*: "0"
        class=2xx operation=PostObject service=*: "0"
        class=2xx operation=PutBucketAcl service=*: "0"
        class=2xx operation=PutBucketCors service=*: "0"
        class=2xx operation=PutBucketOwnershipControls service=*: "0"
        class=2xx operation=PutBucketPolicy service=*: "0"
        class=2xx operation=PutBucketRequestPayment service=*: "0"
        class=2xx operation=PutBucketTagging service=*: "0"
        class=2xx operation=PutBucketVersioning service=*: "0"
        class=2xx operation=PutObject service=*: 5 5 5 6
        class=2xx operation=PutObjectAcl service=*: "0"
        class=2xx operation=PutObjectLegalHold service=*: "0"
        class=2xx operation=PutObjectLockConfiguration service=*: "0"
        class=2xx operation=PutObjectRetention service=*: "0"
        class=2xx operation=PutObjectTagging service=*: "0"
        class=2xx operation=PutPublicAccessBlock service=*: "0"
        class=2xx operation=UploadPart service=*: 0 1
        class=2xx operation=UploadPartCopy service=*: "0"
        class=3xx operation=AbortMultipartUpload service=*: "0"
        class=3xx operation=CompleteMultipartUpload service=*: "0"
        class=3xx operation=CopyObject service=*: "0"
        class=3xx operation=CreateBucket service=*: "0"
        class=3xx operation=CreateMultipartUpload service=*: "0"
        class=3xx operation=DeleteBucket service=*: "0"
        class=3xx operation=DeleteBucketCors service=*: "0"
        class=3xx operation=DeleteBucketOwnershipControls service=*: "0"
        class=3xx operation=DeleteBucketPolicy service=*: "0"
        class=3xx operation=DeleteBucketTagging service=*: "0"
        class=3xx operation=DeleteObject service=*: "0"
        class=3xx operation=DeleteObjectTagging service=*: "0"
        class=3xx operation=DeleteObjects service=*: "0"
        class=3xx operation=DeletePublicAccessBlock service=*: "0"
        class=3xx operation=GetBucketAcl service=*: "0"
        class=3xx operation=GetBucketCors service=*: "0"
        class=3xx operation=GetBucketLocation service=*: "0"
        class=3xx operation=GetBucketOwnershipControls service=*: "0"
        class=3xx operation=GetBucketPolicy service=*: "0"
        class=3xx operation=GetBucketPolicyStatus service=*: "0"
        class=3xx operation=GetBucketRequestPayment service=*: "0"
        class=3xx operation=GetBucketTagging service=*: "0"
        class=3xx operation=GetBucketVersioning service=*: "0"
        class=3xx operation=GetObject service=*: "1"
        class=3xx operation=GetObjectAcl service=*: "0"
        class=3xx operation=GetObjectAttributes service=*: "0"
        class=3xx operation=GetObjectLegalHold service=*: "0"
        class=3xx operation=GetObjectLockConfiguration service=*: "0"
        class=3xx operation=GetObjectRetention service=*: "0"
        class=3xx operation=GetObjectTagging service=*: "0"
        class=3xx operation=GetObjectTorrent service=*: "0"
        class=3xx operation=GetPublicAccessBlock service=*: "0"
        class=3xx operation=HeadBucket service=*: "0"
        class=3xx operation=HeadObject service=*: "0"
        class=3xx operation=ListBuckets service=*: "0"
        class=3xx operation=ListMultipartUploads service=*: "0"
        class=3xx operation=ListObjectVersions service=*: "0"
        class=3xx operation=ListObjects service=*: "0"
        class=3xx operation=ListObjectsV2 service=*: "0"
        class=3xx operation=ListParts service=*: "0"
        class=3xx operation=None service=*: any
        class=3xx operation=NotImplemented service=*: "0"
        class=3xx operation=OptionsObject service=*: "0"
        class=3xx operation=PostObject service=*: "0"
        class=3xx operation=PutBucketAcl service=*: "0"
        class=3xx operation=PutBucketCors service=*: "0"
        class=3xx operation=PutBucketOwnershipControls service=*: "0"
        class=3xx operation=PutBucketPolicy service=*: "0"
        class=3xx operation=PutBucketRequestPayment service=*: "0"
        class=3xx operation=PutBucketTagging service=*: "0"
        class=3xx operation=PutBucketVersioning service=*: "0"
        class=3xx operation=PutObject service=*: "0"
        class=3xx operation=PutObjectAcl service=*: "0"
        class=3xx operation=PutObjectLegalHold service=*: "0"
        class=3xx operation=PutObjectLockConfiguration service=*: "0"
        class=3xx operation=PutObjectRetention service=*: "0"
        class=3xx operation=PutObjectTagging service=*: "0"
        class=3xx operation=PutPublicAccessBlock service=*: "0"
        class=3xx operation=UploadPart service=*: "0"
        class=3xx operation=UploadPartCopy service=*: "0"
        class=4xx operation=AbortMultipartUpload service=*: "0"
        class=4xx operation=CompleteMultipartUpload service=*: "0"
        class=4xx operation=CopyObject service=*: "0"
        class=4xx operation=CreateBucket service=*: "0"
        class=4xx operation=CreateMultipartUpload service=*: "0"
        class=4xx operation=DeleteBucket service=*: "0"
        class=4xx operation=DeleteBucketCors service=*: "0"
        class=4xx operation=DeleteBucketOwnershipControls service=*: "0"
        class=4xx operation=DeleteBucketPolicy service=*: "0"
        class=4xx operation=DeleteBucketTagging service=*: "0"
        class=4xx operation=DeleteObject service=*: "0"
        class=4xx operation=DeleteObjectTagging service=*: "0"
        class=4xx operation=DeleteObjects service=*: "0"
        class=4xx operation=DeletePublicAccessBlock service=*: "0"
        class=4xx operation=GetBucketAcl service=*: "0"
        class=4xx operation=GetBucketCors service=*: "0"
        class=4xx operation=GetBucketLocation service=*: "0"
        class=4xx operation=GetBucketOwnershipControls service=*: "0"
        class=4xx operation=GetBucketPolicy service=*: "0"
        class=4xx operation=GetBucketPolicyStatus service=*: "0"
        class=4xx operation=GetBucketRequestPayment service=*: "0"
        class=4xx operation=GetBucketTagging service=*: "0"
        class=4xx operation=GetBucketVersioning service=*: "0"
        class=4xx operation=GetObject service=*: 0 1
        class=4xx operation=GetObjectAcl service=*: "0"
        class=4xx operation=GetObjectAttributes service=*: "0"
        class=4xx operation=GetObjectLegalHold service=*: "0"
        class=4xx operation=GetObjectLockConfiguration service=*: "0"
        class=4xx operation=GetObjectRetention service=*: "0"
        class=4xx operation=GetObjectTagging service=*: "0"
        class=4xx operation=GetObjectTorrent service=*: "0"
        class=4xx operation=GetPublicAccessBlock service=*: "0"
        class=4xx operation=HeadBucket service=*: "1"
        class=4xx operation=HeadObject service=*: "2"
        class=4xx operation=ListBuckets service=*: "0"
        class=4xx operation=ListMultipartUploads service=*: "0"
        class=4xx operation=ListObjectVersions service=*: "0"
        class=4xx operation=ListObjects service=*: "0"
        class=4xx operation=ListObjectsV2 service=*: "0"
        class=4xx operation=ListParts service=*: "0"
        class=4xx operation=None service=*: any
        class=4xx operation=NotImplemented service=*: "0"
        class=4xx operation=OptionsObject service=*: "0"
        class=4xx operation=PostObject service=*: "0"
        class=4xx operation=PutBucketAcl service=*: "0"
        class=4xx operation=PutBucketCors service=*: "0"
        class=4xx operation=PutBucketOwnershipControls service=*: "0"
        class=4xx operation=PutBucketPolicy service=*: "0"
        class=4xx operation=PutBucketRequestPayment service=*: "0"
        class=4xx operation=PutBucketTagging service=*: "0"
        class=4xx operation=PutBucketVersioning service=*: "0"
        class=4xx operation=PutObject service=*: "0"
        class=4xx operation=PutObjectAcl service=*: "0"
        class=4xx operation=PutObjectLegalHold service=*: "0"
        class=4xx operation=PutObjectLockConfiguration service=*: "0"
        class=4xx operation=PutObjectRetention service=*: "0"
        class=4xx operation=PutObjectTagging service=*: "0"
        class=4xx operation=PutPublicAccessBlock service=*: "0"
        class=4xx operation=UploadPart service=*: "0"
        class=4xx operation=UploadPartCopy service=*: "0"
        class=5xx operation=AbortMultipartUpload service=*: "0"
        class=5xx operation=CompleteMultipartUpload service=*: "0"
        class=5xx operation=CopyObject service=*: "0"
        class=5xx operation=CreateBucket service=*: "0"
        class=5xx operation=CreateMultipartUpload service=*: "0"
        class=5xx operation=DeleteBucket service=*: "0"
        class=5xx operation=DeleteBucketCors service=*: "0"
        class=5xx operation=DeleteBucketOwnershipControls service=*: "0"
        class=5xx operation=DeleteBucketPolicy service=*: "0"
        class=5xx operation=DeleteBucketTagging service=*: "0"
        class=5xx operation=DeleteObject service=*: "0"
        class=5xx operation=DeleteObjectTagging service=*: "0"
        class=5xx operation=DeleteObjects service=*: "0"
        class=5xx operation=DeletePublicAccessBlock service=*: "0"
        class=5xx operation=GetBucketAcl service=*: "0"
        class=5xx operation=GetBucketCors service=*: "0"
        class=5xx operation=GetBucketLocation service=*: "0"
        class=5xx operation=GetBucketOwnershipControls service=*: "0"
        class=5xx operation=GetBucketPolicy service=*: "0"
        class=5xx operation=GetBucketPolicyStatus service=*: "0"
        class=5xx operation=GetBucketRequestPayment service=*: "0"
        class=5xx operation=GetBucketTagging service=*: "0"
        class=5xx operation=GetBucketVersioning service=*: "0"
        class=5xx operation=GetObject service=*: "0"
        class=5xx operation=GetObjectAcl service=*: "0"
        class=5xx operation=GetObjectAttributes service=*: "0"
        class=5xx operation=GetObjectLegalHold service=*: "0"
        class=5xx operation=GetObjectLockConfiguration service=*: "0"
        class=5xx operation=GetObjectRetention service=*: "0"
        class=5xx operation=GetObjectTagging service=*: "0"
        class=5xx operation=GetObjectTorrent service=*: "0"
        class=5xx operation=GetPublicAccessBlock service=*: "0"
        class=5xx operation=HeadBucket service=*: "0"
        class=5xx operation=HeadObject service=*: "0"
        class=5xx operation=ListBuckets service=*: "0"
        class=5xx operation=ListMultipartUploads service=*: "0"
        class=5xx operation=ListObjectVersions service=*: "0"
        class=5xx operation=ListObjects service=*: "0"
        class=5xx operation=ListObjectsV2 service=*: "0"
        class=5xx operation=ListParts service=*: "0"
        class=5xx operation=None service=*: any
        class=5xx operation=NotImplemented service=*: "0"
        class=5xx operation=OptionsObject service=*: "0"
        class=5xx operation=PostObject service=*: "0"
        class=5xx operation=PutBucketAcl service=*: "0"
        class=5xx operation=PutBucketCors service=*: "0"
        class=5xx operation=PutBucketOwnershipControls service=*: "0"
        class=5xx operation=PutBucketPolicy service=*: "0"
        class=5xx operation=PutBucketRequestPayment service=*: "0"
        class=5xx operation=PutBucketTagging service=*: "0"
        class=5xx operation=PutBucketVersioning service=*: "0"
        class=5xx operation=PutObject service=*: "0"
        class=5xx operation=PutObjectAcl service=*: "0"
        class=5xx operation=PutObjectLegalHold service=*: "0"
        class=5xx operation=PutObjectLockConfiguration service=*: "0"
        class=5xx operation=PutObjectRetention service=*: "0"
        class=5xx operation=PutObjectTagging service=*: "0"
        class=5xx operation=PutPublicAccessBlock service=*: "0"
        class=5xx operation=UploadPart service=*: "0"
        class=5xx operation=UploadPartCopy service=*: "0"
      type: counter
  ostor_s3gw_shed_total:
    ostor ostor-s3gw: {series: {total: "0"}, type: counter}
    ostor-agentd: {labels: [service], series: {service=*: "0"}, type: counter}
  ostor_s3gw_user_bytes_total:
    ostor ostor-s3gw:
      labels: [direction, user]
      series: {direction=in user=*: 395000 any, direction=out user=*: 305200 any}
      type: counter
    ostor-agentd:
      labels: [direction, service, user]
      series: {direction=in service=* user=*: 395000 any, direction=out service=* user=*: 305200 any}
      type: counter
  ostor_s3gw_user_req_total:
    ostor ostor-s3gw:
      labels: [kind, user]
      series:
        kind=delete user=*: 2 4
        kind=get user=*: 6 8
        kind=get user=anonymous: "1"
        kind=list user=*: absent 6
        kind=other user=*: 1 7
        kind=other user=_other: "1"
        kind=put user=*: 5 9 10 11
      type: counter
    ostor-agentd:
      labels: [kind, service, user]
      series:
        kind=delete service=* user=*: 2 4
        kind=get service=* user=*: 6 8
        kind=get service=* user=anonymous: "1"
        kind=list service=* user=*: absent 6
        kind=other service=* user=*: 1 7
        kind=other service=* user=_other: any
        kind=put service=* user=*: 5 9 10 11
      type: counter
  process_cpu_seconds_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  process_max_fds:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  process_network_receive_bytes_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  process_network_transmit_bytes_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  process_open_fds:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  process_resident_memory_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  process_start_time_seconds:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  process_virtual_memory_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  process_virtual_memory_max_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
steps: [objects, documents, copy, small object]
