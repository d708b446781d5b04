# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
cluster:
  ostor-ctl remove-service $ADDED -r $TMP/replica: [removed service ID]
  ostor-ctl status:
    - All is well.
    - ""
    - hosts N of N work
    - name servers N of N work
    - object servers N of N work
    - gateways N of N work
    - free space N UNIT of N UNIT (N %)
    - 'last backup none of the whole store: see ostor-ctl backup --help'
    - directory TMP/mount/ostor
    - version N (on this host)
contents:
  ostor-ctl backup --all --contents --backup-rate unlimited --backup-keep 30d --backup-dir $TMP/backups --backup-key-file key: ['backup of TIME in TMP/backups, with contents: N changes, N UNIT read, N UNIT written']
  ostor-ctl backup --list --backup-dir $TMP/backups --backup-key-file key: [TIME SIZE CONTENT, 'TIME N UNIT the whole store, with contents']
  ostor-ctl backup --verify --backup-dir $TMP/backups: []
  ostor-ctl backup --verify --sample 50% --backup-dir $TMP/backups --backup-key-file key:
    - 'N backup in TMP/backups, N UNIT read: nothing is missing, and a sample of N% of the contents is intact'
  ostor-ctl restore $TMP/new --all --ns 2 --skip-damaged --backup-dir $TMP/backups --backup-key-file key: ['TMP/new is the store as of TIME: N bucket, N object', 'start it: ostor serve TMP/new']
declared:
  ostor-s3-admin apply -f nothing.yaml: []
  ostor-s3-admin apply -f store.yaml:
    - 'admin@ostor.local:'
    - + bucket photos
    - + user web
    - 'read: photos'
    - + key web of web
    - N created, N changed, N deleted.
  'ostor-s3-admin apply -f store.yaml #2': [Nothing to change.]
  ostor-s3-admin apply -f store.yaml --dry-run:
    - 'admin@ostor.local:'
    - + bucket photos
    - + user web
    - 'read: photos'
    - + key web of web
    - 'Dry run: N to create, N to change, N to delete.'
management:
  ostor-ctl audit:
    - 'TIME done change-settings by tester@this-host ostor.local_replication.enabled: "N" -> "N"'
    - 'TIME done create-user owner@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "owner@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} system: - -> false trusts: - -> []'
    - 'TIME done create-user bob@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "bob@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} owner: - -> "ID" system: - -> false trusts: - -> []'
    - 'TIME done create-key ID by tester@this-host keys: [{"accessKey":"KEY","created":"TIME"}] -> [{"accessKey":"KEY","created":"TIME"},{"accessKey":"11612b9bb7c...'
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
  ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d:
    - 'backup of TIME in TMP/backups: N name servers, everything, N UNIT'
    - a backup has names and metadata, but not the contents of objects larger than N UNIT
  ostor-ctl jobs:
    - HOST SERVICE JOB STATE PROGRESS NEXT LAST ERROR
    - this-host - thread-tuning waiting - in N -
    - 'this-host ID garbage waiting objects: N in N -'
    - 'this-host ID guards waiting guards: N in N -'
    - 'this-host ID lifecycle waiting changes: N in N -'
    - 'this-host ID link-index idle links: N - -'
    - this-host ID partner-records-sync waiting - in N -
    - this-host ID partner-records-term waiting - in N -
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
    - this-host ID records-sync waiting - in N -
    - this-host ID records-term waiting - in N -
    - this-host ID slot-balance waiting - in N -
    - 'this-host ID slot-move idle entries: N - -'
    - this-host ID slot-sweep idle - - -
    - this-host ID usage-count idle - - -
    - 'this-host ID janitor waiting objects moved: N in N -'
    - 'this-host ID orphans waiting objects: N in N -'
    - 'this-host ID scrub waiting objects: N in N -'
    - 'this-host ID janitor waiting objects moved: N in N -'
    - 'this-host ID orphans waiting objects: N in N -'
    - 'this-host ID scrub waiting objects: N in N -'
    - this-host ID alarms waiting - in N -
    - 'this-host ID bucket-deletions waiting buckets: N in N -'
    - 'this-host ID bucket-logs idle log objects: N - -'
    - 'this-host ID events waiting changes: N in N -'
    - 'this-host ID inventory waiting objects: N in N -'
    - 'this-host ID replication waiting changes: N in N -'
    - this-host ID traffic waiting - in N -
    - 'this-host ID usage-history waiting buckets: N in N -'
  ostor-ctl restore --all --backup-dir $TMP/backups:
    - 'all name servers are as of TIME: N entries, N bytes'
    - each name has its bytes
    - 'The space of deleted and orphaned objects is not freed until you confirm the names:'
    - ostor-ctl confirm-names TMP/store
  ostor-ctl status:
    - 'DOWN: clients can''t use a part of their data, or can''t write.'
    - ""
    - name servers N of N work
    - object servers N of N work
    - free space N UNIT of N UNIT (N %)
    - 'last backup none of the whole store: see ostor-ctl backup --help'
    - directory TMP/store
    - version N (on this host)
    - ""
    - '* N name servers (ID, ID) away: requests for their objects get N'
    - 'no agent runs: systemctl start ostor-agentd on each host, or start ostor serve. If that runs on another host, ask there'
    - ""
    - '* N object servers (ID, ID) away: their objects can''t be read, and new ones go to others'
    - 'no agent runs: systemctl start ostor-agentd on each host, or start ostor serve. If that runs on another host, ask there'
  ostor-s3-admin import-minio-users -f iam.zip --dry-run -e owner@example.com:
    - 'Nothing was changed. An import would do this:'
    - ""
    - new changed unchanged failed
    - groups N N N N
    - users N N N N
    - service accounts N N N N
    - ""
    - 'Different from MinIO:'
    - 'group former: it is disabled, so it was left out, and its users are disabled here'
    - 'user Backup/Job=N: the export does not have the policy missing'
    - 'service account KEY: it expired on N'
    - 'user minioadmin: the export does not have this user. These service accounts were left out: KEY, KEY. If this is the root user of MinIO, name it with import-minio-users --root'
    - 'user uid=dillon,ou=people,dc=example,dc=com: the export does not have this user. These service accounts were left out: KEY, because users of LDAP cannot be imported'
    - 'policy consoleAdmin: it allows the administration of MinIO, for which ostor has system users'
    - 'policy diagnostics: it allows the administration of MinIO, for which ostor has system users'
    - 'policy old-project: no user or group has it, so it was left out'
    - 'policies of uid=dillon,ou=people,dc=example,dc=com: users of LDAP and OpenID Connect cannot be imported'
  ostor-s3-admin list-failed-copies -b bucket: [No failed copies]
  ostor-s3-admin retry-failed-copies -b bucket: [N of N versions are copied again]
