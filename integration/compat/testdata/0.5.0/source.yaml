# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
keys: {shutdown-delay: duration}
programs:
  ostor: {flags: {config-dir: [text]}}
  ostor-ctl:
    fields:
      account: [text]
      choices: [""]
      console: [""]
      current_bytes: [whole number]
      forgotten: [""]
      hole_bytes: [whole number]
      more_waiting: [switch]
      notes: ["", list]
      old_version_bytes: [whole number]
      operator: [""]
      overhead_bytes: [whole number]
      senders: [list]
      shared_bytes: [whole number]
      space: [""]
      steps: [""]
      total_bytes: [whole number]
      trash_bytes: [whole number]
      upload_bytes: [whole number]
      user: [text]
      waiting_bytes: [whole number]
    flags:
      console: [text]
      forget: [switch]
      listen: [text]
      lost: [switch]
      names: [switch]
      new-place: (removed)
      new-repository: [switch]
      restart: [switch]
      share: [whole number]
      wide: [switch]
  ostor-s3-admin:
    fields:
      account: [text]
      accountDisabled: [switch]
      accounts: [""]
      buckets: ["", whole number]
      bytes: [whole number]
      created: [time]
      disabled: [switch]
      id: [text]
      keySet: [text]
      keys: ["", list]
      limits: [""]
      objects: [whole number]
      operatorGroups: [list]
      operatorPolicy: [""]
      quotaBytes: [whole number]
      state: [text]
      system: [switch]
      usage: [""]
      usageUnknown: [switch]
      user: [text]
      users: ["", whole number]
    flags:
      default: [switch, text]
      failed: [switch]
      follow: [switch]
      force: [switch]
      key-set: [text]
      limit: [list, whole number]
      operation: [text]
      quota: [text]
      read: [repeated text]
      read-write: [repeated text]
      reset: [switch]
      secrets: [switch]
      since: [text]
      slow: [switch]
      slower-than: [text]
      sort: [text]
      status: [list]
      verbose: [switch]
      versioning: [switch]
      who: [""]
types:
  cmd/internal/hosts.Choice: {name: text, value: text, why: text}
  cmd/internal/hosts.Host:
    address: text
    gateways: whole number
    id: ""
    name: text
    replica: switch
    servers: whole number
    state: ""
    trouble: text
    version: text
  cmd/internal/hosts.Operator: {access_key: text, email: text, secret_key: text}
  cmd/internal/status.Report: {space: ""}
  cmd/internal/status.Space:
    current_bytes: whole number
    hole_bytes: whole number
    more_waiting: switch
    notes: list
    old_version_bytes: whole number
    overhead_bytes: whole number
    shared_bytes: whole number
    total_bytes: whole number
    trash_bytes: whole number
    upload_bytes: whole number
    waiting_bytes: whole number
  cmd/internal/top.Load: {account: text, user: text}
  cmd/internal/top.Report: {senders: list}
  discovery.BackupFailure: {backend: text, cause: "", error: text, hostname: text, location: text, maker: "", task: ""}
  discovery.BackupRunner:
    again: text
    every: whole number
    forget: text
    mounts: text
    schedule: text
    store: text
  discovery/agent.Backup: {failing: switch, only_names: switch, verified: time}
  discovery/agent.Health: {host_versions: list}
  discovery/agent.HostVersion: {host_id: "", hostname: text, version: text}
  discovery/agent.Problem: {unknown: switch}
  fsck.State:
    begun: time
    done: whole number
    findings: list
    id: text
    links: whole number
    orphans: whole number
    problems: whole number
    step: ""
    tasks: list
    total: whole number
  gateway/admin.Backup: {failing: switch, verified: time}
  gateway/admin.BackupList: {problems: list}
  gateway/admin.Cluster: {space: ""}
  gateway/admin.Consumer: {bucket: text, buckets: whole number, owner: text, totalBytes: whole number}
  gateway/admin.Space:
    currentBytes: whole number
    holeBytes: whole number
    moreWaiting: switch
    notes: list
    oldVersionBytes: whole number
    overheadBytes: whole number
    sharedBytes: whole number
    totalBytes: whole number
    trashBytes: whole number
    uploadBytes: whole number
    waitingBytes: whole number
  gateway/admin.UsageSummary:
    accounts: list
    buckets: list
    counted: time
    incomplete: switch
    recorded: switch
    total: ""
  gateway/admin.Who: {account: text, accountId: text, id: text, role: switch, user: text}
  gateway/admin.WhoList: {names: list}
  gateway/internal/census.Census: {accounts: list, buckets: list, time: time, total: ""}
  gateway/internal/census.Consumer: {bucket: text, buckets: whole number, owner: ""}
  gateway/internal/census.Record: {census: ""}
  gateway/internal/census.Usage:
    bytes: whole number
    delete_markers: whole number
    objects: whole number
    old_bytes: whole number
    old_versions: whole number
    upload_bytes: whole number
    uploads: whole number
  gateway/replication.Note: {made: ""}
  internal/cluster.BlockCursor: {block: whole number, object: ""}
  internal/iam/declared.Request: {onlyNew: switch}
  internal/iam/minioapi.Trace:
    bytes: whole number
    dur: duration
    funcname: text
    http: ""
    nodename: text
    path: text
    time: time
    type: whole number
  internal/observe/requests.Answer:
    gateways: list
    load: ""
    omitted: whole number
    operator: switch
    requests: list
    silent: list
  internal/observe/requests.Filter:
    atLeast: duration
    bucket: text
    failed: switch
    id: text
    operation: text
    prefix: text
    statuses: list
    user: text
  internal/observe/requests.Gateway: {name: text, since: time}
  internal/observe/requests.Load:
    durations: object
    failed: number
    median: duration
    p95: duration
    received: number
    requests: number
    senders: object
    sent: number
  internal/observe/requests.Query: {keep: switch, limit: whole number, since: time, watch: text}
  internal/observe/requests.Request:
    agent: text
    bucket: text
    client: text
    code: text
    duration: duration
    firstByte: duration
    host: text
    id: text
    key: text
    message: text
    method: text
    operation: text
    received: whole number
    sent: whole number
    spent: ""
    status: whole number
    time: time
    why: ""
  internal/observe/requests.Sender: {accessKey: text, account: text, accountId: "", user: text, userId: ""}
  internal/observe/requests.Spent:
    client: duration
    held: duration
    heldFor: text
    kms: duration
    limit: duration
    limitOf: text
    queue: duration
    storage: duration
  internal/observe/requests.Why: {action: text, reason: text, resource: text}
variables: {INVOCATION_ID: true, KUBERNETES_SERVICE_HOST: true}
