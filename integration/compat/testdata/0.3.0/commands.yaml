# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
ostor migrate: {flags: {any-etag: {value: none}}}
ostor serve:
  flags:
    default-cors: {default: "true", value: none}
    garbage-delay: {default: 1m}
    oidc-ca: {value: required}
    oidc-issuer: {value: required}
    oidc-token: {value: required}
    oidc-url: {value: required}
    old-metric-names: {default: "true", value: none}
    region: {default: (removed)}
    sign-on: {value: required}
    sigv2: {default: "true", value: none}
    trash-for: {default: 7d}
ostor server:
  exit-codes: ["0", "1", "2", "3"]
  flags:
    address: {value: required}
    anonymous: {value: none}
    certs-dir: {short: S, value: required}
    compat: {value: none}
    config: {value: required}
    config-dir: {short: C, value: required}
    console-address: {value: required}
    ftp: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    no-compat: {value: none}
    quiet: {value: none}
    sftp: {value: required}
  usage: '[DIR] [flags]'
  variables: [MINIO_ADDRESS, MINIO_CONSOLE_ADDRESS, MINIO_ROOT_USER]
ostor-agentd:
  flags:
    default-cors: {default: "true", value: none}
    garbage-delay: {default: 1m}
    oidc-ca: {value: required}
    oidc-issuer: {value: required}
    oidc-token: {value: required}
    oidc-url: {value: required}
    old-metric-names: {default: "true", value: none}
    region: {default: (removed)}
    sign-on: {value: required}
    sigv2: {default: "true", value: none}
    trash-for: {default: 7d}
ostor-ctl backup:
  flags:
    backup-key-file: {value: required}
    backup-profile: {value: required}
    backup-rate: {value: required}
    cluster-key: {value: required}
    contents: {value: none}
    every: {value: required}
    kms: {value: required}
    sample: {default: 100%, value: required}
    verify: {value: none}
  usage: '[DIR] --all --contents --backup-dir PLACE [flags]'
  variables: [OSTOR_BACKUP_PASSPHRASE, OSTOR_MOUNT]
ostor-ctl fsck: {flags: {orphan-age: {default: 2d}}}
ostor-ctl get-settings:
  settings:
    ostor.local_issuers.enabled: [0, 1]
    ostor.self_service.enabled: [0, 1]
    ostor.self_service.max_policies: [0, 10000]
    ostor.self_service.max_users: [0, 10000]
ostor-ctl jobs:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    failing: {value: none}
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
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor-ctl put-settings:
  settings:
    ostor.local_issuers.enabled: [0, 1]
    ostor.self_service.enabled: [0, 1]
    ostor.self_service.max_policies: [0, 10000]
    ostor.self_service.max_users: [0, 10000]
ostor-ctl restore:
  flags:
    backup-key-file: {value: required}
    backup-profile: {value: required}
    cluster-key: {value: required}
    dry-run: {value: none}
    keep-newer: {value: none}
    new: {value: none}
    ns: {default: "1", value: required}
    os: {default: "1", value: required}
    skip-damaged: {value: none}
  usage: '[DIR] --all --backup-dir PLACE [--at TIME] [flags]'
ostor-ctl status:
  flags:
    config: {value: required}
    local-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
ostor-ns: {flags: {garbage-delay: {default: 1m}, old-metric-names: {default: "true", value: none}}}
ostor-os: {flags: {old-metric-names: {default: "true", value: none}, trash-for: {default: 7d}}}
ostor-s3gw:
  flags:
    default-cors: {default: "true", value: none}
    oidc-ca: {value: required}
    oidc-issuer: {value: required}
    oidc-token: {value: required}
    oidc-url: {value: required}
    old-metric-names: {default: "true", value: none}
    region: {default: (removed)}
    sign-on: {value: required}
    sigv2: {default: "true", value: none}
