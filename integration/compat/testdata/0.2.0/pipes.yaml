# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
cluster:
  ostor-agentd: ['ready tcp:ADDRESS']
  ostor-cfgd $TMP/replica: [ready ADDRESS]
  ostor-ctl add-acc -V $VOLUME -s $TMP/mount -r $TMP/replica: ['nothing to do: volume ID needs no accounting service']
  ostor-ctl add-s3gw -a 127.0.0.1:9001 -V 0100000000000002 -r $TMP/replica: [ID]
  ostor-ctl add-vol --type OBJ -s $TMP/mount --os-count 1 --ns-count 1 -r $TMP/replica: [ID]
  'ostor-ctl add-vol --type OBJ -s $TMP/mount --os-count 1 --ns-count 1 -r $TMP/replica #2': [ID]
  ostor-ctl balance-objects -V $VOLUME: ['N objects moved, N UNIT']
  ostor-ctl bind -H $HOST -S $NS -r $TMP/replica: [bound N services to host ID]
  ostor-ctl cfg-storage -V $VOLUME -r $TMP/replica: [CLASS OBJECT_SERVERS ATTRIBUTES, N N -]
  ostor-ctl create -n 127.0.0.1 -r $TMP/replica: [created the configuration in TMP/replica; start ostor-cfgd TMP/replica now]
  ostor-ctl drain-host one -r $TMP/replica: ['host ID (one): drained=true']
  ostor-ctl get-config -V -r $TMP/replica:
    - N N Use configuration service 'ostor'
    - VOL_ID TYPE STATE URI
    - ID OBJ READY file://cluster1/ostor
  ostor-ctl get-config -r $TMP/replica:
    - N N Use configuration service 'ostor'
    - SVC_ID TYPE URI
    - ID NS file://cluster1/ostor/services/ID
    - ID OS file://cluster1/ostor/services/ID
    - HOST_ID HOSTNAME URI
    - ID one:N file://cluster1/ostor
    - VOL_ID TYPE STATE URI
    - ID OBJ READY file://cluster1/ostor
  ostor-ctl init-storage -n 127.0.0.1 -s $TMP/mount -r $TMP/replica: ['TMP/mount/ostor is file://cluster1/ostor']
  ostor-ctl join -n 127.0.0.1 -a 127.0.0.2 -r $TMP/second --local-dir $TMP/local2: [the configuration has N replicas; start ostor-cfgd TMP/second now]
  ostor-ctl leave 127.0.0.2 -r $TMP/replica: [removed the replica N]
  ostor-ctl make-certificate --authority $TMP -a 127.0.0.1 $TMP/tls: [made the certificate of N in TMP/tls]
  ostor-ctl rebuild-config -r $TMP/replica:
    - the configuration has one replica now; start ostor-cfgd TMP/replica now, and add others with ostor-ctl join
  ostor-ctl remove-host one -r $TMP/replica: [removed host ID (one)]
  ostor-ctl remove-s3gw $GATEWAY -r $TMP/replica: [removed gateway ID]
  ostor-ctl remove-service $ADDED -r $TMP/replica: [removed service ID; make new backups of the name servers now]
  ostor-ctl remove-vol $VOLUME --delete-everything-in $VOLUME -r $TMP/replica: [removed volume ID]
  ostor-ctl set-storage-class -s $TMP/mount -V $VOLUME -C 1 -O 1 --vstorage-attr= -r $TMP/replica: [Storage N class is successfully assigned to services]
  ostor-ctl status:
    - All is well.
    - ""
    - hosts N of N work
    - name servers N of N work
    - object servers N of N work
    - gateways N of N work
    - free space N UNIT of N UNIT (N %)
    - directory TMP/mount/ostor
  ostor-ctl undrain-host one -r $TMP/replica: ['host ID (one): drained=false']
