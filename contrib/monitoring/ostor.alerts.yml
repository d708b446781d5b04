# Alerts for ostor. Each says what is wrong (summary), what to do (description), and which section
# of the documents says more (runbook). "critical" is for now, also at night. "warning" can wait until
# the morning. Change the limits as you need them. The files in tests show when each alert fires.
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
          runbook: docs/monitoring.md#prometheus
      - alert: OstorHostDown
        expr: 'up{job="ostor"} == 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Host {{ $labels.instance }} does not answer'
          description: >-
            Other hosts take its services over, so clients can go on. Run ostor ctl status on
            another host, then repair or restart this one.
          runbook: docs/recovery.md#a-host-is-gone
      - alert: OstorDown
        expr: 'max(ostor_status_problems{state="down"}) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Clients cannot use a part of their data, or cannot write'
          description: 'ostor status says why, and what to do.'
          runbook: docs/monitoring.md#what-status-notices
      - alert: OstorDegraded
        expr: 'max(ostor_status_problems{state!="down"}) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'ostor status reports a problem, or a part that does not answer'
          description: 'ostor status says which, and what to do.'
          runbook: docs/monitoring.md#what-status-notices
      - alert: OstorServiceWithoutHost
        expr: 'max(ostor_agent_unowned_services) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} name servers or object servers run on no host'
          description: >-
            Requests for some data wait, then get 503. ostor ctl status says why, and what to do.
          runbook: docs/recovery.md#a-service-does-not-start
      - alert: OstorGatewayDown
        expr: 'ostor_agent_gateways_down > 0'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} S3 gateways of {{ $labels.instance }} do not run'
          description: >-
            Clients must use the other gateways. The log of the host says why: journalctl -u
            ostor-agentd.
          runbook: docs/cluster.md#what-agents-do
      - alert: OstorHostUnable
        expr: 'max(ostor_agent_unable_hosts) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} hosts cannot start services'
          description: 'Other hosts run their services. ostor ctl agent-status shows the reason.'
          runbook: docs/cluster.md#what-agents-do
      - alert: OstorHostCutOff
        expr: 'max(ostor_agent_cut_off_hosts) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} hosts are cut off from the network'
          description: >-
            They live, but others cannot reach them. Repair the network of the host that ostor ctl
            status names.
          runbook: docs/cluster.md#what-agents-do
      - alert: OstorStartsFail
        expr: 'sum by (instance) (increase(ostor_svc_start_failed_count_total[15m])) > 3'
        labels: {severity: warning}
        annotations:
          summary: 'Services do not start on {{ $labels.instance }}'
          description: 'The log of the host says why: journalctl -u ostor-agentd.'
          runbook: docs/recovery.md#a-service-does-not-start
      - alert: OstorServiceHangs
        expr: 'sum by (instance) (increase(ostor_agent_kills_total[1h])) > 0'
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has killed a service that did not answer'
          description: >-
            It was started again. If this repeats, look for a slow disk, a slow network, or too
            little memory.
          runbook: docs/proxy.md#when-a-service-does-not-answer
      - alert: OstorConfigurationUnreachable
        expr: 'sum by (instance) (increase(ostor_svc_registry_cfg_failed_total[2h])) > 2'
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach the configuration service'
          description: >-
            Clients notice nothing, but this host does not learn of changes. Start ostor-cfgd on
            most of its hosts.
          runbook: docs/cluster.md#the-configuration-service
      - alert: OstorBusy
        expr: 'instance:ostor_cpu:ratio_rate5m > 0.75'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            ostor uses {{ $value | humanizePercentage }} of the processors of {{ $labels.instance
            }}
          description: 'Requests will soon wait. Add a gateway on another host, or processors.'
          runbook: docs/proxy.md#overload
      - alert: OstorVeryBusy
        expr: 'instance:ostor_cpu:ratio_rate5m > 0.9'
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: >-
            ostor uses {{ $value | humanizePercentage }} of the processors of {{ $labels.instance
            }}
          description: >-
            Requests wait. Find the user who causes the load with ostor ctl top, or add a gateway
            on another host.
          runbook: docs/proxy.md#overload

  # What clients notice.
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
            Compare the latency of commits and reads on the dashboard of the host: is the storage
            slow, or the host busy?
          runbook: docs/monitoring.md#what-to-look-at-first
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
            Compare the latency of commits and reads on the dashboard of the host: is the storage
            slow, or the host busy?
          runbook: docs/monitoring.md#what-to-look-at-first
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
            They lose their connection, or their timeout is shorter than the reply takes. Look at
            the latency, at load balancers and at the network.
          runbook: docs/proxy.md#load-balancers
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
            They lose their connection, or their timeout is shorter than the reply takes. Look at
            the latency, at load balancers and at the network.
          runbook: docs/proxy.md#load-balancers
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
            ostor ctl status says what does not work. The access log has the error code of each
            request.
          runbook: docs/proxy.md#when-a-service-does-not-answer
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
            ostor ctl status says what does not work. The access log has the error code of each
            request.
          runbook: docs/proxy.md#when-a-service-does-not-answer
      - alert: OstorRefusesLoad
        expr: 'sum by (instance) (rate(ostor_s3gw_shed_total[5m])) > 0'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} refuses {{ $value | humanize }} requests per second with
            SlowDown
          description: >-
            Too many wait. Find the user who causes the load with ostor ctl top, set limits for
            them, or add a gateway.
          runbook: docs/proxy.md#overload
      - alert: OstorPanic
        expr: 'sum by (instance) (increase(ostor_s3gw_panics_total[1h])) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'A request ended in a bug of the gateway on {{ $labels.instance }}'
          description: >-
            Only this request failed. The log has a line with "panic": please report it.
          runbook: docs/monitoring.md#logs
      - alert: OstorEventsLost
        expr: 'sum by (service) (increase(ostor_ns_changes_dropped_total[1h])) > 0'
        labels: {severity: critical}
        annotations:
          summary: >-
            Name server {{ $labels.service }} has lost events for notifications or replication
          description: >-
            Too many were waiting. Repair the target that does not answer, or raise
            ostor.events.max_waiting.
          runbook: docs/reference/configuration.md#settings-of-the-cluster
      - alert: OstorEventTargetFails
        expr: 'sum by (target) (increase(ostor_s3gw_events_total{result="failed"}[5m])) > 0'
        for: 8m
        labels: {severity: warning}
        annotations:
          summary: 'The event target {{ $labels.target }} does not take events'
          description: 'They wait. The log of the gateways has the cause.'
          runbook: docs/administration.md#targets-for-events
      - alert: OstorReplicationLate
        expr: 'sum(min_over_time(ostor_ns_replications_waiting[1h])) > 10000'
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} changes wait for their replication for an hour'
          description: 'Does the other store answer, and is the network fast enough?'
          runbook: docs/administration.md#replication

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
            The cluster file system syncs slowly. Look for a failing disk, a rebuild or a slow
            network there.
          runbook: docs/monitoring.md#what-to-look-at-first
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
            The cluster file system syncs slowly. Look for a failing disk, a rebuild or a slow
            network there.
          runbook: docs/monitoring.md#what-to-look-at-first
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
          description: 'Look at its commits and its cache on the dashboard of the host.'
          runbook: docs/monitoring.md#what-to-look-at-first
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
          description: 'Look at its commits and its cache on the dashboard of the host.'
          runbook: docs/monitoring.md#what-to-look-at-first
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
            Look at its commits and at the reads of the mount on the dashboard of the host.
          runbook: docs/monitoring.md#what-to-look-at-first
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
            Look at its commits and at the reads of the mount on the dashboard of the host.
          runbook: docs/monitoring.md#what-to-look-at-first
      - alert: OstorStoreFailed
        expr: '{__name__=~"ostor_(ns|os)_store_failed"} > 0'
        labels: {severity: critical}
        annotations:
          summary: 'Service {{ $labels.service }} has stopped after a failed write'
          description: >-
            Nothing acknowledged is lost. Its agent starts it again. If this repeats, the mount or
            a disk is failing.
          runbook: docs/recovery.md#a-service-does-not-start
      - alert: OstorStoreDamaged
        expr: '{__name__=~"ostor_(ns|os)_store_damaged"} > 0'
        labels: {severity: critical}
        annotations:
          summary: >-
            Service {{ $labels.service }} has found a damaged page and fails requests for its keys
          description: 'Find the damage with ostor ctl fsck DIR --service {{ $labels.service }}.'
          runbook: docs/recovery.md#check-a-store
      - alert: OstorOneCopyOfRecords
        expr: >-
          min by (volume) (ostor_ns_record_copies) < 2 and count by (volume)
          (ostor_ns_record_copies) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            The buckets and users of volume {{ $labels.volume }} are on one name server only
          description: 'Start the missing name server.'
          runbook: docs/recovery.md#a-name-server-is-down
      - alert: OstorConfirmNames
        expr: 'max by (service) (ostor_ns_unconfirmed) > 0'
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: >-
            Space of deleted objects is not freed until you confirm the names of {{
            $labels.service }}
          description: >-
            Check that the restored buckets are complete, then run ostor ctl confirm-names.
          runbook: docs/recovery.md#confirm-the-names
      - alert: OstorNoBackup
        expr: >-
          sum by (service) (increase(ostor_ns_backups_total[2d])) == 0 and sum by (service)
          (ostor_ns_backups_total offset 2d) >= 0
          unless on () max_over_time(ostor_backup_time_seconds[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Name server {{ $labels.service }} had no backup for two days'
          description: >-
            journalctl -u ostor-backup says why. If nobody makes backups, start ostor-backup.timer.
            Remove this alert if you copy the whole store in another way.
          runbook: docs/recovery.md#back-up-metadata-and-keys
      - alert: OstorBackupOverdue
        expr: >-
          max(time() - (ostor_backup_time_seconds != 0) > ostor_backup_max_age_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The last good backup of the whole store is {{ $value | humanizeDuration }} old'
          description: >-
            ostor status says why, and how to resume these backups or to give them up.
          runbook: docs/monitoring.md#backups
      - alert: OstorBackupFailing
        expr: 'max(ostor_backup_failing_repositories) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A backup repository is gone, or its last backup or verification has failed'
          description: >-
            ostor status names the repository and the cause, and says what to do.
          runbook: docs/monitoring.md#backups
      - alert: OstorOnlyNameBackups
        expr: 'max(ostor_backup_only_names) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The store has only name backups, which cannot restore it'
          description: >-
            Set backup-contents to true, or run ostor backup. ostor status has the commands.
          runbook: docs/monitoring.md#backups
      - alert: OstorBackupDamaged
        expr: 'max(ostor_backup_damaged_places) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'A backup of the whole store is damaged'
          description: >-
            ostor ctl backup --verify names the objects, and the next backup heals those that the
            store still has. Check the disks of the backups. If you have given up that backup,
            ostor status has the command.
          runbook: docs/monitoring.md#backups

  # Space, damage, and the mount.
  - name: ostor-storage
    rules:
      - alert: OstorSpaceLow
        expr: '100 * min(ostor_mount_free_bytes / ostor_mount_size_bytes) < 10'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Only {{ $value | humanize }} % of the storage is free'
          description: 'Add disks or quota before it is full.'
          runbook: docs/file-systems.md#full-disk
      - alert: OstorSpaceFull
        expr: '100 * min(ostor_mount_free_bytes / ostor_mount_size_bytes) < 2'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Only {{ $value | humanize }} % of the storage is free: clients soon cannot write
          description: 'Delete objects, or add disks or quota. No restart is needed afterwards.'
          runbook: docs/file-systems.md#full-disk
      - alert: OstorSpaceSoonFull
        expr: >-
          min(predict_linear(ostor_mount_free_bytes[1d], 7 * 86400)) < 0 and
          min(ostor_mount_free_bytes / ostor_mount_size_bytes) < 0.5
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: 'The storage will be full within a week'
          description: >-
            It fills as fast as during the last day. Order disks, or find who uses the space with
            ostor admin.
          runbook: docs/file-systems.md#full-disk
      - alert: OstorCannotWrite
        expr: '{__name__=~"ostor_(ns|os)_store_full"} > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Service {{ $labels.service }} cannot write: the storage or its quota is full'
          description: 'Delete objects, or add disks or quota. No restart is needed afterwards.'
          runbook: docs/file-systems.md#full-disk
      - alert: OstorMountHangs
        expr: 'max by (instance) (ostor_mount_silent_seconds) > 20'
        labels: {severity: critical}
        annotations:
          summary: >-
            The mount of {{ $labels.instance }} has not answered for {{ $value | humanizeDuration
            }}
          description: >-
            Other hosts take its services over, unless the whole file system hangs. Repair the
            mount or the network to the storage.
          runbook: docs/proxy.md#when-a-service-does-not-answer
      - alert: OstorMountFails
        expr: 'sum by (instance) (increase(ostor_agent_heartbeat_failures_total[5m])) > 3'
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot write to the mount'
          description: >-
            It hangs, is full, read-only or failing. ostor ctl status and the log of the host say
            more.
          runbook: docs/file-systems.md#what-the-mount-must-do
      - alert: OstorMountUnsafe
        expr: 'sum by (instance) (increase(ostor_agent_late_names_total[1h])) > 0'
        labels: {severity: critical}
        annotations:
          summary: 'The mount of {{ $labels.instance }} shows new files late'
          description: 'A service could get two owners. Check the options of the mount now.'
          runbook: docs/file-systems.md#what-the-mount-must-do
      - alert: OstorLostObjects
        expr: 'max by (volume) (ostor_lost_objects) > 0'
        labels: {severity: critical}
        annotations:
          summary: 'At least {{ $value }} objects of volume {{ $labels.volume }} cannot be read'
          description: 'Their contents are lost or damaged. ostor ctl status says what to do.'
          runbook: docs/recovery.md#contents-are-lost
      - alert: OstorKMSProblem
        expr: 'max by (instance) (ostor_kms_problem) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The gateway on {{ $labels.instance }} has a problem with the keys of SSE-KMS'
          description: >-
            Vault is away, or its token has expired or expires soon. ostor ctl status says what to
            do.
          runbook: docs/administration.md#keys-in-vault
      - alert: OstorDamagedObjects
        expr: 'sum by (service) (ostor_os_damaged_objects) > 0'
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} objects of object server {{ $labels.service }} are damaged'
          description: >-
            Its log names them. Upload them again from another copy, or delete them. Replace a
            failing disk first.
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorDamageRepaired
        expr: 'time() - max by (host, file) (ostor_repair_time_seconds) < 86400'
        labels: {severity: warning}
        annotations:
          summary: 'Damage in {{ $labels.file }} on host {{ $labels.host }} was repaired'
          description: 'Nothing is lost. Check the disk below that file, and replace it if it fails.'
          runbook: docs/backup.md#repairs
      - alert: OstorDamageUnrepairable
        expr: 'max by (host, file) (ostor_unrepairable_objects) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'Damage in {{ $labels.file }} on host {{ $labels.host }} cannot be repaired'
          description: 'ostor ctl status names the objects, and says why. Check the disk too.'
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorDamagedReads
        expr: 'sum by (service) (increase(ostor_os_corrupt_reads_total[1h])) > 0'
        labels: {severity: critical}
        annotations:
          summary: 'Clients of object server {{ $labels.service }} could not read damaged data'
          description: 'Its log names the objects. Clients got an error, and no wrong bytes.'
          runbook: docs/recovery.md#objects-are-damaged
      - alert: OstorTooManyOrphans
        expr: 'sum by (service) (increase(ostor_os_orphans_kept_total[1d])) > 0'
        labels: {severity: warning}
        annotations:
          summary: 'Many objects of object server {{ $labels.service }} have no name'
          description: >-
            They are kept. Find out what happened to the name servers before you delete anything.
          runbook: docs/recovery.md#the-trash
      - alert: OstorCertificateEnds
        expr: >-
          min by (instance, use) (ostor_certificate_end_seconds - time() < 14 * 86400
          unless ostor_certificate_end_seconds - time() >= ostor_certificate_lifetime_seconds / 3)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} (use: {{ $labels.use }}) ends in {{ $value |
            humanizeDuration }}
          description: >-
            Replace its files. "s3" is the certificate for clients, "host" the one between hosts.
          runbook: docs/cluster.md#certificates
      - alert: OstorCertificateEnded
        expr: >-
          min by (instance, use) (ostor_certificate_end_seconds - time() < 86400
          unless ostor_certificate_end_seconds - time() >= ostor_certificate_lifetime_seconds / 10)
        labels: {severity: critical}
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} (use: {{ $labels.use }}) has ended, or ends
            within a day
          description: >-
            Replace its files now. "s3" is the certificate for clients, "host" the one between
            hosts.
          runbook: docs/cluster.md#certificates
