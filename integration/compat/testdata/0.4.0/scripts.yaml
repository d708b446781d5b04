# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
cluster: {ostor-ctl status --json: {fields: {.held: [array]}}}
everyday:
  ostor apply $DIR store.yaml --json:
    fields:
      .: [object]
      .changes: [array]
      .changes[]: [object]
      .changes[].account: [string]
      .changes[].action: [string]
      .changes[].kind: [string]
      .changes[].name: [string]
      .dryRun: [bool]
      .kept: [array]
    values:
      .changes[].account: [admin@ostor.local]
      .changes[].action: [create]
      .changes[].kind: [bucket]
      .changes[].name: [photos]
      .dryRun: ["false"]
  ostor backup $DIR backup --key-file key --rate unlimited --keep 30d --json:
    fields:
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
    values: {.contents: ["true"], .encrypted: ["true"]}
  ostor backup --list backup --key-file key --json:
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
  ostor restore $DIR backup: {code: 2}
  ostor restore backup new --key-file key --json:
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
  ostor serve $DIR --listen 127.0.0.1:0 --json:
    fields:
      .: [object]
      .accessKey: [string]
      .console: [string]
      .endpoint: [string]
      .secretKey: [string]
  ostor status --mount $DIR --json:
    fields:
      .: [object]
      .backup: [object]
      .backup.age_seconds: [number]
      .backup.damaged: [bool]
      .backup.overdue: [bool]
      .backup.time: [string]
      .directory: [string]
      .free_bytes: [number]
      .gateways: [object]
      .gateways.all: [number]
      .gateways.well: [number]
      .held: [array]
      .hosts: [object]
      .hosts.all: [number]
      .hosts.well: [number]
      .name_servers: [object]
      .name_servers.all: [number]
      .name_servers.well: [number]
      .object_servers: [object]
      .object_servers.all: [number]
      .object_servers.well: [number]
      .size_bytes: [number]
      .status: [string]
      .unmanaged: [number]
      .version: [string]
      .volumes: [array]
      .volumes[]: [string]
management:
  ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d:
    lines:
      - a backup has names and metadata, but not the contents of objects larger than N KiB
      - 'backup of TIME in TMP/backups: 2 name servers, everything, N KiB'
      - 'it is not encrypted, and has the cluster key: protect the directory'
  ostor-ctl status --json: {fields: {.held: [array]}}
  ostor-ctl top --interval 1s --json: {fields: {.held: [array]}}
  ostor-s3-admin list-policies --json:
    fields:
      .: [object]
      .policies: [array]
      .policies[]: [object]
      .policies[].account: [string]
      .policies[].kind: [string]
      .policies[].name: [string]
      .policies[].policy: [object]
      .policies[].policy.Statement: [array]
      .policies[].policy.Statement[]: [object]
      .policies[].policy.Statement[].Action: [string]
      .policies[].policy.Statement[].Effect: [string]
      .policies[].policy.Statement[].Resource: [string]
      .policies[].policy.Version: [string]
    values:
      .policies[].account: [ID]
      .policies[].kind: [group, user]
      .policies[].name: [bob@example.com, readers]
      .policies[].policy.Statement[].Action: ['s3:*']
      .policies[].policy.Statement[].Effect: [Allow]
      .policies[].policy.Statement[].Resource: ['*']
      .policies[].policy.Version: ["2012-10-17"]
  ostor-s3-admin list-policies --warnings --json: {fields: {.: [object], .policies: [array]}}
users:
  ostor config --json:
    fields:
      .: [object]
      .settings: [array]
      .settings[]: [object]
      .settings[].name: [string]
      .settings[].source: [string]
      .settings[].value: [string]
      .settings[].variable: [string]