management:
  ostor migrate $ENDPOINT --dry-run --bucket bucket:
    - 'bucket: replication: its targets need keys: see ostor-s3-admin set-replication-target'
    - the source has N buckets, N keys, N versions, N UNIT; N things need attention
  ostor-configure-nginx create -D s3.example.com -p 80 --file $TMP/site.conf --gateway 127.0.0.1:9000:
    - TMP/site.conf has the gateways ADDRESS
    - 'nginx accepts the file. Next: systemctl reload-or-restart nginx.service'
  ostor-configure-nginx remove --file $TMP/site.conf: ['TMP/site.conf is removed. Next: systemctl reload nginx.service']
  ostor-configure-nginx update --file $TMP/site.conf --gateway 127.0.0.1:9000: [TMP/site.conf has the gateways ADDRESS, Nothing has changed.]
  ostor-ctl audit:
    - 'TIME done change-settings by tester@this-host ostor.local_replication.enabled: "N" -> "N"'
    - 'TIME done create-user owner@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "owner@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} system: - -> false trusts: - -> []'
    - 'TIME done create-user bob@example.com by tester@this-host accounts: - -> [] created: - -> "TIME" disabled: - -> false email: - -> "bob@example.com" groups: - -> [] id: - -> "ID" keys: - -> [{"accessKey":"KEY","created":"TIME"}] limits: - -> {} owner: - -> "ID" system: - -> false trusts: - -> []'
    - 'TIME done create-key ID by tester@this-host keys: [{"accessKey":"KEY","created":"TIME"}] -> [{"accessKey":"KEY","created":"TIME"},{"accessKey":"e668fe5d5ce...'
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
    - TIME done rotate-cluster-key by tester@this-host
  ostor-ctl backup --all --backup-dir $TMP/backups: ['backup of TIME in TMP/backups: N name servers, changes, N UNIT']
  ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d: ['backup of TIME in TMP/backups: N name servers, everything, N UNIT']
  ostor-ctl backup --list --backup-dir $TMP/backups:
    - TIME SIZE CONTENT
    - TIME N UNIT N name servers, everything
    - TIME N UNIT N name servers, changes
  ostor-ctl restore --all --backup-dir $TMP/backups:
    - 'all name servers are as of TIME: N entries, N bytes'
    - 'before you start a service, recover the bytes of names that were deleted since: ostor-ctl fsck --rebuild'
    - 'The space of deleted and orphaned objects is not freed until you confirm the names:'
    - ostor-ctl confirm-names TMP/store
  ostor-ctl rotate-cluster-key: ['there is a new cluster key: copy it to your backup']
  ostor-ctl slots balance: [all name servers have about the same number of slots]
  ostor-ctl slots list: [NAME SERVER SLOTS ENTRIES STATE, ID N N ready]
  ostor-ctl slots move --service $NS --to $NS1 --count 1: [moved N slots with N entries to ID; they were closed for N]
  ostor-ctl status:
    - 'DOWN: clients can''t use a part of their data, or can''t write.'
    - ""
    - name servers N of N work
    - object servers N of N work
    - free space N UNIT of N UNIT (N %)
    - directory TMP/store
    - ""
    - '* N name servers (ID, ID) away: requests for their objects get N'
    - 'no agent runs: systemctl start ostor-agentd on each host, or start ostor serve. If that runs on another host, ask there'
    - ""
    - '* N object servers (ID, ID) away: their objects can''t be read, and new ones go to others'
    - 'no agent runs: systemctl start ostor-agentd on each host, or start ostor serve. If that runs on another host, ask there'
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
    - USER *REQ/S IN/S OUT/S
    - ID N N N
  ostor-s3-admin add-target -n hook --url $HOOK: ['arn:aws:sns:::hook']
  ostor-s3-admin add-trust --user owner@example.com -e bob@example.com: ['RoleArn: arn:aws:iam::ID:role/ID']
  ostor-s3-admin change-bucket-owner -b given -e owner@example.com: [Changed owner of the bucket given. New owner ID]
  ostor-s3-admin create-account -n shop -e owner@example.com:
    - UserEmail:owner@example.com
    - UserId:ID
    - AccountName:shop
    - Flags:none
    - KeyPair[N]:S3AccessKeyId:KEY
    - KeyPair[N]:S3SecretAccessKey:LONG
  ostor-s3-admin create-user --owner owner@example.com -e bob@example.com:
    - UserEmail:bob@example.com
    - UserId:ID
    - KeyPair[N]:S3AccessKeyId:KEY
    - KeyPair[N]:S3SecretAccessKey:LONG
    - Flags:none
  ostor-s3-admin delete-account -n shop -e owner@example.com: ['Deleted account: user id=ID, account name=shop']
  ostor-s3-admin delete-bucket -b deleted: []
  ostor-s3-admin delete-group -g readers: []
  ostor-s3-admin explain --user bob@example.com --action s3:GetObject --resource bucket/key: ['denied: neither the policy of the bucket nor an ACL allows it (ImplicitDeny)']
  ostor-s3-admin gen-access-key --expires 720h -e bob@example.com: ['Generate access key: user id=ID, access key id=KEY,', secret access key=LONG]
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
    - 'user minioadmin: the export does not have this user. These service accounts were left out: KEY, KEY. If this is the root user of MinIO, name it with --root'
    - 'user uid=dillon,ou=people,dc=example,dc=com: the export does not have this user. These service accounts were left out: KEY, because users of LDAP cannot be imported'
    - 'policy consoleAdmin: it allows the administration of MinIO, for which ostor has system users'
    - 'policy diagnostics: it allows the administration of MinIO, for which ostor has system users'
    - 'policy old-project: no user or group has it, so it was left out'
    - 'policies of uid=dillon,ou=people,dc=example,dc=com: users of LDAP and OpenID Connect cannot be imported'
  ostor-s3-admin join-group -g readers -e bob@example.com: []
  ostor-s3-admin leave-group -g readers -e bob@example.com: []
  ostor-s3-admin list-all-buckets:
    - Total N buckets
    - bucket ID TIME enabled N
    - copy ID TIME enabled N
    - deleted ID TIME none N
    - given ID TIME none N
  ostor-s3-admin list-groups: [readers]
  ostor-s3-admin list-targets: ['hook http://ADDRESS']
  ostor-s3-admin list-user-accounts -e owner@example.com: [NAME USER_ID EMAIL S3AccessKeyId S3SecretAccessKey, shop ID owner@example.com KEY LONG]
  ostor-s3-admin query-account-info -n shop -e owner@example.com:
    - UserEmail:owner@example.com
    - UserId:ID
    - AccountName:shop
    - Flags:none
    - KeyPair[N]:S3AccessKeyId:KEY
    - KeyPair[N]:S3SecretAccessKey:LONG
  ostor-s3-admin query-bucket-info -b bucket: [bucket ID TIME enabled N, "", 'ACL: ID: FULL_CONTROL']
  ostor-s3-admin query-limits -b bucket:
    - ops:default=N00ops/s
    - ops:get=N00ops/s
    - ops:put=N00ops/s
    - ops:list=N00ops/s
    - ops:delete=N00ops/s
    - bandwidth:out=100kbs/s
  ostor-s3-admin query-policy -g readers:
    - '{'
    - '"Version": "N",'
    - '"Statement": ['
    - '{'
    - '"Effect": "Allow",'
    - '"Action": "s3:*",'
    - '"Resource": "*"'
    - '}'
    - ']'
    - '}'
  ostor-s3-admin query-quotas -e owner@example.com: ['version: ''N''', 'size: ''N''', 'objects: ''N''', 'type: ''user''']
  ostor-s3-admin query-usage --from 24h: []
  ostor-s3-admin query-user-info -e bob@example.com:
    - 'Query user: user id=ID, user email=bob@example.com'
    - 'Key pair[N]: access key id=KEY,'
    - secret access key=LONG
    - 'Key pair[N]: access key id=KEY,'
    - secret access key=LONG
    - expires=TIME
    - owner=ID
    - groups=readers
  ostor-s3-admin replicate-bucket -b bucket: [N of N versions need a copy]
  ostor-s3-admin rm-limits -b bucket: [successfully removed limits]
  ostor-s3-admin rm-policy -e bob@example.com: []
  ostor-s3-admin rm-quotas -e owner@example.com: [successfully removed quotas]
  ostor-s3-admin rm-target -n hook: []
  ostor-s3-admin rm-trusts -e bob@example.com: []
  ostor-s3-admin set-limits -b bucket -t bandwidth -L out=100:
    - ops:default=N00ops/s
    - ops:get=N00ops/s
    - ops:put=N00ops/s
    - ops:list=N00ops/s
    - ops:delete=N00ops/s
    - bandwidth:out=100kbs/s
  ostor-s3-admin set-limits -b bucket -t ops -L get=3600:
    - ops:default=N00ops/s
    - ops:get=N00ops/s
    - ops:put=N00ops/s
    - ops:list=N00ops/s
    - ops:delete=N00ops/s
    - bandwidth:out=0kbs/s
  ostor-s3-admin set-policy -f policy -e bob@example.com: []
  ostor-s3-admin set-policy -g readers -f policy: []
  ostor-s3-admin set-quotas -s 1.5 --objects 1000 -e owner@example.com: ['version: ''N''', 'size: ''N''', 'objects: ''N''', 'type: ''user''']
  ostor-s3-admin set-replication-target -b bucket --to copy --endpoint $ENDPOINT --access-key $ACCESS --secret-file secret: []
  ostor-s3-admin test-target -n hook: []
