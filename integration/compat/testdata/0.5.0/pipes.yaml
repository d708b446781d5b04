# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
cluster:
  ostor-ctl status:
    - All is well.
    - ""
    - hosts N of N work
    - name servers N of N work
    - object servers N of N work
    - gateways N of N work
    - free space N UNIT of N UNIT (N %)
    - used space N UNIT
    - current objects N UNIT
    - old versions N UNIT
    - unfinished uploads N UNIT
    - trash N UNIT
    - waiting to be freed N UNIT
    - overhead N UNIT names, logs, reserves and padding
    - 'last backup none of the whole store: see ostor backup --help'
    - directory TMP/mount/ostor
    - version N (on this host)
everyday:
  ostor status --mount $DIR:
    - All is well.
    - ""
    - name servers N of N work
    - object servers N of N work
    - if ostor ends, no other host takes over
    - free space N UNIT of N UNIT (N %)
    - used space N UNIT
    - current objects N UNIT
    - old versions N UNIT
    - unfinished uploads N UNIT
    - trash N UNIT
    - waiting to be freed N UNIT
    - overhead N UNIT names, logs, reserves and padding
    - last backup N ago (TIME)
    - 'last verified never: see ostor backup --verify'
    - directory TMP/store
    - version N (on this host)
hosts:
  ostor cluster create $DIR --address 127.0.0.1 --dry-run:
    - store TMP/mount/ostor (on FILESYSTEM)
    - address N on lo (--address)
    - S3 ADDRESS (--listen)
    - console ADDRESS (--console)
    - servers N name servers and N object servers (--ns, --os)
    - ""
    - '[N/N] create the configuration'
    - '[N/N] start ostor-cfgd'
    - '[N/N] create the store'
    - '[N/N] add this host as this-host'
    - '[N/N] add an S3 gateway'
    - '[N/N] write /etc/ostor/cluster-defaults.yaml'
    - '[N/N] start ostor-agentd, and wait for S3'
    - '[N/N] find or create the operator''s account'
    - ""
    - All checks have passed. This was a dry run, so nothing has changed.
  ostor cluster hosts $DIR: [HOST ADDRESS STATE SERVERS GATEWAYS REPLICA VERSION, one N stopped N N yes unknown]
  ostor cluster join $DIR --address 127.0.0.1 --dry-run:
    - store TMP/mount/ostor (on FILESYSTEM)
    - address N (as before)
    - S3 ADDRESS (--listen)
    - console ADDRESS (--console)
    - ""
    - '[N/N] add a replica of the configuration'
    - '[N/N] start ostor-cfgd'
    - '[N/N] add an S3 gateway'
    - '[N/N] write /etc/ostor/cluster-defaults.yaml'
    - '[N/N] start ostor-agentd, and wait for S3'
    - ""
    - All checks have passed. This was a dry run, so nothing has changed.
  ostor cluster leave --lost --dry-run:
    - '[N/N] stop the agent'
    - '[N/N] delete this host''s identity in the cluster'
    - ""
    - All checks have passed. This was a dry run, so nothing has changed.
    - 'If the cluster still exists, run this on one of its hosts: ostor cluster remove ID'
  ostor cluster remove $DIR one --local-dir $TMP/local2 --dry-run:
    - '[N/N] remove its replica from the configuration'
    - '[N/N] remove one and its gateways from the configuration'
    - ""
    - All checks have passed. This was a dry run, so nothing has changed.
  ostor-cfgd $TMP/replica: [ready N]
management:
  ostor-ctl audit:
    - 'TIME done change-settings by tester@this-host ostor.local_replication.enabled: "N" -> "N"'
    - 'TIME done create-user owner@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "owner@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} system: - -> false trusts: - -> []'
    - 'TIME done create-user bob@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "bob@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} owner: - -> "ID" system: - -> false trusts: - -> []'
    - 'TIME done create-key ID by tester@this-host keys: [{"accessKey":"KEY","created":"TIME"}] -> [{"accessKey":"KEY","created":"TIME"},{"accessKey":"55952c0f509...'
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
  ostor-ctl status:
    - 'DOWN: clients can''t use a part of their data, or can''t write.'
    - ""
    - name servers N of N work
    - object servers N of N work
    - free space N UNIT of N UNIT (N %)
    - used space unknown
    - (name server ID does not answer)
    - (object server ID does not answer)
    - last backup only name backups, which cannot restore the store
    - directory TMP/store
    - version N (on this host)
    - ""
    - '* N name servers (ID, ID) are unavailable: requests for some or all objects wait or fail'
    - nothing serves this store. Run ostor serve TMP/store, or start the agents if it is a cluster. If the server already runs on another host, ask for the status there
    - ""
    - '* N object servers (ID, ID) are unavailable: the objects stored there can''t be read, and uploads need another object server'
    - nothing serves this store. Run ostor serve TMP/store, or start the agents if it is a cluster. If the server already runs on another host, ask for the status there
    - ""
    - '* the only backups are the name backups in TMP/backups, which cannot restore the store'
    - run ostor backup TMP/store TMP/backups --local-dir TMP/local. If you copy the store in another way, run touch TMP/store/control/backups/copied-elsewhere
  ostor-ctl top --interval 1s:
    - N requests/s, N errors/s, in N/s, out N/s, N % of the requests take up to -
    - ""
    - TYPE SERVICE HOST *REQ/S IN/S OUT/S LATENCY ERRORS/S CPU
    - NS ID this-host N N N - N -
    - OS ID this-host N N N - N -
    - S3GW ID this-host N N N - N -
    - ""
    - HOST *REQ/S IN/S OUT/S LATENCY ERRORS/S CPU
    - this-host N N N - N N %
    - ""
    - BUCKET *REQ/S IN/S OUT/S
    - _other N N N
    - bucket N N N
    - copy N N N
    - deleted N N N
    - given N N N
    - ""
    - USER *REQ/S IN/S OUT/S ACCOUNT
    - ID N N N admin@ostor.local
    - ""
    - SENT BY *REQ/S IN/S OUT/S
    - admin@ostor.local N N N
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
    - 'user gus: it is imported as disabled: its group former is disabled in MinIO. To let it in, run: ostor admin enable-user -e gus'
  ostor-s3-admin list-all-buckets:
    - Total N buckets
    - bucket ID TIME enabled N admin@ostor.local
    - copy ID TIME enabled N admin@ostor.local
    - deleted ID TIME none N admin@ostor.local
    - given ID TIME none N owner@example.com
