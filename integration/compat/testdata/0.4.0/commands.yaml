# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
ostor apply:
  exit-codes: ["0", "1", "2"]
  flags:
    config: {value: required}
    create-first-user: {value: none}
    dry-run: {value: none}
    endpoint-url: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    mount: {value: required}
    profile: {value: required}
    volume: {short: V, value: required}
    wait: {value: required}
    watch: {value: none}
  usage: '[DIR] FILE [flags]'
ostor backup:
  exit-codes: ["0", "1", "2"]
  flags:
    backup-profile: {value: required}
    config: {value: required}
    every: {value: required}
    help: {short: h, value: none}
    json: {value: none}
    keep: {value: required}
    key-file: {value: required}
    list: {value: none}
    mount: {value: required}
    new-place: {value: none}
    place-at: {value: required}
    rate: {value: required}
    running: {value: none}
    sample: {default: 100%, value: required}
    verify: {value: none}
  usage: '[DIR] REPOSITORY [flags]'
  variables: [OSTOR_BACKUP_PASSPHRASE, OSTOR_MOUNT]
ostor config:
  exit-codes: ["0", "1", "2"]
  flags: {config: {value: required}, help: {short: h, value: none}, json: {value: none}}
  usage: '[flags]'
ostor init: {flags: {mount: {value: required}}}
ostor migrate:
  flags: {into: {value: required}}
  variables:
    - AWS_ACCESS_KEY_ID
    - AWS_ENDPOINT_URL
    - AWS_SECRET_ACCESS_KEY
    - MINIO_KMS_SECRET_KEY
    - MINIO_ROOT_PASSWORD
    - MINIO_ROOT_USER
    - SOURCE_ACCESS_KEY_ID
    - SOURCE_SECRET_ACCESS_KEY
ostor restore:
  exit-codes: ["0", "1", "2"]
  flags:
    at: {value: required}
    backup-profile: {value: required}
    config: {value: required}
    dry-run: {value: none}
    help: {short: h, value: none}
    json: {value: none}
    keep-newer: {value: none}
    key-file: {value: required}
    mount: {value: required}
    new: {value: none}
    ns: {value: required}
    os: {value: required}
    place-at: {value: required}
    skip-damaged: {value: none}
  usage: REPOSITORY [DIR] [flags]
  variables: [OSTOR_MOUNT]
ostor serve:
  flags:
    backup-dir: {value: required}
    backup-every: {value: required}
    backup-keep: {value: required}
    backup-key-file: {value: required}
    backup-profile: {value: required}
    backup-rate: {value: required}
    hold-for: {default: 50s, value: required}
    mount: {value: required}
ostor server:
  flags: {import-move: {value: none}, import-skip: {value: none}, mount: {value: required}}
  variables: [MINIO_ADDRESS, MINIO_CONSOLE_ADDRESS, MINIO_KMS_SECRET_KEY, MINIO_ROOT_USER]
ostor status:
  exit-codes: ["0", "1", "2", "3", "4"]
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
ostor-agentd:
  flags:
    backup-dir: {value: required}
    backup-every: {value: required}
    backup-keep: {value: required}
    backup-key-file: {value: required}
    backup-profile: {value: required}
    backup-rate: {value: required}
    hold-for: {default: 50s, value: required}
    mount: {value: required}
ostor-configure-nginx create: {flags: {hold-for: {default: 50s, value: required}}}
ostor-configure-nginx update: {flags: {hold-for: {default: 50s, value: required}}}
ostor-ctl accept-loss: {flags: {mount: {value: required}}}
ostor-ctl add-services: {flags: {mount: {value: required}}}
ostor-ctl agent-status: {flags: {mount: {value: required}}}
ostor-ctl audit: {flags: {mount: {value: required}}}
ostor-ctl backup:
  flags: {mount: {value: required}, new-place: {value: none}, place-at: {value: required}}
  usage: '[DIR] --all --contents --backup-dir REPOSITORY [flags]'
ostor-ctl balance-objects: {flags: {mount: {value: required}}}
ostor-ctl confirm-names: {flags: {mount: {value: required}}}
ostor-ctl fsck:
  flags:
    backup-dir: {value: required}
    backup-key-file: {value: required}
    backup-profile: {value: required}
    backup-rate: {value: required}
    mount: {value: required}
ostor-ctl get-settings: {flags: {mount: {value: required}}}
ostor-ctl inspect check: {flags: {mount: {value: required}}}
ostor-ctl inspect dump: {flags: {mount: {value: required}}}
ostor-ctl jobs: {flags: {mount: {value: required}}}
ostor-ctl new-cluster-key: {flags: {mount: {value: required}}}
ostor-ctl put-settings: {flags: {mount: {value: required}}}
ostor-ctl rebuild-config: {flags: {mount: {value: required}}, usage: '[DIR] [-r DIR] [-a ADDRESS] [flags]'}
ostor-ctl remove-service: {flags: {mount: {value: required}}}
ostor-ctl remove-vol: {flags: {mount: {value: required}}}
ostor-ctl restore:
  flags: {mount: {value: required}, place-at: {value: required}}
  usage: '[DIR] --all --backup-dir REPOSITORY [--at TIME] [flags]'
