# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
metrics:
  ostor_backup_damaged_places:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_backup_max_age_seconds:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "172800"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "172800"}, type: gauge}
  ostor_backup_time_seconds:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_build_info:
    ostor ostor-ns ostor-os ostor-s3gw: {labels: [goversion, version], series: {goversion=* version=*: "1"}, type: gauge}
    ostor-agentd:
      labels: [goversion, service, version]
      series:
        goversion=* service=* version=*: "1"
        goversion=* service=0800000000000000 version=*: "1"
        goversion=* service=1000000000000000 version=*: "1"
        goversion=* version=*: "1"
      type: gauge
  ostor_config_value:
    ostor ostor-agentd:
      series:
        name=ostor.local_issuers.enabled service=* volume=*: "0"
        name=ostor.self_service.enabled service=* volume=*: "1"
        name=ostor.self_service.max_policies service=* volume=*: "1000"
        name=ostor.self_service.max_users service=* volume=*: "1000"
    ostor-s3gw:
      series:
        name=ostor.local_issuers.enabled volume=*: "0"
        name=ostor.self_service.enabled volume=*: "1"
        name=ostor.self_service.max_policies volume=*: "1000"
        name=ostor.self_service.max_users volume=*: "1000"
  ostor_job_failing:
    ostor:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-agentd:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=configuration-relay: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=growth service=1000000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=mount-watch service=*: any
        name=mount-watch service=0800000000000000: any
        name=mount-watch service=1000000000000000: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=thread-tuning service=*: any
        name=thread-tuning service=0800000000000000: any
        name=thread-tuning service=1000000000000000: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-ns:
      labels: [name, service, volume]
      series:
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=usage-count service=0800000000000000 volume=*: any
      type: gauge
    ostor-os:
      labels: [name, service, volume]
      series:
        name=growth service=1000000000000000 volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=mount-watch: any
        name=orphans service=1000000000000000 volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=thread-tuning: any
      type: gauge
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=alarms volume=*: any
        name=bucket-deletions volume=*: any
        name=bucket-logs volume=*: any
        name=events volume=*: any
        name=inventory volume=*: any
        name=mount-watch: any
        name=replication volume=*: any
        name=thread-tuning: any
        name=traffic volume=*: any
        name=usage-history volume=*: any
      type: gauge
  ostor_job_failures_total:
    ostor:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: counter
    ostor-agentd:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=configuration-relay: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=growth service=1000000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=mount-watch service=*: any
        name=mount-watch service=0800000000000000: any
        name=mount-watch service=1000000000000000: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=thread-tuning service=*: any
        name=thread-tuning service=0800000000000000: any
        name=thread-tuning service=1000000000000000: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: counter
    ostor-ns:
      labels: [name, service, volume]
      series:
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=usage-count service=0800000000000000 volume=*: any
      type: counter
    ostor-os:
      labels: [name, service, volume]
      series:
        name=growth service=1000000000000000 volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=mount-watch: any
        name=orphans service=1000000000000000 volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=thread-tuning: any
      type: counter
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=alarms volume=*: any
        name=bucket-deletions volume=*: any
        name=bucket-logs volume=*: any
        name=events volume=*: any
        name=inventory volume=*: any
        name=mount-watch: any
        name=replication volume=*: any
        name=thread-tuning: any
        name=traffic volume=*: any
        name=usage-history volume=*: any
      type: counter
  ostor_job_last_success_seconds:
    ostor:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-agentd:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=configuration-relay: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=growth service=1000000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=mount-watch service=*: any
        name=mount-watch service=0800000000000000: any
        name=mount-watch service=1000000000000000: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=thread-tuning service=*: any
        name=thread-tuning service=0800000000000000: any
        name=thread-tuning service=1000000000000000: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-ns:
      labels: [name, service, volume]
      series:
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=usage-count service=0800000000000000 volume=*: any
      type: gauge
    ostor-os:
      labels: [name, service, volume]
      series:
        name=growth service=1000000000000000 volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=mount-watch: any
        name=orphans service=1000000000000000 volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=thread-tuning: any
      type: gauge
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=alarms volume=*: any
        name=bucket-deletions volume=*: any
        name=bucket-logs volume=*: any
        name=events volume=*: any
        name=inventory volume=*: any
        name=mount-watch: any
        name=replication volume=*: any
        name=thread-tuning: any
        name=traffic volume=*: any
        name=usage-history volume=*: any
      type: gauge
  ostor_job_progress:
    ostor:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-agentd:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=configuration-relay: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=growth service=1000000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=mount-watch service=*: any
        name=mount-watch service=0800000000000000: any
        name=mount-watch service=1000000000000000: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=thread-tuning service=*: any
        name=thread-tuning service=0800000000000000: any
        name=thread-tuning service=1000000000000000: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-ns:
      labels: [name, service, volume]
      series:
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=usage-count service=0800000000000000 volume=*: any
      type: gauge
    ostor-os:
      labels: [name, service, volume]
      series:
        name=growth service=1000000000000000 volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=mount-watch: any
        name=orphans service=1000000000000000 volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=thread-tuning: any
      type: gauge
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=alarms volume=*: any
        name=bucket-deletions volume=*: any
        name=bucket-logs volume=*: any
        name=events volume=*: any
        name=inventory volume=*: any
        name=mount-watch: any
        name=replication volume=*: any
        name=thread-tuning: any
        name=traffic volume=*: any
        name=usage-history volume=*: any
      type: gauge
  ostor_job_rounds_total:
    ostor:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: counter
    ostor-agentd:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=configuration-relay: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=growth service=1000000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=mount-watch service=*: any
        name=mount-watch service=0800000000000000: any
        name=mount-watch service=1000000000000000: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=thread-tuning service=*: any
        name=thread-tuning service=0800000000000000: any
        name=thread-tuning service=1000000000000000: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: counter
    ostor-ns:
      labels: [name, service, volume]
      series:
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=usage-count service=0800000000000000 volume=*: any
      type: counter
    ostor-os:
      labels: [name, service, volume]
      series:
        name=growth service=1000000000000000 volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=mount-watch: any
        name=orphans service=1000000000000000 volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=thread-tuning: any
      type: counter
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=alarms volume=*: any
        name=bucket-deletions volume=*: any
        name=bucket-logs volume=*: any
        name=events volume=*: any
        name=inventory volume=*: any
        name=mount-watch: any
        name=replication volume=*: any
        name=thread-tuning: any
        name=traffic volume=*: any
        name=usage-history volume=*: any
      type: counter
  ostor_job_running:
    ostor:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-agentd:
      labels: [name, service, volume]
      series:
        name=alarms service=* volume=*: any
        name=bucket-deletions service=* volume=*: any
        name=bucket-logs service=* volume=*: any
        name=configuration-relay: any
        name=events service=* volume=*: any
        name=garbage service=0800000000000000 volume=*: any
        name=growth service=1000000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=inventory service=* volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=mount-watch service=*: any
        name=mount-watch service=0800000000000000: any
        name=mount-watch service=1000000000000000: any
        name=orphans service=1000000000000000 volume=*: any
        name=replication service=* volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=thread-tuning service=*: any
        name=thread-tuning service=0800000000000000: any
        name=thread-tuning service=1000000000000000: any
        name=traffic service=* volume=*: any
        name=usage-count service=0800000000000000 volume=*: any
        name=usage-history service=* volume=*: any
      type: gauge
    ostor-ns:
      labels: [name, service, volume]
      series:
        name=garbage service=0800000000000000 volume=*: any
        name=guards service=0800000000000000 volume=*: any
        name=lifecycle service=0800000000000000 volume=*: any
        name=link-index service=0800000000000000 volume=*: any
        name=mount-watch: any
        name=slot-balance service=0800000000000000 volume=*: any
        name=slot-move service=0800000000000000 volume=*: any
        name=slot-sweep service=0800000000000000 volume=*: any
        name=thread-tuning: any
        name=usage-count service=0800000000000000 volume=*: any
      type: gauge
    ostor-os:
      labels: [name, service, volume]
      series:
        name=growth service=1000000000000000 volume=*: any
        name=janitor service=1000000000000000 volume=*: any
        name=mount-watch: any
        name=orphans service=1000000000000000 volume=*: any
        name=scrub service=1000000000000000 volume=*: any
        name=thread-tuning: any
      type: gauge
    ostor-s3gw:
      labels: [name, volume]
      series:
        name=alarms volume=*: any
        name=bucket-deletions volume=*: any
        name=bucket-logs volume=*: any
        name=events volume=*: any
        name=inventory volume=*: any
        name=mount-watch: any
        name=replication volume=*: any
        name=thread-tuning: any
        name=traffic volume=*: any
        name=usage-history volume=*: any
      type: gauge
  ostor_kms_problem:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_lost_objects:
    ostor ostor-agentd: {labels: [service, volume], series: {service=* volume=*: "0"}, type: gauge}
    ostor-s3gw: {labels: [volume], series: {volume=*: "0"}, type: gauge}
  ostor_ns_collect_errors:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "0"}, type: untyped}
  ostor_ns_collected:
    ostor ostor-agentd ostor-ns: {labels: [service], series: {service=0800000000000000: "2"}, type: untyped}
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
  ostor_ns_store_frozen_for_seconds:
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
  ostor_ns_store_tree_height:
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
      series: {service=1000000000000000: 385024 405504 409600}
      type: untyped
  ostor_os_corrupt:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_created_bytes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: 395000 415000}, type: untyped}
  ostor_os_creates:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: 5 6 7}, type: untyped}
  ostor_os_deletes:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "2"}, type: untyped}
  ostor_os_emptied_regions:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
  ostor_os_moved:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "0"}, type: untyped}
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
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "305200"}, type: untyped}
  ostor_os_reads:
    ostor ostor-agentd ostor-os: {labels: [service], series: {service=1000000000000000: "3"}, type: untyped}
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
  ostor_os_store_frozen_for_seconds:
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
  ostor_os_store_tree_height:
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
    ostor ostor-agentd:
      series:
        operation=IAM service=* volume=*: "0"
        operation=ListTagsForResource service=* volume=*: "0"
        operation=ListenBucketNotification service=* volume=*: "0"
        operation=ListenNotification service=* volume=*: "0"
        operation=MinIOAdmin service=* volume=*: "0"
        operation=TagResource service=* volume=*: "0"
        operation=UntagResource service=* volume=*: "0"
    ostor-s3gw:
      series:
        operation=IAM volume=*: "0"
        operation=ListTagsForResource volume=*: "0"
        operation=ListenBucketNotification volume=*: "0"
        operation=ListenNotification volume=*: "0"
        operation=MinIOAdmin volume=*: "0"
        operation=TagResource volume=*: "0"
        operation=UntagResource volume=*: "0"
  ostor_s3gw_req_latency_ms:
    ostor ostor-agentd:
      series:
        operation=IAM service=* volume=*: "0"
        operation=ListTagsForResource service=* volume=*: "0"
        operation=ListenBucketNotification service=* volume=*: "0"
        operation=ListenNotification service=* volume=*: "0"
        operation=MinIOAdmin service=* volume=*: "0"
        operation=TagResource service=* volume=*: "0"
        operation=UntagResource service=* volume=*: "0"
    ostor-s3gw:
      series:
        operation=IAM volume=*: "0"
        operation=ListTagsForResource volume=*: "0"
        operation=ListenBucketNotification volume=*: "0"
        operation=ListenNotification volume=*: "0"
        operation=MinIOAdmin volume=*: "0"
        operation=TagResource volume=*: "0"
        operation=UntagResource volume=*: "0"
  ostor_s3gw_req_total:
    ostor ostor-agentd:
      series:
        class=2xx operation=IAM service=* volume=*: "0"
        class=2xx operation=ListTagsForResource service=* volume=*: "0"
        class=2xx operation=ListenBucketNotification service=* volume=*: "0"
        class=2xx operation=ListenNotification service=* volume=*: "0"
        class=2xx operation=MinIOAdmin service=* volume=*: "0"
        class=2xx operation=TagResource service=* volume=*: "0"
        class=2xx operation=UntagResource service=* volume=*: "0"
        class=3xx operation=IAM service=* volume=*: "0"
        class=3xx operation=ListTagsForResource service=* volume=*: "0"
        class=3xx operation=ListenBucketNotification service=* volume=*: "0"
        class=3xx operation=ListenNotification service=* volume=*: "0"
        class=3xx operation=MinIOAdmin service=* volume=*: "0"
        class=3xx operation=TagResource service=* volume=*: "0"
        class=3xx operation=UntagResource service=* volume=*: "0"
        class=4xx operation=IAM service=* volume=*: "0"
        class=4xx operation=ListTagsForResource service=* volume=*: "0"
        class=4xx operation=ListenBucketNotification service=* volume=*: "0"
        class=4xx operation=ListenNotification service=* volume=*: "0"
        class=4xx operation=MinIOAdmin service=* volume=*: "0"
        class=4xx operation=TagResource service=* volume=*: "0"
        class=4xx operation=UntagResource service=* volume=*: "0"
        class=5xx operation=IAM service=* volume=*: "0"
        class=5xx operation=ListTagsForResource service=* volume=*: "0"
        class=5xx operation=ListenBucketNotification service=* volume=*: "0"
        class=5xx operation=ListenNotification service=* volume=*: "0"
        class=5xx operation=MinIOAdmin service=* volume=*: "0"
        class=5xx operation=TagResource service=* volume=*: "0"
        class=5xx operation=UntagResource service=* volume=*: "0"
    ostor-s3gw:
      series:
        class=2xx operation=IAM volume=*: "0"
        class=2xx operation=ListTagsForResource volume=*: "0"
        class=2xx operation=ListenBucketNotification volume=*: "0"
        class=2xx operation=ListenNotification volume=*: "0"
        class=2xx operation=MinIOAdmin volume=*: "0"
        class=2xx operation=TagResource volume=*: "0"
        class=2xx operation=UntagResource volume=*: "0"
        class=3xx operation=IAM volume=*: "0"
        class=3xx operation=ListTagsForResource volume=*: "0"
        class=3xx operation=ListenBucketNotification volume=*: "0"
        class=3xx operation=ListenNotification volume=*: "0"
        class=3xx operation=MinIOAdmin volume=*: "0"
        class=3xx operation=TagResource volume=*: "0"
        class=3xx operation=UntagResource volume=*: "0"
        class=4xx operation=IAM volume=*: "0"
        class=4xx operation=ListTagsForResource volume=*: "0"
        class=4xx operation=ListenBucketNotification volume=*: "0"
        class=4xx operation=ListenNotification volume=*: "0"
        class=4xx operation=MinIOAdmin volume=*: "0"
        class=4xx operation=TagResource volume=*: "0"
        class=4xx operation=UntagResource volume=*: "0"
        class=5xx operation=IAM volume=*: "0"
        class=5xx operation=ListTagsForResource volume=*: "0"
        class=5xx operation=ListenBucketNotification volume=*: "0"
        class=5xx operation=ListenNotification volume=*: "0"
        class=5xx operation=MinIOAdmin volume=*: "0"
        class=5xx operation=TagResource volume=*: "0"
        class=5xx operation=UntagResource volume=*: "0"