repair:
  ostor-ctl backup $DIR --service $NS --output $TMP/names:
    - 'backup of the running name server ID, generation N: N entries, N bytes'
    - a backup has names and metadata, but not the contents of objects larger than N UNIT
  ostor-ctl backup $DIR --service $NS -o $TMP/names2:
    - 'backup of the running name server ID, generation N: N entries, N bytes'
    - a backup has names and metadata, but not the contents of objects larger than N UNIT
  ostor-ctl restore $DIR --service $NS --input $TMP/names:
    - 'name server ID is as of TIME: N entries, N bytes'
    - each name has its bytes
    - 'The space of deleted and orphaned objects is not freed until you confirm the names of this name server:'
    - ostor-ctl confirm-names TMP/store --service ID
  ostor-ctl restore $DIR --service $NS -i $TMP/names2:
    - 'name server ID is as of TIME: N entries, N bytes'
    - each name has its bytes
    - 'The space of deleted and orphaned objects is not freed until you confirm the names of this name server:'
    - ostor-ctl confirm-names TMP/store --service ID
users:
  ostor-ctl get-settings:
    - OS.max_count=N
    - OS.max_size=N
    - cfg.autosplit.enabled=N
    - cfg.autosplit.max_active=N
    - ostor.any_storage_class.enabled=N
    - ostor.balance.enabled=N
    - ostor.block_public_access.enabled=N
    - ostor.bucket_logs.seconds=N
    - ostor.default_cors.enabled=N
    - ostor.encryption.enabled=N
    - ostor.events.max_waiting=N
    - ostor.lifecycle.day_seconds=N
    - ostor.local_issuers.enabled=N
    - ostor.local_replication.enabled=N
    - ostor.self_service.enabled=N
    - ostor.self_service.max_policies=N
    - ostor.self_service.max_users=N
    - ostor.sigv2.enabled=N
    - ostor.unsigned_management.enabled=N
    - ostor.usage.days=N
    - ostor.usage.enabled=N
  ostor-ctl get-settings $DIR:
    - OS.max_count=N
    - OS.max_size=N
    - cfg.autosplit.enabled=N
    - cfg.autosplit.max_active=N
    - ostor.any_storage_class.enabled=N
    - ostor.balance.enabled=N
    - ostor.block_public_access.enabled=N
    - ostor.bucket_logs.seconds=N
    - ostor.default_cors.enabled=N
    - ostor.encryption.enabled=N
    - ostor.events.max_waiting=N
    - ostor.lifecycle.day_seconds=N
    - ostor.local_issuers.enabled=N
    - ostor.local_replication.enabled=N
    - ostor.self_service.enabled=N
    - ostor.self_service.max_policies=N
    - ostor.self_service.max_users=N
    - ostor.sigv2.enabled=N
    - ostor.unsigned_management.enabled=N
    - ostor.usage.days=N
    - ostor.usage.enabled=N
  ostor-ctl put-settings $DIR ostor.default_cors.enabled=0:
    - OS.max_count=N
    - OS.max_size=N
    - cfg.autosplit.enabled=N
    - cfg.autosplit.max_active=N
    - ostor.any_storage_class.enabled=N
    - ostor.balance.enabled=N
    - ostor.block_public_access.enabled=N
    - ostor.bucket_logs.seconds=N
    - ostor.default_cors.enabled=N
    - ostor.encryption.enabled=N
    - ostor.events.max_waiting=N
    - ostor.lifecycle.day_seconds=N
    - ostor.local_issuers.enabled=N
    - ostor.local_replication.enabled=N
    - ostor.self_service.enabled=N
    - ostor.self_service.max_policies=N
    - ostor.self_service.max_users=N
    - ostor.sigv2.enabled=N
    - ostor.unsigned_management.enabled=N
    - ostor.usage.days=N
    - ostor.usage.enabled=N
