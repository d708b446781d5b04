# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
cluster:
  ostor-ctl status --json:
    fields:
      .backup: [object]
      .backup.damaged: [bool]
      .backup.overdue: [bool]
      .version: [string]
contents:
  ostor serve $DIR --listen 127.0.0.1:0 --json:
    fields:
      .: [object]
      .accessKey: [string]
      .console: [string]
      .endpoint: [string]
      .secretKey: [string]
  ? ostor-ctl backup --all --contents --backup-rate unlimited --backup-keep 30d --backup-dir $TMP/backups --backup-key-file key --json
  : fields:
      .: [object]
      .changed: [number]
      .contents: [bool]
      .encrypted: [bool]
      .healed: [number]
      .lost: [number]
      .lost_objects: [array]
      .read_bytes: [number]
      .removed: [number]
      .time: [string]
      .written_bytes: [number]
    values: {.contents: ["true"], .encrypted: ["true"], .lost: ["0"]}
  ostor-ctl backup --list --backup-dir $TMP/backups --backup-key-file key --json:
    fields:
      .: [object]
      .backups: [array]
      .backups[]: [object]
      .backups[].bytes: [number]
      .backups[].complete: [bool]
      .backups[].contents: [bool]
      .backups[].name_servers: [array]
      .backups[].time: [string]
    values: {'.backups[].complete': ["true"], '.backups[].contents': ["true"]}
  ostor-ctl backup --verify --backup-dir $TMP/backups: {code: 1}
  ostor-ctl backup --verify --sample 50% --backup-dir $TMP/backups --backup-key-file key --json:
    fields:
      .: [object]
      .backups: [number]
      .damaged_files: [array]
      .damaged_objects: [number]
      .intact: [bool]
      .read_bytes: [number]
      .sample: [number]
      .unreadable_backups: [array]
    values: {.backups: ["1"], .intact: ["true"], .sample: ["0.5"]}
  ostor-ctl restore $TMP/new --all --ns 2 --skip-damaged --backup-dir $TMP/backups --backup-key-file key --json:
    fields:
      .: [object]
      .buckets: [number]
      .bytes: [number]
      .contents: [bool]
      .dry_run: [bool]
      .objects: [object]
      .objects.add: [number]
      .time: [string]
    values: {.buckets: ["1"], .bytes: ["320000"], .contents: ["true"]}
declared:
  ostor server $DIR --address 127.0.0.1:0 --console-address 127.0.0.1:0 --json: {fields: {.: [object], .accessKey: [string], .console: [string], .endpoint: [string]}}
  ostor-s3-admin apply -f nothing.yaml: {code: 1}
  ostor-s3-admin apply -f store.yaml --dry-run:
    lines:
      - + bucket photos
      - + key web of web
      - + user web
      - 'Dry run: 3 to create, 0 to change, 0 to delete.'
      - 'admin@ostor.local:'
      - 'read: photos'
  ostor-s3-admin apply -f store.yaml --json:
    fields:
      .: [object]
      .changes: [array]
      .changes[]: [object]
      .changes[].account: [string]
      .changes[].action: [string]
      .changes[].fields: [array]
      .changes[].fields[]: [object]
      .changes[].fields[].name: [string]
      .changes[].fields[].to: [string]
      .changes[].kind: [string]
      .changes[].name: [string]
      .changes[].of: [string]
      .dryRun: [bool]
      .kept: [array]
    values:
      .changes[].account: [admin@ostor.local]
      .changes[].action: [create]
      .changes[].fields[].name: [read]
      .changes[].fields[].to: [photos]
      .changes[].kind: [bucket, key, user]
      .changes[].name: [photos, web]
      .changes[].of: [web]
      .dryRun: ["false"]
  'ostor-s3-admin apply -f store.yaml --json #2':
    fields: {.: [object], .changes: [array], .dryRun: [bool], .kept: [array]}
    values: {.dryRun: ["false"]}
