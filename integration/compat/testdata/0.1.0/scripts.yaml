# Written by make record RELEASE=0.1.0.
repair:
  ostor serve $DIR --listen 127.0.0.1:0 --json: {fields: {.: [object], .accessKey: [string], .endpoint: [string], .secretKey: [string]}}
  ostor-ctl backup $DIR --service $NS --output $TMP/names: {lines: ['backup of the running name server ID, generation 1: N entries, N bytes']}
  ostor-ctl fsck:
    lines:
      - 'volume ID: 2 services, 4 names with bytes, 4 objects, 0 without a name were freed: 0 problems, 0 repaired'
  ostor-ctl fsck $DIR --payloads --json:
    fields:
      summary: [object]
      summary.kind: [string]
      summary.links: [number]
      summary.objects: [number]
      summary.orphans_freed: [number]
      summary.problems: [number]
      summary.repaired: [number]
      summary.services: [number]
      summary.volume: [string]
    values:
      summary.kind: [summary]
      summary.links: ["4"]
      summary.objects: ["4"]
      summary.orphans_freed: ["0"]
      summary.problems: ["0"]
      summary.repaired: ["0"]
      summary.services: ["2"]
      summary.volume: [ID]
  ostor-ctl fsck --orphan-age 1ms --json:
    code: 1
    fields:
      problem: [object]
      problem.error: [string]
      problem.kind: [string]
      problem.service: [string]
      summary: [object]
      summary.kind: [string]
      summary.links: [number]
      summary.objects: [number]
      summary.orphans_freed: [number]
      summary.problems: [number]
      summary.repaired: [number]
      summary.services: [number]
      summary.volume: [string]
  ostor-ctl fsck --payloads --json:
    code: 1
    fields:
      problem: [object]
      problem.error: [string]
      problem.kind: [string]
      problem.service: [string]
      summary: [object]
      summary.kind: [string]
      summary.links: [number]
      summary.objects: [number]
      summary.orphans_freed: [number]
      summary.problems: [number]
      summary.repaired: [number]
      summary.services: [number]
      summary.volume: [string]
  ostor-ctl fsck --rebuild --object-server $OS --json:
    fields:
      rebuilt: [object]
      rebuilt.bytes: [number]
      rebuilt.conflicts: [number]
      rebuilt.damaged_headers: [number]
      rebuilt.from_log: [number]
      rebuilt.headers: [number]
      rebuilt.kind: [string]
      rebuilt.lost: [number]
      rebuilt.objects: [number]
      rebuilt.pool_files: [number]
      rebuilt.service: [string]
      rebuilt.spare_headers: [number]
      rebuilt.unfinished: [number]
      rebuilt.unnamed_headers: [number]
      rebuilt.unreadable_records: [number]
      summary: [object]
      summary.kind: [string]
      summary.links: [number]
      summary.objects: [number]
      summary.orphans_freed: [number]
      summary.problems: [number]
      summary.repaired: [number]
      summary.services: [number]
      summary.volume: [string]
    values:
      rebuilt.bytes: ["1.28e+06"]
      rebuilt.conflicts: ["0"]
      rebuilt.lost: ["0"]
      rebuilt.objects: ["4"]
      summary.objects: ["4"]
  ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms --json:
    fields:
      repaired: [object]
      repaired.error: [string]
      repaired.kind: [string]
      repaired.service: [string]
      summary: [object]
      summary.kind: [string]
      summary.links: [number]
      summary.objects: [number]
      summary.orphans_freed: [number]
      summary.problems: [number]
      summary.repaired: [number]
      summary.services: [number]
      summary.volume: [string]
    values:
      summary.links: ["1"]
      summary.objects: ["4"]
      summary.orphans_freed: ["3"]
      summary.problems: ["1"]
      summary.repaired: ["1"]
  ostor-ctl inspect check $DIR --json:
    fields:
      service: [object]
      service.changes_above: [number]
      service.entries_in_tree: [number]
      service.file: [string]
      service.generation: [number]
      service.home: [number]
      service.id: [string]
      service.kind: [string]
      service.last_lsn: [number]
      service.offset: [number]
      service.pages: [number]
      service.root_lsn: [number]
      service.type: [string]
      summary: [object]
      summary.damages: [number]
      summary.files: [number]
      summary.items: [number]
      summary.kind: [string]
      summary.notes: [number]
    values: {summary.damages: ["0"]}
  'ostor-ctl inspect check $DIR --json #2':
    code: 1
    fields:
      DAMAGE: [object]
      DAMAGE.file: [string]
      DAMAGE.got: [string]
      DAMAGE.kind: [string]
      DAMAGE.offset: [number]
      DAMAGE.want: [string]
      DAMAGE.what: [string]
      service: [object]
      service.changes_above: [number]
      service.entries_in_tree: [number]
      service.file: [string]
      service.generation: [number]
      service.home: [number]
      service.id: [string]
      service.kind: [string]
      service.last_lsn: [number]
      service.offset: [number]
      service.pages: [number]
      service.root_lsn: [number]
      service.type: [string]
      summary: [object]
      summary.damages: [number]
      summary.files: [number]
      summary.items: [number]
      summary.kind: [string]
      summary.notes: [number]
  ostor-ctl inspect check $TMP/nothing: {code: 2}
  ostor-ctl inspect dump --limit 50 $DIR --json:
    fields:
      block: [object]
      block.bytes: [number]
      block.crc: [string]
      block.file: [string]
      block.kind: [string]
      block.number: [number]
      block.object: [string]
      block.object_bytes: [number]
      block.object_offset: [number]
      block.offset: [number]
      block.part: [number]
      boot: [object]
      boot.file: [string]
      boot.host: [string]
      boot.kind: [string]
      boot.name: [string]
      boot.offset: [number]
      claim: [object]
      claim.boot: [number]
      claim.file: [string]
      claim.generation: [number]
      claim.host: [string]
      claim.info: [string]
      claim.kind: [string]
      claim.n: [string]
      claim.nonce: [string]
      claim.offset: [number]
      claim.service: [string]
      claim.wall: [string]
      delete: [object]
      delete.file: [string]
      delete.key: [string]
      delete.kind: [string]
      delete.offset: [number]
      end: [object]
      end.file: [string]
      end.kind: [string]
      end.last_lsn: [number]
      end.offset: [number]
      entry: [object]
      entry.bytes: [number]
      entry.file: [string]
      entry.is: [string]
      entry.key: [string]
      entry.kind: [string]
      entry.offset: [number]
      host: [object]
      host.file: [string]
      host.id: [string]
      host.kind: [string]
      host.offset: [number]
      manifest: [object]
      manifest.base: [string]
      manifest.file: [string]
      manifest.first_lsn: [number]
      manifest.generation: [number]
      manifest.home: [number]
      manifest.kind: [string]
      manifest.offset: [number]
      manifest.sealed: [number]
      name-server: [object]
      name-server.file: [string]
      name-server.id: [string]
      name-server.kind: [string]
      name-server.offset: [number]
      name-server.slots: [number]
      object-server: [object]
      object-server.class: [number]
      object-server.file: [string]
      object-server.id: [string]
      object-server.kind: [string]
      object-server.offset: [number]
      owner: [object]
      owner.addresses: [array]
      owner.addresses[]: [string]
      owner.file: [string]
      owner.generation: [number]
      owner.host: [string]
      owner.kind: [string]
      owner.offset: [number]
      owner.service: [string]
      page: [object]
      page.crc: [string]
      page.entries: [number]
      page.file: [string]
      page.id: [string]
      page.kind: [string]
      page.level: [number]
      page.offset: [number]
      page.prefix: [number]
      page.tx: [number]
      page.type: [string]
      page.used: [number]
      pool: [object]
      pool.block_bytes: [number]
      pool.blocks: [number]
      pool.blocks_per_region: [number]
      pool.crc: [string]
      pool.created_ms: [number]
      pool.file: [string]
      pool.kind: [string]
      pool.offset: [number]
      pool.regions: [number]
      pool.service: [string]
      put: [object]
      put.bytes: [number]
      put.file: [string]
      put.is: [string]
      put.key: [string]
      put.kind: [string]
      put.offset: [number]
      record: [object]
      record.bytes: [number]
      record.crc: [string]
      record.durable: [number]
      record.file: [string]
      record.generation: [number]
      record.kind: [string]
      record.lazy: [bool]
      record.lsn: [number]
      record.offset: [number]
      release: [object]
      release.boot: [number]
      release.file: [string]
      release.generation: [number]
      release.host: [string]
      release.info: [string]
      release.kind: [string]
      release.n: [string]
      release.nonce: [string]
      release.offset: [number]
      release.service: [string]
      release.wall: [string]
      reserve: [object]
      reserve.bytes: [number]
      reserve.file: [string]
      reserve.kind: [string]
      reserve.offset: [number]
      root: [object]
      root.copy: [number]
      root.directory: [string]
      root.entries: [number]
      root.file: [string]
      root.generation: [number]
      root.height: [number]
      root.kind: [string]
      root.lsn: [number]
      root.offset: [number]
      root.page: [string]
      root.pages: [number]
      root.slot: [number]
      root.tx: [number]
      secret: [object]
      secret.file: [string]
      secret.kind: [string]
      secret.offset: [number]
      secret.text: [string]
      segment: [object]
      segment.bytes: [number]
      segment.crc: [string]
      segment.file: [string]
      segment.first_lsn: [number]
      segment.generation: [number]
      segment.home: [number]
      segment.kind: [string]
      segment.number: [number]
      segment.offset: [number]
      segment.sequence: [number]
      segment.state: [string]
      service: [object]
      service.file: [string]
      service.generation: [number]
      service.id: [string]
      service.kind: [string]
      service.offset: [number]
      service.type: [string]
      volume: [object]
      volume.classes: [number]
      volume.created: [string]
      volume.epoch: [number]
      volume.file: [string]
      volume.id: [string]
      volume.kind: [string]
      volume.names: [number]
      volume.offset: [number]
      volume.slots: [number]
  ostor-ctl restore $DIR --service $NS --input $TMP/names: {lines: ['name server ID is as of TIME: N entries, N bytes']}
