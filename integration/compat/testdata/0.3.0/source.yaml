# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
keys:
  backup-contents: switch
  backup-key-file: text
  backup-passphrase: text
  backup-profile: text
  backup-rate: text
  default-cors: switch
  oidc-ca: text
  oidc-issuer: text
  oidc-token: text
  oidc-url: text
  old-metric-names: switch
  sign-on: text
  sigv2: switch
programs:
  ostor:
    flags:
      address: [text]
      any-etag: [switch]
      certs-dir: [text]
      console-address: [text]
      quiet: [switch]
  ostor-ctl:
    fields:
      action: [""]
      buckets: ["", list]
      compared: [""]
      contents: ["", switch]
      damaged_files: [""]
      damaged_objects: [""]
      dry_run: [""]
      encrypted: [""]
      healed: [""]
      intact: [""]
      lost: ["", whole number]
      lost_objects: [""]
      newer: ["", switch]
      orphans_freed: [""]
      read_bytes: [""]
      sample: [""]
      unreadable_backups: [""]
      version: [text]
      written_bytes: [""]
    flags:
      as: [text]
      bucket: [text]
      contents: [switch]
      dry-run: [switch]
      every: [duration]
      failing: [switch]
      keep-newer: [switch]
      sample: [text]
      skip-damaged: [switch]
  ostor-s3-admin:
    fields: {quotaBytes: (removed), quotaObjects: (removed)}
    flags:
      create-first-user: [switch]
      objects: [text]
      pending: [switch]
      prefix: [text]
      size: [text]
      wait: [duration]
      watch: [switch]
types:
  cmd/internal/apply.Report: {changes: list, dryRun: switch, kept: list}
  cmd/internal/nginxconf.Result: {changed: switch, file: text, gateways: list, tested: switch}
  cmd/internal/status.Report:
    directory: text
    free_bytes: whole number
    size_bytes: whole number
    status: text
    version: text
  cmd/internal/top.Load:
    errors_per_second: number
    host: text
    in_bytes_per_second: number
    latency_95_ms: number
    latency_ms: number
    name: text
    out_bytes_per_second: number
    processors: number
    requests_per_second: number
    type: text
  cmd/internal/top.Report:
    buckets: list
    hosts: list
    seconds: number
    services: list
    silent: list
    total: ""
    users: list
  daemon.Job: {host: "", host_name: text, service: ""}
  daemon.JobList: {jobs: list, silent: list}
  discovery/agent.Backup: {age_seconds: whole number, damaged: switch, overdue: switch, time: time}
  discovery/agent.Health: {backup: ""}
  gateway/admin.Backup: {damaged: switch, overdue: switch, time: time}
  gateway/admin.Cluster: {backup: "", version: text}
  gateway/admin.FailedCopy:
    current: switch
    key: text
    lacking: list
    modified: time
    size: whole number
    status: text
    versionId: text
  gateway/admin.FailedCopyPage: {copies: list, next: text, searched: whole number}
  gateway/admin.Job:
    done: whole number
    failures: whole number
    host: text
    hostName: text
    lastError: text
    lastErrorAt: time
    lastSuccess: time
    name: text
    next: time
    rounds: whole number
    service: text
    serviceType: text
    state: text
    total: whole number
    unit: text
  gateway/admin.JobList: {jobs: list, silent: list}
  gateway/admin.Key: {inactive: switch}
  gateway/admin.RetryPage: {next: text, noRule: whole number, retried: whole number, searched: whole number}
  gateway/internal/watch.Line: {Error: text, Records: list}
  gateway/internal/watch.Object:
    contentType: text
    eTag: text
    key: text
    sequencer: text
    size: whole number
    userMetadata: object
    versionId: text
  gateway/internal/watch.Record:
    awsRegion: text
    eventName: ""
    eventSource: text
    eventTime: text
    eventVersion: text
    s3: ""
  gateway/replication.Note: {doubted: time, hides: list, retry: switch}
  gateway/s3.WebIdentity: {audience: text, issuer: text, subject: text}
  internal/backup.Object: {bucket: text, key: text, size: whole number, upload: text, version: text, volume: ""}
  internal/backup/repository.Run: {bytes: whole number, pages: list}
  internal/backup/repository.Snapshot:
    changed: whole number
    files: ""
    lost: whole number
    parent: text
    volumes: list
    written: whole number
  internal/backup/repository.Tree: {added: "", runs: list}
  internal/backup/repository.Volume: {bytes: whole number, id: "", marks: object, object_servers: object, tree: ""}
  internal/base/worker.Progress: {done: whole number, total: whole number, unit: text}
  internal/base/worker.Status:
    failures: whole number
    last_error: text
    last_error_at: time
    last_success: time
    name: text
    next: time
    progress: ""
    rounds: whole number
    state: ""
  internal/cluster.CutPosition: {journal: whole number, lsn: whole number}
  internal/iam/declared.Account:
    buckets: list
    email: text
    groups: list
    ownerKeys: list
    policies: list
    quota: whole number
    users: list
  internal/iam/declared.Bucket: {name: text, quota: whole number, versioning: switch}
  internal/iam/declared.Change: {action: "", fields: list}
  internal/iam/declared.Entry: {adopt: switch, delete: switch, name: text}
  internal/iam/declared.Field: {from: text, name: text, to: text}
  internal/iam/declared.Item: {account: text, kind: text, name: text, of: text}
  internal/iam/declared.Key: {disabled: switch, expires: time, iam: switch, secretKey: text}
  internal/iam/declared.Policy: {policy: ""}
  internal/iam/declared.Position: {line: whole number}
  internal/iam/declared.Report: {changes: list, kept: list, more: switch}
  internal/iam/declared.Request: {account: "", createFirstUser: switch, dryRun: switch}
  internal/iam/declared.Rights: {policies: list, policy: "", read: list, readWrite: list}
  internal/iam/declared.User: {disabled: switch, groups: list, keys: list}
  internal/iam/entity.Details:
    attached: list
    boundary: ""
    description: text
    groups: list
    inline: list
    issuer: ""
    kind: ""
    link: text
    name: text
    own_keys: switch
    path: text
    provided: switch
    suspended: switch
    tags: list
    trust: ""
    versions: ""
  internal/iam/entity.Document: {source: text, text: text}
  internal/iam/entity.Entity:
    created: time
    id: ""
    keys: list
    locked: switch
    owner: ""
    provider_groups: list
    provider_policy: ""
  internal/iam/entity.Inline: {name: text}
  internal/iam/entity.Issuer: {audiences: list, local: switch, thumbprints: list, url: text}
  internal/iam/entity.Key:
    access_key: text
    application: switch
    created: time
    description: text
    expires: time
    inactive: switch
    label: text
    locked: switch
    policy: ""
  internal/iam/entity.Tag: {key: text, value: text}
  internal/iam/entity.Trust: {principals: object, seconds: whole number, text: text}
  internal/iam/entity.Version: {created: time, number: whole number}
  internal/iam/entity.Versions: {all: list, default: whole number, last: whole number}
  internal/iam/minioapi.ErrorReply: {Code: text, Message: text, RequestId: text}
  internal/iam/miniopolicy.Statement:
    Action: ""
    Condition: object
    Effect: text
    NotAction: ""
    NotResource: ""
    Resource: ""
    Sid: text
  internal/ops/maintain.SlotServer:
    entries: whole number
    error: text
    moving: whole number
    name_server: ""
    sent: whole number
    slots: whole number
    to: text
variables: {AWS_CONFIG_FILE: true, HOME: true}