management:
  ostor-ctl audit --json:
    fields:
      .after.copied: [number]
      .after.objects: [number]
      .before.copied: [number]
      .before.objects: [number]
  ostor-ctl backup --all --backup-dir $TMP/backups --json: {fields: {.contents: [bool]}}
  ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d:
    lines:
      - a backup has names and metadata, but not the contents of objects larger than N KiB
      - 'backup of TIME in TMP/backups: 2 name servers, everything, N KiB'
  ostor-ctl jobs --json:
    fields:
      .: [object]
      .jobs: [array]
      .jobs[]: [object]
      .jobs[].failures: [number]
      .jobs[].host: [string]
      .jobs[].host_name: [string]
      .jobs[].last_success: [string]
      .jobs[].name: [string]
      .jobs[].next: [string]
      .jobs[].progress: [object]
      .jobs[].progress.done: [number]
      .jobs[].progress.unit: [string]
      .jobs[].rounds: [number]
      .jobs[].service: [string]
      .jobs[].state: [string]
      .silent: [array]
  ostor-ctl restore --all --backup-dir $TMP/backups --json: {fields: {.compared: [bool], .lost: [number], .moved: [number]}}
  ostor-ctl status --json:
    fields:
      .backup: [object]
      .backup.damaged: [bool]
      .backup.overdue: [bool]
      .version: [string]
  ostor-s3-admin list-failed-copies -b bucket --json: {fields: {.: [object], .copies: [array]}}
  ostor-s3-admin retry-failed-copies -b bucket --json: {fields: {.: [object], .noRule: [number], .retried: [number], .searched: [number]}}
repair:
  ostor-ctl backup $DIR --service $NS --output $TMP/names:
    lines:
      - a backup has names and metadata, but not the contents of objects larger than N KiB
      - 'backup of the running name server ID, generation 1: N entries, N bytes'
  ostor-ctl backup $DIR --service $NS -o $TMP/names2 --json: {fields: {.contents: [bool]}}
  ostor-ctl fsck $DIR --payloads --json: {fields: {summary.orphans_freed: [number]}, values: {summary.orphans_freed: ["0"]}}
  ostor-ctl fsck --orphan-age 1ms --json: {fields: {summary.orphans_freed: [number]}}
  ostor-ctl fsck --payloads --json: {fields: {summary.orphans_freed: [number]}}
  ostor-ctl fsck --rebuild --object-server $OS --json: {fields: {summary.orphans_freed: [number]}}
  ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms --json: {fields: {summary.orphans_freed: [number]}, values: {summary.orphans_freed: ["3"]}}
  ostor-ctl inspect check $DIR --json: {fields: {summary.newer: [number]}}
  'ostor-ctl inspect check $DIR --json #2': {fields: {summary.newer: [number]}}
  ostor-ctl restore $DIR --service $NS --input $TMP/names:
    lines:
      - 'The space of deleted and orphaned objects is not freed until you confirm the names of this name server:'
      - each name has its bytes
      - 'name server ID is as of TIME: N entries, N bytes'
      - ostor-ctl confirm-names TMP/store --service ID
  ostor-ctl restore $DIR --service $NS -i $TMP/names2 --json: {fields: {.compared: [bool], .lost: [number], .moved: [number]}}
users:
  'ostor serve $DIR --listen 127.0.0.1:0 --json #2': {fields: {.secretKey: [string]}}
  ostor-ctl get-settings $DIR:
    lines:
      - OS.max_count=100
      - OS.max_size=1000
      - cfg.autosplit.enabled=0
      - cfg.autosplit.max_active=1
      - ostor.any_storage_class.enabled=0
      - ostor.balance.enabled=1
      - ostor.block_public_access.enabled=0
      - ostor.bucket_logs.seconds=300
      - ostor.default_cors.enabled=1
      - ostor.encryption.enabled=0
      - ostor.events.max_waiting=1000000
      - ostor.lifecycle.day_seconds=86400
      - ostor.local_issuers.enabled=0
      - ostor.local_replication.enabled=0
      - ostor.self_service.enabled=1
      - ostor.self_service.max_policies=1000
      - ostor.self_service.max_users=1000
      - ostor.sigv2.enabled=1
      - ostor.unsigned_management.enabled=0
      - ostor.usage.days=92
      - ostor.usage.enabled=1
  ostor-ctl get-settings --json:
    fields:
      .ostor.local_issuers.enabled: [string]
      .ostor.self_service.enabled: [string]
      .ostor.self_service.max_policies: [string]
      .ostor.self_service.max_users: [string]
    values:
      .ostor.local_issuers.enabled: ["0"]
      .ostor.self_service.enabled: ["1"]
      .ostor.self_service.max_policies: ["1000"]
      .ostor.self_service.max_users: ["1000"]
  ostor-ctl put-settings $DIR ostor.default_cors.enabled=0 --json:
    fields:
      .ostor.local_issuers.enabled: [string]
      .ostor.self_service.enabled: [string]
      .ostor.self_service.max_policies: [string]
      .ostor.self_service.max_users: [string]
    values:
      .ostor.local_issuers.enabled: ["0"]
      .ostor.self_service.enabled: ["1"]
      .ostor.self_service.max_policies: ["1000"]
      .ostor.self_service.max_users: ["1000"]
