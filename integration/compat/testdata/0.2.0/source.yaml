# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
keys:
  audit-token: text
  audit-webhook: text
  backup-dir: text
  backup-keep: text
  console: text
  default-buckets: list
  default-cors: (removed)
  dry-run: switch
  https-cert: text
  https-key: text
  kms: text
  kms-token: text
  metrics-token: text
  new: switch
  proxy-header: text
  public-url: text
  root-password: text
  root-password-file: text
  root-user: text
  root-user-file: text
  scrub-reads: whole number
  sigv2: (removed)
  traces: text
  trash-for: duration
  trusted-proxy: list
  website-domain: list
programs:
  ostor:
    fields: {console: [text]}
    flags:
      acls: [switch]
      bucket: [repeated text]
      compare: [switch]
      dry-run: [switch]
      every: [duration]
      follow: [switch]
      iam: [text]
      once: [switch]
      profile: [text]
      read-back: [switch]
      source-profile: [text]
      source-region: [text]
      state: [text]
      to: [text]
      workers: [whole number]
  ostor-cfgd: {fields: {}, flags: {}}
  ostor-configure-nginx:
    fields: {changed: ["", switch], file: ["", text], gateways: [list], tested: [switch]}
    flags:
      console-domain: [text]
      domain: [text]
      fastcgi: [switch]
      file: [text]
      json: [switch]
      port: [whole number]
      ssl: [switch]
      ssl-cert: [text]
      ssl-key: [text]
      volume: [text]
      website-domain: [list]
  ostor-ctl:
    fields:
      access_key: [""]
      address: [""]
      attributes: [""]
      backup: [""]
      backups: [""]
      balance: [""]
      bindings: [list]
      buckets: [list]
      bytes: ["", whole number]
      changed: [""]
      closed_ms: [""]
      complete: [switch]
      condition: [""]
      damaged: [""]
      directory: ["", text]
      drained: [""]
      durable_lsn: [""]
      email: [""]
      entries: ["", whole number]
      error: ["", text]
      errors_per_second: [number]
      everything: [switch]
      examined: [""]
      failed: [""]
      free_bytes: [whole number]
      from: [""]
      gateway: [""]
      gateways: [""]
      heartbeat: [""]
      host: ["", text]
      hosts: ["", list]
      in_bytes_per_second: [number]
      inode: [""]
      kept: [""]
      latency_95_ms: [number]
      latency_ms: [number]
      leaving: [""]
      moved: [""]
      moves: [""]
      moving: [whole number]
      name: ["", text]
      name_server: [""]
      name_servers: ["", list]
      names_confirmed: [""]
      next: [""]
      no_link: [""]
      object_servers: [""]
      of: [""]
      orphans_freed: (removed)
      orphans_trashed: [""]
      out_bytes_per_second: [number]
      path: [""]
      processors: [number]
      removed: [""]
      replica: [""]
      replicas: ["", list]
      repository: [""]
      requests_per_second: [number]
      restarts: ["", whole number]
      seconds: [number]
      secret_key: [""]
      sent: [whole number]
      services: ["", list]
      silent: [list]
      since: [""]
      size_bytes: [whole number]
      slots: ["", whole number]
      suspect: [""]
      svc_id: ["", text]
      term: [""]
      time: ["", text]
      to: ["", text]
      total: [""]
      trash: [""]
      trouble: ["", text]
      unknown: [""]
      uri: ["", text]
      users: ["", list]
      value: [""]
      volumes: ["", list]
    flags:
      accept-loss: [whole number]
      address: [list, text]
      all: [switch]
      at: [text]
      authority: [text]
      cancel: [switch]
      class: [whole number]
      cluster-name: [text]
      count: [whole number]
      delete-everything-in: [text]
      delete-orphans: [switch]
      directory: [text]
      end-sessions: [switch]
      host: [text]
      hostname: [text]
      incomplete: [switch]
      interval: [duration]
      list: [switch]
      name: [text]
      no-balance: [switch]
      ns-count: [whole number]
      once: [switch]
      os-count: [whole number]
      remove: [switch]
      repository: [text]
      roles: [list]
      running: [switch]
      service: [repeated text]
      since: [text]
      sort: [text]
      storage: [text]
      subject: [text]
      to: [text]
      type: [text]
      unfinished-restore: [switch]
      user: [text]
      verify: [switch]
      volume: [text]
      volumes: [switch]
      vstorage-attr: [text]
  ostor-fuse: (removed)
  ostor-s3-admin:
    fields:
      AWSAccessKeyId: (removed)
      AWSAccessKeys: (removed)
      AWSSecretAccessKey: (removed)
      Flags: (removed)
      Groups: [list]
      Name: [text]
      OwnerId: (removed)
      Policy: [""]
      Trusts: [list]
      policy: [""]
      quotaBytes: [""]
      quotaObjects: [""]
    flags:
      access-key: [text]
      account: [text]
      action: [text]
      after: [text]
      audience: [text]
      bucket: [text]
      claim: [repeated text]
      condition: [repeated text]
      csv: [switch]
      default: [text]
      dry-run: [switch]
      endpoint: [text]
      endpoint-url: [text]
      expires: [text]
      file: [text]
      from: [text]
      group: [text]
      issuer: [text]
      limit: [list]
      locked: [switch]
      name: [text]
      objects: [whole number]
      owner: [text]
      profile: [text]
      resource: [text]
      root: [text]
      secret-file: [text]
      size: [number]
      to: [text]
      type: [text]
      update: [switch]
      url: [text]
      user: [repeated text, text]
