# Written by make record RELEASE=0.1.0.
keys:
  access-log: text
  cache: whole number
  cluster-key: text
  default-cors: switch
  domain: list
  garbage-delay: duration
  gateway: list
  listen: text
  local-dir: text
  log: text
  log-json: switch
  log-size: whole number
  memory: whole number
  memtable: whole number
  metrics: text
  ns: whole number
  os: whole number
  over: whole number
  profile: text
  region: text
  rpc: text
  run-dir: text
  scrub-rate: whole number
  service: text
  sigv2: switch
  takeover: switch
  tls-ca: text
  tls-cert: text
  tls-key: text
  volume: text
programs:
  ostor:
    fields:
      accessKey: [text]
      endpoint: [text]
      nameServers: [list]
      objectServers: [list]
      secretKey: [text]
      volume: [text]
    flags: {add: [switch], json: [switch]}
  ostor-agentd: {fields: {}, flags: {}}
  ostor-ctl:
    fields:
      addresses: [""]
      addrs: [list]
      at: [""]
      base: [""]
      block_bytes: [""]
      blocks: [""]
      blocks_per_region: [""]
      boot: [""]
      bytes: [""]
      changes_above: [""]
      class: [""]
      classes: [""]
      conflicts: [""]
      copy: [""]
      crc: [""]
      created: [""]
      created_ms: [""]
      damaged_headers: [""]
      damages: [""]
      directory: [""]
      durable: [""]
      entries: [""]
      entries_in_tree: [""]
      epoch: [""]
      error: [""]
      file: [""]
      files: [""]
      first_lsn: [""]
      from_log: [""]
      generation: [""]
      got: [""]
      headers: [""]
      height: [""]
      home: [""]
      host: [""]
      host_id: [text]
      hostname: [text]
      id: [""]
      info: [""]
      is: [""]
      items: [""]
      key: [""]
      kind: [""]
      last_lsn: [""]
      lazy: [""]
      level: [""]
      links: [""]
      lost: [""]
      lsn: [""]
      "n": [""]
      name: [""]
      names: [""]
      nonce: [""]
      notes: [""]
      number: [""]
      object: [""]
      object_bytes: [""]
      object_offset: [""]
      objects: [""]
      offset: [""]
      orphans_freed: [""]
      page: [""]
      pages: [""]
      part: [""]
      pool_files: [""]
      prefix: [""]
      problems: [""]
      regions: [""]
      repaired: [""]
      restarts: [whole number]
      root_lsn: [""]
      sealed: [""]
      segment: [""]
      sequence: [""]
      service: [""]
      services: [""]
      slot: [""]
      slots: [""]
      spare_headers: [""]
      state: [""]
      status: [text]
      svc_id: [text]
      text: [""]
      tx: [""]
      type: ["", text]
      unfinished: [""]
      unnamed_headers: [""]
      unreadable_records: [""]
      uptime: [whole number]
      used: [""]
      volume: [""]
      wall: [""]
      want: [""]
      what: [""]
    flags:
      believe-orphans: [switch]
      input: [text]
      json: [switch]
      limit: [whole number]
      object-server: [list]
      orphan-age: [duration]
      output: [text]
      payloads: [switch]
      rebuild: [switch]
      repair: [switch]
      skip-unreadable: [switch]
  ostor-fuse:
    fields: {}
    flags:
      bits: [whole number]
      bytes: [whole number]
      control: [text]
      count: [whole number]
      delay-ms: [whole number]
      direct-io: [switch]
      drop: [switch]
      drop-locks: [switch]
      errno: [text]
      fast-sync: [switch]
      flip: [whole number]
      host: [text]
      keep: [text]
      land: [text]
      length: [whole number]
      lie: [switch]
      local-locks: [switch]
      lost-append: [switch]
      name: [text]
      no-fallocate: [switch]
      no-punch-hole: [switch]
      offset: [whole number]
      ops: [text]
      prob: [number]
      seed: [whole number]
      skip: [whole number]
      source: [text]
      stale-overwrite: [duration]
      stale-rename: [duration]
      store: [repeated text, whole number]
      stuck: [text]
  ostor-ns: {fields: {}, flags: {}}
  ostor-os: {fields: {}, flags: {}}
  ostor-s3gw: {fields: {}, flags: {}}
  ostor-s3-admin:
    fields:
      AWSAccessKeyId: [text]
      AWSAccessKeys: [list]
      AWSSecretAccessKey: [text]
      Flags: [list]
      OwnerId: [text]
      State: [text]
      UserEmail: [text]
      UserId: [text]
    flags:
      all: [switch]
      email: [text]
      id: [text]
      json: [switch]
      key: [text]
      mount: [text]
      system: [switch]
      volume: [text]
      xml: [switch]
types:
  fsbackend/fstest/fusesim.HostStatus:
    boots: whole number
    budget: whole number
    frozen: switch
    host: whole number
    mount: text
    partition: text
    power: switch
    stuck: whole number
    waiting: whole number
  fsbackend/fstest/fusesim.Lost: {changes: whole number, files: whole number, names: whole number}
  fsbackend/fstest/fusesim.Options:
    DirectIO: switch
    FastSync: switch
    LocalLocks: switch
    LostAppend: switch
    Mountpoints: list
    NoFallocate: switch
    NoPunchHole: switch
    PowerCuts: switch
    Seed: whole number
    Source: text
    StaleOverwrite: duration
    StaleRename: duration
    Stores: list
  fsbackend/fstest/fusesim.Reply: {error: text, kind: text, ok: switch, result: ""}
  fsbackend/fstest/fusesim.Request:
    bits: whole number
    bytes: whole number
    do: text
    drop: switch
    errno: text
    host: whole number
    keep: ""
    len: whole number
    locks: text
    name: text
    "off": whole number
    rule: ""
    seed: whole number
    store: whole number
    v: whole number
  fsbackend/fstest/fusesim.Rule:
    count: whole number
    delayMs: whole number
    errno: text
    flip: whole number
    host: whole number
    land: text
    lie: switch
    name: text
    ops: text
    prob: number
    skip: whole number
    stuck: text
  fsbackend/fstest/fusesim.RuleStatus: {fired: whole number, id: whole number, rule: ""}
  fsbackend/fstest/fusesim.Status:
    hosts: list
    journalBytes: whole number
    rules: list
    stores: list
    unsynced: whole number
    unsyncedNames: whole number
  fsbackend/fstest/fusesim.StoreStatus:
    copies: whole number
    dir: text
    lost: switch
    repaired: whole number
    store: whole number
variables:
  GOGC: true
  GOMEMLIMIT: true
  OSTOR_FUSE_CONTROL: true
  OSTOR_MOUNT: true
  XDG_RUNTIME_DIR: true
