# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
cluster:
  ostor-ctl create -n 127.0.0.1 -r $TMP/replica: [created the configuration in TMP/replica; start ostor cfgd TMP/replica now]
  ostor-ctl join -n 127.0.0.1 -a 127.0.0.2 -r $TMP/second --local-dir $TMP/local2: [the configuration has N replicas; start ostor cfgd TMP/second now]
  ostor-ctl rebuild-config -r $TMP/replica:
    - the configuration has one replica now; start ostor cfgd TMP/replica now, and add others with ostor-ctl join
  ostor-ctl status:
    - All is well.
    - ""
    - hosts N of N work
    - name servers N of N work
    - object servers N of N work
    - gateways N of N work
    - free space N UNIT of N UNIT (N %)
    - 'last backup none of the whole store: see ostor backup --help'
    - directory TMP/mount/ostor
    - version N (on this host)
everyday:
  ostor apply $DIR store.yaml: ['admin@ostor.local:', + bucket photos, 'N created, N changed, N deleted.']
  ostor backup $DIR backup --key-file key --rate unlimited --keep 30d: ['backup of TIME in TMP/backup, with contents: N changes, N UNIT read, N UNIT written']
  ostor backup --list backup --key-file key: [TIME SIZE CONTENT, 'TIME N UNIT the whole store, with contents']
  ostor restore $DIR backup: []
  ostor restore backup new --key-file key: ['new is the store as of TIME: N bucket, N object', 'start it: ostor serve new']
  ostor status --mount $DIR:
    - All is well.
    - ""
    - name servers N of N work
    - object servers N of N work
    - 'N services without an agent: if one ends, nothing starts it again'
    - free space N UNIT of N UNIT (N %)
    - last backup N ago (TIME)
    - directory TMP/store
    - version N (on this host)