types:
  daemon.HostProxy: {domain: text, url: text, websites: list}
  daemon.Membership: {address: text, mount: text, name: text}
  discovery.FileIdentity: {changed: whole number, inode: whole number, suspect: switch}
  discovery.Heartbeat:
    addresses: list
    boot: whole number
    host: ""
    hostname: text
    leaving: switch
    sequence: whole number
    time: time
    trouble: text
  discovery.ObjectClass: {class: whole number, object_servers: list}
  discovery.Owner: {addresses: list, generation: "", host: "", service: ""}
  discovery.Running: {address: text, condition: "", restarts: whole number, service: ""}
  discovery.Unreachable:
    cut_off: switch
    host: ""
    hosts: list
    never_answered: list
    no_link: switch
    sequence: whole number
  discovery.Volume:
    bucket_slots: ""
    created: time
    epoch: ""
    leaving: list
    name_servers: list
    storage_classes: list
    volume: ""
  discovery/agent.Count: {all: whole number, well: whole number}
  discovery/agent.Health:
    gateways: ""
    hosts: ""
    name_servers: ""
    object_servers: ""
    problems: list
    unmanaged: whole number
    volumes: list
  discovery/agent.Problem: {advice: text, down: switch, what: text}
  discovery/configuration.Authority: {certificate: text, sealed_key: ""}
  discovery/configuration.Bind: {host: "", services: list}
  discovery/configuration.Binding: {host: "", service: ""}
  discovery/configuration.Change:
    add_gateway: ""
    add_host: ""
    add_replica: ""
    add_storage: ""
    add_volume: ""
    bind: ""
    create: ""
    drain: ""
    extend_volume: ""
    id: text
    remove_gateway: ""
    remove_host: ""
    remove_replica: ""
    remove_volume: ""
    restore: ""
    time: time
    version: whole number
  discovery/configuration.Create: {authority: "", replica: "", secrets: ""}
  discovery/configuration.Drain: {drained: switch, host: ""}
  discovery/configuration.Extension: {attributes: text, services: list, volume: ""}
  discovery/configuration.Gateway: {address: text, host: "", id: "", volume: ""}
  discovery/configuration.Host: {address: text, drained: switch, id: "", name: text, roles: list, storage: text}
  discovery/configuration.Password: {iterations: whole number, salt: "", server_key: "", stored_key: ""}
  discovery/configuration.Replica: {address: text, host: ""}
  discovery/configuration.Restore: {replica: "", state: ""}
  discovery/configuration.Secrets: {authority_key: text, password: "", recent: list}
  discovery/configuration.State:
    authority: ""
    bindings: list
    changed: time
    epoch: ""
    gateways: list
    hosts: list
    next_gateway: whole number
    removed: list
    replicas: list
    secrets: ""
    storages: list
    volumes: list
  discovery/configuration.Storage: {uri: text}
  discovery/configuration.Volume: {attributes: text, id: "", services: list, storage: text}
  discovery/removal.Progress:
    bytes: whole number
    damaged: list
    left: whole number
    lost: whole number
    moved: whole number
    waiting: text
  gateway/account.Group: {name: text, policy: ""}
  gateway/account.Trust: {audience: text, claims: object, issuer: text, user: text}
  gateway/admin.Account: {disabled: switch, keys: list, name: text, policy: ""}
  gateway/admin.AccountChange: {disabled: switch, policy: ""}
  gateway/admin.AuditEntry:
    action: text
    address: text
    after: ""
    before: ""
    error: text
    host: text
    id: text
    skipped: whole number
    state: text
    subject: text
    time: time
    user: text
    via: text
  gateway/admin.AuditPage: {entries: list, next: text}
  gateway/admin.Bucket:
    acl: list
    created: time
    id: text
    limits: ""
    name: text
    objectLock: switch
    owner: text
    usage: ""
    versioning: text
  gateway/admin.BucketChange: {limits: "", owner: text}
  gateway/admin.BucketPage: {buckets: list, next: text, total: whole number}
  gateway/admin.Capacity:
    freeBytes: whole number
    fullAt: time
    growthPerDay: whole number
    totalBytes: whole number
    usedBytes: whole number
  gateway/admin.ClassUsage:
    bytes: whole number
    deleteMarkers: whole number
    objects: whole number
    oldBytes: whole number
    oldVersions: whole number
    uploadBytes: whole number
    uploads: whole number
  gateway/admin.Cluster:
    capacity: ""
    hosts: list
    problems: list
    services: list
    state: text
    time: time
    work: ""
  gateway/admin.DefaultsChange: {bucket: "", user: ""}
  gateway/admin.Explanation: {allowed: switch, reason: text, rule: text}
  gateway/admin.Grant: {grantee: text, permission: text}
  gateway/admin.GroupPage: {groups: list, next: text}
  gateway/admin.Host:
    addresses: list
    drained: switch
    heartbeat: time
    id: text
    name: text
    state: text
    trouble: text
  gateway/admin.HourUsage: {averageBytes: whole number, begin: time, peakBytes: whole number}
  gateway/admin.Info: {volume: text}
  gateway/admin.Key: {accessKey: text, created: time, expires: time, lastUsed: time, secretKey: text}
  gateway/admin.KeyChange: {expires: time, secretKey: text}
  gateway/admin.LegacyKey: {AWSAccessKeyId: text, AWSSecretAccessKey: text}
  gateway/admin.LegacyUser:
    AWSAccessKeys: list
    AccountCount: text
    Accounts: list
    Flags: list
    OwnerId: text
    SpaceStat: ""
    State: text
    UserEmail: text
    UserId: text
  gateway/admin.NewAccount: {disabled: switch, keys: list, name: text, policy: ""}
  gateway/admin.NewKey: {accessKey: text, account: text, expires: time, secretKey: text}
  gateway/admin.NewTarget: {secret: text, url: text, users: list}
  gateway/admin.NewUser:
    disabled: switch
    email: text
    groups: list
    keys: list
    owner: text
    policy: ""
    system: switch
  gateway/admin.Period: {gateway: text, name: text, over: switch, seconds: whole number, start: time}
  gateway/admin.PeriodPage: {next: text, periods: list}
  gateway/admin.PeriodTraffic: {items: list}
  gateway/admin.Problem: {advice: text, down: switch, what: text}
  gateway/admin.ReplicationPage: {copied: whole number, next: text, objects: whole number}
  gateway/admin.ReplicationTarget: {accessKey: text, bucket: text, endpoint: text, secretKey: text}
  gateway/admin.Service:
    address: text
    host: text
    hostName: text
    id: text
    leaving: switch
    names: whole number
    restarts: whole number
    state: text
    type: text
    uptime: whole number
    usedBytes: whole number
  gateway/admin.Setting:
    maximum: whole number
    meaning: text
    minimum: whole number
    name: text
    value: whole number
  gateway/admin.SettingList: {settings: list}
  gateway/admin.SlotMove: {error: text, from: text, sent: whole number, slots: whole number, to: text}
  gateway/admin.Target: {arn: text, hasSecret: switch, name: text, url: text, users: list}
  gateway/admin.TargetList: {targets: list}
  gateway/admin.Traffic:
    bucket: text
    bucketCreated: time
    bytesIn: whole number
    bytesOut: whole number
    delete: whole number
    get: whole number
    list: whole number
    other: whole number
    put: whole number
    user: text
  gateway/admin.Usage: {classes: object, lastHour: "", totalBytes: whole number}
  gateway/admin.UsageHistory: {points: list, step: text, until: time}
  gateway/admin.UsagePoint:
    bytes: whole number
    bytesIn: whole number
    bytesOut: whole number
    objects: whole number
    requests: whole number
    storageTotalBytes: whole number
    storageUsedBytes: whole number
    time: time
  gateway/admin.User:
    accounts: list
    created: time
    disabled: switch
    email: text
    groups: list
    id: text
    keys: list
    limits: ""
    owner: text
    policy: ""
    system: switch
    trusts: list
  gateway/admin.UserChange: {disabled: switch, groups: list, limits: "", policy: "", trusts: list}
  gateway/admin.UserPage: {next: text, users: list}
  gateway/admin.UserUsage: {buckets: whole number}
  gateway/admin.Work:
    damagedObjects: whole number
    eventsWaiting: whole number
    garbageObjects: whole number
    lifecycleExpired: whole number
    lifecycleTransitioned: whole number
    removals: list
    replicationsWaiting: whole number
    scrubbedBytes: whole number
    scrubs: whole number
    slotMoves: list
    trashedBytes: whole number
    unconfirmedServers: whole number
  gateway/audit.Entry:
    action: text
    address: text
    after: ""
    before: ""
    error: text
    id: text
    previous: text
    skipped: whole number
    state: ""
    subject: text
    time: time
    user: text
    via: text
  gateway/changes.Copy: {bucket: text, reason: text, rule: text}
  gateway/changes.Note:
    copy: ""
    done: list
    event: text
    host: text
    imported: text
    ip: text
    principal: text
    request: text
  gateway/limits.Defaults: {bucket: "", user: ""}
  gateway/limits.Limits:
    bytesIn: whole number
    bytesOut: whole number
    delete: number
    get: number
    list: number
    put: number
    quotaBytes: whole number
    quotaObjects: whole number
    requests: number
  gateway/notify.Configuration: {rules: list}
  gateway/notify.Replication:
    destinationBucket: text
    failureReason: text
    replicationRuleId: text
    requestTime: text
    s3Operation: text
  gateway/notify.Rule: {arn: text, events: list, id: text, kind: "", prefix: text, suffix: text}
  gateway/replication.Configuration: {Role: text, Rules: list, Targets: object}
  gateway/replication.Destination:
    Account: text
    Bucket: text
    Encryption: ""
    Metrics: ""
    StorageClass: text
    Time: ""
    Translation: ""
  gateway/replication.Filter: {And: "", Prefix: text, Tag: ""}
  gateway/replication.Note:
    done: ""
    events: list
    failed: switch
    kms: switch
    late: list
    old: switch
    tags: list
    update: text
  gateway/replication.Rule:
    Existing: ""
    Filter: ""
    ID: text
    Markers: ""
    Prefix: text
    Priority: whole number
    Source: ""
    Status: text
    To: ""
  gateway/s3.Redirect:
    HostName: text
    HttpRedirectCode: text
    Protocol: text
    ReplaceKeyPrefixWith: text
    ReplaceKeyWith: text
  gateway/s3.RedirectAll: {HostName: text, Protocol: text}
  gateway/s3.RoutingCondition: {HttpErrorCodeReturnedEquals: text, KeyPrefixEquals: text}
  gateway/s3.RoutingRule: {Condition: "", Redirect: ""}
  gateway/s3.WebsiteConfiguration: {ErrorDocument: "", IndexDocument: "", RedirectAllRequestsTo: "", RoutingRules: ""}
  gateway/traffic.Counts:
    delete: whole number
    get: whole number
    in: whole number
    list: whole number
    other: whole number
    out: whole number
    put: whole number
  gateway/traffic.Key: {bucket: text, created: whole number, user: ""}
  internal/cluster/lifecycle.AbortUploads: {days: whole number}
  internal/cluster/lifecycle.Configuration: {minimumSize: text, rules: list}
  internal/cluster/lifecycle.Expiration: {date: time, days: whole number, marker: switch}
  internal/cluster/lifecycle.Filter: {and: "", greaterThan: whole number, lessThan: whole number, prefix: text, tags: list}
  internal/cluster/lifecycle.NoncurrentExpiration: {days: whole number, newer: whole number}
  internal/cluster/lifecycle.NoncurrentTransition: {class: text, days: whole number, newer: whole number, number: whole number}
  internal/cluster/lifecycle.Rule:
    abort: ""
    expiration: ""
    filter: ""
    id: text
    noncurrent: ""
    noncurrentMoves: list
    prefix: text
    status: text
    transitions: list
  internal/cluster/lifecycle.Tag: {key: text, value: text}
  internal/cluster/lifecycle.Transition: {class: text, date: time, days: whole number, number: whole number}
  migrate.Behind: {failed: whole number, newest: time, waiting: whole number}
  migrate.Finding: {bucket: text, key: text, reason: text, version: text, what: text}
  migrate.Pass: {last: switch, since: time, took: duration}
  migrate.Report:
    buckets: whole number
    bytes: whole number
    copied: whole number
    deleted: whole number
    different: whole number
    failed: whole number
    findings: whole number
    keys: whole number
    newer: whole number
    versions: whole number
  migrate/iam.Count:
    changed: whole number
    failed: whole number
    new: whole number
    unchanged: whole number
  migrate/iam.Note: {failed: switch, subject: text, text: text}
  migrate/iam.Report: {groups: "", notes: list, serviceAccounts: "", users: ""}
variables:
  AWS_ENDPOINT_URL: true
  AWS_ENDPOINT_URL_S3: true
  AWS_PROFILE: true
  GOMAXPROCS: true
  LOGNAME: true
  MINIO_ROOT_PASSWORD: true
  NOTIFY_SOCKET: true
  OSTOR_FUSE_CONTROL: (removed)
  OSTOR_LOCAL_DIR: true
  RUNTIME_DIRECTORY: true
  SOURCE_ACCESS_KEY_ID: true
  SOURCE_SECRET_ACCESS_KEY: true
  SOURCE_SESSION_TOKEN: true
  STATE_DIRECTORY: true
  SUDO_USER: true
  TERM: true
  USER: true
  XDG_STATE_HOME: true