services:
  ostor init $DIR: {code: 1}
  ostor init $DIR --ns 1 --os 1 --json:
    fields:
      .: [object]
      .nameServers: [array]
      .nameServers[]: [string]
      .objectServers: [array]
      .objectServers[]: [string]
      .volume: [string]
    values: {'.nameServers[]': [ID], '.objectServers[]': [ID], .volume: [ID]}
  ostor init $TMP/other --ns 2 --os 3: {lines: [name servers ID ID, object servers ID ID ID, volume ID]}
  ostor-agentd --gateway $FREE: {lines: [ready SOCKET]}
  ostor-ctl agent-status: {lines: [TYPE SVC_ID STATUS UPTIME HOST_ID ADDRS]}
  ostor-ctl agent-status $DIR --json:
    fields:
      .: [array]
      '[]': [object]
      '[].addrs': [array]
      '[].addrs[]': [string]
      '[].host_id': [string]
      '[].hostname': [string]
      '[].restarts': [number]
      '[].status': [string]
      '[].svc_id': [string]
      '[].type': [string]
      '[].uptime': [number]
    values: {'[].status': [ACTIVE], '[].svc_id': [ID], '[].type': [NS, OS, S3GW]}
  ostor-ctl agent-status $TMP/nothing: {code: 1}
  ostor-ns --service $NS: {lines: [ready SOCKET]}
  ostor-os $DIR --service $NS: {code: 2}
  ostor-os $DIR --service $OS: {lines: [ready SOCKET]}
  ostor-s3gw --listen 127.0.0.1:0: {lines: ['ready http://ADDRESS']}