nouns:
  ostor account create a@example.com --quota 1GB: [account a@example.com, access key KEY, secret key LONG]
  ostor account delete a@example.com: [The account a@example.com is deleted.]
  ostor account disable a@example.com: [The account a@example.com is disabled.]
  ostor account enable a@example.com: [The account a@example.com is enabled.]
  ostor account limits a@example.com --get 100:
    - get N/s
    - put no limit
    - list no limit
    - delete no limit
    - requests no limit
    - download no limit
    - upload no limit
  ostor account list:
    - ACCOUNT SIZE QUOTA OBJECTS BUCKETS STATE
    - a@example.com N UNIT N UNIT N N enabled
    - admin@ostor.local N UNIT none N N enabled, system
  ostor account quota a@example.com --objects 7: [size N UNIT, objects N]
  ostor account show a@example.com:
    - account a@example.com
    - id ID
    - state enabled
    - created TIME UTC
    - stores N UNIT in N objects
    - buckets N
    - users N
    - quota size N UNIT, objects N
    - limits get N/s
    - access key KEY active
  ostor account usage a@example.com: []
  ostor bucket create photos --account a@example.com:
    - bucket photos
    - account a@example.com
    - created TIME UTC
    - stores N UNIT in N objects
    - versioning none
    - quota none
    - limits none
    - ACL FULL_CONTROL for a@example.com
  ostor bucket delete photos: [The bucket photos is deleted.]
  ostor bucket limits photos --upload 5MB:
    - get no limit
    - put no limit
    - list no limit
    - delete no limit
    - requests no limit
    - download no limit
    - upload N UNIT/s
  ostor bucket list:
    - BUCKET ACCOUNT SIZE QUOTA OBJECTS VERSIONING CREATED
    - photos a@example.com N UNIT N UNIT N none TIME UTC
  ostor bucket quota photos --size 1MB: [size N UNIT, objects no limit]
  ostor bucket show photos:
    - bucket photos
    - account a@example.com
    - created TIME UTC
    - stores N UNIT in N objects
    - versioning none
    - quota size N UNIT
    - limits upload N UNIT/s
    - ACL FULL_CONTROL for a@example.com
  ostor bucket usage photos: []
  ostor key delete $KEY: [The key KEY is deleted.]
  ostor key list:
    - ACCESS KEY ACCOUNT USER KEY SET STATE EXPIRES
    - KEY a@example.com - - active -
    - KEY a@example.com web - active -
    - KEY admin@ostor.local - - active -
  ostor key show $KEY: [account a@example.com, user web, access key KEY active, created TIME UTC]
  ostor trace --since 1h --bucket missing:
    - TIME STATUS DURATION OPERATION WHO BUCKET/KEY
    - TIME N N UNIT GetObject admin@ostor.local missing/key
    - 'NoSuchBucket: The specified bucket does not exist.'
  ostor user create web --account a@example.com --read photos: [account a@example.com, user web, access key KEY, secret key LONG]
  ostor user delete web: [The user a@example.com/web is deleted.]
  ostor user disable web: [The user a@example.com/web is disabled.]
  ostor user enable web: [The user a@example.com/web is enabled.]
  ostor user explain web ListObjectsV2 s3://photos:
    - 'allowed: the bucket belongs to the user or to their account, and statement N in the policy of user web (declared-read) allows it (BucketOwner)'
  ostor user list: [NAME ACCOUNT KIND KEYS STATE, web a@example.com user N enabled]
  ostor user show web:
    - account a@example.com
    - user web
    - id ID
    - state enabled
    - created TIME UTC
    - access key KEY active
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
    - shutdown-delay N default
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
    - ID KEY *** system@example.com
    - ID KEY *** user@example.com
    - KEY ***
    - ID KEY *** admin@ostor.local
  ostor-s3-admin query-users -a:
    - ID KEY LONG system@example.com
    - ID KEY LONG user@example.com
    - KEY LONG
    - ID KEY LONG admin@ostor.local
