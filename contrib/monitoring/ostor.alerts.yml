# Alerts for ostor. Each alert says what is wrong (summary), what to do (description), and which
# section of the manual says more (runbook). A "critical" alert needs somebody at once, also at night.
# A "warning" can wait until morning. Change the limits to suit your store.
#
# The label "check" has the id under which ostor status --json reports the same problem. Alerts
# about one host stay quiet while that host restarts cleanly or is in maintenance. OstorDown fires
# even then.
groups:

  # Hosts and services that do not work.
  - name: ostor-hosts
    rules:
      - alert: OstorNoTargets
        expr: 'absent(up{job="ostor"})'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus watches no host of ostor'
          description: >-
            No other alert can fire. Put the hosts into the job "ostor" of prometheus.yml.
          runbook: docs/monitoring.md#get-alerts-from-prometheus
      - alert: OstorHostDown
        expr: >-
          up{job="ostor"} == 0 unless on (instance) instance:ostor_host_excused:max
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Host {{ $labels.instance }} does not answer'
          description: >-
            If this is the only server, clients cannot reach their data. In a cluster, other hosts
            take its services over. Run ostor status, on another host if you have one, and follow
            its advice.
          runbook: docs/recovery.md#a-host-is-gone
      - alert: OstorDown
        expr: >-
          max by (check) (ostor_status_check_problems{state="down"}) > 0 or
          max(ostor_status_problems{state="down"} unless on (instance) ostor_status_check_problems) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Clients cannot use a part of their data, or cannot write{{ with $labels.check }}: {{ . }}{{ end }}'
          description: 'Run ostor status, and follow its advice.'
          runbook: docs/reference/status.md#the-checks
      - alert: OstorDegraded
        expr: >-
          max by (check) (ostor_status_check_problems{state!="down"}) > 0 or
          max(ostor_status_problems{state!="down"} unless on (instance) ostor_status_check_problems) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The store has a problem, or a part does not answer{{ with $labels.check }}: {{ . }}{{ end }}'
          description: 'Run ostor status, and follow its advice.'
          runbook: docs/reference/status.md#the-checks
      - alert: OstorServiceWithoutHost
        expr: 'max(ostor_agent_unowned_services) > 0'
        for: 2m
        labels: {severity: critical, check: servers-unavailable}
        annotations:
          summary: '{{ $value }} name servers or object servers run on no host'
          description: >-
            Requests for some data wait, and then fail with 503. Run ostor status, and follow its
            advice.
          runbook: docs/reference/repair.md#a-service-does-not-start
      - alert: OstorGatewayDown
        expr: >-
          ostor_agent_gateways_down > 0
          unless on (instance) instance:ostor_host_excused:max
        for: 2m
        labels: {severity: warning, check: gateway-unavailable}
        annotations:
          summary: '{{ $value }} S3 gateways of {{ $labels.instance }} do not run'
          description: >-
            Clients must use the other gateways. Look for the cause in the log of that host:
            journalctl -u ostor-agentd.
          runbook: docs/reference/cluster.md#what-agents-do
      - alert: OstorHostUnable
        expr: >-
          max(ostor_agent_unable_hosts) > 0
          unless (max(ostor_host_excused) and max(ostor_status_check_problems{check="host-unable"}) == 0)
        for: 5m
        labels: {severity: warning, check: host-unable}
        annotations:
          summary: '{{ $value }} hosts cannot start services'
          description: >-
            Other hosts run their services meanwhile. Run ostor status to see the reason.
          runbook: docs/reference/cluster.md#what-agents-do
      - alert: OstorHostCutOff
        expr: >-
          max(ostor_agent_cut_off_hosts) > 0
          unless (max(ostor_host_excused) and max(ostor_status_check_problems{check="host-cut-off"}) == 0)
        for: 5m
        labels: {severity: warning, check: host-cut-off}
        annotations:
          summary: '{{ $value }} hosts are cut off from the network'
          description: >-
            These hosts are running, but the other hosts cannot reach them. Run ostor status to see
            their names, and repair their network.
          runbook: docs/reference/cluster.md#what-agents-do
      - alert: OstorStartsFail
        expr: >-
          sum by (instance) (increase(ostor_svc_start_failed_count_total[15m])) > 3
          unless on (instance) instance:ostor_host_excused:max
        labels: {severity: warning}
        annotations:
          summary: 'Services do not start on {{ $labels.instance }}'
          description: 'Look for the cause in the log of that host: journalctl -u ostor-agentd.'
          runbook: docs/reference/repair.md#a-service-does-not-start
      - alert: OstorServiceHangs
        expr: >-
          sum by (instance) (increase(ostor_agent_kills_total[1h])) > 0
          unless on (instance) instance:ostor_host_excused:max
        labels: {severity: warning, check: service-no-answer}
        annotations:
          summary: '{{ $labels.instance }} has killed a service that did not answer'
          description: >-
            The agent has started the service again. If this repeats, look for a slow disk, a slow
            network, or too little memory.
          runbook: docs/reference/proxies.md#when-a-service-does-not-answer
      - alert: OstorConfigurationUnreachable
        expr: >-
          sum by (instance) (increase(ostor_svc_registry_cfg_failed_total[2h])) > 2
          unless on (instance) instance:ostor_host_excused:max
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach the configuration service'
          description: >-
            Clients are not affected, but this host does not learn of changes to the cluster. Start
            ostor-cfgd on the hosts that have a replica. More than half of the replicas must run.
          runbook: docs/reference/cluster.md#the-configuration-service
      - alert: OstorBusy
        expr: 'instance:ostor_cpu:ratio_rate5m > 0.75'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            ostor uses {{ $value | humanizePercentage }} of the processors of {{ $labels.instance
            }}
          description: >-
            If the load grows, requests will have to wait. Add processors, or add a host.
          runbook: docs/reference/proxies.md#overload
      - alert: OstorVeryBusy
        expr: 'instance:ostor_cpu:ratio_rate5m > 0.9'
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: >-
            ostor uses {{ $value | humanizePercentage }} of the processors of {{ $labels.instance
            }}
          description: >-
            Requests have to wait. Run ostor top to find who causes the load. Then limit that
            account, or add processors or a host.
          runbook: docs/reference/proxies.md#overload

  # Problems that clients notice.
  - name: ostor-gateways
    rules:
      - alert: OstorSlowReads
        expr: >-
          histogram_quantile(0.5, instance_vol_svc:ostor_s3gw_get_req_latency_ms_bucket:rate5m) >
          1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Half of all GET requests to {{ $labels.instance }} wait for more than {{ $value |
            humanize }} ms
          description: >-
            Run ostor trace --slow --since 1h to see where the time goes. The dashboard of the host
            shows whether the file system is slow or the processors are busy.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorVerySlowReads
        expr: >-
          histogram_quantile(0.5, instance_vol_svc:ostor_s3gw_get_req_latency_ms_bucket:rate5m) >
          5000
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Half of all GET requests to {{ $labels.instance }} wait for more than {{ $value |
            humanize }} ms
          description: >-
            Run ostor trace --slow --since 1h to see where the time goes. The dashboard of the host
            shows whether the file system is slow or the processors are busy.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorCancelled
        expr: >-
          100 * instance_vol_svc:ostor_s3gw_req_cancelled:rate5m /
          (instance_vol_svc:ostor_s3gw_req:rate5m > 0) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Clients of {{ $labels.instance }} cancel {{ $value | humanize }} % of their requests
          description: >-
            The clients lose their connections, or they give up before the reply arrives. Run ostor
            trace --slow --since 1h, and check the load balancers and the network.
          runbook: docs/reference/proxies.md#what-any-load-balancer-must-do
      - alert: OstorManyCancelled
        expr: >-
          100 * instance_vol_svc:ostor_s3gw_req_cancelled:rate5m /
          (instance_vol_svc:ostor_s3gw_req:rate5m > 0) > 30
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Clients of {{ $labels.instance }} cancel {{ $value | humanize }} % of their requests
          description: >-
            The clients lose their connections, or they give up before the reply arrives. Run ostor
            trace --slow --since 1h, and check the load balancers and the network.
          runbook: docs/reference/proxies.md#what-any-load-balancer-must-do
      - alert: OstorFailures
        expr: >-
          100 * instance_vol_svc:ostor_req_server_err:rate5m /
          (instance_vol_svc:ostor_s3gw_req:rate5m > 0) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value | humanize }} % of the requests to {{ $labels.instance }} fail with a 5xx
            status
          description: >-
            Run ostor status to see what does not work. Then run ostor trace --status 5xx --since 1h
            to see the error of each request.
          runbook: docs/reference/proxies.md#when-a-service-does-not-answer
      - alert: OstorManyFailures
        expr: >-
          100 * instance_vol_svc:ostor_req_server_err:rate5m /
          (instance_vol_svc:ostor_s3gw_req:rate5m > 0) > 30
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $value | humanize }} % of the requests to {{ $labels.instance }} fail with a 5xx
            status
          description: >-
            Run ostor status to see what does not work. Then run ostor trace --status 5xx --since 1h
            to see the error of each request.
          runbook: docs/reference/proxies.md#when-a-service-does-not-answer
      - alert: OstorRefusesLoad
        expr: 'sum by (instance) (rate(ostor_s3gw_shed_total[5m])) > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} refuses {{ $value | humanize }} requests per second with
            SlowDown
          description: >-
            The gateway is overloaded. Run ostor top to find who causes the load. Then limit
            that account, or add processors or a host.
          runbook: docs/reference/proxies.md#overload
      - alert: OstorPanic
        expr: 'sum by (instance) (increase(ostor_s3gw_panics_total[1h])) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'A request ended in a bug of the gateway on {{ $labels.instance }}'
          description: >-
            Only this request failed. Find the line with "panic" in the log, and report it to the
            developers of ostor.
          runbook: docs/monitoring.md#read-the-log
      - alert: OstorEventsLost
        expr: 'sum by (service) (increase(ostor_ns_changes_dropped_total[1h])) > 0'
        labels: {severity: critical}
        annotations:
          summary: >-
            Name server {{ $labels.service }} has lost events for notifications or replication
          description: >-
            The queue of events was full. Repair the target that does not answer, or raise the
            setting ostor.events.max_waiting.
          runbook: docs/reference/configuration.md#settings-of-the-cluster
      - alert: OstorEventTargetFails
        expr: 'sum by (target) (increase(ostor_s3gw_events_total{result="failed"}[5m])) > 0'
        for: 8m
        labels: {severity: warning, check: event-target-fails}
        annotations:
          summary: 'The event target {{ $labels.target }} does not take events'
          description: >-
            The events wait until the target works again. Run ostor status, and follow its advice.
          runbook: docs/reference/events.md#when-a-target-fails
      - alert: OstorReplicationLate
        expr: 'sum(min_over_time(ostor_ns_replications_waiting[1h])) > 10000'
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} changes have been waiting for replication for an hour'
          description: >-
            Check that the destination answers, and that the network to it is fast enough.
          runbook: docs/reference/replication.md#late-copies

  # Name servers and object servers.
  - name: ostor-servers
    rules:
      - alert: OstorSlowCommits
        expr: >-
          histogram_quantile(0.5, instance_vol_svc:ostor_commit_latency_us_bucket:rate5m) / 1000 >
          200
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Half of all writes of service {{ $labels.service }} take more than {{ $value |
            humanize }} ms
          description: >-
            The file system syncs slowly. Check it for a failing disk, a running rebuild or a slow
            network.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorVerySlowCommits
        expr: >-
          histogram_quantile(0.5, instance_vol_svc:ostor_commit_latency_us_bucket:rate5m) / 1000 >
          1000
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Half of all writes of service {{ $labels.service }} take more than {{ $value |
            humanize }} ms
          description: >-
            The file system syncs slowly. Check it for a failing disk, a running rebuild or a slow
            network.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorSlowNameServer
        expr: >-
          histogram_quantile(0.5, sum by (instance, service, le)
          (instance_vol_svc_req:ostor_ns_req_latency_ms_bucket:rate5m)) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Half of all requests to name server {{ $labels.service }} take more than {{ $value |
            humanize }} ms
          description: >-
            Open the dashboard of the host. A high commit latency means that the file system is
            slow. If few pages are found in memory, raise the setting cache.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorVerySlowNameServer
        expr: >-
          histogram_quantile(0.5, sum by (instance, service, le)
          (instance_vol_svc_req:ostor_ns_req_latency_ms_bucket:rate5m)) > 5000
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Half of all requests to name server {{ $labels.service }} take more than {{ $value |
            humanize }} ms
          description: >-
            Open the dashboard of the host. A high commit latency means that the file system is
            slow. If few pages are found in memory, raise the setting cache.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorSlowObjectServer
        expr: >-
          histogram_quantile(0.5, sum by (instance, service, le)
          (instance_vol_svc_req:ostor_os_req_latency_ms_bucket:rate5m)) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Half of all requests to object server {{ $labels.service }} take more than {{ $value |
            humanize }} ms
          description: >-
            Open the dashboard of the host, and look at the commit latency and the time of a read.
            If either is high, check the disks of the file system.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorVerySlowObjectServer
        expr: >-
          histogram_quantile(0.5, sum by (instance, service, le)
          (instance_vol_svc_req:ostor_os_req_latency_ms_bucket:rate5m)) > 5000
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Half of all requests to object server {{ $labels.service }} take more than {{ $value |
            humanize }} ms
          description: >-
            Open the dashboard of the host, and look at the commit latency and the time of a read.
            If either is high, check the disks of the file system.
          runbook: docs/reference/metrics.md#dashboards
      - alert: OstorStoreFailed
        expr: '{__name__=~"ostor_(ns|os)_store_failed"} > 0'
        labels: {severity: critical, check: store-failed}
        annotations:
          summary: 'Service {{ $labels.service }} has stopped after a failed write'
          description: >-
            No write that a client was told had succeeded is lost. The service is started again by
            itself. If this repeats, check the mount and the disks.
          runbook: docs/reference/repair.md#a-service-does-not-start
      - alert: OstorStoreDamaged
        expr: '{__name__=~"ostor_(ns|os)_store_damaged"} > 0'
        labels: {severity: critical, check: store-damaged}
        annotations:
          summary: >-
            Service {{ $labels.service }} has found a damaged page and fails requests for its keys
          description: 'Find the damage with ostor fsck DIR --service {{ $labels.service }}.'
          runbook: docs/reference/repair.md#check-a-store
      - alert: OstorOneCopyOfRecords
        expr: >-
          min by (volume) (ostor_ns_record_copies) < 2 and count by (volume)
          (ostor_ns_record_copies) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The buckets and users of volume {{ $labels.volume }} are on one name server only
          description: >-
            The name server with the second copy does not run. Run ostor status, and follow its
            advice.
          runbook: docs/reference/repair.md#a-name-server-is-down
      - alert: OstorConfirmNames
        expr: 'max by (service) (ostor_ns_unconfirmed) > 0'
        for: 1d
        labels: {severity: warning, check: names-unconfirmed}
        annotations:
          summary: >-
            Space of deleted objects is not freed until you confirm the names of {{
            $labels.service }}
          description: >-
            Check that the restored buckets are complete, then run ostor ctl confirm-names.
          runbook: docs/reference/repair.md#confirm-the-names
      - alert: OstorNoBackup
        expr: >-
          sum by (service) (increase(ostor_ns_backups_total[2d])) == 0 and sum by (service)
          (ostor_ns_backups_total offset 2d) >= 0
          unless on () max_over_time(ostor_backup_time_seconds[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Name server {{ $labels.service }} had no backup for two days'
          description: >-
            If you have set up backups, look for the cause in journalctl -u ostor-backup. Otherwise
            set them up. If you copy the whole store in another way, remove this alert.
          runbook: docs/reference/status.md#a-store-without-backups
      - alert: OstorBackupOverdue
        expr: >-
          max(time() - (ostor_backup_time_seconds != 0) > ostor_backup_max_age_seconds)
        for: 5m
        labels: {severity: warning, check: backup-overdue}
        annotations:
          summary: 'The last good backup of the whole store is {{ $value | humanizeDuration }} old'
          description: >-
            Run ostor status. It says how to resume these backups, or how to give them up.
          runbook: docs/reference/status.md#backups
      - alert: OstorBackupFailing
        expr: 'max(ostor_backup_failing_repositories) > 0'
        for: 5m
        labels: {severity: warning, check: backup-fails}
        annotations:
          summary: 'A backup repository is gone, or its last backup or verification has failed'
          description: >-
            Run ostor status. It names the repository and the cause, and says what to do.
          runbook: docs/reference/status.md#backups
      - alert: OstorOnlyNameBackups
        expr: 'max(ostor_backup_only_names) > 0'
        for: 5m
        labels: {severity: warning, check: backup-only-names}
        annotations:
          summary: 'The store has only name backups, which cannot restore it'
          description: >-
            Name backups lack the contents of the objects. Run ostor status, which says how to back
            up the whole store.
          runbook: docs/reference/status.md#backups
      - alert: OstorBackupDamaged
        expr: 'max(ostor_backup_damaged_places) > 0'
        labels: {severity: warning, check: backup-damaged}
        annotations:
          summary: 'A backup of the whole store is damaged'
          description: >-
            The next backup repairs the damaged objects that the store still has. Check the disks
            that hold the backups. Then run ostor status, and follow its advice.
          runbook: docs/reference/status.md#backups

  # Space, damage, and the mount.
  - name: ostor-storage
    rules:
      - alert: OstorSpaceLow
        expr: '100 * min(ostor_mount_free_bytes / ostor_mount_size_bytes) < 10'
        for: 5m
        labels: {severity: warning, check: storage-low}
        annotations:
          summary: 'Only {{ $value | humanize }} % of the storage is free'
          description: >-
            Add disks or quota, or delete objects. When the storage is full, clients cannot write.
          runbook: docs/reference/file-systems.md#full-disk
      - alert: OstorSpaceFull
        expr: '100 * min(ostor_mount_free_bytes / ostor_mount_size_bytes) < 2'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Only {{ $value | humanize }} % of the storage is free: clients soon cannot write
          description: 'Delete objects, or add disks or quota. No restart is needed afterwards.'
          runbook: docs/reference/file-systems.md#full-disk
      - alert: OstorSpaceSoonFull
        expr: >-
          min(predict_linear(ostor_mount_free_bytes[1d], 7 * 86400)) < 0 and
          min(ostor_mount_free_bytes / ostor_mount_size_bytes) < 0.5
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: 'The storage will be full within a week'
          description: >-
            This forecast assumes that the storage keeps filling as fast as during the last day. Add
            disks, or run ostor bucket list to see what uses the space.
          runbook: docs/reference/file-systems.md#full-disk
      - alert: OstorCannotWrite
        expr: '{__name__=~"ostor_(ns|os)_store_full"} > 0'
        for: 1m
        labels: {severity: critical, check: storage-full}
        annotations:
          summary: 'Service {{ $labels.service }} cannot write: the storage or its quota is full'
          description: 'Delete objects, or add disks or quota. No restart is needed afterwards.'
          runbook: docs/reference/file-systems.md#full-disk
      - alert: OstorMountHangs
        expr: >-
          max by (instance) (ostor_mount_silent_seconds) > 20
          unless on (instance) instance:ostor_host_excused:max
        labels: {severity: critical, check: mount-hangs}
        annotations:
          summary: >-
            The mount of {{ $labels.instance }} has not answered for {{ $value | humanizeDuration
            }}
          description: >-
            In a cluster, other hosts take the services of this host over, unless the file system
            hangs for them too. Repair the mount, or the network to the storage.
          runbook: docs/reference/proxies.md#when-a-service-does-not-answer
      - alert: OstorMountFails
        expr: >-
          sum by (instance) (increase(ostor_agent_heartbeat_failures_total[5m])) > 3
          unless on (instance) instance:ostor_host_excused:max
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot write to the mount'
          description: >-
            The file system hangs, is full, is read-only, or is failing. Run ostor status, and read
            the log of that host.
          runbook: docs/reference/file-systems.md#what-the-mount-must-do
      - alert: OstorMountUnsafe
        expr: 'sum by (instance) (increase(ostor_agent_late_names_total[1h])) > 0'
        labels: {severity: critical, check: mount-late-names}
        annotations:
          summary: 'The mount of {{ $labels.instance }} shows new files late'
          description: >-
            Two hosts could run the same service at the same time. Check the options of the mount
            now.
          runbook: docs/reference/file-systems.md#what-the-mount-must-do
      - alert: OstorLostObjects
        expr: 'max by (volume) (ostor_lost_objects) > 0'
        labels: {severity: critical}
        annotations:
          summary: 'At least {{ $value }} objects of volume {{ $labels.volume }} cannot be read'
          description: >-
            Their contents are lost or damaged. Run ostor status, and follow its advice.
          runbook: docs/reference/repair.md#contents-are-lost
      - alert: OstorKMSProblem
        expr: 'max by (instance) (ostor_kms_problem) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The gateway on {{ $labels.instance }} has a problem with the keys of SSE-KMS'
          description: >-
            Vault or the key file cannot be used, or the token for Vault has expired or expires
            soon. Run ostor status, and follow its advice.
          runbook: docs/reference/encryption.md#keys-in-vault
      - alert: OstorDamagedObjects
        expr: 'sum by (service) (ostor_os_damaged_objects) > 0'
        labels: {severity: critical, check: contents-damaged}
        annotations:
          summary: '{{ $value }} objects of object server {{ $labels.service }} are damaged'
          description: >-
            The log of the object server names the objects. If a disk is failing, replace it first.
            Then upload the objects again from another copy, or delete them.
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorDamageRepaired
        expr: 'time() - max by (host, file) (ostor_repair_time_seconds) < 86400'
        labels: {severity: warning}
        annotations:
          summary: 'Damage in {{ $labels.file }} on host {{ $labels.host }} was repaired'
          description: >-
            Nothing is lost. Check the disk that holds this file, and replace the disk if it is
            failing.
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorDamageUnrepairable
        expr: 'max by (host, file) (ostor_unrepairable_objects) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'Damage in {{ $labels.file }} on host {{ $labels.host }} cannot be repaired'
          description: >-
            Run ostor status to see which objects are damaged, and why the repair failed. Also check
            the disk that holds this file.
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorDamagedReads
        expr: 'sum by (service) (increase(ostor_os_corrupt_reads_total[1h])) > 0'
        labels: {severity: critical}
        annotations:
          summary: 'Clients of object server {{ $labels.service }} could not read damaged data'
          description: >-
            The clients got an error, and no wrong bytes. Find the names of the objects in the log
            of the object server, and run ostor status.
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorTooManyOrphans
        expr: 'sum by (service) (increase(ostor_os_orphans_kept_total[1d])) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'Many objects of object server {{ $labels.service }} have no name'
          description: >-
            ostor keeps these objects, because a name server may have lost their names. Find out
            what happened to the name servers before you delete anything.
          runbook: docs/reference/repair.md#the-trash
      - alert: OstorCertificateEnds
        expr: >-
          min by (instance, use) (ostor_certificate_end_seconds - time() < 14 * 86400
          unless ostor_certificate_end_seconds - time() >= ostor_certificate_lifetime_seconds / 3)
        for: 1h
        labels: {severity: warning, check: certificate-ends}
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} (use: {{ $labels.use }}) ends in {{ $value |
            humanizeDuration }}
          description: >-
            Replace the files of the certificate. The use "s3" means the certificate that clients
            see, and "host" means the certificate for calls between hosts.
          runbook: docs/reference/cluster.md#certificates
      - alert: OstorCertificateEnded
        expr: >-
          min by (instance, use) (ostor_certificate_end_seconds - time() < 86400
          unless ostor_certificate_end_seconds - time() >= ostor_certificate_lifetime_seconds / 10)
        labels: {severity: critical, check: certificate-ends}
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} (use: {{ $labels.use }}) has ended, or ends
            within a day
          description: >-
            Replace the files of the certificate now. The use "s3" means the certificate that
            clients see, and "host" means the certificate for calls between hosts.
          runbook: docs/reference/cluster.md#certificates