management:
  ostor migrate $ENDPOINT --dry-run --bucket bucket:
    - 'bucket: replication: its targets need keys: see ostor admin set-replication-target'
    - the source has N buckets, N keys, N versions, N UNIT; N things need attention
  ostor-ctl audit:
    - 'TIME done change-settings by tester@this-host ostor.local_replication.enabled: "N" -> "N"'
    - 'TIME done create-user owner@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "owner@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} system: - -> false trusts: - -> []'
    - 'TIME done create-user bob@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "bob@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} owner: - -> "ID" system: - -> false trusts: - -> []'
    - 'TIME done create-key ID by tester@this-host keys: [{"accessKey":"KEY","created":"TIME"}] -> [{"accessKey":"KEY","created":"TIME"},{"accessKey":"72b93570459...'
    - 'TIME done create-account ID by tester@this-host accounts: [] -> [{"name":"shop","keys":[{"accessKey":"KEY","created":"TIME"}]}]'
    - 'TIME done put-group readers by tester@this-host name: - -> "readers" policy: - -> {"Version":"N","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}'
    - 'TIME done change-user ID by tester@this-host groups: [] -> ["readers"]'
    - 'TIME done change-user ID by tester@this-host policy: - -> {"Version":"N","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}'
    - 'TIME done change-user ID by tester@this-host trusts: [] -> [{"user":"ID"}]'
    - 'TIME done change-user ID by tester@this-host trusts: [{"user":"ID"}] -> []'
    - 'TIME done change-user ID by tester@this-host policy: {"Version":"N","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]} -> -'
    - 'TIME done change-user ID by tester@this-host groups: ["readers"] -> []'
    - 'TIME done delete-group readers by tester@this-host name: "readers" -> - policy: {"Version":"N","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]} -> -'
    - 'TIME done delete-account ID by tester@this-host accounts: [{"name":"shop","keys":[{"accessKey":"KEY","created":"TIME"}]}] -> []'
    - 'TIME done change-user ID by tester@this-host limits: {} -> {"quotaBytes":N,"quotaObjects":N}'
    - 'TIME done change-user ID by tester@this-host limits: {"quotaBytes":N,"quotaObjects":N} -> {}'
    - 'TIME done change-bucket bucket by tester@this-host limits: {} -> {"get":N}'
    - 'TIME done change-bucket bucket by tester@this-host limits: {"get":N} -> {"get":N,"bytesOut":N}'
    - 'TIME done change-bucket bucket by tester@this-host limits: {"get":N,"bytesOut":N} -> {}'
    - 'TIME done put-target hook by tester@this-host arn: - -> "arn:aws:sns:::hook" hasSecret: - -> false name: - -> "hook" url: - -> "http://ADDRESS"'
    - 'TIME done delete-target hook by tester@this-host arn: "arn:aws:sns:::hook" -> - hasSecret: false -> - name: "hook" -> - url: "http://ADDRESS" -> -'
    - 'TIME done change-bucket given by tester@this-host owner: "ID" -> "ID"'
    - 'TIME done delete-bucket deleted by tester@this-host created: "TIME" -> - id: "ID" -> - limits: {} -> - name: "deleted" -> - objectLock: false -> - owner: "ID" -> - versioning: "none" -> -'
    - TIME done set-replication-target bucket by tester@this-host
    - 'TIME done replicate-bucket bucket by tester@this-host objects: N -> N'
    - TIME done rotate-cluster-key by tester@this-host
  ostor-ctl backup --all --backup-dir $TMP/backups:
    - 'backup of TIME in TMP/backups: N name servers, changes, N UNIT'
    - a backup has names and metadata, but not the contents of objects larger than N UNIT
    - 'it is not encrypted, and has the cluster key: protect the directory'
  ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d:
    - 'backup of TIME in TMP/backups: N name servers, everything, N UNIT'
    - a backup has names and metadata, but not the contents of objects larger than N UNIT
    - 'it is not encrypted, and has the cluster key: protect the directory'
  ostor-ctl backup --list --backup-dir $TMP/backups:
    - TIME SIZE CONTENT
    - TIME N UNIT N name servers, everything (only names, no contents)
    - TIME N UNIT N name servers, changes (only names, no contents)
  ostor-ctl jobs:
    - HOST SERVICE JOB STATE PROGRESS NEXT LAST ERROR
    - this-host - memory-trim waiting - in N -
    - this-host - mount-watch waiting - in N -
    - this-host - thread-tuning waiting - in N -
    - 'this-host ID garbage waiting objects: N in N -'
    - 'this-host ID guards waiting guards: N in N -'
    - 'this-host ID lifecycle waiting changes: N in N -'
    - 'this-host ID link-index idle links: N - -'
    - this-host ID partner-records-sync waiting - in N -
    - this-host ID partner-records-term waiting - in N -
    - this-host ID receipts waiting - in N -
    - this-host ID records-sync waiting - in N -
    - this-host ID records-term waiting - in N -
    - this-host ID slot-balance waiting - in N -
    - 'this-host ID slot-move idle entries: N - -'
    - this-host ID slot-sweep idle - - -
    - this-host ID usage-count idle - - -
    - 'this-host ID garbage waiting objects: N in N -'
    - 'this-host ID guards waiting guards: N in N -'
    - 'this-host ID lifecycle waiting changes: N in N -'
    - 'this-host ID link-index idle links: N - -'
    - this-host ID partner-records-sync waiting - in N -
    - this-host ID partner-records-term waiting - in N -
    - this-host ID receipts waiting - in N -
    - this-host ID records-sync waiting - in N -
    - this-host ID records-term waiting - in N -
    - this-host ID slot-balance waiting - in N -
    - 'this-host ID slot-move idle entries: N - -'
    - this-host ID slot-sweep idle - - -
    - this-host ID usage-count idle - - -
    - 'this-host ID janitor waiting objects moved: N in N -'
    - 'this-host ID orphans waiting objects: N in N -'
    - 'this-host ID repair waiting objects repaired: N in N -'
    - 'this-host ID scrub waiting objects: N in N -'
    - 'this-host ID janitor waiting objects moved: N in N -'
    - 'this-host ID orphans waiting objects: N in N -'
    - 'this-host ID repair waiting objects repaired: N in N -'
    - 'this-host ID scrub waiting objects: N in N -'
    - this-host ID alarms waiting - in N -
    - 'this-host ID bucket-deletions waiting buckets: N in N -'
    - 'this-host ID bucket-logs idle log objects: N - -'
    - 'this-host ID events waiting changes: N in N -'
    - 'this-host ID inventory waiting objects: N in N -'
    - 'this-host ID replication waiting changes: N in N -'
    - this-host ID traffic waiting - in N -
    - 'this-host ID usage-history waiting buckets: N in N -'
  ostor-ctl status:
    - 'DOWN: clients can''t use a part of their data, or can''t write.'
    - ""
    - name servers N of N work
    - object servers N of N work
    - free space N UNIT of N UNIT (N %)
    - 'last backup none of the whole store: see ostor backup --help'
    - directory TMP/store
    - version N (on this host)
    - ""
    - '* N name servers (ID, ID) away: requests for their objects wait or fail'
    - 'no agent runs: systemctl start ostor-agentd on each host, or start ostor serve TMP/store (if that runs on another host, ask there)'
    - ""
    - '* N object servers (ID, ID) away: their objects can''t be read, and new ones go to others'
    - 'no agent runs: systemctl start ostor-agentd on each host, or start ostor serve TMP/store (if that runs on another host, ask there)'
  ostor-s3-admin list-policies:
    - 'group - readers: {"Version":"N","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}'
    - 'user ID bob@example.com: {"Version":"N","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}'
  ostor-s3-admin list-policies --warnings: []
