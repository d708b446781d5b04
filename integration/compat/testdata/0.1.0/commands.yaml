# Written by make record RELEASE=0.1.0.
ostor: {exit-codes: ["0", "1", "2", "3"], flags: {help: {short: h, value: none}}, usage: '[command]'}
ostor init:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    add: {value: none}
    cluster-key: {value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    ns: {default: "1", value: required}
    os: {default: "1", value: required}
    profile: {default: default, value: required}
    run-dir: {value: required}
  usage: DIR [flags]
ostor serve:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    access-log: {value: required}
    cache: {default: "32", value: required}
    cluster-key: {value: required}
    config: {value: required}
    default-cors: {default: "true", value: none}
    domain: {value: required}
    garbage-delay: {default: 1m0s, value: required}
    help: {short: h, value: none}
    json: {value: none}
    listen: {default: '127.0.0.1:9000', value: required}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    log-size: {default: "64", value: required}
    memory: {default: "200", value: required}
    memtable: {default: "24", value: required}
    metrics: {value: required}
    ns: {default: "1", value: required}
    os: {default: "1", value: required}
    profile: {default: default, value: required}
    region: {default: us-east-1, value: required}
    run-dir: {value: required}
    scrub-rate: {default: "8", value: required}
    sigv2: {default: "true", value: none}
    takeover: {value: none}
    volume: {value: required}
  usage: '[DIR|MOUNT] [flags]'
ostor-agentd:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    access-log: {value: required}
    cache: {default: "32", value: required}
    cluster-key: {value: required}
    config: {value: required}
    default-cors: {default: "true", value: none}
    domain: {value: required}
    garbage-delay: {default: 1m0s, value: required}
    gateway: {value: required}
    help: {short: h, value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    log-size: {default: "64", value: required}
    memory: {default: "200", value: required}
    memtable: {default: "24", value: required}
    metrics: {value: required}
    profile: {default: default, value: required}
    region: {default: us-east-1, value: required}
    rpc: {default: unix, value: required}
    run-dir: {value: required}
    scrub-rate: {default: "8", value: required}
    sigv2: {default: "true", value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: DIR [flags]
  variables: [OSTOR_MOUNT]
ostor-ctl: {exit-codes: ["0", "1", "2"], flags: {help: {short: h, value: none}}, usage: '[command]'}
ostor-ctl agent-status:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}, json: {value: none}}
  usage: DIR [flags]
  variables: [OSTOR_MOUNT]
ostor-ctl backup:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    output: {short: o, value: required}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: DIR --service ID --output FILE [flags]
  variables: [OSTOR_MOUNT]
ostor-ctl fsck:
  exit-codes: ["0", "1", "2"]
  flags:
    believe-orphans: {value: none}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    object-server: {value: required}
    orphan-age: {default: 48h0m0s, value: required}
    payloads: {value: none}
    profile: {default: default, value: required}
    rebuild: {value: none}
    repair: {value: none}
    run-dir: {value: required}
    skip-unreadable: {value: none}
    takeover: {value: none}
    volume: {value: required}
  usage: DIR [flags]
  variables: [OSTOR_MOUNT]
ostor-ctl get-settings:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}, json: {value: none}}
  usage: DIR [flags]
  variables: [OSTOR_MOUNT]
ostor-ctl inspect: {exit-codes: ["0", "1", "2"], flags: {help: {short: h, value: none}}, usage: '[command]'}
ostor-ctl inspect check:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}, json: {value: none}}
  usage: PATH... [flags]
ostor-ctl inspect dump:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}, json: {value: none}, limit: {value: required}}
  usage: PATH... [flags]
ostor-ctl put-settings:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}}
  usage: DIR KEY=VALUE... [flags]
  variables: [OSTOR_MOUNT]
