# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
ostor: {flags: {version: {short: v, value: none}}}
ostor health:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    https-cert: {value: required}
    https-key: {value: required}
    listen: {default: '127.0.0.1:9000', value: required}
  usage: '[flags]'
ostor init: {flags: {new: {value: none}, once: {value: none}}}
ostor migrate:
  exit-codes: ["0", "1", "2"]
  flags:
    acls: {value: none}
    bucket: {value: required}
    compare: {value: none}
    dry-run: {value: none}
    every: {default: 10s, value: required}
    follow: {value: none}
    help: {short: h, value: none}
    iam: {value: required}
    json: {value: none}
    profile: {value: required}
    read-back: {value: none}
    source-profile: {value: required}
    source-region: {value: required}
    state: {value: required}
    to: {value: required}
    workers: {default: "16", value: required}
  usage: SOURCE [flags]
  variables:
    - AWS_ACCESS_KEY_ID
    - AWS_ENDPOINT_URL
    - AWS_SECRET_ACCESS_KEY
    - SOURCE_ACCESS_KEY_ID
    - SOURCE_SECRET_ACCESS_KEY
ostor serve:
  flags:
    audit-webhook: {value: required}
    console: {value: required}
    default-cors: (removed)
    https-cert: {value: required}
    https-key: {value: required}
    kms: {value: required}
    kms-token: {value: required}
    memory: {default: (removed)}
    metrics-token: {value: required}
    new: {value: none}
    proxy-header: {default: X-Forwarded-For, value: required}
    public-url: {value: required}
    scrub-reads: {default: "100", value: required}
    sigv2: (removed)
    traces: {value: required}
    trash-for: {default: 168h0m0s, value: required}
    trusted-proxy: {value: required}
    website-domain: {value: required}
  usage: '[DIR] [flags]'
  variables:
    - MINIO_ROOT_USER
    - OSTOR_AUDIT_TOKEN
    - OSTOR_DEFAULT_BUCKETS
    - OSTOR_MOUNT
    - OSTOR_ROOT_PASSWORD
    - OSTOR_ROOT_PASSWORD_FILE
    - OSTOR_ROOT_USER
    - OSTOR_ROOT_USER_FILE
ostor-agentd:
  flags:
    audit-webhook: {value: required}
    console: {value: required}
    default-cors: (removed)
    https-cert: {value: required}
    https-key: {value: required}
    kms: {value: required}
    kms-token: {value: required}
    memory: {default: (removed)}
    metrics-token: {value: required}
    proxy-header: {default: X-Forwarded-For, value: required}
    public-url: {value: required}
    scrub-reads: {default: "100", value: required}
    sigv2: (removed)
    traces: {value: required}
    trash-for: {default: 168h0m0s, value: required}
    trusted-proxy: {value: required}
    version: {short: v, value: none}
    website-domain: {value: required}
  variables: [OSTOR_AUDIT_TOKEN, OSTOR_MOUNT]
ostor-cfgd:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    version: {short: v, value: none}
  usage: '[DIR] [flags]'
ostor-configure-nginx:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}, version: {short: v, value: none}}
  usage: '[command]'
ostor-configure-nginx create:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    console: {value: required}
    console-domain: {value: required}
    domain: {short: D, value: required}
    fastcgi: {value: none}
    file: {default: /etc/nginx/conf.d/ostor-s3.conf, value: required}
    gateway: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    port: {short: p, value: required}
    run-dir: {value: required}
    ssl: {value: none}
    ssl-cert: {value: required}
    ssl-key: {value: required}
    volume: {short: V, value: required}
    website-domain: {value: required}
  usage: -D DOMAIN -p PORT [--website-domain DOMAIN] [--console-domain DOMAIN] [--ssl --ssl-cert FILE --ssl-key FILE] [flags]
