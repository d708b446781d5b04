# Written by make record RELEASE=0.1.0.
repair:
  ostor-ctl backup $DIR --service $NS --output $TMP/names: ['backup of the running name server ID, generation N: N entries, N bytes']
  ostor-ctl backup $DIR --service $NS -o $TMP/names2: ['backup of the running name server ID, generation N: N entries, N bytes']
  ostor-ctl fsck:
    - 'volume ID: N services, N names with bytes, N objects, N without a name were freed: N problems, N repaired'
  ostor-ctl fsck $DIR --payloads:
    - 'volume ID: N services, N names with bytes, N objects, N without a name were freed: N problems, N repaired'
  ostor-ctl fsck --orphan-age 1ms:
    - problem ID N objects have no name
    - 'volume ID: N services, N names with bytes, N objects, N without a name were freed: N problems, N repaired'
  ostor-ctl fsck --payloads:
    - 'problem ID corrupt: block N of object LONG at services/ID/gen/N/pool-N+N: want crc N, got crc N'
    - 'volume ID: N services, N names with bytes, N objects, N without a name were freed: N problems, N repaired'
  ostor-ctl fsck --rebuild --object-server $OS:
    - rebuilt ID N objects of N bytes, N of them from the log; N lost, N of them with two contents; N uploads had not ended; of N blocks in N files, N were of objects without a name, N were spare
    - 'volume ID: N services, N names with bytes, N objects, N without a name were freed: N problems, N repaired'
  ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms:
    - repaired ID N objects of N bytes had no name
    - 'volume ID: N services, N names with bytes, N objects, N without a name were freed: N problems, N repaired'
  ostor-ctl inspect check $DIR:
    - TMP/store/services/ID+N service id=ID type=NS generation=N home=N root_lsn=N last_lsn=N entries_in_tree=N changes_above=N pages=N
    - TMP/store/services/ID+N service id=ID type=OS generation=N home=N root_lsn=N last_lsn=N entries_in_tree=N changes_above=N pages=N
    - summary files=N items=N damages=N notes=N
  'ostor-ctl inspect check $DIR #2':
    - TMP/store/services/ID+N service id=ID type=NS generation=N home=N root_lsn=N last_lsn=N entries_in_tree=N changes_above=N pages=N
    - TMP/store/services/ID/gen/N/log-N+N DAMAGE what="value of key \"R\" in the record of LSN N" want="a record of its table" got="record is malformed"
    - TMP/store/services/ID+N service id=ID type=OS generation=N home=N root_lsn=N last_lsn=N entries_in_tree=N changes_above=N pages=N
    - TMP/store/services/ID/gen/N/pool-N+N DAMAGE what="payload of block N" want=N got=N
    - summary files=N items=N damages=N notes=N
  ostor-ctl inspect check $TMP/nothing: []
  ostor-ctl restore $DIR --service $NS --input $TMP/names: ['name server ID is as of TIME: N entries, N bytes']
  ostor-ctl restore $DIR --service $NS -i $TMP/names2: ['name server ID is as of TIME: N entries, N bytes']
services:
  ostor init $DIR: []
  ostor init $DIR --ns 1 --os 1: [volume ID, name servers ID, object servers ID]
  ostor init $TMP/other --ns 2 --os 3: [volume ID, name servers ID ID, object servers ID ID ID]
  ostor-agentd --gateway $FREE: [ready SOCKET]
  ostor-ctl agent-status: [TYPE SVC_ID STATUS UPTIME HOST_ID ADDRS]
  ostor-ctl agent-status $DIR:
    - TYPE SVC_ID STATUS UPTIME HOST_ID ADDRS
    - S3GW ID ACTIVE N ID http://ADDRESS
    - OS ID ACTIVE N ID SOCKET
    - NS ID ACTIVE N ID SOCKET
  ostor-ctl agent-status $TMP/nothing: []
  ostor-ns --service $NS: [ready SOCKET]
  ostor-os $DIR --service $NS: []
  ostor-os $DIR --service $OS: [ready SOCKET]
  ostor-s3gw --listen 127.0.0.1:0: ['ready http://ADDRESS']
users:
  ostor serve --config $TMP/nothing.yaml: []
  ostor-ctl fsck --repair: []
  ostor-ctl get-settings: [ostor.default_cors.enabled=N, ostor.sigv2.enabled=N]
  ostor-ctl get-settings $DIR: [ostor.default_cors.enabled=N, ostor.sigv2.enabled=N]
  ostor-ctl get-settings $TMP/nothing: []
  ostor-ctl put-settings $DIR ostor.default_cors.enabled=0: [ostor.default_cors.enabled=N, ostor.sigv2.enabled=N]
  ostor-ctl put-settings ostor.nothing=1: []
  ostor-ctl put-settings ostor.sigv2.enabled=maybe: []
  ostor-s3-admin create-user -S -e system@example.com:
    - UserEmail:system@example.com
    - UserId:ID
    - KeyPair[N]:S3AccessKeyId:KEY
    - KeyPair[N]:S3SecretAccessKey:LONG
    - Flags:system
  ostor-s3-admin create-user -e user@example.com: []
  ostor-s3-admin delete-user -e user@example.com: ['Deleted user: user id=ID']
  ostor-s3-admin disable-user -e user@example.com: []
  ostor-s3-admin enable-user -e user@example.com: []
  ostor-s3-admin gen-access-key -e user@example.com: ['Generate access key: user id=ID, access key id=KEY,', secret access key=LONG]
  ostor-s3-admin query-user-info -e nobody@example.com: []
  ostor-s3-admin query-user-info -e user@example.com:
    - 'Query user: user id=ID, user email=user@example.com'
    - 'Key pair[N]: access key id=KEY,'
    - secret access key=LONG
    - 'Key pair[N]: access key id=KEY,'
    - secret access key=LONG
  'ostor-s3-admin query-user-info -e user@example.com #2':
    - 'Query user: user id=ID, user email=user@example.com'
    - 'Key pair[N]: access key id=KEY,'
    - secret access key=LONG
    - 'Key pair[N]: access key id=KEY,'
    - secret access key=LONG
  ostor-s3-admin query-user-info -i x: []
  ostor-s3-admin query-users:
    - ID KEY *** system@example.com
    - ID KEY *** user@example.com
    - KEY ***
    - ID KEY *** admin@ostor.local
  ostor-s3-admin query-users --no-such-flag: []
  ostor-s3-admin query-users -a:
    - ID KEY LONG system@example.com
    - ID KEY LONG user@example.com
    - KEY LONG
    - ID KEY LONG admin@ostor.local
  ostor-s3-admin query-users -a -X:
    - <?xml version="N" encoding="UTF-N"?><QueryUsersResult><Users><User><Id>ID</Id><Email>admin@ostor.local</Email><Keys><OwnerId>ID</OwnerId><KeyPair><S3AccessKeyId>KEY</S3AccessKeyId><S3SecretAccessKey>LONG</S3SecretAccessKey></KeyPair></Keys></User></Users></QueryUsersResult>
  ostor-s3-admin revoke-access-key -k $KEY -e user@example.com: ['Revoke access key: user id=ID, access key id=KEY']
