# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
ostor account:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}}
  usage: '[command]'
  variables: [AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, OSTOR_MOUNT]
ostor account create:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    quota: {value: required}
    system: {value: none}
    volume: {short: V, value: required}
  usage: '[DIR] ADDRESS [flags]'
ostor account delete:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor account disable:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor account enable:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor account limits:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    default: {value: none}
    delete: {value: required}
    download: {value: required}
    endpoint-url: {value: required}
    get: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    list: {value: required}
    mount: {value: required}
    put: {value: required}
    requests: {value: required}
    reset: {value: none}
    upload: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor account list:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    sort: {default: size, value: required}
    volume: {short: V, value: required}
  usage: '[DIR] [flags]'
ostor account quota:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    default: {value: none}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    objects: {value: required}
    reset: {value: none}
    size: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor account show:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    secrets: {value: none}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor account usage:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    csv: {value: none}
    endpoint-url: {value: required}
    from: {default: 30d, value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    to: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] ACCOUNT [flags]'
ostor apply: {flags: {aws-profile: {value: required}}}
ostor backup:
  flags:
    forget: {value: none}
    new-place: (removed)
    new-repository: {value: none}
    place-at: (removed)
    repository-at: {value: required}
ostor bucket:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}}
  usage: '[command]'
  variables: [AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, OSTOR_MOUNT]
ostor bucket create:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {value: required}
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    quota: {value: required}
    versioning: {value: none}
    volume: {short: V, value: required}
  usage: '[DIR] BUCKET [flags]'
ostor bucket delete:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    force: {value: none}
    help: {short: h, value: none}
    json: {value: none}
    locked: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] BUCKET [flags]'
ostor bucket limits:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    default: {value: none}
    delete: {value: required}
    download: {value: required}
    endpoint-url: {value: required}
    get: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    list: {value: required}
    mount: {value: required}
    put: {value: required}
    requests: {value: required}
    reset: {value: none}
    upload: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] BUCKET [flags]'
ostor bucket list:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {value: required}
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    sort: {default: size, value: required}
    volume: {short: V, value: required}
  usage: '[DIR] [flags]'
ostor bucket quota:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    default: {value: none}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    objects: {value: required}
    reset: {value: none}
    size: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] BUCKET [flags]'
ostor bucket show:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] BUCKET [flags]'
ostor bucket usage:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    csv: {value: none}
    endpoint-url: {value: required}
    from: {default: 30d, value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    to: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] BUCKET [flags]'
ostor cluster: {exit-codes: ["0", "1", "2"], flags: {help: {short: h, value: none}}, usage: '[command]'}
ostor cluster create:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {value: required}
    console: {value: required}
    dry-run: {value: none}
    help: {short: h, value: none}
    hostname: {value: required}
    json: {value: none}
    listen: {value: required}
    mount: {value: required}
    new: {value: none}
    ns: {default: "3", value: required}
    os: {default: "6", value: required}
    takeover: {value: none}
    vstorage-attr: {value: required}
  usage: DIR [flags]
ostor cluster hosts:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    mount: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
  usage: '[DIR] [flags]'
ostor cluster join:
  exit-codes: ["0", "1", "2"]
  flags:
    address: {value: required}
    console: {value: required}
    dry-run: {value: none}
    help: {short: h, value: none}
    hostname: {value: required}
    json: {value: none}
    listen: {value: required}
    mount: {value: required}
  usage: DIR [flags]
ostor cluster leave:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    dry-run: {value: none}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    lost: {value: none}
    mount: {value: required}
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor cluster remove:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    dry-run: {value: none}
    help: {short: h, value: none}
    json: {value: none}
    local-dir: {value: required}
    mount: {value: required}
  usage: '[DIR] HOST [flags]'
  variables: [OSTOR_MOUNT]
ostor config:
  flags:
    for: {value: required}
    lease-profile: {default: default, value: required}
    mount: {value: required}
  usage: '[DIR] [flags]'
ostor init: {flags: {lease-profile: {default: default, value: required}}}
ostor key:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}}
  usage: '[command]'
  variables: [AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, OSTOR_MOUNT]
ostor key create:
  exit-codes: ["0", "1", "2"]
  flags:
    access-key: {value: required}
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    expires: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    key-set: {value: required}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] HOLDER [flags]'
ostor key delete:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] KEY [flags]'
ostor key list:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {value: required}
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    secrets: {value: none}
    user: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] [flags]'
ostor key show:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    secrets: {value: none}
    volume: {short: V, value: required}
  usage: '[DIR] KEY [flags]'
ostor migrate:
  flags: {aws-profile: {value: required}}
  variables:
    - AWS_ACCESS_KEY_ID
    - AWS_CA_BUNDLE
    - AWS_ENDPOINT_URL
    - AWS_SECRET_ACCESS_KEY
    - MINIO_KMS_SECRET_KEY
    - MINIO_ROOT_PASSWORD
    - MINIO_ROOT_USER
    - SOURCE_ACCESS_KEY_ID
    - SOURCE_SECRET_ACCESS_KEY
ostor restore: {flags: {place-at: (removed), repository-at: {value: required}}}
ostor serve: {flags: {lease-profile: {default: default, value: required}}}
ostor server:
  flags: {lease-profile: {default: default, value: required}}
  variables:
    - MINIO_ADDRESS
    - MINIO_CONSOLE_ADDRESS
    - MINIO_KMS_MASTER_KEY
    - MINIO_KMS_SECRET_KEY
    - MINIO_ROOT_USER