users:
  ostor serve $DIR --listen 127.0.0.1:0 --json: {fields: {.: [object], .accessKey: [string], .endpoint: [string], .secretKey: [string]}}
  'ostor serve $DIR --listen 127.0.0.1:0 --json #2': {fields: {.: [object], .accessKey: [string], .endpoint: [string], .secretKey: [string]}}
  ostor serve --config $TMP/nothing.yaml: {code: 2}
  ostor-ctl fsck --repair: {code: 1}
  ostor-ctl get-settings $DIR: {lines: [ostor.default_cors.enabled=1, ostor.sigv2.enabled=1]}
  ostor-ctl get-settings $TMP/nothing: {code: 1}
  ostor-ctl get-settings --json:
    fields: {.: [object], .ostor.default_cors.enabled: [string], .ostor.sigv2.enabled: [string]}
    values: {.ostor.default_cors.enabled: ["1"], .ostor.sigv2.enabled: ["1"]}
  ostor-ctl put-settings ostor.nothing=1: {code: 1}
  ostor-ctl put-settings ostor.sigv2.enabled=maybe: {code: 1}
  ostor-s3-admin create-user -S -e system@example.com:
    lines:
      - Flags:system
      - KeyPair[0]:S3AccessKeyId:KEY
      - KeyPair[0]:S3SecretAccessKey:LONG
      - UserEmail:system@example.com
      - UserId:ID
  ostor-s3-admin create-user -e user@example.com: {code: 1}
  ostor-s3-admin create-user -e user@example.com --mount $DIR -V $VOLUME --json:
    fields:
      .: [object]
      .AWSAccessKeys: [array]
      .AWSAccessKeys[]: [object]
      .AWSAccessKeys[].AWSAccessKeyId: [string]
      .AWSAccessKeys[].AWSSecretAccessKey: [string]
      .Flags: [array]
      .OwnerId: [string]
      .State: [string]
      .UserEmail: [string]
      .UserId: [string]
    values:
      .AWSAccessKeys[].AWSAccessKeyId: [KEY]
      .AWSAccessKeys[].AWSSecretAccessKey: [LONG]
      .OwnerId: [ID]
      .State: [enabled]
      .UserEmail: [user@example.com]
      .UserId: [ID]
  ostor-s3-admin delete-user -e user@example.com --json:
    fields: {.: [object], .State: [string], .UserId: [string]}
    values: {.State: [deleted], .UserId: [ID]}
  ostor-s3-admin disable-user -e user@example.com --json:
    fields: {.: [object], .State: [string], .UserId: [string]}
    values: {.State: [disabled], .UserId: [ID]}
  ostor-s3-admin enable-user -e user@example.com --json:
    fields: {.: [object], .State: [string], .UserId: [string]}
    values: {.State: [enabled], .UserId: [ID]}
  ostor-s3-admin gen-access-key -e user@example.com: {lines: ['Generate access key: user id=ID, access key id=KEY,', secret access key=LONG]}
  ostor-s3-admin gen-access-key -i $ID --json:
    fields:
      .: [object]
      .AWSAccessKeyId: [string]
      .AWSSecretAccessKey: [string]
      .UserId: [string]
    values: {.AWSAccessKeyId: [KEY], .AWSSecretAccessKey: [LONG], .UserId: [ID]}
  ostor-s3-admin query-user-info -e nobody@example.com: {code: 1}
  ostor-s3-admin query-user-info -e user@example.com:
    lines:
      - 'Key pair[0]: access key id=KEY,'
      - 'Key pair[1]: access key id=KEY,'
      - 'Query user: user id=ID, user email=user@example.com'
      - secret access key=LONG
  ostor-s3-admin query-user-info -e user@example.com --json:
    fields:
      .: [object]
      .AWSAccessKeys: [array]
      .AWSAccessKeys[]: [object]
      .AWSAccessKeys[].AWSAccessKeyId: [string]
      .AWSAccessKeys[].AWSSecretAccessKey: [string]
      .Flags: [array]
      .OwnerId: [string]
      .State: [string]
      .UserEmail: [string]
      .UserId: [string]
    values:
      .AWSAccessKeys[].AWSAccessKeyId: [KEY]
      .AWSAccessKeys[].AWSSecretAccessKey: [LONG]
      .OwnerId: [ID]
      .State: [enabled]
      .UserEmail: [user@example.com]
      .UserId: [ID]
  ostor-s3-admin query-user-info -i x: {code: 2}
  ostor-s3-admin query-users:
    lines:
      - ID KEY *** admin@ostor.local
      - ID KEY *** system@example.com
      - ID KEY *** user@example.com
      - KEY ***
  ostor-s3-admin query-users --no-such-flag: {code: 2}
  ostor-s3-admin query-users -a --json:
    fields:
      .: [object]
      .Users: [array]
      .Users[]: [object]
      .Users[].AWSAccessKeys: [array]
      .Users[].AWSAccessKeys[]: [object]
      .Users[].AWSAccessKeys[].AWSAccessKeyId: [string]
      .Users[].AWSAccessKeys[].AWSSecretAccessKey: [string]
      .Users[].Flags: [array]
      .Users[].Flags[]: [string]
      .Users[].OwnerId: [string]
      .Users[].State: [string]
      .Users[].UserEmail: [string]
      .Users[].UserId: [string]
    values:
      .Users[].AWSAccessKeys[].AWSAccessKeyId: [KEY]
      .Users[].AWSAccessKeys[].AWSSecretAccessKey: [LONG]
      .Users[].Flags[]: [system]
      .Users[].OwnerId: [ID]
      .Users[].State: [disabled, enabled]
      .Users[].UserEmail: [admin@ostor.local, system@example.com, user@example.com]
      .Users[].UserId: [ID]
  ostor-s3-admin query-users -a -X:
    lines:
      - <?xml version="1.0" encoding="UTF-8"?><QueryUsersResult><Users><User><Id>ID</Id><Email>admin@ostor.local</Email><Keys><OwnerId>ID</OwnerId><KeyPair><S3AccessKeyId>KEY</S3AccessKeyId><S3SecretAccessKey>LONG</S3SecretAccessKey></KeyPair></Keys></User></Users></QueryUsersResult>
  ostor-s3-admin revoke-access-key -k $KEY -e user@example.com --json:
    fields: {.: [object], .AWSAccessKeyId: [string], .State: [string], .UserId: [string]}
    values: {.AWSAccessKeyId: [KEY], .State: [revoked], .UserId: [ID]}