ostor-ctl restore:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    input: {short: i, value: required}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    profile: {default: default, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
  usage: DIR --service ID --input FILE [flags]
ostor-fuse:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    control: {value: required}
    direct-io: {value: none}
    fast-sync: {value: none}
    help: {short: h, value: none}
    local-locks: {value: none}
    lost-append: {value: none}
    no-fallocate: {value: none}
    no-punch-hole: {value: none}
    seed: {default: TIME, value: required}
    source: {value: required}
    stale-overwrite: {value: required}
    stale-rename: {value: required}
    store: {value: required}
  usage: --source DIR MOUNTPOINT... [flags]
ostor-fuse ctl:
  exit-codes: ["0", "1", "2", "3"]
  flags: {control: {value: required}, help: {short: h, value: none}}
  usage: '[command]'
  variables: [OSTOR_FUSE_CONTROL]
ostor-fuse ctl boot:
  flags: {control: {value: required}, help: {short: h, value: none}, host: {value: required}}
  usage: '[flags]'
ostor-fuse ctl budget:
  flags:
    bytes: {value: required}
    control: {value: required}
    help: {short: h, value: none}
    host: {value: required}
  usage: '[flags]'
ostor-fuse ctl clear:
  flags: {control: {value: required}, help: {short: h, value: none}, host: {value: required}}
  usage: '[flags]'
ostor-fuse ctl fail:
  flags:
    control: {value: required}
    count: {value: required}
    delay-ms: {value: required}
    errno: {value: required}
    flip: {value: required}
    help: {short: h, value: none}
    host: {value: required}
    land: {default: none, value: required}
    lie: {value: none}
    name: {value: required}
    ops: {default: all, value: required}
    prob: {value: required}
    skip: {value: required}
    stuck: {value: required}
  usage: '[flags]'
ostor-fuse ctl flip:
  flags:
    bits: {default: "1", value: required}
    control: {value: required}
    help: {short: h, value: none}
    length: {value: required}
    name: {value: required}
    offset: {value: required}
    seed: {default: "1", value: required}
    store: {value: required}
  usage: '[flags]'
ostor-fuse ctl freeze:
  flags:
    control: {value: required}
    drop-locks: {value: none}
    help: {short: h, value: none}
    host: {value: required}
  usage: '[flags]'
ostor-fuse ctl heal:
  flags: {control: {value: required}, help: {short: h, value: none}, host: {value: required}}
  usage: '[flags]'
ostor-fuse ctl lose:
  flags: {control: {value: required}, help: {short: h, value: none}, store: {value: required}}
  usage: '[flags]'
ostor-fuse ctl mend:
  flags: {control: {value: required}, help: {short: h, value: none}, store: {value: required}}
  usage: '[flags]'
ostor-fuse ctl partition:
  flags:
    control: {value: required}
    drop-locks: {value: none}
    errno: {default: EIO, value: required}
    help: {short: h, value: none}
    host: {value: required}
  usage: '[flags]'
ostor-fuse ctl power:
  flags:
    control: {value: required}
    help: {short: h, value: none}
    host: {value: required}
    keep: {default: nothing, value: required}
    seed: {default: "1", value: required}
  usage: '[flags]'
ostor-fuse ctl release:
  flags:
    control: {value: required}
    drop: {value: none}
    help: {short: h, value: none}
    host: {value: required}
  usage: '[flags]'
ostor-fuse ctl status: {flags: {control: {value: required}, help: {short: h, value: none}}, usage: '[flags]'}
ostor-ns:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    cache: {default: "32", value: required}
    config: {value: required}
    garbage-delay: {default: 1m0s, value: required}
    help: {short: h, value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    log-size: {default: "64", value: required}
    memory: {default: "200", value: required}
    memtable: {default: "24", value: required}
    metrics: {value: required}
    over: {value: required}
    profile: {default: default, value: required}
    rpc: {default: unix, value: required}
    run-dir: {value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: DIR --service ID [flags]
  variables: [OSTOR_MOUNT]
ostor-os:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    cache: {default: "32", value: required}
    config: {value: required}
    help: {short: h, value: none}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    log-size: {default: "64", value: required}
    memory: {default: "200", value: required}
    memtable: {default: "24", value: required}
    metrics: {value: required}
    over: {value: required}
    profile: {default: default, value: required}
    rpc: {default: unix, value: required}
    run-dir: {value: required}
    scrub-rate: {default: "8", value: required}
    service: {value: required}
    takeover: {value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: DIR --service ID [flags]
  variables: [OSTOR_MOUNT]
ostor-s3gw:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    access-log: {value: required}
    cluster-key: {value: required}
    config: {value: required}
    default-cors: {default: "true", value: none}
    domain: {value: required}
    help: {short: h, value: none}
    listen: {default: '127.0.0.1:9000', value: required}
    local-dir: {value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    memory: {default: "200", value: required}
    metrics: {value: required}
    profile: {default: default, value: required}
    region: {default: us-east-1, value: required}
    run-dir: {value: required}
    sigv2: {default: "true", value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {value: required}
  usage: DIR [flags]
  variables: [OSTOR_MOUNT]
ostor-s3-admin:
  exit-codes: ["0", "1", "2", "3"]
  flags: {help: {short: h, value: none}}
  usage: '[command]'
  variables: [OSTOR_MOUNT]
ostor-s3-admin create-user:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    system: {short: S, value: none}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -e ADDRESS [-V ID] [flags]
ostor-s3-admin delete-user:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin disable-user:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin enable-user:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin gen-access-key:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin query-user-info:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} [-V ID] [flags]'
ostor-s3-admin query-users:
  flags:
    all: {short: a, value: none}
    cluster-key: {value: required}
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
    xml: {short: X, value: none}
  usage: '[-a] [-X] [-V ID] [flags]'
ostor-s3-admin revoke-access-key:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    email: {short: e, value: required}
    help: {short: h, value: none}
    id: {short: i, value: required}
    json: {value: none}
    key: {short: k, value: required}
    log: {default: info, value: required}
    log-json: {value: none}
    mount: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: '{-e ADDRESS | -i ID} -k KEY [-V ID] [flags]'