ostor status: {variables: [OSTOR_MOUNT]}
ostor trace:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    bucket: {short: b, value: required}
    config: {value: required}
    endpoint-url: {value: required}
    failed: {value: none}
    follow: {short: f, value: none}
    help: {short: h, value: none}
    id: {value: required}
    json: {value: none}
    limit: {default: "1000", value: required}
    mount: {value: required}
    operation: {value: required}
    prefix: {value: required}
    profile: {value: required}
    since: {value: required}
    slow: {value: none}
    slower-than: {value: required}
    status: {value: required}
    user: {short: u, value: required}
    verbose: {short: v, value: none}
    volume: {short: V, value: required}
  usage: '[DIR] [flags]'
  variables: [OSTOR_MOUNT]
ostor user:
  exit-codes: ["0", "1", "2"]
  flags: {help: {short: h, value: none}}
  usage: '[command]'
  variables: [AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, OSTOR_MOUNT]
ostor user create:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {value: required}
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    read: {value: required}
    read-write: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] NAME [flags]'
ostor user delete:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] USER [flags]'
ostor user disable:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] USER [flags]'
ostor user enable:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] USER [flags]'
ostor user explain:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    condition: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] USER ACTION RESOURCE [flags]'
ostor user list:
  exit-codes: ["0", "1", "2"]
  flags:
    account: {value: required}
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    volume: {short: V, value: required}
  usage: '[DIR] [flags]'
ostor user show:
  exit-codes: ["0", "1", "2"]
  flags:
    aws-profile: {value: required}
    config: {value: required}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    secrets: {value: none}
    volume: {short: V, value: required}
  usage: '[DIR] USER [flags]'
ostor-agentd:
  flags: {lease-profile: {default: default, value: required}, shutdown-delay: {value: required}}
ostor-ctl accept-loss: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl add-services: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl agent-status:
  flags:
    config: {value: required}
    local-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
    wide: {value: none}
ostor-ctl audit:
  flags:
    cluster-key: {value: required}
    config: {value: required}
    names: {value: none}
    run-dir: {value: required}
    tls-ca: {value: required}
    tls-cert: {value: required}
    tls-key: {value: required}
ostor-ctl backup:
  flags:
    forget: {value: none}
    lease-profile: {default: default, value: required}
    new-place: (removed)
    new-repository: {value: none}
    place-at: (removed)
    repository-at: {value: required}
ostor-ctl balance-objects: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl confirm-names: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl fsck:
  flags:
    lease-profile: {default: default, value: required}
    restart: {value: none}
    running: {value: none}
    share: {default: "10", value: required}
ostor-ctl jobs: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl new-cluster-key: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl remove-host: {usage: 'HOST [DIR] [flags]', variables: [OSTOR_MOUNT]}
ostor-ctl remove-service: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl remove-vol: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl restore:
  flags:
    lease-profile: {default: default, value: required}
    place-at: (removed)
    repository-at: {value: required}
ostor-ctl slots balance: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl slots list: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl slots move: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl status: {variables: [OSTOR_MOUNT]}
ostor-ctl top: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl trash empty: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl trash list: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl trash read: {flags: {lease-profile: {default: default, value: required}}}
ostor-ctl trash restore: {flags: {lease-profile: {default: default, value: required}}}
ostor-ns: {flags: {lease-profile: {default: default, value: required}}}
ostor-os: {flags: {lease-profile: {default: default, value: required}}}
ostor-s3gw:
  flags: {lease-profile: {default: default, value: required}, shutdown-delay: {value: required}}
ostor-s3-admin add-target: {flags: {aws-profile: {value: required}}}
ostor-s3-admin add-trust: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin apply: {flags: {aws-profile: {value: required}}}
ostor-s3-admin change-bucket-owner: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin create-account: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin create-user: {flags: {aws-profile: {value: required}}}
ostor-s3-admin delete-account: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin delete-bucket: {flags: {aws-profile: {value: required}}}
ostor-s3-admin delete-group: {flags: {aws-profile: {value: required}}}
ostor-s3-admin delete-user: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin disable-user: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin enable-user: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin explain: {flags: {aws-profile: {value: required}}}
ostor-s3-admin gen-access-key: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin import-minio-users: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin join-group: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin leave-group: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin list-all-buckets: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin list-failed-copies: {flags: {aws-profile: {value: required}}}
ostor-s3-admin list-groups: {flags: {aws-profile: {value: required}}}
ostor-s3-admin list-policies: {flags: {aws-profile: {value: required}}}
ostor-s3-admin list-targets: {flags: {aws-profile: {value: required}}}
ostor-s3-admin list-user-accounts: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-account-info: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-bucket-info: {flags: {aws-profile: {value: required}}}
ostor-s3-admin query-limits: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-policy: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-quotas: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-usage: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-user-info: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin query-users: {flags: {aws-profile: {value: required}}}
ostor-s3-admin replicate-bucket: {flags: {aws-profile: {value: required}}}
ostor-s3-admin retry-failed-copies: {flags: {aws-profile: {value: required}}}
ostor-s3-admin revoke-access-key: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin rm-limits: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin rm-policy: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin rm-quotas: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin rm-target: {flags: {aws-profile: {value: required}}}
ostor-s3-admin rm-trusts: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin set-limits: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin set-policy: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin set-quotas: {flags: {aws-profile: {value: required}, who: {value: required}}}
ostor-s3-admin set-replication-target: {flags: {aws-profile: {value: required}}}
ostor-s3-admin test-target: {flags: {aws-profile: {value: required}}}