repair:
  ostor-ctl accept-loss --service $OS: [service ID can start with the content of its directory]
  ostor-ctl confirm-names: [the names of name server ID are confirmed]
  ostor-ctl fsck:
    - 'volume ID: N services, N names with bytes, N objects, N in the trash: N problems, N repaired'
  ostor-ctl fsck $DIR --payloads:
    - 'volume ID: N services, N names with bytes, N objects, N in the trash: N problems, N repaired'
  ostor-ctl fsck --orphan-age 1ms:
    - problem ID N objects have no name
    - 'volume ID: N services, N names with bytes, N objects, N in the trash: N problems, N repaired'
  ostor-ctl fsck --payloads:
    - 'problem ID corrupt: block N of object LONG at services/ID/gen/N/pool-N+N: want crc N, got crc N'
    - 'problem ID bucket bucket, key "large", version LONG, part N: its bytes are damaged: objserver: read: corrupt: block N of object LONG at services/ID/gen/N/pool-N+N: want crc N, got crc N'
    - 'volume ID: N services, N names with bytes, N objects, N in the trash: N problems, N repaired'
  ostor-ctl fsck --rebuild --object-server $OS:
    - rebuilt ID N objects of N bytes, N of them from the log; N lost, N of them with two contents; N unfinished uploads; N blocks in N files, N of them of objects without a name, N spare
    - 'volume ID: N services, N names with bytes, N objects, N in the trash: N problems, N repaired'
  ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms:
    - repaired ID N objects without a name were moved to the trash
    - 'volume ID: N services, N names with bytes, N objects, N in the trash: N problems, N repaired'
  ostor-ctl fsck --service $NS: ['the stopped service ID: N problems']
  'ostor-ctl inspect check $DIR #2':
    - TMP/store/services/ID+N service id=ID type=NS generation=N home=N root_lsn=N last_lsn=N entries_in_tree=N changes_above=N pages=N
    - TMP/store/services/ID+N service id=ID type=OS generation=N home=N root_lsn=N last_lsn=N entries_in_tree=N changes_above=N pages=N
    - TMP/store/services/ID/gen/N/pool-N+N DAMAGE what="payload of block N" want="crc N" got="crc N"
    - summary files=N items=N damages=N notes=N
  ostor-ctl new-cluster-key:
    - there is a new cluster key
    - 'user admin@ostor.local has a new key pair: access key KEY, secret key LONG'
  ostor-ctl restore $DIR --service $NS --input $TMP/names:
    - 'name server ID is as of TIME: N entries, N bytes'
    - 'before you start a service, recover the bytes of names that were deleted since: ostor-ctl fsck --rebuild'
    - 'The space of deleted and orphaned objects is not freed until you confirm the names of this name server:'
    - ostor-ctl confirm-names TMP/store --service ID
  ostor-ctl restore $DIR --service $NS -i $TMP/names2:
    - 'name server ID is as of TIME: N entries, N bytes'
    - 'before you start a service, recover the bytes of names that were deleted since: ostor-ctl fsck --rebuild'
    - 'The space of deleted and orphaned objects is not freed until you confirm the names of this name server:'
    - ostor-ctl confirm-names TMP/store --service ID
  ostor-ctl trash empty $DIR --all: ['empty: N objects']
  ostor-ctl trash list: [LONG ID N TIME believed]
  ostor-ctl trash restore $DIR $OBJECT: ['restore: N objects']
services:
  ostor --version: [ostor version]
  ostor init $DIR --ns 1 --os 1:
    - volume ID
    - name servers ID
    - object servers ID
    - 'note: with --ns N or more, users and buckets survive the loss of a name server'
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
    - ostor.local_replication.enabled=N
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
    - ostor.local_replication.enabled=N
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
    - ostor.local_replication.enabled=N
    - ostor.sigv2.enabled=N
    - ostor.unsigned_management.enabled=N
    - ostor.usage.days=N
    - ostor.usage.enabled=N
  ostor-s3-admin query-users:
    - ID KEY *** user@example.com
    - KEY ***
    - ID KEY *** system@example.com
    - ID KEY *** admin@ostor.local
  ostor-s3-admin query-users -a:
    - ID KEY LONG user@example.com
    - KEY LONG
    - ID KEY LONG system@example.com
    - ID KEY LONG admin@ostor.local