users:
  ostor config:
    - SETTING VALUE SOURCE
    - access-log default
    - audit-token default
    - audit-webhook default
    - backup-contents false default
    - backup-dir default
    - backup-every N default
    - backup-keep default
    - backup-key-file default
    - backup-passphrase default
    - backup-profile default
    - backup-rate default
    - cache 32MiB default
    - cluster-key default
    - console default
    - default-buckets default
    - default-cors true default
    - domain default
    - dry-run false default
    - garbage-delay N default
    - gateway default
    - hold-for N default
    - https-cert default
    - https-key default
    - import-move false default
    - import-skip false default
    - kms default
    - kms-token default
    - listen ADDRESS default
    - local-dir TMP/local OSTOR_LOCAL_DIR
    - log info default
    - log-json false default
    - log-size 16MiB OSTOR_LOG_SIZE
    - memory N default
    - memtable 1MiB OSTOR_MEMTABLE
    - metrics default
    - metrics-token default
    - new false default
    - ns N default
    - oidc-ca default
    - oidc-issuer default
    - oidc-token default
    - oidc-url default
    - old-metric-names true default
    - os N default
    - over N default
    - profile safe OSTOR_PROFILE
    - proxy-header X-Forwarded-For default
    - public-url default
    - region default
    - root-password default
    - root-password-file default
    - root-user default
    - root-user-file default
    - rpc unix default
    - run-dir TMP/run OSTOR_RUN_DIR
    - scrub-rate 8MiB default
    - scrub-reads N default
    - service default
    - sign-on default
    - sigv2 true default
    - takeover false default
    - tls-ca default
    - tls-cert default
    - tls-key default
    - traces default
    - trash-for 7d default
    - trusted-proxy default
    - volume default
    - website-domain default
  ostor-s3-admin query-users:
    - ID KEY *** admin@ostor.local
    - ID KEY *** user@example.com
    - KEY ***
    - ID KEY *** system@example.com
  ostor-s3-admin query-users -a:
    - ID KEY LONG admin@ostor.local
    - ID KEY LONG user@example.com
    - KEY LONG
    - ID KEY LONG system@example.com
