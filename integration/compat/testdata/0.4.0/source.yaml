# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
keys: {backup-every: duration, hold-for: duration, import-move: switch, import-skip: switch}
programs:
  ostor: {flags: {into: [text]}}
  ostor-ctl:
    fields: {for: [text], held: [""], requests: [whole number]}
    flags: {new-place: [switch]}
  ostor-s3-admin: {flags: {mount: (removed), warnings: [switch]}}
types:
  cmd/internal/status.Report: {held: ""}
  cmd/internal/status.Wait: {for: text, requests: whole number}
  cmd/internal/top.Report: {held: ""}
  discovery.Catalog:
    count: whole number
    hostname: text
    location: text
    oldest: time
    repository: text
    snapshots: list
    time: time
  discovery.CatalogSnapshot: {bytes: whole number, lost: whole number, time: time, written: whole number}
  discovery.DamageLocation: {file: text, host: "", hostname: text, time: time}
  discovery.RepairRecord: {files: list, repaired: whole number, service: "", unrepaired: list, volume: ""}
  discovery.RepairedFile: {last: text, objects: whole number}
  discovery.Repairs: {files: list, repaired: whole number, unrepaired: list}
  discovery.UnrepairedObject: {name: text, object: text, reason: text}
  discovery/agent.Health: {repairs: ""}
  gateway/account.StoredPolicy: {account: text, kind: text, minio: switch, name: text, policy: ""}
  gateway/admin.Account: {label: text}
  gateway/admin.BackupList: {backup: "", damageFiles: list, repositories: list}
  gateway/admin.Cluster: {repairs: ""}
  gateway/admin.ListedPolicy: {warnings: list}
  gateway/admin.PolicyPage: {next: text, policies: list}
  gateway/admin.RepairedFile: {file: text, hostName: text, last: text, objects: whole number, time: time}
  gateway/admin.Repairs: {files: list, repaired: whole number, unrepairable: list}
  gateway/admin.Repository:
    count: whole number
    damaged: switch
    hostName: text
    id: text
    location: text
    oldest: time
    snapshots: list
    time: time
  gateway/admin.Snapshot: {bytes: whole number, lost: whole number, time: time, writtenBytes: whole number}
  gateway/admin.UnrepairableObject: {file: text, hostName: text, name: text, reason: text, time: time}
variables:
  AWS_ACCESS_KEY_ID: true
  AWS_CA_BUNDLE: true
  AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: true
  AWS_DEFAULT_PROFILE: true
  AWS_SHARED_CREDENTIALS_FILE: true
  MC_CONFIG_DIR: true
