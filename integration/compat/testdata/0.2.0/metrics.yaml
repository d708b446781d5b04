# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
metrics:
  ostor_agent_calls_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_agent_cut_off_hosts: {ostor-agentd: {series: {total: "0"}, type: gauge}}
  ostor_agent_gateways_down: {ostor-agentd: {series: {total: "0"}, type: gauge}}
  ostor_agent_unable_hosts: {ostor-agentd: {series: {total: "0"}, type: gauge}}
  ostor_agent_unowned_services: {ostor-agentd: {series: {total: "0"}, type: gauge}}
  ostor_agent_unreachable_hosts: {ostor-agentd: {series: {total: "0"}, type: gauge}}
  ostor_commit_latency_us:
    ostor ostor-agentd:
      bounds: 64 128 256 512 1024 2048 4096 8192 16384 32768 65536 131072 262144 524288 1.048576e+06 2.097152e+06 4.194304e+06 8.388608e+06 1.6777216e+07 +Inf
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any, service=1000000000000000 volume=*: any}
      type: histogram
    ostor-ns:
      bounds: 64 128 256 512 1024 2048 4096 8192 16384 32768 65536 131072 262144 524288 1.048576e+06 2.097152e+06 4.194304e+06 8.388608e+06 1.6777216e+07 +Inf
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: histogram
    ostor-os:
      bounds: 64 128 256 512 1024 2048 4096 8192 16384 32768 65536 131072 262144 524288 1.048576e+06 2.097152e+06 4.194304e+06 8.388608e+06 1.6777216e+07 +Inf
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: histogram
  ostor_config_value:
    ostor ostor-agentd:
      labels: [name, service, volume]
      series:
        name=OS.max_count service=* volume=*: "100"
        name=OS.max_size service=* volume=*: "1000"
        name=cfg.autosplit.enabled service=* volume=*: "0"
        name=cfg.autosplit.max_active service=* volume=*: "1"
        name=ostor.any_storage_class.enabled service=* volume=*: "0"
        name=ostor.balance.enabled service=* volume=*: "1"
        name=ostor.block_public_access.enabled service=* volume=*: "0"
        name=ostor.bucket_logs.seconds service=* volume=*: "300"
        name=ostor.default_cors.enabled service=* volume=*: "1"
        name=ostor.encryption.enabled service=* volume=*: "0"
        name=ostor.events.max_waiting service=* volume=*: "1000000"
        name=ostor.lifecycle.day_seconds service=* volume=*: "86400"
        name=ostor.local_replication.enabled service=* volume=*: "0"
        name=ostor.sigv2.enabled service=* volume=*: "1"
        name=ostor.unsigned_management.enabled service=* volume=*: "0"
        name=ostor.usage.days service=* volume=*: "92"
        name=ostor.usage.enabled service=* volume=*: "1"
      type: gauge
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=OS.max_count volume=*: "100"
        name=OS.max_size volume=*: "1000"
        name=cfg.autosplit.enabled volume=*: "0"
        name=cfg.autosplit.max_active volume=*: "1"
        name=ostor.any_storage_class.enabled volume=*: "0"
        name=ostor.balance.enabled volume=*: "1"
        name=ostor.block_public_access.enabled volume=*: "0"
        name=ostor.bucket_logs.seconds volume=*: "300"
        name=ostor.default_cors.enabled volume=*: "1"
        name=ostor.encryption.enabled volume=*: "0"
        name=ostor.events.max_waiting volume=*: "1000000"
        name=ostor.lifecycle.day_seconds volume=*: "86400"
        name=ostor.local_replication.enabled volume=*: "0"
        name=ostor.sigv2.enabled volume=*: "1"
        name=ostor.unsigned_management.enabled volume=*: "0"
        name=ostor.usage.days volume=*: "92"
        name=ostor.usage.enabled volume=*: "1"
      type: gauge
  ostor_mount_free_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  ostor_mount_lists_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_opens_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_read_seconds_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_mount_silent_seconds:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  ostor_mount_size_bytes:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: gauge}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: gauge
  ostor_mount_stats_total:
    ostor ostor-ns ostor-os ostor-s3gw: {series: {total: any}, type: counter}
    ostor-agentd:
      labels: [service]
      series:
        service=*: any
        service=0800000000000000: any
        service=1000000000000000: any
        total: any
      type: counter
  ostor_ns_backups_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_changes_dropped_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_changes_waiting:
    ostor ostor-agentd ostor-ns: {labels: [service, volume], series: {service=0800000000000000 volume=*: "0"}, type: gauge}
  ostor_ns_collect_errors: (removed)
  ostor_ns_collected: (removed)
  ostor_ns_garbage_collected_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "2"}
      type: counter
  ostor_ns_garbage_errors_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_garbage_queued_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: 2 4}
      type: counter
  ostor_ns_garbage_spared_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_guards:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: "0"}
      type: gauge
  ostor_ns_guards_expired: (removed)
  ostor_ns_guards_expired_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_lifecycle_aborted_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_lifecycle_removed_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_lifecycle_transitioned_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_link_index_added_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: "0"}
      type: counter
  ostor_ns_link_index_building:
    ostor ostor-agentd ostor-ns: {labels: [service, volume], series: {service=0800000000000000 volume=*: "0"}, type: gauge}
  ostor_ns_queued: (removed)
  ostor_ns_record_copies:
    ostor ostor-agentd ostor-ns: {labels: [service, volume], series: {service=0800000000000000 volume=*: "1"}, type: gauge}
  ostor_ns_replications_waiting:
    ostor ostor-agentd ostor-ns: {labels: [service, volume], series: {service=0800000000000000 volume=*: "0"}, type: gauge}
  ostor_ns_req_latency_ms:
    ostor ostor-agentd ostor-ns:
      bounds: 0.05 0.1 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 +Inf
      labels: [request, service, volume]
      series:
        request=CompleteUpload service=0800000000000000 volume=*: any
        request=CreateEmbedded service=0800000000000000 volume=*: any
        request=CreateEntry service=0800000000000000 volume=*: any
        request=DeleteEntry service=0800000000000000 volume=*: any
        request=GetBucket service=0800000000000000 volume=*: any
        request=Guard service=0800000000000000 volume=*: any
        request=List service=0800000000000000 volume=*: any
        request=Lookup service=0800000000000000 volume=*: any
        request=PutPart service=0800000000000000 volume=*: any
        request=ReadEntry service=0800000000000000 volume=*: any
      type: histogram
  ostor_ns_spared: (removed)
  ostor_ns_store_cache_bytes:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_cache_hits_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_cache_misses_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_checkpoint_seconds_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_checkpoint_time_seconds: (removed)
  ostor_ns_store_checkpoints: (removed)
  ostor_ns_store_checkpoints_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_damaged:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_failed:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_frozen_bytes:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_frozen_for_seconds: (removed)
  ostor_ns_store_frozen_seconds:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_full:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_log_bytes:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_log_commits: (removed)
  ostor_ns_store_log_commits_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_log_delays: (removed)
  ostor_ns_store_log_durable: (removed)
  ostor_ns_store_log_free: (removed)
  ostor_ns_store_log_next: (removed)
  ostor_ns_store_log_record_bytes: (removed)
  ostor_ns_store_log_records: (removed)
  ostor_ns_store_log_records_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_log_segments: (removed)
  ostor_ns_store_log_used: (removed)
  ostor_ns_store_log_written_bytes: (removed)
  ostor_ns_store_log_written_bytes_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_memtable_bytes:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_memtable_entries: (removed)
  ostor_ns_store_reruns_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_root_lsn: (removed)
  ostor_ns_store_stalls: (removed)
  ostor_ns_store_stalls_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_steps: (removed)
  ostor_ns_store_steps_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_tree_applies: (removed)
  ostor_ns_store_tree_busy_pages: (removed)
  ostor_ns_store_tree_cache_bytes: (removed)
  ostor_ns_store_tree_cache_hits: (removed)
  ostor_ns_store_tree_cache_misses: (removed)
  ostor_ns_store_tree_entries:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_tree_files:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_tree_height: (removed)
  ostor_ns_store_tree_pages:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000: (removed), service=0800000000000000 volume=*: any}
      type: gauge
  ostor_ns_store_tree_pages_written: (removed)
  ostor_ns_store_tree_pending_pages: (removed)
  ostor_ns_store_tree_snapshots: (removed)
  ostor_ns_store_tree_written_pages_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_updates: (removed)
  ostor_ns_store_updates_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_store_views: (removed)
  ostor_ns_store_views_total:
    ostor ostor-agentd ostor-ns:
      labels: [service, volume]
      series: {service=0800000000000000 volume=*: any}
      type: counter
  ostor_ns_unconfirmed:
    ostor ostor-agentd ostor-ns: {labels: [service, volume], series: {service=0800000000000000 volume=*: "0"}, type: gauge}
  ostor_os_allocated: (removed)
  ostor_os_allocated_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: 385024 405504 409600}
      type: gauge
  ostor_os_cached_read_bytes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_clones_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: 0 0 1}
      type: counter
  ostor_os_corrupt: (removed)
  ostor_os_corrupt_reads_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_created_bytes: (removed)
  ostor_os_created_bytes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: 395000 415000}
      type: counter
  ostor_os_creates: (removed)
  ostor_os_creates_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: 5 6}
      type: counter
  ostor_os_damaged_objects:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: "0"}
      type: gauge
  ostor_os_deletes: (removed)
  ostor_os_deletes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "2"}
      type: counter
  ostor_os_emptied_regions: (removed)
  ostor_os_emptied_regions_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_live_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series:
        service=1000000000000000: (removed)
        service=1000000000000000 volume=*: 375000 395000 395048
      type: gauge
  ostor_os_moved: (removed)
  ostor_os_moved_objects_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_objects:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: 3 4 5}
      type: gauge
  ostor_os_orphan_bytes: (removed)
  ostor_os_orphan_passes: (removed)
  ostor_os_orphan_searches_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_orphans_deleted_bytes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_orphans_deleted_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_orphans_examined: (removed)
  ostor_os_orphans_examined_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_orphans_freed: (removed)
  ostor_os_orphans_kept: (removed)
  ostor_os_orphans_kept_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_orphans_trashed_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_pinned: (removed)
  ostor_os_pinned_objects:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_pool_files_created_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_pool_files_removed_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_pools_datasyncs: (removed)
  ostor_os_pools_deferred_blocks: (removed)
  ostor_os_pools_files_made: (removed)
  ostor_os_pools_files_unlinked: (removed)
  ostor_os_pools_preads: (removed)
  ostor_os_pools_punched_regions: (removed)
  ostor_os_pools_pwrites: (removed)
  ostor_os_pools_read_bytes: (removed)
  ostor_os_pools_sweeps: (removed)
  ostor_os_pools_written_bytes: (removed)
  ostor_os_punched_regions_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_read_bytes: (removed)
  ostor_os_read_bytes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "305200"}
      type: counter
  ostor_os_reads: (removed)
  ostor_os_reads_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "3"}
      type: counter
  ostor_os_req_latency_ms:
    ostor ostor-agentd ostor-os:
      bounds: 0.05 0.1 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 +Inf
      labels: [request, service, volume]
      series:
        request=CloneObject service=1000000000000000 volume=*: any
        request=CreateObject service=1000000000000000 volume=*: any
        request=Locate service=1000000000000000 volume=*: any
        request=ReadObject service=1000000000000000 volume=*: any
      type: histogram
  ostor_os_scrub_damaged: (removed)
  ostor_os_scrub_damaged_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: "0"}
      type: counter
  ostor_os_scrub_passes: (removed)
  ostor_os_scrubbed_bytes: (removed)
  ostor_os_scrubbed_bytes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_scrubbed_objects: (removed)
  ostor_os_scrubbed_objects_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_scrubs_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_cache_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_cache_hits_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_cache_misses_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_checkpoint_seconds_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_checkpoint_time_seconds: (removed)
  ostor_os_store_checkpoints: (removed)
  ostor_os_store_checkpoints_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_damaged:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_failed:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_frozen_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_frozen_for_seconds: (removed)
  ostor_os_store_frozen_seconds:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_full:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_log_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_log_commits: (removed)
  ostor_os_store_log_commits_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_log_delays: (removed)
  ostor_os_store_log_durable: (removed)
  ostor_os_store_log_free: (removed)
  ostor_os_store_log_next: (removed)
  ostor_os_store_log_record_bytes: (removed)
  ostor_os_store_log_records: (removed)
  ostor_os_store_log_records_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_log_segments: (removed)
  ostor_os_store_log_used: (removed)
  ostor_os_store_log_written_bytes: (removed)
  ostor_os_store_log_written_bytes_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_memtable_bytes:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_memtable_entries: (removed)
  ostor_os_store_reruns_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_root_lsn: (removed)
  ostor_os_store_stalls: (removed)
  ostor_os_store_stalls_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_steps: (removed)
  ostor_os_store_steps_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_tree_applies: (removed)
  ostor_os_store_tree_busy_pages: (removed)
  ostor_os_store_tree_cache_bytes: (removed)
  ostor_os_store_tree_cache_hits: (removed)
  ostor_os_store_tree_cache_misses: (removed)
  ostor_os_store_tree_entries:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_tree_files:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_tree_height: (removed)
  ostor_os_store_tree_pages:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000: (removed), service=1000000000000000 volume=*: any}
      type: gauge
  ostor_os_store_tree_pages_written: (removed)
  ostor_os_store_tree_pending_pages: (removed)
  ostor_os_store_tree_snapshots: (removed)
  ostor_os_store_tree_written_pages_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_updates: (removed)
  ostor_os_store_updates_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_store_views: (removed)
  ostor_os_store_views_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_swept_blocks: (removed)
  ostor_os_swept_blocks_total:
    ostor ostor-agentd ostor-os:
      labels: [service, volume]
      series: {service=1000000000000000 volume=*: any}
      type: counter
  ostor_os_trashed_bytes:
    ostor ostor-agentd ostor-os: {labels: [service, volume], series: {service=1000000000000000 volume=*: "0"}, type: gauge}
  ostor_os_trashed_objects:
    ostor ostor-agentd ostor-os: {labels: [service, volume], series: {service=1000000000000000 volume=*: "0"}, type: gauge}
  ostor_req_server_err_total:
    ostor ostor-agentd:
      labels: [operation, service, volume]
      series:
        operation=AbortMultipartUpload service=* volume=*: "0"
        operation=CompleteMultipartUpload service=* volume=*: "0"
        operation=CopyObject service=* volume=*: "0"
        operation=CreateBucket service=* volume=*: "0"
        operation=CreateMultipartUpload service=* volume=*: "0"
        operation=DeleteBucket service=* volume=*: "0"
        operation=DeleteBucketAnalyticsConfiguration service=* volume=*: "0"
        operation=DeleteBucketCors service=* volume=*: "0"
        operation=DeleteBucketEncryption service=* volume=*: "0"
        operation=DeleteBucketIntelligentTieringConfiguration service=* volume=*: "0"
        operation=DeleteBucketInventoryConfiguration service=* volume=*: "0"
        operation=DeleteBucketLifecycle service=* volume=*: "0"
        operation=DeleteBucketMetricsConfiguration service=* volume=*: "0"
        operation=DeleteBucketOwnershipControls service=* volume=*: "0"
        operation=DeleteBucketPolicy service=* volume=*: "0"
        operation=DeleteBucketReplication service=* volume=*: "0"
        operation=DeleteBucketTagging service=* volume=*: "0"
        operation=DeleteBucketWebsite service=* volume=*: "0"
        operation=DeleteObject service=* volume=*: "0"
        operation=DeleteObjectTagging service=* volume=*: "0"
        operation=DeleteObjects service=* volume=*: "0"
        operation=DeletePublicAccessBlock service=* volume=*: "0"
        operation=GetBucketAbac service=* volume=*: "0"
        operation=GetBucketAccelerateConfiguration service=* volume=*: "0"
        operation=GetBucketAcl service=* volume=*: "0"
        operation=GetBucketAnalyticsConfiguration service=* volume=*: "0"
        operation=GetBucketCors service=* volume=*: "0"
        operation=GetBucketEncryption service=* volume=*: "0"
        operation=GetBucketIntelligentTieringConfiguration service=* volume=*: "0"
        operation=GetBucketInventoryConfiguration service=* volume=*: "0"
        operation=GetBucketLifecycleConfiguration service=* volume=*: "0"
        operation=GetBucketLocation service=* volume=*: "0"
        operation=GetBucketLogging service=* volume=*: "0"
        operation=GetBucketMetricsConfiguration service=* volume=*: "0"
        operation=GetBucketNotificationConfiguration service=* volume=*: "0"
        operation=GetBucketOwnershipControls service=* volume=*: "0"
        operation=GetBucketPolicy service=* volume=*: "0"
        operation=GetBucketPolicyStatus service=* volume=*: "0"
        operation=GetBucketReplication service=* volume=*: "0"
        operation=GetBucketRequestPayment service=* volume=*: "0"
        operation=GetBucketTagging service=* volume=*: "0"
        operation=GetBucketVersioning service=* volume=*: "0"
        operation=GetBucketWebsite service=* volume=*: "0"
        operation=GetObject service=* volume=*: "0"
        operation=GetObjectAcl service=* volume=*: "0"
        operation=GetObjectAttributes service=* volume=*: "0"
        operation=GetObjectLegalHold service=* volume=*: "0"
        operation=GetObjectLockConfiguration service=* volume=*: "0"
        operation=GetObjectRetention service=* volume=*: "0"
        operation=GetObjectTagging service=* volume=*: "0"
        operation=GetObjectTorrent service=* volume=*: "0"
        operation=GetPublicAccessBlock service=* volume=*: "0"
        operation=GetUsage service=* volume=*: "0"
        operation=HeadBucket service=* volume=*: "0"
        operation=HeadObject service=* volume=*: "0"
        operation=ListBucketAnalyticsConfigurations service=* volume=*: "0"
        operation=ListBucketIntelligentTieringConfigurations service=* volume=*: "0"
        operation=ListBucketInventoryConfigurations service=* volume=*: "0"
        operation=ListBucketMetricsConfigurations service=* volume=*: "0"
        operation=ListBuckets service=* volume=*: "0"
        operation=ListMultipartUploads service=* volume=*: "0"
        operation=ListObjectVersions service=* volume=*: "0"
        operation=ListObjects service=* volume=*: "0"
        operation=ListObjectsV2 service=* volume=*: "0"
        operation=ListParts service=* volume=*: "0"
        operation=Management service=* volume=*: "0"
        operation=None service=* volume=*: "0"
        operation=NotImplemented service=* volume=*: "0"
        operation=OptionsObject service=* volume=*: "0"
        operation=PostObject service=* volume=*: "0"
        operation=PutBucketAbac service=* volume=*: "0"
        operation=PutBucketAccelerateConfiguration service=* volume=*: "0"
        operation=PutBucketAcl service=* volume=*: "0"
        operation=PutBucketAnalyticsConfiguration service=* volume=*: "0"
        operation=PutBucketCors service=* volume=*: "0"
        operation=PutBucketEncryption service=* volume=*: "0"
        operation=PutBucketIntelligentTieringConfiguration service=* volume=*: "0"
        operation=PutBucketInventoryConfiguration service=* volume=*: "0"
        operation=PutBucketLifecycleConfiguration service=* volume=*: "0"
        operation=PutBucketLogging service=* volume=*: "0"
        operation=PutBucketMetricsConfiguration service=* volume=*: "0"
        operation=PutBucketNotificationConfiguration service=* volume=*: "0"
        operation=PutBucketOwnershipControls service=* volume=*: "0"
        operation=PutBucketPolicy service=* volume=*: "0"
        operation=PutBucketReplication service=* volume=*: "0"
        operation=PutBucketRequestPayment service=* volume=*: "0"
        operation=PutBucketTagging service=* volume=*: "0"
        operation=PutBucketVersioning service=* volume=*: "0"
        operation=PutBucketWebsite service=* volume=*: "0"
        operation=PutObject service=* volume=*: "0"
        operation=PutObjectAcl service=* volume=*: "0"
        operation=PutObjectLegalHold service=* volume=*: "0"
        operation=PutObjectLockConfiguration service=* volume=*: "0"
        operation=PutObjectRetention service=* volume=*: "0"
        operation=PutObjectTagging service=* volume=*: "0"
        operation=PutPublicAccessBlock service=* volume=*: "0"
        operation=RestoreObject service=* volume=*: "0"
        operation=SecurityToken service=* volume=*: "0"
        operation=UpdateObjectEncryption service=* volume=*: "0"
        operation=UploadPart service=* volume=*: "0"
        operation=UploadPartCopy service=* volume=*: "0"
        operation=Website service=* volume=*: "0"
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [operation, volume]
      series:
        operation=AbortMultipartUpload volume=*: "0"
        operation=CompleteMultipartUpload volume=*: "0"
        operation=CopyObject volume=*: "0"
        operation=CreateBucket volume=*: "0"
        operation=CreateMultipartUpload volume=*: "0"
        operation=DeleteBucket volume=*: "0"
        operation=DeleteBucketAnalyticsConfiguration volume=*: "0"
        operation=DeleteBucketCors volume=*: "0"
        operation=DeleteBucketEncryption volume=*: "0"
        operation=DeleteBucketIntelligentTieringConfiguration volume=*: "0"
        operation=DeleteBucketInventoryConfiguration volume=*: "0"
        operation=DeleteBucketLifecycle volume=*: "0"
        operation=DeleteBucketMetricsConfiguration volume=*: "0"
        operation=DeleteBucketOwnershipControls volume=*: "0"
        operation=DeleteBucketPolicy volume=*: "0"
        operation=DeleteBucketReplication volume=*: "0"
        operation=DeleteBucketTagging volume=*: "0"
        operation=DeleteBucketWebsite volume=*: "0"
        operation=DeleteObject volume=*: "0"
        operation=DeleteObjectTagging volume=*: "0"
        operation=DeleteObjects volume=*: "0"
        operation=DeletePublicAccessBlock volume=*: "0"
        operation=GetBucketAbac volume=*: "0"
        operation=GetBucketAccelerateConfiguration volume=*: "0"
        operation=GetBucketAcl volume=*: "0"
        operation=GetBucketAnalyticsConfiguration volume=*: "0"
        operation=GetBucketCors volume=*: "0"
        operation=GetBucketEncryption volume=*: "0"
        operation=GetBucketIntelligentTieringConfiguration volume=*: "0"
        operation=GetBucketInventoryConfiguration volume=*: "0"
        operation=GetBucketLifecycleConfiguration volume=*: "0"
        operation=GetBucketLocation volume=*: "0"
        operation=GetBucketLogging volume=*: "0"
        operation=GetBucketMetricsConfiguration volume=*: "0"
        operation=GetBucketNotificationConfiguration volume=*: "0"
        operation=GetBucketOwnershipControls volume=*: "0"
        operation=GetBucketPolicy volume=*: "0"
        operation=GetBucketPolicyStatus volume=*: "0"
        operation=GetBucketReplication volume=*: "0"
        operation=GetBucketRequestPayment volume=*: "0"
        operation=GetBucketTagging volume=*: "0"
        operation=GetBucketVersioning volume=*: "0"
        operation=GetBucketWebsite volume=*: "0"
        operation=GetObject volume=*: "0"
        operation=GetObjectAcl volume=*: "0"
        operation=GetObjectAttributes volume=*: "0"
        operation=GetObjectLegalHold volume=*: "0"
        operation=GetObjectLockConfiguration volume=*: "0"
        operation=GetObjectRetention volume=*: "0"
        operation=GetObjectTagging volume=*: "0"
        operation=GetObjectTorrent volume=*: "0"
        operation=GetPublicAccessBlock volume=*: "0"
        operation=GetUsage volume=*: "0"
        operation=HeadBucket volume=*: "0"
        operation=HeadObject volume=*: "0"
        operation=ListBucketAnalyticsConfigurations volume=*: "0"
        operation=ListBucketIntelligentTieringConfigurations volume=*: "0"
        operation=ListBucketInventoryConfigurations volume=*: "0"
        operation=ListBucketMetricsConfigurations volume=*: "0"
        operation=ListBuckets volume=*: "0"
        operation=ListMultipartUploads volume=*: "0"
        operation=ListObjectVersions volume=*: "0"
        operation=ListObjects volume=*: "0"
        operation=ListObjectsV2 volume=*: "0"
        operation=ListParts volume=*: "0"
        operation=Management volume=*: "0"
        operation=None volume=*: "0"
        operation=NotImplemented volume=*: "0"
        operation=OptionsObject volume=*: "0"
        operation=PostObject volume=*: "0"
        operation=PutBucketAbac volume=*: "0"
        operation=PutBucketAccelerateConfiguration volume=*: "0"
        operation=PutBucketAcl volume=*: "0"
        operation=PutBucketAnalyticsConfiguration volume=*: "0"
        operation=PutBucketCors volume=*: "0"
        operation=PutBucketEncryption volume=*: "0"
        operation=PutBucketIntelligentTieringConfiguration volume=*: "0"
        operation=PutBucketInventoryConfiguration volume=*: "0"
        operation=PutBucketLifecycleConfiguration volume=*: "0"
        operation=PutBucketLogging volume=*: "0"
        operation=PutBucketMetricsConfiguration volume=*: "0"
        operation=PutBucketNotificationConfiguration volume=*: "0"
        operation=PutBucketOwnershipControls volume=*: "0"
        operation=PutBucketPolicy volume=*: "0"
        operation=PutBucketReplication volume=*: "0"
        operation=PutBucketRequestPayment volume=*: "0"
        operation=PutBucketTagging volume=*: "0"
        operation=PutBucketVersioning volume=*: "0"
        operation=PutBucketWebsite volume=*: "0"
        operation=PutObject volume=*: "0"
        operation=PutObjectAcl volume=*: "0"
        operation=PutObjectLegalHold volume=*: "0"
        operation=PutObjectLockConfiguration volume=*: "0"
        operation=PutObjectRetention volume=*: "0"
        operation=PutObjectTagging volume=*: "0"
        operation=PutPublicAccessBlock volume=*: "0"
        operation=RestoreObject volume=*: "0"
        operation=SecurityToken volume=*: "0"
        operation=UpdateObjectEncryption volume=*: "0"
        operation=UploadPart volume=*: "0"
        operation=UploadPartCopy volume=*: "0"
        operation=Website volume=*: "0"
      type: counter
  ostor_s3gw_bucket_bytes_total:
    ostor ostor-agentd:
      labels: [bucket, direction, service, volume]
      series:
        bucket=_other direction=out service=* volume=*: absent any
        bucket=watched direction=in service=* volume=*: 395000 any
        bucket=watched direction=out service=* volume=*: 305200 any
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [bucket, direction, volume]
      series:
        bucket=_other direction=out volume=*: absent any
        bucket=watched direction=in volume=*: 395000 any
        bucket=watched direction=out volume=*: 305200 any
      type: counter
  ostor_s3gw_bucket_cache_total:
    ostor ostor-agentd:
      labels: [event, service, volume]
      series:
        event=evicted service=* volume=*: any
        event=hit service=* volume=*: any
        event=read service=* volume=*: any
        event=same service=* volume=*: any
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [event, volume]
      series:
        event=evicted volume=*: any
        event=hit volume=*: any
        event=read volume=*: any
        event=same volume=*: any
      type: counter
  ostor_s3gw_bucket_log_dropped_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_bucket_req_total:
    ostor ostor-agentd:
      labels: [bucket, kind, service, volume]
      series:
        bucket=_other kind=get service=* volume=*: absent 1
        bucket=_other kind=list service=* volume=*: absent 1
        bucket=_other kind=other service=* volume=*: "2"
        bucket=watched kind=delete service=* volume=*: 2 4
        bucket=watched kind=get service=* volume=*: 7 8
        bucket=watched kind=list service=* volume=*: absent 5
        bucket=watched kind=other service=* volume=*: absent 6 6 6 7
        bucket=watched kind=put service=* volume=*: 5 9 10 11 12
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [bucket, kind, volume]
      series:
        bucket=_other kind=get volume=*: absent 1
        bucket=_other kind=list volume=*: absent 1
        bucket=_other kind=other volume=*: "2"
        bucket=watched kind=delete volume=*: 2 4
        bucket=watched kind=get volume=*: 7 8
        bucket=watched kind=list volume=*: absent 5
        bucket=watched kind=other volume=*: absent 6 6 6 7
        bucket=watched kind=put volume=*: 5 9 10 11 12
      type: counter
  ostor_s3gw_events_pending:
    ostor ostor-agentd:
      labels: [service, target, volume]
      series: {service=* target=hook volume=*: absent absent absent absent 0}
      type: gauge
    ostor-s3gw:
      labels: [target, volume]
      series: {target=hook volume=*: absent absent absent absent 0}
      type: gauge
  ostor_s3gw_events_total:
    ostor ostor-agentd:
      labels: [result, service, target, volume]
      series:
        result=failed service=* target=hook volume=*: absent absent absent absent 0
        result=refused service=* target=hook volume=*: absent absent absent absent 0
        result=sent service=* target=hook volume=*: absent absent absent absent 2
      type: counter
    ostor-s3gw:
      labels: [result, target, volume]
      series:
        result=failed target=hook volume=*: absent absent absent absent 0
        result=refused target=hook volume=*: absent absent absent absent 0
        result=sent target=hook volume=*: absent absent absent absent 2
      type: counter
  ostor_s3gw_get_req_latency_ms:
    ostor ostor-agentd:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [service, volume]
      series: {service=* volume=*: 4 5}
      type: histogram
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [volume]
      series: {volume=*: 4 5}
      type: histogram
  ostor_s3gw_in_bytes_total:
    ostor ostor-agentd:
      labels: [service, volume]
      series: {service=* volume=*: 395000 415189 415189 415194 415361}
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [volume]
      series: {volume=*: 395000 415189 415189 415194 415361}
      type: counter
  ostor_s3gw_in_flight:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_s3gw_out_bytes_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: 305200 any}, type: counter}
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw: {labels: [volume], series: {volume=*: 305200 any}, type: counter}
  ostor_s3gw_panics_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_replicated_bytes_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_replicated_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_replication_delay_seconds:
    ostor ostor-agentd:
      bounds: 0.1 0.3464839066686005 1.2005109758033545 4.159577328948799 14.412266030243224 49.93618238105834 173.02083555504828 599.4893503817862 2077.1341212650273 7196.935450105571 24936.223107943213 86399.99999999994 +Inf
      labels: [service, volume]
      series: {service=* volume=*: "0"}
      type: histogram
    ostor-s3gw:
      bounds: 0.1 0.3464839066686005 1.2005109758033545 4.159577328948799 14.412266030243224 49.93618238105834 173.02083555504828 599.4893503817862 2077.1341212650273 7196.935450105571 24936.223107943213 86399.99999999994 +Inf
      labels: [volume]
      series: {volume=*: "0"}
      type: histogram
  ostor_s3gw_replication_failed_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_req_cancelled_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_req_latency_ms:
    ostor ostor-agentd:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [operation, service, volume]
      series:
        operation=AbortMultipartUpload service=* volume=*: 0 1
        operation=CompleteMultipartUpload service=* volume=*: 0 1
        operation=CopyObject service=* volume=*: 0 0 1
        operation=CreateBucket service=* volume=*: "1"
        operation=CreateMultipartUpload service=* volume=*: 0 2
        operation=DeleteBucket service=* volume=*: "0"
        operation=DeleteBucketAnalyticsConfiguration service=* volume=*: "0"
        operation=DeleteBucketCors service=* volume=*: "0"
        operation=DeleteBucketEncryption service=* volume=*: "0"
        operation=DeleteBucketIntelligentTieringConfiguration service=* volume=*: "0"
        operation=DeleteBucketInventoryConfiguration service=* volume=*: "0"
        operation=DeleteBucketLifecycle service=* volume=*: "0"
        operation=DeleteBucketMetricsConfiguration service=* volume=*: "0"
        operation=DeleteBucketOwnershipControls service=* volume=*: "0"
        operation=DeleteBucketPolicy service=* volume=*: "0"
        operation=DeleteBucketReplication service=* volume=*: "0"
        operation=DeleteBucketTagging service=* volume=*: "0"
        operation=DeleteBucketWebsite service=* volume=*: "0"
        operation=DeleteObject service=* volume=*: "2"
        operation=DeleteObjectTagging service=* volume=*: "0"
        operation=DeleteObjects service=* volume=*: 0 1
        operation=DeletePublicAccessBlock service=* volume=*: "0"
        operation=GetBucketAbac service=* volume=*: "0"
        operation=GetBucketAccelerateConfiguration service=* volume=*: "0"
        operation=GetBucketAcl service=* volume=*: 0 1
        operation=GetBucketAnalyticsConfiguration service=* volume=*: "0"
        operation=GetBucketCors service=* volume=*: "0"
        operation=GetBucketEncryption service=* volume=*: "0"
        operation=GetBucketIntelligentTieringConfiguration service=* volume=*: "0"
        operation=GetBucketInventoryConfiguration service=* volume=*: "0"
        operation=GetBucketLifecycleConfiguration service=* volume=*: "0"
        operation=GetBucketLocation service=* volume=*: 0 1
        operation=GetBucketLogging service=* volume=*: "0"
        operation=GetBucketMetricsConfiguration service=* volume=*: "0"
        operation=GetBucketNotificationConfiguration service=* volume=*: "0"
        operation=GetBucketOwnershipControls service=* volume=*: "0"
        operation=GetBucketPolicy service=* volume=*: "0"
        operation=GetBucketPolicyStatus service=* volume=*: "0"
        operation=GetBucketReplication service=* volume=*: "0"
        operation=GetBucketRequestPayment service=* volume=*: "0"
        operation=GetBucketTagging service=* volume=*: "0"
        operation=GetBucketVersioning service=* volume=*: 0 1
        operation=GetBucketWebsite service=* volume=*: "0"
        operation=GetObject service=* volume=*: 4 5
        operation=GetObjectAcl service=* volume=*: 0 1
        operation=GetObjectAttributes service=* volume=*: 0 1
        operation=GetObjectLegalHold service=* volume=*: "0"
        operation=GetObjectLockConfiguration service=* volume=*: "0"
        operation=GetObjectRetention service=* volume=*: "0"
        operation=GetObjectTagging service=* volume=*: 0 1
        operation=GetObjectTorrent service=* volume=*: "0"
        operation=GetPublicAccessBlock service=* volume=*: "0"
        operation=GetUsage service=* volume=*: "0"
        operation=HeadBucket service=* volume=*: 1 2
        operation=HeadObject service=* volume=*: "3"
        operation=ListBucketAnalyticsConfigurations service=* volume=*: "0"
        operation=ListBucketIntelligentTieringConfigurations service=* volume=*: "0"
        operation=ListBucketInventoryConfigurations service=* volume=*: "0"
        operation=ListBucketMetricsConfigurations service=* volume=*: "0"
        operation=ListBuckets service=* volume=*: 0 1
        operation=ListMultipartUploads service=* volume=*: 0 1
        operation=ListObjectVersions service=* volume=*: 0 1
        operation=ListObjects service=* volume=*: 0 1
        operation=ListObjectsV2 service=* volume=*: 0 1
        operation=ListParts service=* volume=*: 0 1
        operation=Management service=* volume=*: "0"
        operation=None service=* volume=*: "0"
        operation=NotImplemented service=* volume=*: "0"
        operation=OptionsObject service=* volume=*: "0"
        operation=PostObject service=* volume=*: "0"
        operation=PutBucketAbac service=* volume=*: "0"
        operation=PutBucketAccelerateConfiguration service=* volume=*: "0"
        operation=PutBucketAcl service=* volume=*: "0"
        operation=PutBucketAnalyticsConfiguration service=* volume=*: "0"
        operation=PutBucketCors service=* volume=*: "0"
        operation=PutBucketEncryption service=* volume=*: "0"
        operation=PutBucketIntelligentTieringConfiguration service=* volume=*: "0"
        operation=PutBucketInventoryConfiguration service=* volume=*: "0"
        operation=PutBucketLifecycleConfiguration service=* volume=*: "0"
        operation=PutBucketLogging service=* volume=*: "0"
        operation=PutBucketMetricsConfiguration service=* volume=*: "0"
        operation=PutBucketNotificationConfiguration service=* volume=*: 0 0 0 0 1
        operation=PutBucketOwnershipControls service=* volume=*: "0"
        operation=PutBucketPolicy service=* volume=*: "0"
        operation=PutBucketReplication service=* volume=*: "0"
        operation=PutBucketRequestPayment service=* volume=*: "0"
        operation=PutBucketTagging service=* volume=*: "0"
        operation=PutBucketVersioning service=* volume=*: "0"
        operation=PutBucketWebsite service=* volume=*: "0"
        operation=PutObject service=* volume=*: 5 5 5 6 7
        operation=PutObjectAcl service=* volume=*: "0"
        operation=PutObjectLegalHold service=* volume=*: "0"
        operation=PutObjectLockConfiguration service=* volume=*: "0"
        operation=PutObjectRetention service=* volume=*: "0"
        operation=PutObjectTagging service=* volume=*: "0"
        operation=PutPublicAccessBlock service=* volume=*: "0"
        operation=RestoreObject service=* volume=*: "0"
        operation=SecurityToken service=* volume=*: "0"
        operation=UpdateObjectEncryption service=* volume=*: "0"
        operation=UploadPart service=* volume=*: 0 1
        operation=UploadPartCopy service=* volume=*: "0"
        operation=Website service=* volume=*: "0"
      type: histogram
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      bounds: 0.25 0.5 1 2.5 5 10 25 50 100 250 500 1000 2500 5000 10000 60000 +Inf
      labels: [operation, volume]
      series:
        operation=AbortMultipartUpload volume=*: 0 1
        operation=CompleteMultipartUpload volume=*: 0 1
        operation=CopyObject volume=*: 0 0 1
        operation=CreateBucket volume=*: "1"
        operation=CreateMultipartUpload volume=*: 0 2
        operation=DeleteBucket volume=*: "0"
        operation=DeleteBucketAnalyticsConfiguration volume=*: "0"
        operation=DeleteBucketCors volume=*: "0"
        operation=DeleteBucketEncryption volume=*: "0"
        operation=DeleteBucketIntelligentTieringConfiguration volume=*: "0"
        operation=DeleteBucketInventoryConfiguration volume=*: "0"
        operation=DeleteBucketLifecycle volume=*: "0"
        operation=DeleteBucketMetricsConfiguration volume=*: "0"
        operation=DeleteBucketOwnershipControls volume=*: "0"
        operation=DeleteBucketPolicy volume=*: "0"
        operation=DeleteBucketReplication volume=*: "0"
        operation=DeleteBucketTagging volume=*: "0"
        operation=DeleteBucketWebsite volume=*: "0"
        operation=DeleteObject volume=*: "2"
        operation=DeleteObjectTagging volume=*: "0"
        operation=DeleteObjects volume=*: 0 1
        operation=DeletePublicAccessBlock volume=*: "0"
        operation=GetBucketAbac volume=*: "0"
        operation=GetBucketAccelerateConfiguration volume=*: "0"
        operation=GetBucketAcl volume=*: 0 1
        operation=GetBucketAnalyticsConfiguration volume=*: "0"
        operation=GetBucketCors volume=*: "0"
        operation=GetBucketEncryption volume=*: "0"
        operation=GetBucketIntelligentTieringConfiguration volume=*: "0"
        operation=GetBucketInventoryConfiguration volume=*: "0"
        operation=GetBucketLifecycleConfiguration volume=*: "0"
        operation=GetBucketLocation volume=*: 0 1
        operation=GetBucketLogging volume=*: "0"
        operation=GetBucketMetricsConfiguration volume=*: "0"
        operation=GetBucketNotificationConfiguration volume=*: "0"
        operation=GetBucketOwnershipControls volume=*: "0"
        operation=GetBucketPolicy volume=*: "0"
        operation=GetBucketPolicyStatus volume=*: "0"
        operation=GetBucketReplication volume=*: "0"
        operation=GetBucketRequestPayment volume=*: "0"
        operation=GetBucketTagging volume=*: "0"
        operation=GetBucketVersioning volume=*: 0 1
        operation=GetBucketWebsite volume=*: "0"
        operation=GetObject volume=*: 4 5
        operation=GetObjectAcl volume=*: 0 1
        operation=GetObjectAttributes volume=*: 0 1
        operation=GetObjectLegalHold volume=*: "0"
        operation=GetObjectLockConfiguration volume=*: "0"
        operation=GetObjectRetention volume=*: "0"
        operation=GetObjectTagging volume=*: 0 1
        operation=GetObjectTorrent volume=*: "0"
        operation=GetPublicAccessBlock volume=*: "0"
        operation=GetUsage volume=*: "0"
        operation=HeadBucket volume=*: 1 2
        operation=HeadObject volume=*: "3"
        operation=ListBucketAnalyticsConfigurations volume=*: "0"
        operation=ListBucketIntelligentTieringConfigurations volume=*: "0"
        operation=ListBucketInventoryConfigurations volume=*: "0"
        operation=ListBucketMetricsConfigurations volume=*: "0"
        operation=ListBuckets volume=*: 0 1
        operation=ListMultipartUploads volume=*: 0 1
        operation=ListObjectVersions volume=*: 0 1
        operation=ListObjects volume=*: 0 1
        operation=ListObjectsV2 volume=*: 0 1
        operation=ListParts volume=*: 0 1
        operation=Management volume=*: "0"
        operation=None volume=*: "0"
        operation=NotImplemented volume=*: "0"
        operation=OptionsObject volume=*: "0"
        operation=PostObject volume=*: "0"
        operation=PutBucketAbac volume=*: "0"
        operation=PutBucketAccelerateConfiguration volume=*: "0"
        operation=PutBucketAcl volume=*: "0"
        operation=PutBucketAnalyticsConfiguration volume=*: "0"
        operation=PutBucketCors volume=*: "0"
        operation=PutBucketEncryption volume=*: "0"
        operation=PutBucketIntelligentTieringConfiguration volume=*: "0"
        operation=PutBucketInventoryConfiguration volume=*: "0"
        operation=PutBucketLifecycleConfiguration volume=*: "0"
        operation=PutBucketLogging volume=*: "0"
        operation=PutBucketMetricsConfiguration volume=*: "0"
        operation=PutBucketNotificationConfiguration volume=*: 0 0 0 0 1
        operation=PutBucketOwnershipControls volume=*: "0"
        operation=PutBucketPolicy volume=*: "0"
        operation=PutBucketReplication volume=*: "0"
        operation=PutBucketRequestPayment volume=*: "0"
        operation=PutBucketTagging volume=*: "0"
        operation=PutBucketVersioning volume=*: "0"
        operation=PutBucketWebsite volume=*: "0"
        operation=PutObject volume=*: 5 5 5 6 7
        operation=PutObjectAcl volume=*: "0"
        operation=PutObjectLegalHold volume=*: "0"
        operation=PutObjectLockConfiguration volume=*: "0"
        operation=PutObjectRetention volume=*: "0"
        operation=PutObjectTagging volume=*: "0"
        operation=PutPublicAccessBlock volume=*: "0"
        operation=RestoreObject volume=*: "0"
        operation=SecurityToken volume=*: "0"
        operation=UpdateObjectEncryption volume=*: "0"
        operation=UploadPart volume=*: 0 1
        operation=UploadPartCopy volume=*: "0"
        operation=Website volume=*: "0"
      type: histogram
  ostor_s3gw_req_total:
    ostor ostor-agentd:
      labels: [class, operation, service, volume]
      series:
        class=2xx operation=AbortMultipartUpload service=* volume=*: 0 1
        class=2xx operation=CompleteMultipartUpload service=* volume=*: 0 1
        class=2xx operation=CopyObject service=* volume=*: 0 0 1
        class=2xx operation=CreateBucket service=* volume=*: "1"
        class=2xx operation=CreateMultipartUpload service=* volume=*: 0 2
        class=2xx operation=DeleteBucket service=* volume=*: "0"
        class=2xx operation=DeleteBucketAnalyticsConfiguration service=* volume=*: "0"
        class=2xx operation=DeleteBucketCors service=* volume=*: "0"
        class=2xx operation=DeleteBucketEncryption service=* volume=*: "0"
        class=2xx operation=DeleteBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=2xx operation=DeleteBucketInventoryConfiguration service=* volume=*: "0"
        class=2xx operation=DeleteBucketLifecycle service=* volume=*: "0"
        class=2xx operation=DeleteBucketMetricsConfiguration service=* volume=*: "0"
        class=2xx operation=DeleteBucketOwnershipControls service=* volume=*: "0"
        class=2xx operation=DeleteBucketPolicy service=* volume=*: "0"
        class=2xx operation=DeleteBucketReplication service=* volume=*: "0"
        class=2xx operation=DeleteBucketTagging service=* volume=*: "0"
        class=2xx operation=DeleteBucketWebsite service=* volume=*: "0"
        class=2xx operation=DeleteObject service=* volume=*: "2"
        class=2xx operation=DeleteObjectTagging service=* volume=*: "0"
        class=2xx operation=DeleteObjects service=* volume=*: 0 1
        class=2xx operation=DeletePublicAccessBlock service=* volume=*: "0"
        class=2xx operation=GetBucketAbac service=* volume=*: "0"
        class=2xx operation=GetBucketAccelerateConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketAcl service=* volume=*: 0 1
        class=2xx operation=GetBucketAnalyticsConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketCors service=* volume=*: "0"
        class=2xx operation=GetBucketEncryption service=* volume=*: "0"
        class=2xx operation=GetBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketInventoryConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketLifecycleConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketLocation service=* volume=*: 0 1
        class=2xx operation=GetBucketLogging service=* volume=*: "0"
        class=2xx operation=GetBucketMetricsConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketNotificationConfiguration service=* volume=*: "0"
        class=2xx operation=GetBucketOwnershipControls service=* volume=*: "0"
        class=2xx operation=GetBucketPolicy service=* volume=*: "0"
        class=2xx operation=GetBucketPolicyStatus service=* volume=*: "0"
        class=2xx operation=GetBucketReplication service=* volume=*: "0"
        class=2xx operation=GetBucketRequestPayment service=* volume=*: "0"
        class=2xx operation=GetBucketTagging service=* volume=*: "0"
        class=2xx operation=GetBucketVersioning service=* volume=*: 0 1
        class=2xx operation=GetBucketWebsite service=* volume=*: "0"
        class=2xx operation=GetObject service=* volume=*: "3"
        class=2xx operation=GetObjectAcl service=* volume=*: 0 1
        class=2xx operation=GetObjectAttributes service=* volume=*: 0 1
        class=2xx operation=GetObjectLegalHold service=* volume=*: "0"
        class=2xx operation=GetObjectLockConfiguration service=* volume=*: "0"
        class=2xx operation=GetObjectRetention service=* volume=*: "0"
        class=2xx operation=GetObjectTagging service=* volume=*: 0 1
        class=2xx operation=GetObjectTorrent service=* volume=*: "0"
        class=2xx operation=GetPublicAccessBlock service=* volume=*: "0"
        class=2xx operation=GetUsage service=* volume=*: "0"
        class=2xx operation=HeadBucket service=* volume=*: 0 1
        class=2xx operation=HeadObject service=* volume=*: "1"
        class=2xx operation=ListBucketAnalyticsConfigurations service=* volume=*: "0"
        class=2xx operation=ListBucketIntelligentTieringConfigurations service=* volume=*: "0"
        class=2xx operation=ListBucketInventoryConfigurations service=* volume=*: "0"
        class=2xx operation=ListBucketMetricsConfigurations service=* volume=*: "0"
        class=2xx operation=ListBuckets service=* volume=*: 0 1
        class=2xx operation=ListMultipartUploads service=* volume=*: 0 1
        class=2xx operation=ListObjectVersions service=* volume=*: 0 1
        class=2xx operation=ListObjects service=* volume=*: 0 1
        class=2xx operation=ListObjectsV2 service=* volume=*: 0 1
        class=2xx operation=ListParts service=* volume=*: 0 1
        class=2xx operation=Management service=* volume=*: "0"
        class=2xx operation=None service=* volume=*: "0"
        class=2xx operation=NotImplemented service=* volume=*: "0"
        class=2xx operation=OptionsObject service=* volume=*: "0"
        class=2xx operation=PostObject service=* volume=*: "0"
        class=2xx operation=PutBucketAbac service=* volume=*: "0"
        class=2xx operation=PutBucketAccelerateConfiguration service=* volume=*: "0"
        class=2xx operation=PutBucketAcl service=* volume=*: "0"
        class=2xx operation=PutBucketAnalyticsConfiguration service=* volume=*: "0"
        class=2xx operation=PutBucketCors service=* volume=*: "0"
        class=2xx operation=PutBucketEncryption service=* volume=*: "0"
        class=2xx operation=PutBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=2xx operation=PutBucketInventoryConfiguration service=* volume=*: "0"
        class=2xx operation=PutBucketLifecycleConfiguration service=* volume=*: "0"
        class=2xx operation=PutBucketLogging service=* volume=*: "0"
        class=2xx operation=PutBucketMetricsConfiguration service=* volume=*: "0"
        class=2xx operation=PutBucketNotificationConfiguration service=* volume=*: 0 0 0 0 1
        class=2xx operation=PutBucketOwnershipControls service=* volume=*: "0"
        class=2xx operation=PutBucketPolicy service=* volume=*: "0"
        class=2xx operation=PutBucketReplication service=* volume=*: "0"
        class=2xx operation=PutBucketRequestPayment service=* volume=*: "0"
        class=2xx operation=PutBucketTagging service=* volume=*: "0"
        class=2xx operation=PutBucketVersioning service=* volume=*: "0"
        class=2xx operation=PutBucketWebsite service=* volume=*: "0"
        class=2xx operation=PutObject service=* volume=*: 5 5 5 6 7
        class=2xx operation=PutObjectAcl service=* volume=*: "0"
        class=2xx operation=PutObjectLegalHold service=* volume=*: "0"
        class=2xx operation=PutObjectLockConfiguration service=* volume=*: "0"
        class=2xx operation=PutObjectRetention service=* volume=*: "0"
        class=2xx operation=PutObjectTagging service=* volume=*: "0"
        class=2xx operation=PutPublicAccessBlock service=* volume=*: "0"
        class=2xx operation=RestoreObject service=* volume=*: "0"
        class=2xx operation=SecurityToken service=* volume=*: "0"
        class=2xx operation=UpdateObjectEncryption service=* volume=*: "0"
        class=2xx operation=UploadPart service=* volume=*: 0 1
        class=2xx operation=UploadPartCopy service=* volume=*: "0"
        class=2xx operation=Website service=* volume=*: "0"
        class=3xx operation=AbortMultipartUpload service=* volume=*: "0"
        class=3xx operation=CompleteMultipartUpload service=* volume=*: "0"
        class=3xx operation=CopyObject service=* volume=*: "0"
        class=3xx operation=CreateBucket service=* volume=*: "0"
        class=3xx operation=CreateMultipartUpload service=* volume=*: "0"
        class=3xx operation=DeleteBucket service=* volume=*: "0"
        class=3xx operation=DeleteBucketAnalyticsConfiguration service=* volume=*: "0"
        class=3xx operation=DeleteBucketCors service=* volume=*: "0"
        class=3xx operation=DeleteBucketEncryption service=* volume=*: "0"
        class=3xx operation=DeleteBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=3xx operation=DeleteBucketInventoryConfiguration service=* volume=*: "0"
        class=3xx operation=DeleteBucketLifecycle service=* volume=*: "0"
        class=3xx operation=DeleteBucketMetricsConfiguration service=* volume=*: "0"
        class=3xx operation=DeleteBucketOwnershipControls service=* volume=*: "0"
        class=3xx operation=DeleteBucketPolicy service=* volume=*: "0"
        class=3xx operation=DeleteBucketReplication service=* volume=*: "0"
        class=3xx operation=DeleteBucketTagging service=* volume=*: "0"
        class=3xx operation=DeleteBucketWebsite service=* volume=*: "0"
        class=3xx operation=DeleteObject service=* volume=*: "0"
        class=3xx operation=DeleteObjectTagging service=* volume=*: "0"
        class=3xx operation=DeleteObjects service=* volume=*: "0"
        class=3xx operation=DeletePublicAccessBlock service=* volume=*: "0"
        class=3xx operation=GetBucketAbac service=* volume=*: "0"
        class=3xx operation=GetBucketAccelerateConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketAcl service=* volume=*: "0"
        class=3xx operation=GetBucketAnalyticsConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketCors service=* volume=*: "0"
        class=3xx operation=GetBucketEncryption service=* volume=*: "0"
        class=3xx operation=GetBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketInventoryConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketLifecycleConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketLocation service=* volume=*: "0"
        class=3xx operation=GetBucketLogging service=* volume=*: "0"
        class=3xx operation=GetBucketMetricsConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketNotificationConfiguration service=* volume=*: "0"
        class=3xx operation=GetBucketOwnershipControls service=* volume=*: "0"
        class=3xx operation=GetBucketPolicy service=* volume=*: "0"
        class=3xx operation=GetBucketPolicyStatus service=* volume=*: "0"
        class=3xx operation=GetBucketReplication service=* volume=*: "0"
        class=3xx operation=GetBucketRequestPayment service=* volume=*: "0"
        class=3xx operation=GetBucketTagging service=* volume=*: "0"
        class=3xx operation=GetBucketVersioning service=* volume=*: "0"
        class=3xx operation=GetBucketWebsite service=* volume=*: "0"
        class=3xx operation=GetObject service=* volume=*: "1"
        class=3xx operation=GetObjectAcl service=* volume=*: "0"
        class=3xx operation=GetObjectAttributes service=* volume=*: "0"
        class=3xx operation=GetObjectLegalHold service=* volume=*: "0"
        class=3xx operation=GetObjectLockConfiguration service=* volume=*: "0"
        class=3xx operation=GetObjectRetention service=* volume=*: "0"
        class=3xx operation=GetObjectTagging service=* volume=*: "0"
        class=3xx operation=GetObjectTorrent service=* volume=*: "0"
        class=3xx operation=GetPublicAccessBlock service=* volume=*: "0"
        class=3xx operation=GetUsage service=* volume=*: "0"
        class=3xx operation=HeadBucket service=* volume=*: "0"
        class=3xx operation=HeadObject service=* volume=*: "0"
        class=3xx operation=ListBucketAnalyticsConfigurations service=* volume=*: "0"
        class=3xx operation=ListBucketIntelligentTieringConfigurations service=* volume=*: "0"
        class=3xx operation=ListBucketInventoryConfigurations service=* volume=*: "0"
        class=3xx operation=ListBucketMetricsConfigurations service=* volume=*: "0"
        class=3xx operation=ListBuckets service=* volume=*: "0"
        class=3xx operation=ListMultipartUploads service=* volume=*: "0"
        class=3xx operation=ListObjectVersions service=* volume=*: "0"
        class=3xx operation=ListObjects service=* volume=*: "0"
        class=3xx operation=ListObjectsV2 service=* volume=*: "0"
        class=3xx operation=ListParts service=* volume=*: "0"
        class=3xx operation=Management service=* volume=*: "0"
        class=3xx operation=None service=* volume=*: "0"
        class=3xx operation=NotImplemented service=* volume=*: "0"
        class=3xx operation=OptionsObject service=* volume=*: "0"
        class=3xx operation=PostObject service=* volume=*: "0"
        class=3xx operation=PutBucketAbac service=* volume=*: "0"
        class=3xx operation=PutBucketAccelerateConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketAcl service=* volume=*: "0"
        class=3xx operation=PutBucketAnalyticsConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketCors service=* volume=*: "0"
        class=3xx operation=PutBucketEncryption service=* volume=*: "0"
        class=3xx operation=PutBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketInventoryConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketLifecycleConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketLogging service=* volume=*: "0"
        class=3xx operation=PutBucketMetricsConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketNotificationConfiguration service=* volume=*: "0"
        class=3xx operation=PutBucketOwnershipControls service=* volume=*: "0"
        class=3xx operation=PutBucketPolicy service=* volume=*: "0"
        class=3xx operation=PutBucketReplication service=* volume=*: "0"
        class=3xx operation=PutBucketRequestPayment service=* volume=*: "0"
        class=3xx operation=PutBucketTagging service=* volume=*: "0"
        class=3xx operation=PutBucketVersioning service=* volume=*: "0"
        class=3xx operation=PutBucketWebsite service=* volume=*: "0"
        class=3xx operation=PutObject service=* volume=*: "0"
        class=3xx operation=PutObjectAcl service=* volume=*: "0"
        class=3xx operation=PutObjectLegalHold service=* volume=*: "0"
        class=3xx operation=PutObjectLockConfiguration service=* volume=*: "0"
        class=3xx operation=PutObjectRetention service=* volume=*: "0"
        class=3xx operation=PutObjectTagging service=* volume=*: "0"
        class=3xx operation=PutPublicAccessBlock service=* volume=*: "0"
        class=3xx operation=RestoreObject service=* volume=*: "0"
        class=3xx operation=SecurityToken service=* volume=*: "0"
        class=3xx operation=UpdateObjectEncryption service=* volume=*: "0"
        class=3xx operation=UploadPart service=* volume=*: "0"
        class=3xx operation=UploadPartCopy service=* volume=*: "0"
        class=3xx operation=Website service=* volume=*: "0"
        class=4xx operation=AbortMultipartUpload service=* volume=*: "0"
        class=4xx operation=CompleteMultipartUpload service=* volume=*: "0"
        class=4xx operation=CopyObject service=* volume=*: "0"
        class=4xx operation=CreateBucket service=* volume=*: "0"
        class=4xx operation=CreateMultipartUpload service=* volume=*: "0"
        class=4xx operation=DeleteBucket service=* volume=*: "0"
        class=4xx operation=DeleteBucketAnalyticsConfiguration service=* volume=*: "0"
        class=4xx operation=DeleteBucketCors service=* volume=*: "0"
        class=4xx operation=DeleteBucketEncryption service=* volume=*: "0"
        class=4xx operation=DeleteBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=4xx operation=DeleteBucketInventoryConfiguration service=* volume=*: "0"
        class=4xx operation=DeleteBucketLifecycle service=* volume=*: "0"
        class=4xx operation=DeleteBucketMetricsConfiguration service=* volume=*: "0"
        class=4xx operation=DeleteBucketOwnershipControls service=* volume=*: "0"
        class=4xx operation=DeleteBucketPolicy service=* volume=*: "0"
        class=4xx operation=DeleteBucketReplication service=* volume=*: "0"
        class=4xx operation=DeleteBucketTagging service=* volume=*: "0"
        class=4xx operation=DeleteBucketWebsite service=* volume=*: "0"
        class=4xx operation=DeleteObject service=* volume=*: "0"
        class=4xx operation=DeleteObjectTagging service=* volume=*: "0"
        class=4xx operation=DeleteObjects service=* volume=*: "0"
        class=4xx operation=DeletePublicAccessBlock service=* volume=*: "0"
        class=4xx operation=GetBucketAbac service=* volume=*: "0"
        class=4xx operation=GetBucketAccelerateConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketAcl service=* volume=*: "0"
        class=4xx operation=GetBucketAnalyticsConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketCors service=* volume=*: "0"
        class=4xx operation=GetBucketEncryption service=* volume=*: "0"
        class=4xx operation=GetBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketInventoryConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketLifecycleConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketLocation service=* volume=*: "0"
        class=4xx operation=GetBucketLogging service=* volume=*: "0"
        class=4xx operation=GetBucketMetricsConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketNotificationConfiguration service=* volume=*: "0"
        class=4xx operation=GetBucketOwnershipControls service=* volume=*: "0"
        class=4xx operation=GetBucketPolicy service=* volume=*: "0"
        class=4xx operation=GetBucketPolicyStatus service=* volume=*: "0"
        class=4xx operation=GetBucketReplication service=* volume=*: "0"
        class=4xx operation=GetBucketRequestPayment service=* volume=*: "0"
        class=4xx operation=GetBucketTagging service=* volume=*: "0"
        class=4xx operation=GetBucketVersioning service=* volume=*: "0"
        class=4xx operation=GetBucketWebsite service=* volume=*: "0"
        class=4xx operation=GetObject service=* volume=*: 0 1
        class=4xx operation=GetObjectAcl service=* volume=*: "0"
        class=4xx operation=GetObjectAttributes service=* volume=*: "0"
        class=4xx operation=GetObjectLegalHold service=* volume=*: "0"
        class=4xx operation=GetObjectLockConfiguration service=* volume=*: "0"
        class=4xx operation=GetObjectRetention service=* volume=*: "0"
        class=4xx operation=GetObjectTagging service=* volume=*: "0"
        class=4xx operation=GetObjectTorrent service=* volume=*: "0"
        class=4xx operation=GetPublicAccessBlock service=* volume=*: "0"
        class=4xx operation=GetUsage service=* volume=*: "0"
        class=4xx operation=HeadBucket service=* volume=*: "1"
        class=4xx operation=HeadObject service=* volume=*: "2"
        class=4xx operation=ListBucketAnalyticsConfigurations service=* volume=*: "0"
        class=4xx operation=ListBucketIntelligentTieringConfigurations service=* volume=*: "0"
        class=4xx operation=ListBucketInventoryConfigurations service=* volume=*: "0"
        class=4xx operation=ListBucketMetricsConfigurations service=* volume=*: "0"
        class=4xx operation=ListBuckets service=* volume=*: "0"
        class=4xx operation=ListMultipartUploads service=* volume=*: "0"
        class=4xx operation=ListObjectVersions service=* volume=*: "0"
        class=4xx operation=ListObjects service=* volume=*: "0"
        class=4xx operation=ListObjectsV2 service=* volume=*: "0"
        class=4xx operation=ListParts service=* volume=*: "0"
        class=4xx operation=Management service=* volume=*: "0"
        class=4xx operation=None service=* volume=*: "0"
        class=4xx operation=NotImplemented service=* volume=*: "0"
        class=4xx operation=OptionsObject service=* volume=*: "0"
        class=4xx operation=PostObject service=* volume=*: "0"
        class=4xx operation=PutBucketAbac service=* volume=*: "0"
        class=4xx operation=PutBucketAccelerateConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketAcl service=* volume=*: "0"
        class=4xx operation=PutBucketAnalyticsConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketCors service=* volume=*: "0"
        class=4xx operation=PutBucketEncryption service=* volume=*: "0"
        class=4xx operation=PutBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketInventoryConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketLifecycleConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketLogging service=* volume=*: "0"
        class=4xx operation=PutBucketMetricsConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketNotificationConfiguration service=* volume=*: "0"
        class=4xx operation=PutBucketOwnershipControls service=* volume=*: "0"
        class=4xx operation=PutBucketPolicy service=* volume=*: "0"
        class=4xx operation=PutBucketReplication service=* volume=*: "0"
        class=4xx operation=PutBucketRequestPayment service=* volume=*: "0"
        class=4xx operation=PutBucketTagging service=* volume=*: "0"
        class=4xx operation=PutBucketVersioning service=* volume=*: "0"
        class=4xx operation=PutBucketWebsite service=* volume=*: "0"
        class=4xx operation=PutObject service=* volume=*: "0"
        class=4xx operation=PutObjectAcl service=* volume=*: "0"
        class=4xx operation=PutObjectLegalHold service=* volume=*: "0"
        class=4xx operation=PutObjectLockConfiguration service=* volume=*: "0"
        class=4xx operation=PutObjectRetention service=* volume=*: "0"
        class=4xx operation=PutObjectTagging service=* volume=*: "0"
        class=4xx operation=PutPublicAccessBlock service=* volume=*: "0"
        class=4xx operation=RestoreObject service=* volume=*: "0"
        class=4xx operation=SecurityToken service=* volume=*: "0"
        class=4xx operation=UpdateObjectEncryption service=* volume=*: "0"
        class=4xx operation=UploadPart service=* volume=*: "0"
        class=4xx operation=UploadPartCopy service=* volume=*: "0"
        class=4xx operation=Website service=* volume=*: "0"
        class=5xx operation=AbortMultipartUpload service=* volume=*: "0"
        class=5xx operation=CompleteMultipartUpload service=* volume=*: "0"
        class=5xx operation=CopyObject service=* volume=*: "0"
        class=5xx operation=CreateBucket service=* volume=*: "0"
        class=5xx operation=CreateMultipartUpload service=* volume=*: "0"
        class=5xx operation=DeleteBucket service=* volume=*: "0"
        class=5xx operation=DeleteBucketAnalyticsConfiguration service=* volume=*: "0"
        class=5xx operation=DeleteBucketCors service=* volume=*: "0"
        class=5xx operation=DeleteBucketEncryption service=* volume=*: "0"
        class=5xx operation=DeleteBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=5xx operation=DeleteBucketInventoryConfiguration service=* volume=*: "0"
        class=5xx operation=DeleteBucketLifecycle service=* volume=*: "0"
        class=5xx operation=DeleteBucketMetricsConfiguration service=* volume=*: "0"
        class=5xx operation=DeleteBucketOwnershipControls service=* volume=*: "0"
        class=5xx operation=DeleteBucketPolicy service=* volume=*: "0"
        class=5xx operation=DeleteBucketReplication service=* volume=*: "0"
        class=5xx operation=DeleteBucketTagging service=* volume=*: "0"
        class=5xx operation=DeleteBucketWebsite service=* volume=*: "0"
        class=5xx operation=DeleteObject service=* volume=*: "0"
        class=5xx operation=DeleteObjectTagging service=* volume=*: "0"
        class=5xx operation=DeleteObjects service=* volume=*: "0"
        class=5xx operation=DeletePublicAccessBlock service=* volume=*: "0"
        class=5xx operation=GetBucketAbac service=* volume=*: "0"
        class=5xx operation=GetBucketAccelerateConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketAcl service=* volume=*: "0"
        class=5xx operation=GetBucketAnalyticsConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketCors service=* volume=*: "0"
        class=5xx operation=GetBucketEncryption service=* volume=*: "0"
        class=5xx operation=GetBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketInventoryConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketLifecycleConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketLocation service=* volume=*: "0"
        class=5xx operation=GetBucketLogging service=* volume=*: "0"
        class=5xx operation=GetBucketMetricsConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketNotificationConfiguration service=* volume=*: "0"
        class=5xx operation=GetBucketOwnershipControls service=* volume=*: "0"
        class=5xx operation=GetBucketPolicy service=* volume=*: "0"
        class=5xx operation=GetBucketPolicyStatus service=* volume=*: "0"
        class=5xx operation=GetBucketReplication service=* volume=*: "0"
        class=5xx operation=GetBucketRequestPayment service=* volume=*: "0"
        class=5xx operation=GetBucketTagging service=* volume=*: "0"
        class=5xx operation=GetBucketVersioning service=* volume=*: "0"
        class=5xx operation=GetBucketWebsite service=* volume=*: "0"
        class=5xx operation=GetObject service=* volume=*: "0"
        class=5xx operation=GetObjectAcl service=* volume=*: "0"
        class=5xx operation=GetObjectAttributes service=* volume=*: "0"
        class=5xx operation=GetObjectLegalHold service=* volume=*: "0"
        class=5xx operation=GetObjectLockConfiguration service=* volume=*: "0"
        class=5xx operation=GetObjectRetention service=* volume=*: "0"
        class=5xx operation=GetObjectTagging service=* volume=*: "0"
        class=5xx operation=GetObjectTorrent service=* volume=*: "0"
        class=5xx operation=GetPublicAccessBlock service=* volume=*: "0"
        class=5xx operation=GetUsage service=* volume=*: "0"
        class=5xx operation=HeadBucket service=* volume=*: "0"
        class=5xx operation=HeadObject service=* volume=*: "0"
        class=5xx operation=ListBucketAnalyticsConfigurations service=* volume=*: "0"
        class=5xx operation=ListBucketIntelligentTieringConfigurations service=* volume=*: "0"
        class=5xx operation=ListBucketInventoryConfigurations service=* volume=*: "0"
        class=5xx operation=ListBucketMetricsConfigurations service=* volume=*: "0"
        class=5xx operation=ListBuckets service=* volume=*: "0"
        class=5xx operation=ListMultipartUploads service=* volume=*: "0"
        class=5xx operation=ListObjectVersions service=* volume=*: "0"
        class=5xx operation=ListObjects service=* volume=*: "0"
        class=5xx operation=ListObjectsV2 service=* volume=*: "0"
        class=5xx operation=ListParts service=* volume=*: "0"
        class=5xx operation=Management service=* volume=*: "0"
        class=5xx operation=None service=* volume=*: "0"
        class=5xx operation=NotImplemented service=* volume=*: "0"
        class=5xx operation=OptionsObject service=* volume=*: "0"
        class=5xx operation=PostObject service=* volume=*: "0"
        class=5xx operation=PutBucketAbac service=* volume=*: "0"
        class=5xx operation=PutBucketAccelerateConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketAcl service=* volume=*: "0"
        class=5xx operation=PutBucketAnalyticsConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketCors service=* volume=*: "0"
        class=5xx operation=PutBucketEncryption service=* volume=*: "0"
        class=5xx operation=PutBucketIntelligentTieringConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketInventoryConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketLifecycleConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketLogging service=* volume=*: "0"
        class=5xx operation=PutBucketMetricsConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketNotificationConfiguration service=* volume=*: "0"
        class=5xx operation=PutBucketOwnershipControls service=* volume=*: "0"
        class=5xx operation=PutBucketPolicy service=* volume=*: "0"
        class=5xx operation=PutBucketReplication service=* volume=*: "0"
        class=5xx operation=PutBucketRequestPayment service=* volume=*: "0"
        class=5xx operation=PutBucketTagging service=* volume=*: "0"
        class=5xx operation=PutBucketVersioning service=* volume=*: "0"
        class=5xx operation=PutBucketWebsite service=* volume=*: "0"
        class=5xx operation=PutObject service=* volume=*: "0"
        class=5xx operation=PutObjectAcl service=* volume=*: "0"
        class=5xx operation=PutObjectLegalHold service=* volume=*: "0"
        class=5xx operation=PutObjectLockConfiguration service=* volume=*: "0"
        class=5xx operation=PutObjectRetention service=* volume=*: "0"
        class=5xx operation=PutObjectTagging service=* volume=*: "0"
        class=5xx operation=PutPublicAccessBlock service=* volume=*: "0"
        class=5xx operation=RestoreObject service=* volume=*: "0"
        class=5xx operation=SecurityToken service=* volume=*: "0"
        class=5xx operation=UpdateObjectEncryption service=* volume=*: "0"
        class=5xx operation=UploadPart service=* volume=*: "0"
        class=5xx operation=UploadPartCopy service=* volume=*: "0"
        class=5xx operation=Website service=* volume=*: "0"
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [class, operation, volume]
      series:
        class=2xx operation=AbortMultipartUpload volume=*: 0 1
        class=2xx operation=CompleteMultipartUpload volume=*: 0 1
        class=2xx operation=CopyObject volume=*: 0 0 1
        class=2xx operation=CreateBucket volume=*: "1"
        class=2xx operation=CreateMultipartUpload volume=*: 0 2
        class=2xx operation=DeleteBucket volume=*: "0"
        class=2xx operation=DeleteBucketAnalyticsConfiguration volume=*: "0"
        class=2xx operation=DeleteBucketCors volume=*: "0"
        class=2xx operation=DeleteBucketEncryption volume=*: "0"
        class=2xx operation=DeleteBucketIntelligentTieringConfiguration volume=*: "0"
        class=2xx operation=DeleteBucketInventoryConfiguration volume=*: "0"
        class=2xx operation=DeleteBucketLifecycle volume=*: "0"
        class=2xx operation=DeleteBucketMetricsConfiguration volume=*: "0"
        class=2xx operation=DeleteBucketOwnershipControls volume=*: "0"
        class=2xx operation=DeleteBucketPolicy volume=*: "0"
        class=2xx operation=DeleteBucketReplication volume=*: "0"
        class=2xx operation=DeleteBucketTagging volume=*: "0"
        class=2xx operation=DeleteBucketWebsite volume=*: "0"
        class=2xx operation=DeleteObject volume=*: "2"
        class=2xx operation=DeleteObjectTagging volume=*: "0"
        class=2xx operation=DeleteObjects volume=*: 0 1
        class=2xx operation=DeletePublicAccessBlock volume=*: "0"
        class=2xx operation=GetBucketAbac volume=*: "0"
        class=2xx operation=GetBucketAccelerateConfiguration volume=*: "0"
        class=2xx operation=GetBucketAcl volume=*: 0 1
        class=2xx operation=GetBucketAnalyticsConfiguration volume=*: "0"
        class=2xx operation=GetBucketCors volume=*: "0"
        class=2xx operation=GetBucketEncryption volume=*: "0"
        class=2xx operation=GetBucketIntelligentTieringConfiguration volume=*: "0"
        class=2xx operation=GetBucketInventoryConfiguration volume=*: "0"
        class=2xx operation=GetBucketLifecycleConfiguration volume=*: "0"
        class=2xx operation=GetBucketLocation volume=*: 0 1
        class=2xx operation=GetBucketLogging volume=*: "0"
        class=2xx operation=GetBucketMetricsConfiguration volume=*: "0"
        class=2xx operation=GetBucketNotificationConfiguration volume=*: "0"
        class=2xx operation=GetBucketOwnershipControls volume=*: "0"
        class=2xx operation=GetBucketPolicy volume=*: "0"
        class=2xx operation=GetBucketPolicyStatus volume=*: "0"
        class=2xx operation=GetBucketReplication volume=*: "0"
        class=2xx operation=GetBucketRequestPayment volume=*: "0"
        class=2xx operation=GetBucketTagging volume=*: "0"
        class=2xx operation=GetBucketVersioning volume=*: 0 1
        class=2xx operation=GetBucketWebsite volume=*: "0"
        class=2xx operation=GetObject volume=*: "3"
        class=2xx operation=GetObjectAcl volume=*: 0 1
        class=2xx operation=GetObjectAttributes volume=*: 0 1
        class=2xx operation=GetObjectLegalHold volume=*: "0"
        class=2xx operation=GetObjectLockConfiguration volume=*: "0"
        class=2xx operation=GetObjectRetention volume=*: "0"
        class=2xx operation=GetObjectTagging volume=*: 0 1
        class=2xx operation=GetObjectTorrent volume=*: "0"
        class=2xx operation=GetPublicAccessBlock volume=*: "0"
        class=2xx operation=GetUsage volume=*: "0"
        class=2xx operation=HeadBucket volume=*: 0 1
        class=2xx operation=HeadObject volume=*: "1"
        class=2xx operation=ListBucketAnalyticsConfigurations volume=*: "0"
        class=2xx operation=ListBucketIntelligentTieringConfigurations volume=*: "0"
        class=2xx operation=ListBucketInventoryConfigurations volume=*: "0"
        class=2xx operation=ListBucketMetricsConfigurations volume=*: "0"
        class=2xx operation=ListBuckets volume=*: 0 1
        class=2xx operation=ListMultipartUploads volume=*: 0 1
        class=2xx operation=ListObjectVersions volume=*: 0 1
        class=2xx operation=ListObjects volume=*: 0 1
        class=2xx operation=ListObjectsV2 volume=*: 0 1
        class=2xx operation=ListParts volume=*: 0 1
        class=2xx operation=Management volume=*: "0"
        class=2xx operation=None volume=*: "0"
        class=2xx operation=NotImplemented volume=*: "0"
        class=2xx operation=OptionsObject volume=*: "0"
        class=2xx operation=PostObject volume=*: "0"
        class=2xx operation=PutBucketAbac volume=*: "0"
        class=2xx operation=PutBucketAccelerateConfiguration volume=*: "0"
        class=2xx operation=PutBucketAcl volume=*: "0"
        class=2xx operation=PutBucketAnalyticsConfiguration volume=*: "0"
        class=2xx operation=PutBucketCors volume=*: "0"
        class=2xx operation=PutBucketEncryption volume=*: "0"
        class=2xx operation=PutBucketIntelligentTieringConfiguration volume=*: "0"
        class=2xx operation=PutBucketInventoryConfiguration volume=*: "0"
        class=2xx operation=PutBucketLifecycleConfiguration volume=*: "0"
        class=2xx operation=PutBucketLogging volume=*: "0"
        class=2xx operation=PutBucketMetricsConfiguration volume=*: "0"
        class=2xx operation=PutBucketNotificationConfiguration volume=*: 0 0 0 0 1
        class=2xx operation=PutBucketOwnershipControls volume=*: "0"
        class=2xx operation=PutBucketPolicy volume=*: "0"
        class=2xx operation=PutBucketReplication volume=*: "0"
        class=2xx operation=PutBucketRequestPayment volume=*: "0"
        class=2xx operation=PutBucketTagging volume=*: "0"
        class=2xx operation=PutBucketVersioning volume=*: "0"
        class=2xx operation=PutBucketWebsite volume=*: "0"
        class=2xx operation=PutObject volume=*: 5 5 5 6 7
        class=2xx operation=PutObjectAcl volume=*: "0"
        class=2xx operation=PutObjectLegalHold volume=*: "0"
        class=2xx operation=PutObjectLockConfiguration volume=*: "0"
        class=2xx operation=PutObjectRetention volume=*: "0"
        class=2xx operation=PutObjectTagging volume=*: "0"
        class=2xx operation=PutPublicAccessBlock volume=*: "0"
        class=2xx operation=RestoreObject volume=*: "0"
        class=2xx operation=SecurityToken volume=*: "0"
        class=2xx operation=UpdateObjectEncryption volume=*: "0"
        class=2xx operation=UploadPart volume=*: 0 1
        class=2xx operation=UploadPartCopy volume=*: "0"
        class=2xx operation=Website volume=*: "0"
        class=3xx operation=AbortMultipartUpload volume=*: "0"
        class=3xx operation=CompleteMultipartUpload volume=*: "0"
        class=3xx operation=CopyObject volume=*: "0"
        class=3xx operation=CreateBucket volume=*: "0"
        class=3xx operation=CreateMultipartUpload volume=*: "0"
        class=3xx operation=DeleteBucket volume=*: "0"
        class=3xx operation=DeleteBucketAnalyticsConfiguration volume=*: "0"
        class=3xx operation=DeleteBucketCors volume=*: "0"
        class=3xx operation=DeleteBucketEncryption volume=*: "0"
        class=3xx operation=DeleteBucketIntelligentTieringConfiguration volume=*: "0"
        class=3xx operation=DeleteBucketInventoryConfiguration volume=*: "0"
        class=3xx operation=DeleteBucketLifecycle volume=*: "0"
        class=3xx operation=DeleteBucketMetricsConfiguration volume=*: "0"
        class=3xx operation=DeleteBucketOwnershipControls volume=*: "0"
        class=3xx operation=DeleteBucketPolicy volume=*: "0"
        class=3xx operation=DeleteBucketReplication volume=*: "0"
        class=3xx operation=DeleteBucketTagging volume=*: "0"
        class=3xx operation=DeleteBucketWebsite volume=*: "0"
        class=3xx operation=DeleteObject volume=*: "0"
        class=3xx operation=DeleteObjectTagging volume=*: "0"
        class=3xx operation=DeleteObjects volume=*: "0"
        class=3xx operation=DeletePublicAccessBlock volume=*: "0"
        class=3xx operation=GetBucketAbac volume=*: "0"
        class=3xx operation=GetBucketAccelerateConfiguration volume=*: "0"
        class=3xx operation=GetBucketAcl volume=*: "0"
        class=3xx operation=GetBucketAnalyticsConfiguration volume=*: "0"
        class=3xx operation=GetBucketCors volume=*: "0"
        class=3xx operation=GetBucketEncryption volume=*: "0"
        class=3xx operation=GetBucketIntelligentTieringConfiguration volume=*: "0"
        class=3xx operation=GetBucketInventoryConfiguration volume=*: "0"
        class=3xx operation=GetBucketLifecycleConfiguration volume=*: "0"
        class=3xx operation=GetBucketLocation volume=*: "0"
        class=3xx operation=GetBucketLogging volume=*: "0"
        class=3xx operation=GetBucketMetricsConfiguration volume=*: "0"
        class=3xx operation=GetBucketNotificationConfiguration volume=*: "0"
        class=3xx operation=GetBucketOwnershipControls volume=*: "0"
        class=3xx operation=GetBucketPolicy volume=*: "0"
        class=3xx operation=GetBucketPolicyStatus volume=*: "0"
        class=3xx operation=GetBucketReplication volume=*: "0"
        class=3xx operation=GetBucketRequestPayment volume=*: "0"
        class=3xx operation=GetBucketTagging volume=*: "0"
        class=3xx operation=GetBucketVersioning volume=*: "0"
        class=3xx operation=GetBucketWebsite volume=*: "0"
        class=3xx operation=GetObject volume=*: "1"
        class=3xx operation=GetObjectAcl volume=*: "0"
        class=3xx operation=GetObjectAttributes volume=*: "0"
        class=3xx operation=GetObjectLegalHold volume=*: "0"
        class=3xx operation=GetObjectLockConfiguration volume=*: "0"
        class=3xx operation=GetObjectRetention volume=*: "0"
        class=3xx operation=GetObjectTagging volume=*: "0"
        class=3xx operation=GetObjectTorrent volume=*: "0"
        class=3xx operation=GetPublicAccessBlock volume=*: "0"
        class=3xx operation=GetUsage volume=*: "0"
        class=3xx operation=HeadBucket volume=*: "0"
        class=3xx operation=HeadObject volume=*: "0"
        class=3xx operation=ListBucketAnalyticsConfigurations volume=*: "0"
        class=3xx operation=ListBucketIntelligentTieringConfigurations volume=*: "0"
        class=3xx operation=ListBucketInventoryConfigurations volume=*: "0"
        class=3xx operation=ListBucketMetricsConfigurations volume=*: "0"
        class=3xx operation=ListBuckets volume=*: "0"
        class=3xx operation=ListMultipartUploads volume=*: "0"
        class=3xx operation=ListObjectVersions volume=*: "0"
        class=3xx operation=ListObjects volume=*: "0"
        class=3xx operation=ListObjectsV2 volume=*: "0"
        class=3xx operation=ListParts volume=*: "0"
        class=3xx operation=Management volume=*: "0"
        class=3xx operation=None volume=*: "0"
        class=3xx operation=NotImplemented volume=*: "0"
        class=3xx operation=OptionsObject volume=*: "0"
        class=3xx operation=PostObject volume=*: "0"
        class=3xx operation=PutBucketAbac volume=*: "0"
        class=3xx operation=PutBucketAccelerateConfiguration volume=*: "0"
        class=3xx operation=PutBucketAcl volume=*: "0"
        class=3xx operation=PutBucketAnalyticsConfiguration volume=*: "0"
        class=3xx operation=PutBucketCors volume=*: "0"
        class=3xx operation=PutBucketEncryption volume=*: "0"
        class=3xx operation=PutBucketIntelligentTieringConfiguration volume=*: "0"
        class=3xx operation=PutBucketInventoryConfiguration volume=*: "0"
        class=3xx operation=PutBucketLifecycleConfiguration volume=*: "0"
        class=3xx operation=PutBucketLogging volume=*: "0"
        class=3xx operation=PutBucketMetricsConfiguration volume=*: "0"
        class=3xx operation=PutBucketNotificationConfiguration volume=*: "0"
        class=3xx operation=PutBucketOwnershipControls volume=*: "0"
        class=3xx operation=PutBucketPolicy volume=*: "0"
        class=3xx operation=PutBucketReplication volume=*: "0"
        class=3xx operation=PutBucketRequestPayment volume=*: "0"
        class=3xx operation=PutBucketTagging volume=*: "0"
        class=3xx operation=PutBucketVersioning volume=*: "0"
        class=3xx operation=PutBucketWebsite volume=*: "0"
        class=3xx operation=PutObject volume=*: "0"
        class=3xx operation=PutObjectAcl volume=*: "0"
        class=3xx operation=PutObjectLegalHold volume=*: "0"
        class=3xx operation=PutObjectLockConfiguration volume=*: "0"
        class=3xx operation=PutObjectRetention volume=*: "0"
        class=3xx operation=PutObjectTagging volume=*: "0"
        class=3xx operation=PutPublicAccessBlock volume=*: "0"
        class=3xx operation=RestoreObject volume=*: "0"
        class=3xx operation=SecurityToken volume=*: "0"
        class=3xx operation=UpdateObjectEncryption volume=*: "0"
        class=3xx operation=UploadPart volume=*: "0"
        class=3xx operation=UploadPartCopy volume=*: "0"
        class=3xx operation=Website volume=*: "0"
        class=4xx operation=AbortMultipartUpload volume=*: "0"
        class=4xx operation=CompleteMultipartUpload volume=*: "0"
        class=4xx operation=CopyObject volume=*: "0"
        class=4xx operation=CreateBucket volume=*: "0"
        class=4xx operation=CreateMultipartUpload volume=*: "0"
        class=4xx operation=DeleteBucket volume=*: "0"
        class=4xx operation=DeleteBucketAnalyticsConfiguration volume=*: "0"
        class=4xx operation=DeleteBucketCors volume=*: "0"
        class=4xx operation=DeleteBucketEncryption volume=*: "0"
        class=4xx operation=DeleteBucketIntelligentTieringConfiguration volume=*: "0"
        class=4xx operation=DeleteBucketInventoryConfiguration volume=*: "0"
        class=4xx operation=DeleteBucketLifecycle volume=*: "0"
        class=4xx operation=DeleteBucketMetricsConfiguration volume=*: "0"
        class=4xx operation=DeleteBucketOwnershipControls volume=*: "0"
        class=4xx operation=DeleteBucketPolicy volume=*: "0"
        class=4xx operation=DeleteBucketReplication volume=*: "0"
        class=4xx operation=DeleteBucketTagging volume=*: "0"
        class=4xx operation=DeleteBucketWebsite volume=*: "0"
        class=4xx operation=DeleteObject volume=*: "0"
        class=4xx operation=DeleteObjectTagging volume=*: "0"
        class=4xx operation=DeleteObjects volume=*: "0"
        class=4xx operation=DeletePublicAccessBlock volume=*: "0"
        class=4xx operation=GetBucketAbac volume=*: "0"
        class=4xx operation=GetBucketAccelerateConfiguration volume=*: "0"
        class=4xx operation=GetBucketAcl volume=*: "0"
        class=4xx operation=GetBucketAnalyticsConfiguration volume=*: "0"
        class=4xx operation=GetBucketCors volume=*: "0"
        class=4xx operation=GetBucketEncryption volume=*: "0"
        class=4xx operation=GetBucketIntelligentTieringConfiguration volume=*: "0"
        class=4xx operation=GetBucketInventoryConfiguration volume=*: "0"
        class=4xx operation=GetBucketLifecycleConfiguration volume=*: "0"
        class=4xx operation=GetBucketLocation volume=*: "0"
        class=4xx operation=GetBucketLogging volume=*: "0"
        class=4xx operation=GetBucketMetricsConfiguration volume=*: "0"
        class=4xx operation=GetBucketNotificationConfiguration volume=*: "0"
        class=4xx operation=GetBucketOwnershipControls volume=*: "0"
        class=4xx operation=GetBucketPolicy volume=*: "0"
        class=4xx operation=GetBucketPolicyStatus volume=*: "0"
        class=4xx operation=GetBucketReplication volume=*: "0"
        class=4xx operation=GetBucketRequestPayment volume=*: "0"
        class=4xx operation=GetBucketTagging volume=*: "0"
        class=4xx operation=GetBucketVersioning volume=*: "0"
        class=4xx operation=GetBucketWebsite volume=*: "0"
        class=4xx operation=GetObject volume=*: 0 1
        class=4xx operation=GetObjectAcl volume=*: "0"
        class=4xx operation=GetObjectAttributes volume=*: "0"
        class=4xx operation=GetObjectLegalHold volume=*: "0"
        class=4xx operation=GetObjectLockConfiguration volume=*: "0"
        class=4xx operation=GetObjectRetention volume=*: "0"
        class=4xx operation=GetObjectTagging volume=*: "0"
        class=4xx operation=GetObjectTorrent volume=*: "0"
        class=4xx operation=GetPublicAccessBlock volume=*: "0"
        class=4xx operation=GetUsage volume=*: "0"
        class=4xx operation=HeadBucket volume=*: "1"
        class=4xx operation=HeadObject volume=*: "2"
        class=4xx operation=ListBucketAnalyticsConfigurations volume=*: "0"
        class=4xx operation=ListBucketIntelligentTieringConfigurations volume=*: "0"
        class=4xx operation=ListBucketInventoryConfigurations volume=*: "0"
        class=4xx operation=ListBucketMetricsConfigurations volume=*: "0"
        class=4xx operation=ListBuckets volume=*: "0"
        class=4xx operation=ListMultipartUploads volume=*: "0"
        class=4xx operation=ListObjectVersions volume=*: "0"
        class=4xx operation=ListObjects volume=*: "0"
        class=4xx operation=ListObjectsV2 volume=*: "0"
        class=4xx operation=ListParts volume=*: "0"
        class=4xx operation=Management volume=*: "0"
        class=4xx operation=None volume=*: "0"
        class=4xx operation=NotImplemented volume=*: "0"
        class=4xx operation=OptionsObject volume=*: "0"
        class=4xx operation=PostObject volume=*: "0"
        class=4xx operation=PutBucketAbac volume=*: "0"
        class=4xx operation=PutBucketAccelerateConfiguration volume=*: "0"
        class=4xx operation=PutBucketAcl volume=*: "0"
        class=4xx operation=PutBucketAnalyticsConfiguration volume=*: "0"
        class=4xx operation=PutBucketCors volume=*: "0"
        class=4xx operation=PutBucketEncryption volume=*: "0"
        class=4xx operation=PutBucketIntelligentTieringConfiguration volume=*: "0"
        class=4xx operation=PutBucketInventoryConfiguration volume=*: "0"
        class=4xx operation=PutBucketLifecycleConfiguration volume=*: "0"
        class=4xx operation=PutBucketLogging volume=*: "0"
        class=4xx operation=PutBucketMetricsConfiguration volume=*: "0"
        class=4xx operation=PutBucketNotificationConfiguration volume=*: "0"
        class=4xx operation=PutBucketOwnershipControls volume=*: "0"
        class=4xx operation=PutBucketPolicy volume=*: "0"
        class=4xx operation=PutBucketReplication volume=*: "0"
        class=4xx operation=PutBucketRequestPayment volume=*: "0"
        class=4xx operation=PutBucketTagging volume=*: "0"
        class=4xx operation=PutBucketVersioning volume=*: "0"
        class=4xx operation=PutBucketWebsite volume=*: "0"
        class=4xx operation=PutObject volume=*: "0"
        class=4xx operation=PutObjectAcl volume=*: "0"
        class=4xx operation=PutObjectLegalHold volume=*: "0"
        class=4xx operation=PutObjectLockConfiguration volume=*: "0"
        class=4xx operation=PutObjectRetention volume=*: "0"
        class=4xx operation=PutObjectTagging volume=*: "0"
        class=4xx operation=PutPublicAccessBlock volume=*: "0"
        class=4xx operation=RestoreObject volume=*: "0"
        class=4xx operation=SecurityToken volume=*: "0"
        class=4xx operation=UpdateObjectEncryption volume=*: "0"
        class=4xx operation=UploadPart volume=*: "0"
        class=4xx operation=UploadPartCopy volume=*: "0"
        class=4xx operation=Website volume=*: "0"
        class=5xx operation=AbortMultipartUpload volume=*: "0"
        class=5xx operation=CompleteMultipartUpload volume=*: "0"
        class=5xx operation=CopyObject volume=*: "0"
        class=5xx operation=CreateBucket volume=*: "0"
        class=5xx operation=CreateMultipartUpload volume=*: "0"
        class=5xx operation=DeleteBucket volume=*: "0"
        class=5xx operation=DeleteBucketAnalyticsConfiguration volume=*: "0"
        class=5xx operation=DeleteBucketCors volume=*: "0"
        class=5xx operation=DeleteBucketEncryption volume=*: "0"
        class=5xx operation=DeleteBucketIntelligentTieringConfiguration volume=*: "0"
        class=5xx operation=DeleteBucketInventoryConfiguration volume=*: "0"
        class=5xx operation=DeleteBucketLifecycle volume=*: "0"
        class=5xx operation=DeleteBucketMetricsConfiguration volume=*: "0"
        class=5xx operation=DeleteBucketOwnershipControls volume=*: "0"
        class=5xx operation=DeleteBucketPolicy volume=*: "0"
        class=5xx operation=DeleteBucketReplication volume=*: "0"
        class=5xx operation=DeleteBucketTagging volume=*: "0"
        class=5xx operation=DeleteBucketWebsite volume=*: "0"
        class=5xx operation=DeleteObject volume=*: "0"
        class=5xx operation=DeleteObjectTagging volume=*: "0"
        class=5xx operation=DeleteObjects volume=*: "0"
        class=5xx operation=DeletePublicAccessBlock volume=*: "0"
        class=5xx operation=GetBucketAbac volume=*: "0"
        class=5xx operation=GetBucketAccelerateConfiguration volume=*: "0"
        class=5xx operation=GetBucketAcl volume=*: "0"
        class=5xx operation=GetBucketAnalyticsConfiguration volume=*: "0"
        class=5xx operation=GetBucketCors volume=*: "0"
        class=5xx operation=GetBucketEncryption volume=*: "0"
        class=5xx operation=GetBucketIntelligentTieringConfiguration volume=*: "0"
        class=5xx operation=GetBucketInventoryConfiguration volume=*: "0"
        class=5xx operation=GetBucketLifecycleConfiguration volume=*: "0"
        class=5xx operation=GetBucketLocation volume=*: "0"
        class=5xx operation=GetBucketLogging volume=*: "0"
        class=5xx operation=GetBucketMetricsConfiguration volume=*: "0"
        class=5xx operation=GetBucketNotificationConfiguration volume=*: "0"
        class=5xx operation=GetBucketOwnershipControls volume=*: "0"
        class=5xx operation=GetBucketPolicy volume=*: "0"
        class=5xx operation=GetBucketPolicyStatus volume=*: "0"
        class=5xx operation=GetBucketReplication volume=*: "0"
        class=5xx operation=GetBucketRequestPayment volume=*: "0"
        class=5xx operation=GetBucketTagging volume=*: "0"
        class=5xx operation=GetBucketVersioning volume=*: "0"
        class=5xx operation=GetBucketWebsite volume=*: "0"
        class=5xx operation=GetObject volume=*: "0"
        class=5xx operation=GetObjectAcl volume=*: "0"
        class=5xx operation=GetObjectAttributes volume=*: "0"
        class=5xx operation=GetObjectLegalHold volume=*: "0"
        class=5xx operation=GetObjectLockConfiguration volume=*: "0"
        class=5xx operation=GetObjectRetention volume=*: "0"
        class=5xx operation=GetObjectTagging volume=*: "0"
        class=5xx operation=GetObjectTorrent volume=*: "0"
        class=5xx operation=GetPublicAccessBlock volume=*: "0"
        class=5xx operation=GetUsage volume=*: "0"
        class=5xx operation=HeadBucket volume=*: "0"
        class=5xx operation=HeadObject volume=*: "0"
        class=5xx operation=ListBucketAnalyticsConfigurations volume=*: "0"
        class=5xx operation=ListBucketIntelligentTieringConfigurations volume=*: "0"
        class=5xx operation=ListBucketInventoryConfigurations volume=*: "0"
        class=5xx operation=ListBucketMetricsConfigurations volume=*: "0"
        class=5xx operation=ListBuckets volume=*: "0"
        class=5xx operation=ListMultipartUploads volume=*: "0"
        class=5xx operation=ListObjectVersions volume=*: "0"
        class=5xx operation=ListObjects volume=*: "0"
        class=5xx operation=ListObjectsV2 volume=*: "0"
        class=5xx operation=ListParts volume=*: "0"
        class=5xx operation=Management volume=*: "0"
        class=5xx operation=None volume=*: "0"
        class=5xx operation=NotImplemented volume=*: "0"
        class=5xx operation=OptionsObject volume=*: "0"
        class=5xx operation=PostObject volume=*: "0"
        class=5xx operation=PutBucketAbac volume=*: "0"
        class=5xx operation=PutBucketAccelerateConfiguration volume=*: "0"
        class=5xx operation=PutBucketAcl volume=*: "0"
        class=5xx operation=PutBucketAnalyticsConfiguration volume=*: "0"
        class=5xx operation=PutBucketCors volume=*: "0"
        class=5xx operation=PutBucketEncryption volume=*: "0"
        class=5xx operation=PutBucketIntelligentTieringConfiguration volume=*: "0"
        class=5xx operation=PutBucketInventoryConfiguration volume=*: "0"
        class=5xx operation=PutBucketLifecycleConfiguration volume=*: "0"
        class=5xx operation=PutBucketLogging volume=*: "0"
        class=5xx operation=PutBucketMetricsConfiguration volume=*: "0"
        class=5xx operation=PutBucketNotificationConfiguration volume=*: "0"
        class=5xx operation=PutBucketOwnershipControls volume=*: "0"
        class=5xx operation=PutBucketPolicy volume=*: "0"
        class=5xx operation=PutBucketReplication volume=*: "0"
        class=5xx operation=PutBucketRequestPayment volume=*: "0"
        class=5xx operation=PutBucketTagging volume=*: "0"
        class=5xx operation=PutBucketVersioning volume=*: "0"
        class=5xx operation=PutBucketWebsite volume=*: "0"
        class=5xx operation=PutObject volume=*: "0"
        class=5xx operation=PutObjectAcl volume=*: "0"
        class=5xx operation=PutObjectLegalHold volume=*: "0"
        class=5xx operation=PutObjectLockConfiguration volume=*: "0"
        class=5xx operation=PutObjectRetention volume=*: "0"
        class=5xx operation=PutObjectTagging volume=*: "0"
        class=5xx operation=PutPublicAccessBlock volume=*: "0"
        class=5xx operation=RestoreObject volume=*: "0"
        class=5xx operation=SecurityToken volume=*: "0"
        class=5xx operation=UpdateObjectEncryption volume=*: "0"
        class=5xx operation=UploadPart volume=*: "0"
        class=5xx operation=UploadPartCopy volume=*: "0"
        class=5xx operation=Website volume=*: "0"
      type: counter
  ostor_s3gw_shed_total:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: counter}
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: counter}
  ostor_s3gw_user_bytes_total:
    ostor ostor-agentd:
      labels: [direction, service, user, volume]
      series:
        direction=in service=* user=* volume=*: 395000 any
        direction=out service=* user=* volume=*: 305200 any
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [direction, user, volume]
      series: {direction=in user=* volume=*: 395000 any, direction=out user=* volume=*: 305200 any}
      type: counter
  ostor_s3gw_user_req_total:
    ostor ostor-agentd:
      labels: [kind, service, user, volume]
      series:
        kind=delete service=* user=* volume=*: 2 4
        kind=get service=* user=* volume=*: 6 8
        kind=get service=* user=anonymous volume=*: "1"
        kind=list service=* user=* volume=*: absent 6
        kind=other service=* user=* volume=*: 1 7 7 7 8
        kind=other service=* user=_other volume=*: "1"
        kind=put service=* user=* volume=*: 5 9 10 11 12
      type: counter
    ostor ostor-s3gw: (removed)
    ostor-agentd: (removed)
    ostor-s3gw:
      labels: [kind, user, volume]
      series:
        kind=delete user=* volume=*: 2 4
        kind=get user=* volume=*: 6 8
        kind=get user=anonymous volume=*: "1"
        kind=list user=* volume=*: absent 6
        kind=other user=* volume=*: 1 7 7 7 8
        kind=other user=_other volume=*: "1"
        kind=put user=* volume=*: 5 9 10 11 12
      type: counter
  ostor_s3gw_waiting:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_svc_registry_cfg_failed_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
  ostor_svc_start_failed_count_total: {ostor-agentd: {series: {total: "0"}, type: counter}}
steps: [objects, documents, copy, small object, event]