ostor-configure-nginx remove:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    file: {default: /etc/nginx/conf.d/ostor-s3.conf, value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
  usage: '[flags]'
ostor-configure-nginx update:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    console: {value: required}
    file: {default: /etc/nginx/conf.d/ostor-s3.conf, value: required}
    gateway: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    run-dir: {value: required}
    volume: {short: V, value: required}
  usage: '[flags]'
ostor-ctl: {flags: {version: {short: v, value: none}}, variables: [OSTOR_MOUNT]}
ostor-ctl accept-loss:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    unfinished-restore: {value: none}
    volume: {value: required}
  usage: '[DIR] --service ID [flags]'
ostor-ctl add-acc:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    storage: {short: s, value: required}
    volume: {short: V, value: required}
  usage: -V VOLUME -s STORAGE [flags]
ostor-ctl add-host:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {short: H, value: required}
    config: {value: required}
    help: {short: h, value: none}
    hostname: {value: required}
    json: {value: none}
    local-dir: {value: required}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    roles: {value: required}
    run-dir: {value: required}
    storage: {short: s, value: required}
  usage: '[-r DIR | -n ADDRESS] [--hostname NAME] [--roles OBJ] [-H ADDRESS] [flags]'
ostor-ctl add-s3gw:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {short: a, value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
    volume: {short: V, value: required}
  usage: -a ADDRESS:PORT -V VOLUME [flags]
ostor-ctl add-services:
  exit-codes: ["0", "1", "2"]
  flags:
    class: {short: C, value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    name: {short: "n", value: required}
    no-balance: {value: none}
    ns-count: {value: required}
    os-count: {value: required}
    profile: {default: default, value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] [-V VOLUME] [--os-count N] [--ns-count N] [-C CLASS] [flags]'
ostor-ctl add-vol:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    ns-count: {default: "1", value: required}
    os-count: {default: "1", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    storage: {short: s, value: required}
    type: {default: OBJ, value: required}
    vstorage-attr: {value: required}
  usage: --type OBJ -s MOUNT --os-count N --ns-count N [--vstorage-attr ATTRIBUTES] [flags]
ostor-ctl agent-status: {usage: '[DIR] [flags]'}
ostor-ctl audit:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    since: {value: required}
    subject: {value: required}
    user: {value: required}
    verify: {value: none}
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor-ctl backup:
  flags:
    all: {value: none}
    backup-dir: {value: required}
    backup-keep: {value: required}
    json: {value: none}
    list: {value: none}
    running: {value: none}
    volume: {value: required}
  usage: '[DIR] --all --backup-dir DIR [flags]'
ostor-ctl balance-objects:
  exit-codes: ["0", "1", "2"]
  flags:
    class: {short: C, value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] [-V VOLUME] [-C CLASS] [flags]'
ostor-ctl bind:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    host: {short: H, value: required}
    json: {value: none}
    name: {short: "n", value: required}
    remove: {value: none}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    service: {short: S, value: required}
  usage: -H HOST -S SERVICE [-S SERVICE ...] [flags]
ostor-ctl cfg-storage:
  exit-codes: ["0", "1", "2"]
  flags:
    class: {short: C, value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
    volume: {short: V, value: required}
    vstorage-attr: {value: required}
  usage: -V VOLUME [-C CLASS --vstorage-attr ATTRIBUTES] [flags]
ostor-ctl confirm-names:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: '[DIR] [--service ID] [flags]'
ostor-ctl create:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
  usage: -r DIR -n ADDRESS [flags]
ostor-ctl drain-host:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
  usage: HOST [flags]
ostor-ctl fsck:
  flags:
    service: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: '[DIR] [flags]'
ostor-ctl get-config:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: optional}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    volumes: {short: V, value: none}
  usage: '[-n ADDRESS] [-V] [flags]'
ostor-ctl get-settings:
  settings:
    OS.max_count: [1, 1024]
    OS.max_size: [1, 16000]
    cfg.autosplit.enabled: [0, 1]
    cfg.autosplit.max_active: [1, 100]
    ostor.any_storage_class.enabled: [0, 1]
    ostor.balance.enabled: [0, 1]
    ostor.block_public_access.enabled: [0, 1]
    ostor.bucket_logs.seconds: [1, 86400]
    ostor.default_cors.enabled: [0, 1]
    ostor.encryption.enabled: [0, 1]
    ostor.events.max_waiting: [1000, 100000000]
    ostor.lifecycle.day_seconds: [1, 86400]
    ostor.local_replication.enabled: [0, 1]
    ostor.sigv2.enabled: [0, 1]
    ostor.unsigned_management.enabled: [0, 1]
    ostor.usage.days: [1, 3660]
    ostor.usage.enabled: [0, 1]
  usage: '[DIR] [flags]'
ostor-ctl init-storage:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-name: {value: required}
    directory: {default: ostor, value: required}
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    storage: {short: s, value: required}
  usage: -n ADDRESS -s MOUNT [flags]
ostor-ctl join:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {short: a, value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
  usage: -n REMOTE -a LOCAL [flags]
ostor-ctl leave:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
  usage: HOST [flags]
ostor-ctl make-certificate:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {short: a, value: required}
    authority: {value: required}
    help: {short: h, value: none}
    json: {value: none}
  usage: --authority DIR -a ADDRESS DIR [flags]
ostor-ctl new-cluster-key:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    takeover: {value: none}
    volume: {value: required}
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor-ctl put-settings:
  flags: {config: {value: required}, json: {value: none}}
  settings:
    OS.max_count: [1, 1024]
    OS.max_size: [1, 16000]
    cfg.autosplit.enabled: [0, 1]
    cfg.autosplit.max_active: [1, 100]
    ostor.any_storage_class.enabled: [0, 1]
    ostor.balance.enabled: [0, 1]
    ostor.block_public_access.enabled: [0, 1]
    ostor.bucket_logs.seconds: [1, 86400]
    ostor.default_cors.enabled: [0, 1]
    ostor.encryption.enabled: [0, 1]
    ostor.events.max_waiting: [1000, 100000000]
    ostor.lifecycle.day_seconds: [1, 86400]
    ostor.local_replication.enabled: [0, 1]
    ostor.sigv2.enabled: [0, 1]
    ostor.unsigned_management.enabled: [0, 1]
    ostor.usage.days: [1, 3660]
    ostor.usage.enabled: [0, 1]
  usage: '[DIR] KEY=VALUE... [flags]'
ostor-ctl rebuild-config:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {short: a, value: required}
    config: {value: required}
    help: {short: h, value: none}
    incomplete: {value: none}
    json: {value: none}
    local-dir: {value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
    storage: {short: s, value: required}
  usage: '[-r DIR] [-s STORAGE] [-a ADDRESS] [flags]'
ostor-ctl remove-host:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
  usage: HOST [flags]
ostor-ctl remove-s3gw:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
  usage: ID [flags]
ostor-ctl remove-service:
  exit-codes: ["0", "1", "2"]
  flags:
    accept-loss: {default: "-1", value: required}
    cancel: {value: none}
    config: {value: required}
    delete-orphans: {value: none}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    name: {short: "n", value: required}
    profile: {default: default, value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: '[DIR] ID [flags]'
ostor-ctl remove-vol:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    delete-everything-in: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    name: {short: "n", value: required}
    profile: {default: default, value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: '[DIR] VOLUME [--delete-everything-in VOLUME] [flags]'
ostor-ctl restore:
  flags:
    all: {value: none}
    at: {value: required}
    backup-dir: {value: required}
    json: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: '[DIR] --all --backup-dir DIR [--at TIME] [flags]'
ostor-ctl rotate-cluster-key:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    end-sessions: {value: none}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor-ctl set-storage-class:
  exit-codes: ["0", "1", "2"]
  flags:
    class: {short: C, value: required}
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    os-count: {default: "1", short: O, value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
    storage: {short: s, value: required}
    volume: {short: V, value: required}
    vstorage-attr: {value: required}
  usage: -s STORAGE -V VOLUME -C CLASS -O NUMBER --vstorage-attr ATTRIBUTES [flags]
ostor-ctl slots: {exit-codes: ["0", "1", "2"], flags: {help: {short: h, value: none}}, usage: '[command]'}
ostor-ctl slots balance:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: '[DIR] [flags]'
ostor-ctl slots list:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: '[DIR] [flags]'
ostor-ctl slots move:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    count: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    to: {value: required}
    volume: {value: required}
  usage: '[DIR] --service ID --to ID [--count N] [flags]'
ostor-ctl status:
  exit-codes: ["0", "1", "2", "3", "4"]
  flags: {help: {short: h, value: none}, json: {value: none}}
  usage: '[DIR] [flags]'
ostor-ctl top:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    interval: {default: 2s, value: required}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    once: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    sort: {default: requests, value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor-ctl trash: {exit-codes: ["0", "1", "2"], flags: {help: {short: h, value: none}}, usage: '[command]'}
ostor-ctl trash empty:
  exit-codes: ["0", "1", "2"]
  flags:
    all: {value: none}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: DIR [--service ID] {OBJECT... | --all} [flags]
ostor-ctl trash list:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: '[DIR] [--service ID] [flags]'
ostor-ctl trash read:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: DIR --service ID OBJECT [flags]
ostor-ctl trash restore:
  exit-codes: ["0", "1", "2"]
  flags:
    all: {value: none}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: DIR [--service ID] {OBJECT... | --all} [flags]
ostor-ctl undrain-host:
  exit-codes: ["0", "1", "2"]
  flags:
    help: {short: h, value: none}
    json: {value: none}
    name: {short: "n", value: required}
    repository: {default: /var/lib/ostor/configuration, short: r, value: required}
  usage: HOST [flags]
ostor-fuse: (removed)
ostor-fuse ctl: (removed)
ostor-fuse ctl boot: (removed)
ostor-fuse ctl budget: (removed)
ostor-fuse ctl clear: (removed)
ostor-fuse ctl fail: (removed)
ostor-fuse ctl flip: (removed)
ostor-fuse ctl freeze: (removed)
ostor-fuse ctl heal: (removed)
ostor-fuse ctl lose: (removed)
ostor-fuse ctl mend: (removed)
ostor-fuse ctl partition: (removed)
ostor-fuse ctl power: (removed)
ostor-fuse ctl release: (removed)
ostor-fuse ctl status: (removed)
ostor-ns:
  flags:
    dry-run: {value: none}
    memory: {default: (removed)}
    metrics-token: {value: required}
    traces: {value: required}
    version: {short: v, value: none}
ostor-os:
  flags:
    dry-run: {value: none}
    memory: {default: (removed)}
    metrics-token: {value: required}
    scrub-reads: {default: "100", value: required}
    traces: {value: required}
    trash-for: {default: 168h0m0s, value: required}
    version: {short: v, value: none}
ostor-s3gw:
  flags:
    audit-webhook: {value: required}
    console: {value: required}
    default-cors: (removed)
    https-cert: {value: required}
    https-key: {value: required}
    kms: {value: required}
    kms-token: {value: required}
    memory: {default: (removed)}
    metrics-token: {value: required}
    proxy-header: {default: X-Forwarded-For, value: required}
    public-url: {value: required}
    sigv2: (removed)
    traces: {value: required}
    trusted-proxy: {value: required}
    version: {short: v, value: none}
    website-domain: {value: required}
  variables: [OSTOR_AUDIT_TOKEN, OSTOR_MOUNT]
ostor-s3-admin:
  exit-codes: ["0", "1", "2"]
  flags: {version: {short: v, value: none}}
  variables: [AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, OSTOR_MOUNT]
ostor-s3-admin add-target:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    name: {short: "n", value: required}
    profile: {value: required}
    run-dir: {value: required}
    secret-file: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    url: {value: required}
    user: {value: required}
    volume: {short: V, value: required}
  usage: -n NAME --url URL [--secret-file FILE] [--user USER]... [-V ID] [flags]
ostor-s3-admin add-trust:
  exit-codes: ["0", "1", "2"]
  flags:
    audience: {value: required}
    claim: {value: required}
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    issuer: {value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    user: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} {--user USER | --issuer URL --audience NAME --claim NAME=VALUE...} [-V ID] [flags]'
ostor-s3-admin change-bucket-owner:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET -i ID [-V ID] [flags]
ostor-s3-admin create-account:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    name: {short: "n", value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -n NAME {-e ADDRESS | -i ID} [-V ID] [flags]
ostor-s3-admin create-user:
  exit-codes: ["0", "1", "2"]
  flags: {endpoint-url: {value: required}, owner: {value: required}, profile: {value: required}}
  usage: -e ADDRESS [-S | --owner USER] [-V ID] [flags]
ostor-s3-admin delete-account:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    name: {short: "n", value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -n NAME {-e ADDRESS | -i ID} [-V ID] [flags]
ostor-s3-admin delete-bucket:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    locked: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET [-V ID] [flags]
ostor-s3-admin delete-group:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    group: {short: g, value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -g GROUP [-V ID] [flags]
ostor-s3-admin delete-user:
  exit-codes: ["0", "1", "2"]
  flags: {endpoint-url: {value: required}, profile: {value: required}}
ostor-s3-admin disable-user:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    endpoint-url: {value: required}
    profile: {value: required}
  usage: '{-e ADDRESS | -i ID} [-n ACCOUNT] [-V ID] [flags]'
ostor-s3-admin enable-user:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    endpoint-url: {value: required}
    profile: {value: required}
  usage: '{-e ADDRESS | -i ID} [-n ACCOUNT] [-V ID] [flags]'
ostor-s3-admin explain:
  exit-codes: ["0", "1", "2"]
  flags:
    action: {value: required}
    cluster-key: {value: required}
    condition: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    resource: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    user: {value: required}
    volume: {short: V, value: required}
  usage: --user USER --action ACTION --resource RESOURCE [--condition NAME=VALUE] [-V ID] [flags]
ostor-s3-admin gen-access-key:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    endpoint-url: {value: required}
    expires: {value: required}
    key: {short: k, value: required}
    profile: {value: required}
  usage: '{-e ADDRESS | -i ID} [-n ACCOUNT] [-k KEY] [--expires TIME] [-V ID] [flags]'
ostor-s3-admin import-minio-users:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    dry-run: {value: none}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    file: {short: f, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    root: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    update: {value: none}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} -f FILE [--root NAME] [--update] [--dry-run] [-V ID] [flags]'
  variables: [MINIO_ROOT_PASSWORD]
ostor-s3-admin join-group:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    group: {short: g, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -g GROUP {-e ADDRESS | -i ID} [-V ID] [flags]
ostor-s3-admin leave-group:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    group: {short: g, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -g GROUP {-e ADDRESS | -i ID} [-V ID] [flags]
ostor-s3-admin list-all-buckets:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
    xml: {short: X, value: none}
  usage: '[-i ID | -e ADDRESS] [-X] [-V ID] [flags]'
ostor-s3-admin list-groups:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '[-V ID] [flags]'
ostor-s3-admin list-targets:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '[-V ID] [flags]'
ostor-s3-admin list-user-accounts:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin query-account-info:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    name: {short: "n", value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -n NAME {-e ADDRESS | -i ID} [-V ID] [flags]
ostor-s3-admin query-bucket-info:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET [-V ID] [flags]
ostor-s3-admin query-limits:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    default: {short: o, value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
ostor-s3-admin query-policy:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    group: {short: g, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -g GROUP} [-n ACCOUNT] [-V ID] [flags]'
ostor-s3-admin query-quotas:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    default: {short: o, value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
ostor-s3-admin query-usage:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    csv: {value: none}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    from: {default: 30d, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    to: {value: required}
    volume: {short: V, value: required}
  usage: '[-e ADDRESS | -i ID | -b BUCKET] [--from TIME] [--to TIME] [--csv] [-V ID] [flags]'
ostor-s3-admin query-user-info:
  exit-codes: ["0", "1", "2"]
  flags: {endpoint-url: {value: required}, profile: {value: required}}
ostor-s3-admin query-users:
  exit-codes: ["0", "1", "2"]
  flags:
    endpoint-url: {value: required}
    group: {short: g, value: required}
    key: {short: k, value: required}
    owner: {value: required}
    profile: {value: required}
  usage: '[-a] [-X] [-g GROUP | --owner USER | -k KEY] [-V ID] [flags]'
ostor-s3-admin replicate-bucket:
  exit-codes: ["0", "1", "2"]
  flags:
    after: {value: required}
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET [--after KEY] [-V ID] [flags]
ostor-s3-admin revoke-access-key:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    endpoint-url: {value: required}
    profile: {value: required}
ostor-s3-admin rm-limits:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    default: {short: o, value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
ostor-s3-admin rm-policy:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-n ACCOUNT] [-V ID] [flags]'
ostor-s3-admin rm-quotas:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    default: {short: o, value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
ostor-s3-admin rm-target:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    name: {short: "n", value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -n NAME [-V ID] [flags]
ostor-s3-admin rm-trusts:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin set-limits:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    default: {short: o, value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    limit: {short: L, value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    type: {short: t, value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} -t ops|bandwidth -L NAME=VALUE... [-V ID] [flags]'
ostor-s3-admin set-policy:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {short: "n", value: required}
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    file: {short: f, value: required}
    group: {short: g, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -g GROUP} [-n ACCOUNT] -f FILE [-V ID] [flags]'
ostor-s3-admin set-quotas:
  exit-codes: ["0", "1", "2"]
  flags:
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    default: {short: o, value: required}
    email: {short: e, value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    objects: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    size: {short: s, value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} {-s GB | --objects N} [-V ID] [flags]'
ostor-s3-admin set-replication-target:
  exit-codes: ["0", "1", "2"]
  flags:
    access-key: {value: required}
    bucket: {short: b, value: required}
    cluster-key: {value: required}
    config: {value: required}
    endpoint: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    secret-file: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    to: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET --to BUCKET --endpoint URL --access-key KEY --secret-file FILE [-V ID] [flags]
ostor-s3-admin test-target:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    name: {short: "n", value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -n NAME [-V ID] [flags]