ostor-ctl rotate-cluster-key: {flags: {mount: {value: required}}}
ostor-ctl slots balance: {flags: {mount: {value: required}}}
ostor-ctl slots list: {flags: {mount: {value: required}}}
ostor-ctl slots move: {flags: {mount: {value: required}}}
ostor-ctl status: {flags: {mount: {value: required}}}
ostor-ctl top: {flags: {mount: {value: required}}}
ostor-ctl trash empty: {flags: {mount: {value: required}}}
ostor-ctl trash list: {flags: {mount: {value: required}}}
ostor-ctl trash read: {flags: {mount: {value: required}}}
ostor-ctl trash restore: {flags: {mount: {value: required}}}
ostor-ns: {flags: {mount: {value: required}}}
ostor-os:
  flags:
    backup-dir: {value: required}
    backup-key-file: {value: required}
    backup-profile: {value: required}
    backup-rate: {value: required}
    mount: {value: required}
ostor-s3gw: {flags: {hold-for: {default: 50s, value: required}, mount: {value: required}}}
ostor-s3-admin add-target:
  usage: '[DIR] -n NAME --url URL [--secret-file FILE] [--user ACCOUNT]... [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin add-trust:
  usage: '[DIR] {-e ADDRESS | -i ID} {--user USER | --issuer URL --audience NAME --claim NAME=VALUE...} [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin apply:
  usage: '[DIR] -f FILE [--dry-run] [--wait TIME] [--watch] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin change-bucket-owner: {usage: '[DIR] -b BUCKET -i ID [-V ID] [flags]', variables: (removed)}
ostor-s3-admin create-account: {usage: '[DIR] -n NAME {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin create-user: {usage: '[DIR] -e ADDRESS [-S | --owner ACCOUNT] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin delete-account: {usage: '[DIR] -n NAME {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin delete-bucket: {usage: '[DIR] -b BUCKET [-V ID] [flags]', variables: (removed)}
ostor-s3-admin delete-group: {usage: '[DIR] -g GROUP [-V ID] [flags]', variables: (removed)}
ostor-s3-admin delete-user: {usage: '[DIR] {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin disable-user: {usage: '[DIR] {-e ADDRESS | -i ID} [-n KEYSET] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin enable-user: {usage: '[DIR] {-e ADDRESS | -i ID} [-n KEYSET] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin explain:
  usage: '[DIR] --user USER --action ACTION --resource RESOURCE [--condition NAME=VALUE] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin gen-access-key:
  usage: '[DIR] {-e ADDRESS | -i ID} [-n KEYSET] [-k KEY] [--expires TIME] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin import-minio-users:
  usage: '[DIR] {-e ADDRESS | -i ID} -f FILE [--root NAME] [--update] [--dry-run] [-V ID] [flags]'
  variables: [MINIO_ROOT_PASSWORD]
ostor-s3-admin join-group: {usage: '[DIR] -g GROUP {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin leave-group: {usage: '[DIR] -g GROUP {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin list-all-buckets: {usage: '[DIR] [-i ID | -e ADDRESS] [-X] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin list-failed-copies:
  usage: '[DIR] -b BUCKET [--prefix TEXT] [--pending] [--after POSITION] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin list-groups: {usage: '[DIR] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin list-policies:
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
    warnings: {value: none}
  usage: '[DIR] [--warnings] [-V ID] [flags]'
ostor-s3-admin list-targets: {usage: '[DIR] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin list-user-accounts: {usage: '[DIR] {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin query-account-info: {usage: '[DIR] -n NAME {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin query-bucket-info: {usage: '[DIR] -b BUCKET [-V ID] [flags]', variables: (removed)}
ostor-s3-admin query-limits:
  usage: '[DIR] {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin query-policy:
  usage: '[DIR] {-e ADDRESS | -i ID | -g GROUP} [-n KEYSET] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin query-quotas:
  usage: '[DIR] {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin query-usage:
  usage: '[DIR] [-e ADDRESS | -i ID | -b BUCKET] [--from TIME] [--to TIME] [--csv] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin query-user-info: {usage: '[DIR] {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin query-users:
  usage: '[DIR] [-a] [-X] [-g GROUP | --owner ACCOUNT | -k KEY] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin replicate-bucket: {usage: '[DIR] -b BUCKET [--after KEY] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin retry-failed-copies:
  usage: '[DIR] -b BUCKET [--prefix TEXT] [--pending] [--after POSITION] [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin revoke-access-key: {usage: '[DIR] {-e ADDRESS | -i ID} -k KEY [-V ID] [flags]', variables: (removed)}
ostor-s3-admin rm-limits:
  usage: '[DIR] {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin rm-policy: {usage: '[DIR] {-e ADDRESS | -i ID} [-n KEYSET] [-V ID] [flags]', variables: (removed)}
ostor-s3-admin rm-quotas:
  usage: '[DIR] {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin rm-target: {usage: '[DIR] -n NAME [-V ID] [flags]', variables: (removed)}
ostor-s3-admin rm-trusts: {usage: '[DIR] {-e ADDRESS | -i ID} [-V ID] [flags]', variables: (removed)}
ostor-s3-admin set-limits:
  usage: '[DIR] {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} -t ops|bandwidth -L NAME=VALUE... [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin set-policy:
  usage: '[DIR] {-e ADDRESS | -i ID | -g GROUP} [-n KEYSET] -f FILE [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin set-quotas:
  usage: '[DIR] {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} {-s GB | --objects N} [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin set-replication-target:
  usage: '[DIR] -b BUCKET --to BUCKET --endpoint URL --access-key KEY --secret-file FILE [-V ID] [flags]'
  variables: (removed)
ostor-s3-admin test-target: {usage: '[DIR] -n NAME [-V ID] [flags]', variables: (removed)}