ostor-s3-admin add-target: {variables: [OSTOR_MOUNT]}
ostor-s3-admin add-trust: {variables: [OSTOR_MOUNT]}
ostor-s3-admin apply:
  exit-codes: ["0", "1", "2"]
  flags:
    cluster-key: {value: required}
    config: {value: required}
    create-first-user: {value: none}
    dry-run: {value: none}
    endpoint-url: {value: required}
    file: {short: f, value: required}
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
    wait: {value: required}
    watch: {value: none}
  usage: -f FILE [--dry-run] [--wait TIME] [--watch] [-V ID] [flags]
  variables: [OSTOR_MOUNT]
ostor-s3-admin change-bucket-owner: {variables: [OSTOR_MOUNT]}
ostor-s3-admin create-account: {variables: [OSTOR_MOUNT]}
ostor-s3-admin create-user: {variables: [OSTOR_MOUNT]}
ostor-s3-admin delete-account: {variables: [OSTOR_MOUNT]}
ostor-s3-admin delete-bucket: {variables: [OSTOR_MOUNT]}
ostor-s3-admin delete-group: {variables: [OSTOR_MOUNT]}
ostor-s3-admin delete-user: {variables: [OSTOR_MOUNT]}
ostor-s3-admin disable-user: {variables: [OSTOR_MOUNT]}
ostor-s3-admin enable-user: {variables: [OSTOR_MOUNT]}
ostor-s3-admin explain: {variables: [OSTOR_MOUNT]}
ostor-s3-admin gen-access-key: {variables: [OSTOR_MOUNT]}
ostor-s3-admin import-minio-users: {variables: [MINIO_ROOT_PASSWORD, OSTOR_MOUNT]}
ostor-s3-admin join-group: {variables: [OSTOR_MOUNT]}
ostor-s3-admin leave-group: {variables: [OSTOR_MOUNT]}
ostor-s3-admin list-all-buckets: {variables: [OSTOR_MOUNT]}
ostor-s3-admin list-failed-copies:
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
    pending: {value: none}
    prefix: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET [--prefix TEXT] [--pending] [--after POSITION] [-V ID] [flags]
  variables: [OSTOR_MOUNT]
ostor-s3-admin list-groups: {variables: [OSTOR_MOUNT]}
ostor-s3-admin list-targets: {variables: [OSTOR_MOUNT]}
ostor-s3-admin list-user-accounts: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-account-info: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-bucket-info: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-limits: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-policy: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-quotas: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-usage: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-user-info: {variables: [OSTOR_MOUNT]}
ostor-s3-admin query-users: {variables: [OSTOR_MOUNT]}
ostor-s3-admin replicate-bucket: {variables: [OSTOR_MOUNT]}
ostor-s3-admin retry-failed-copies:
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
    pending: {value: none}
    prefix: {value: required}
    profile: {value: required}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    volume: {short: V, value: required}
  usage: -b BUCKET [--prefix TEXT] [--pending] [--after POSITION] [-V ID] [flags]
  variables: [OSTOR_MOUNT]
ostor-s3-admin revoke-access-key: {variables: [OSTOR_MOUNT]}
ostor-s3-admin rm-limits: {variables: [OSTOR_MOUNT]}
ostor-s3-admin rm-policy: {variables: [OSTOR_MOUNT]}
ostor-s3-admin rm-quotas: {variables: [OSTOR_MOUNT]}
ostor-s3-admin rm-target: {variables: [OSTOR_MOUNT]}
ostor-s3-admin rm-trusts: {variables: [OSTOR_MOUNT]}
ostor-s3-admin set-limits: {variables: [OSTOR_MOUNT]}
ostor-s3-admin set-policy: {variables: [OSTOR_MOUNT]}
ostor-s3-admin set-quotas: {variables: [OSTOR_MOUNT]}
ostor-s3-admin set-replication-target: {variables: [OSTOR_MOUNT]}
ostor-s3-admin test-target: {variables: [OSTOR_MOUNT]}
