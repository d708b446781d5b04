# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
cluster:
  ostor-agentd: {lines: ['ready tcp:ADDRESS']}
  ostor-cfgd $TMP/replica: {lines: [ready ADDRESS]}
  ostor-ctl add-acc -V $VOLUME -s $TMP/mount -r $TMP/replica --json:
    fields: {.: [object], .changed: [bool], .volume: [string]}
    values: {.changed: ["false"], .volume: [ID]}
  ostor-ctl add-host --hostname one --roles OBJ -H 127.0.0.1 -r $TMP/replica --json:
    fields: {.: [object], .address: [string], .host: [string], .name: [string]}
    values: {.address: [ADDRESS], .host: [ID], .name: [one]}
  ostor-ctl add-s3gw -a 127.0.0.1:9000 -V $VOLUME -r $TMP/replica --json:
    fields: {.: [object], .address: [string], .gateway: [string]}
    values: {.address: [ADDRESS], .gateway: [ID]}
  ostor-ctl add-s3gw -a 127.0.0.1:9001 -V 0100000000000002 -r $TMP/replica: {lines: [ID]}
  ostor-ctl add-services -V $VOLUME --os-count 1 --no-balance -r $TMP/replica --json:
    fields: {.: [object], .services: [array], '.services[]': [string], .volume: [string]}
    values: {'.services[]': [ID], .volume: [ID]}
  ostor-ctl add-vol --type OBJ -s $TMP/mount --os-count 1 --ns-count 1 -r $TMP/replica: {lines: [ID]}
  ostor-ctl add-vol --type OBJ -s $TMP/mount --os-count 1 --ns-count 1 -r $TMP/replica --json:
    fields:
      .: [object]
      .name_servers: [array]
      .name_servers[]: [string]
      .object_servers: [array]
      .object_servers[]: [string]
      .volume: [string]
    values: {'.name_servers[]': [ID], '.object_servers[]': [ID], .volume: [ID]}
  ostor-ctl balance-objects -V $VOLUME --json:
    fields:
      .: [object]
      .bytes: [number]
      .class: [number]
      .damaged: [number]
      .moved: [number]
      .volume: [string]
  ostor-ctl bind -H $HOST -S $NS -r $TMP/replica --json:
    fields: {.: [object], .host: [string], .services: [array], '.services[]': [string]}
    values: {.host: [ID], '.services[]': [ID]}
  ostor-ctl cfg-storage -V $VOLUME -r $TMP/replica --json:
    fields:
      .: [object]
      .classes: [array]
      .classes[]: [object]
      .classes[].attributes: [string]
      .classes[].class: [number]
      .classes[].object_servers: [array]
      .classes[].object_servers[]: [string]
      .volume: [string]
    values:
      .classes[].attributes: [""]
      .classes[].class: ["0", "1"]
      .classes[].object_servers[]: [ID]
      .volume: [ID]
  ostor-ctl create -n 127.0.0.1 -r $TMP/replica --json: {fields: {.: [object], .address: [string], .repository: [string]}}
  ostor-ctl drain-host one -r $TMP/replica --json:
    fields: {.: [object], .drained: [bool], .host: [string], .name: [string]}
    values: {.drained: ["true"], .host: [ID], .name: [one]}
  ostor-ctl get-config -V -r $TMP/replica --json:
    fields:
      .: [object]
      .bindings: [array]
      .bindings[]: [object]
      .bindings[].host: [string]
      .bindings[].service: [string]
      .epoch: [number]
      .hosts: [array]
      .hosts[]: [object]
      .hosts[].address: [string]
      .hosts[].id: [string]
      .hosts[].name: [string]
      .hosts[].roles: [array]
      .hosts[].roles[]: [string]
      .hosts[].storage: [string]
      .replicas: [array]
      .replicas[]: [object]
      .replicas[].address: [string]
      .replicas[].host: [string]
      .services: [array]
      .services[]: [object]
      .services[].svc_id: [string]
      .services[].type: [string]
      .services[].uri: [string]
      .volumes: [array]
      .volumes[]: [object]
      .volumes[].id: [string]
      .volumes[].services: [array]
      .volumes[].services[]: [string]
      .volumes[].storage: [string]
  ostor-ctl get-config -r $TMP/replica --json:
    fields:
      .: [object]
      .bindings: [array]
      .bindings[]: [object]
      .bindings[].host: [string]
      .bindings[].service: [string]
      .epoch: [number]
      .hosts: [array]
      .hosts[]: [object]
      .hosts[].address: [string]
      .hosts[].id: [string]
      .hosts[].name: [string]
      .hosts[].roles: [array]
      .hosts[].roles[]: [string]
      .hosts[].storage: [string]
      .replicas: [array]
      .replicas[]: [object]
      .replicas[].address: [string]
      .replicas[].host: [string]
      .services: [array]
      .services[]: [object]
      .services[].svc_id: [string]
      .services[].type: [string]
      .services[].uri: [string]
      .volumes: [array]
      .volumes[]: [object]
      .volumes[].id: [string]
      .volumes[].services: [array]
      .volumes[].services[]: [string]
      .volumes[].storage: [string]
  ostor-ctl init-storage -n 127.0.0.1 -s $TMP/mount -r $TMP/replica --json:
    fields: {.: [object], .path: [string], .uri: [string]}
    values: {.path: [TMP/mount/ostor], .uri: ['file://cluster1/ostor']}
  ostor-ctl join -n 127.0.0.1 -a 127.0.0.2 -r $TMP/second --local-dir $TMP/local2 --json:
    fields:
      .: [object]
      .replicas: [array]
      .replicas[]: [object]
      .replicas[].address: [string]
      .replicas[].host: [string]
      .repository: [string]
  ostor-ctl leave 127.0.0.2 -r $TMP/replica --json:
    fields: {.: [object], .replica: [object], .replica.address: [string], .replica.host: [string]}
    values: {.replica.address: ['127.0.0.2:2531'], .replica.host: [ID]}
  ostor-ctl make-certificate --authority $TMP -a 127.0.0.1 $TMP/tls --json:
    fields: {.: [object], .addresses: [array], '.addresses[]': [string], .directory: [string]}
  ostor-ctl rebuild-config -r $TMP/replica --json: {fields: {.: [object], .repository: [string]}}
  ostor-ctl remove-host one -r $TMP/replica --json:
    fields: {.: [object], .host: [string], .name: [string]}
    values: {.host: [ID], .name: [one]}
  ostor-ctl remove-s3gw $GATEWAY -r $TMP/replica --json: {fields: {.: [object], .gateway: [string]}, values: {.gateway: [ID]}}
  ostor-ctl remove-service $ADDED -r $TMP/replica --json:
    fields:
      .: [object]
      .bytes: [number]
      .lost: [number]
      .moved: [number]
      .removed: [bool]
      .service: [string]
    values: {.bytes: ["0"], .lost: ["0"], .moved: ["0"], .removed: ["true"], .service: [ID]}
  ostor-ctl remove-vol $VOLUME --delete-everything-in $VOLUME -r $TMP/replica --json: {fields: {.: [object], .removed: [bool], .volume: [string]}}
  ostor-ctl set-storage-class -s $TMP/mount -V $VOLUME -C 1 -O 1 --vstorage-attr= -r $TMP/replica --json:
    fields:
      .: [object]
      .class: [number]
      .services: [array]
      .services[]: [string]
      .volume: [string]
    values: {.class: ["1"], '.services[]': [ID], .volume: [ID]}
  ostor-ctl status --json:
    fields:
      .: [object]
      .directory: [string]
      .free_bytes: [number]
      .gateways: [object]
      .gateways.all: [number]
      .gateways.well: [number]
      .hosts: [object]
      .hosts.all: [number]
      .hosts.well: [number]
      .name_servers: [object]
      .name_servers.all: [number]
      .name_servers.well: [number]
      .object_servers: [object]
      .object_servers.all: [number]
      .object_servers.well: [number]
      .size_bytes: [number]
      .status: [string]
      .unmanaged: [number]
      .volumes: [array]
      .volumes[]: [string]
  ostor-ctl undrain-host one -r $TMP/replica --json:
    fields: {.: [object], .drained: [bool], .host: [string], .name: [string]}
    values: {.drained: ["false"], .host: [ID], .name: [one]}
management:
  ostor migrate $ENDPOINT --dry-run --bucket bucket --json:
    fields:
      .: [object]
      .finding: [object]
      .finding.bucket: [string]
      .finding.reason: [string]
      .finding.what: [string]
      .report: [object]
      .report.buckets: [number]
      .report.bytes: [number]
      .report.copied: [number]
      .report.deleted: [number]
      .report.different: [number]
      .report.failed: [number]
      .report.findings: [number]
      .report.keys: [number]
      .report.newer: [number]
      .report.versions: [number]
  ostor serve $DIR --listen 127.0.0.1:0 --json:
    fields:
      .: [object]
      .accessKey: [string]
      .console: [string]
      .endpoint: [string]
      .secretKey: [string]
  ostor-configure-nginx create -D s3.example.com -p 80 --file $TMP/site.conf --gateway 127.0.0.1:9000 --json:
    fields:
      .: [object]
      .changed: [bool]
      .file: [string]
      .gateways: [array]
      .gateways[]: [string]
      .tested: [bool]
    values: {.changed: ["true"], .file: [TMP/site.conf], '.gateways[]': [ADDRESS], .tested: ["true"]}
  ostor-configure-nginx remove --file $TMP/site.conf --json:
    fields: {.: [object], .changed: [bool], .file: [string]}
    values: {.changed: ["true"], .file: [TMP/site.conf]}
  ostor-configure-nginx update --file $TMP/site.conf --gateway 127.0.0.1:9000 --json:
    fields:
      .: [object]
      .changed: [bool]
      .file: [string]
      .gateways: [array]
      .gateways[]: [string]
      .tested: [bool]
    values: {.changed: ["false"], .file: [TMP/site.conf], '.gateways[]': [ADDRESS], .tested: ["false"]}
  ostor-ctl audit --json:
    fields:
      .: [object]
      .action: [string]
      .address: [string]
      .after: [object]
      .after.accounts: [array]
      .after.accounts[]: [object]
      .after.accounts[].keys: [array]
      .after.accounts[].keys[]: [object]
      .after.accounts[].keys[].accessKey: [string]
      .after.accounts[].keys[].created: [string]
      .after.accounts[].name: [string]
      .after.arn: [string]
      .after.created: [string]
      .after.disabled: [bool]
      .after.email: [string]
      .after.groups: [array]
      .after.groups[]: [string]
      .after.hasSecret: [bool]
      .after.id: [string]
      .after.keys: [array]
      .after.keys[]: [object]
      .after.keys[].accessKey: [string]
      .after.keys[].created: [string]
      .after.keys[].expires: [string]
      .after.limits: [object]
      .after.limits.bytesOut: [number]
      .after.limits.get: [number]
      .after.limits.quotaBytes: [number]
      .after.limits.quotaObjects: [number]
      .after.name: [string]
      .after.objectLock: [bool]
      .after.ostor.local_replication.enabled: [string]
      .after.owner: [string]
      .after.policy: [object]
      .after.policy.Statement: [array]
      .after.policy.Statement[]: [object]
      .after.policy.Statement[].Action: [string]
      .after.policy.Statement[].Effect: [string]
      .after.policy.Statement[].Resource: [string]
      .after.policy.Version: [string]
      .after.system: [bool]
      .after.trusts: [array]
      .after.trusts[]: [object]
      .after.trusts[].user: [string]
      .after.url: [string]
      .after.versioning: [string]
      .before: [object]
      .before.accounts: [array]
      .before.accounts[]: [object]
      .before.accounts[].keys: [array]
      .before.accounts[].keys[]: [object]
      .before.accounts[].keys[].accessKey: [string]
      .before.accounts[].keys[].created: [string]
      .before.accounts[].name: [string]
      .before.arn: [string]
      .before.created: [string]
      .before.disabled: [bool]
      .before.email: [string]
      .before.groups: [array]
      .before.groups[]: [string]
      .before.hasSecret: [bool]
      .before.id: [string]
      .before.keys: [array]
      .before.keys[]: [object]
      .before.keys[].accessKey: [string]
      .before.keys[].created: [string]
      .before.keys[].expires: [string]
      .before.limits: [object]
      .before.limits.bytesOut: [number]
      .before.limits.get: [number]
      .before.limits.quotaBytes: [number]
      .before.limits.quotaObjects: [number]
      .before.name: [string]
      .before.objectLock: [bool]
      .before.ostor.local_replication.enabled: [string]
      .before.owner: [string]
      .before.policy: [object]
      .before.policy.Statement: [array]
      .before.policy.Statement[]: [object]
      .before.policy.Statement[].Action: [string]
      .before.policy.Statement[].Effect: [string]
      .before.policy.Statement[].Resource: [string]
      .before.policy.Version: [string]
      .before.system: [bool]
      .before.trusts: [array]
      .before.trusts[]: [object]
      .before.trusts[].user: [string]
      .before.url: [string]
      .before.versioning: [string]
      .id: [string]
      .previous: [string]
      .state: [string]
      .subject: [string]
      .time: [string]
      .via: [string]
  ostor-ctl backup --all --backup-dir $TMP/backups --json:
    fields:
      .: [object]
      .backup: [object]
      .backup.bytes: [number]
      .backup.complete: [bool]
      .backup.name_servers: [array]
      .backup.name_servers[]: [object]
      .backup.name_servers[].bytes: [number]
      .backup.name_servers[].everything: [bool]
      .backup.name_servers[].service: [string]
      .backup.time: [string]
      .failed: [object]
      .removed: [number]
  ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d: {lines: ['backup of TIME in TMP/backups: 2 name servers, everything, N KiB']}
  ostor-ctl backup --list --backup-dir $TMP/backups --json:
    fields:
      .: [object]
      .backups: [array]
      .backups[]: [object]
      .backups[].bytes: [number]
      .backups[].complete: [bool]
      .backups[].name_servers: [array]
      .backups[].name_servers[]: [object]
      .backups[].name_servers[].bytes: [number]
      .backups[].name_servers[].everything: [bool]
      .backups[].name_servers[].service: [string]
      .backups[].time: [string]
    values: {'.backups[].name_servers[].everything': ["false", "true"]}
  ostor-ctl inspect dump --limit 100 $DIR --json:
    fields:
      audit: [object]
      audit.file: [string]
      audit.kind: [string]
      audit.name: [string]
      audit.of: [string]
      audit.offset: [number]
      boot: [object]
      boot.file: [string]
      boot.host: [string]
      boot.kind: [string]
      boot.name: [string]
      boot.offset: [number]
      change: [object]
      change.file: [string]
      change.id: [string]
      change.kind: [string]
      change.number: [number]
      change.offset: [number]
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
      entry.at: [string]
      entry.bytes: [number]
      entry.file: [string]
      entry.is: [string]
      entry.key: [string]
      entry.kind: [string]
      entry.offset: [number]
      high-water-mark: [object]
      high-water-mark.durable_lsn: [number]
      high-water-mark.file: [string]
      high-water-mark.kind: [string]
      high-water-mark.offset: [number]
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
      origin: [object]
      origin.changed: [number]
      origin.file: [string]
      origin.inode: [number]
      origin.kind: [string]
      origin.offset: [number]
      origin.suspect: [bool]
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
      reserved: [object]
      reserved.file: [string]
      reserved.kind: [string]
      reserved.offset: [number]
      reserved.service: [string]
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
      served: [object]
      served.file: [string]
      served.generation: [number]
      served.kind: [string]
      served.offset: [number]
      served.service: [string]
      service: [object]
      service.file: [string]
      service.generation: [number]
      service.id: [string]
      service.kind: [string]
      service.offset: [number]
      service.type: [string]
      setting: [object]
      setting.file: [string]
      setting.key: [string]
      setting.kind: [string]
      setting.offset: [number]
      setting.value: [string]
      settings: [object]
      settings.epoch: [number]
      settings.file: [string]
      settings.kind: [string]
      settings.offset: [number]
      term: [object]
      term.file: [string]
      term.home: [string]
      term.kind: [string]
      term.offset: [number]
      term.term: [number]
      term.what: [string]
      usage: [object]
      usage.file: [string]
      usage.kind: [string]
      usage.name: [string]
      usage.of: [string]
      usage.offset: [number]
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
  ostor-ctl restore --all --backup-dir $TMP/backups --json:
    fields:
      .: [object]
      .bytes: [number]
      .entries: [number]
      .services: [number]
      .time: [string]
    values: {.services: ["2"]}
  ostor-ctl rotate-cluster-key --json: {fields: {.: [object], .changed: [bool]}}
  ostor-ctl slots balance --json: {fields: {.: [object], .closed_ms: [number], .moves: [number], .slots: [number]}}
  ostor-ctl slots list --json:
    fields:
      .: [object]
      .entries: [number]
      .moving: [number]
      .name_server: [string]
      .slots: [number]
  ostor-ctl slots move --service $NS --to $NS1 --count 1 --json:
    fields: {.: [object], .closed_ms: [number], .entries: [number], .slots: [number], .to: [string]}
  ostor-ctl status --json:
    code: 3
    fields:
      .: [object]
      .directory: [string]
      .free_bytes: [number]
      .gateways: [object]
      .gateways.all: [number]
      .gateways.well: [number]
      .hosts: [object]
      .hosts.all: [number]
      .hosts.well: [number]
      .name_servers: [object]
      .name_servers.all: [number]
      .name_servers.well: [number]
      .object_servers: [object]
      .object_servers.all: [number]
      .object_servers.well: [number]
      .problems: [array]
      .problems[]: [object]
      .problems[].advice: [string]
      .problems[].down: [bool]
      .problems[].what: [string]
      .size_bytes: [number]
      .status: [string]
      .unmanaged: [number]
      .volumes: [array]
      .volumes[]: [string]
  ostor-ctl top --interval 1s --json:
    fields:
      .: [object]
      .buckets: [array]
      .buckets[]: [object]
      .buckets[].errors_per_second: [number]
      .buckets[].in_bytes_per_second: [number]
      .buckets[].latency_95_ms: [number]
      .buckets[].latency_ms: [number]
      .buckets[].name: [string]
      .buckets[].out_bytes_per_second: [number]
      .buckets[].processors: [number]
      .buckets[].requests_per_second: [number]
      .hosts: [array]
      .hosts[]: [object]
      .hosts[].errors_per_second: [number]
      .hosts[].in_bytes_per_second: [number]
      .hosts[].latency_95_ms: [number]
      .hosts[].latency_ms: [number]
      .hosts[].name: [string]
      .hosts[].out_bytes_per_second: [number]
      .hosts[].processors: [number]
      .hosts[].requests_per_second: [number]
      .seconds: [number]
      .services: [array]
      .services[]: [object]
      .services[].errors_per_second: [number]
      .services[].host: [string]
      .services[].in_bytes_per_second: [number]
      .services[].latency_95_ms: [number]
      .services[].latency_ms: [number]
      .services[].name: [string]
      .services[].out_bytes_per_second: [number]
      .services[].processors: [number]
      .services[].requests_per_second: [number]
      .services[].type: [string]
      .silent: [array]
      .total: [object]
      .total.errors_per_second: [number]
      .total.in_bytes_per_second: [number]
      .total.latency_95_ms: [number]
      .total.latency_ms: [number]
      .total.name: [string]
      .total.out_bytes_per_second: [number]
      .total.processors: [number]
      .total.requests_per_second: [number]
      .users: [array]
      .users[]: [object]
      .users[].errors_per_second: [number]
      .users[].in_bytes_per_second: [number]
      .users[].latency_95_ms: [number]
      .users[].latency_ms: [number]
      .users[].name: [string]
      .users[].out_bytes_per_second: [number]
      .users[].processors: [number]
      .users[].requests_per_second: [number]
  ostor-s3-admin add-target -n hook --url $HOOK --json:
    fields: {.: [object], .arn: [string], .hasSecret: [bool], .name: [string], .url: [string]}
    values: {.arn: ['arn:aws:sns:::hook'], .hasSecret: ["false"], .name: [hook], .url: ['http://ADDRESS']}
  ostor-s3-admin add-trust --user owner@example.com -e bob@example.com --json:
    fields:
      .: [object]
      .Groups: [array]
      .Groups[]: [string]
      .Policy: [object]
      .Policy.Statement: [array]
      .Policy.Statement[]: [object]
      .Policy.Statement[].Action: [string]
      .Policy.Statement[].Effect: [string]
      .Policy.Statement[].Resource: [string]
      .Policy.Version: [string]
      .Trusts: [array]
      .Trusts[]: [object]
      .Trusts[].user: [string]
      .UserId: [string]
    values:
      .Groups[]: [readers]
      .Policy.Statement[].Action: ['s3:*']
      .Policy.Statement[].Effect: [Allow]
      .Policy.Statement[].Resource: ['*']
      .Policy.Version: ["2012-10-17"]
      .Trusts[].user: [ID]
      .UserId: [ID]
  ostor-s3-admin change-bucket-owner -b given -e owner@example.com --json:
    fields:
      .: [object]
      .acl: [array]
      .acl[]: [object]
      .acl[].grantee: [string]
      .acl[].permission: [string]
      .created: [string]
      .id: [string]
      .limits: [object]
      .name: [string]
      .objectLock: [bool]
      .owner: [string]
      .usage: [object]
      .usage.bytes: [number]
      .usage.classes: [object]
      .usage.classes.STANDARD: [object]
      .usage.classes.STANDARD.bytes: [number]
      .usage.classes.STANDARD.deleteMarkers: [number]
      .usage.classes.STANDARD.objects: [number]
      .usage.classes.STANDARD.oldBytes: [number]
      .usage.classes.STANDARD.oldVersions: [number]
      .usage.classes.STANDARD.uploadBytes: [number]
      .usage.classes.STANDARD.uploads: [number]
      .usage.deleteMarkers: [number]
      .usage.lastHour: [object]
      .usage.lastHour.averageBytes: [number]
      .usage.lastHour.begin: [string]
      .usage.lastHour.peakBytes: [number]
      .usage.objects: [number]
      .usage.oldBytes: [number]
      .usage.oldVersions: [number]
      .usage.totalBytes: [number]
      .usage.uploadBytes: [number]
      .usage.uploads: [number]
      .versioning: [string]
    values:
      .acl[].grantee: [ID]
      .acl[].permission: [FULL_CONTROL]
      .created: [TIME]
      .id: [ID]
      .name: [given]
      .objectLock: ["false"]
      .owner: [ID]
      .usage.bytes: ["5"]
      .usage.classes.STANDARD.bytes: ["5"]
      .usage.classes.STANDARD.deleteMarkers: ["0"]
      .usage.classes.STANDARD.objects: ["1"]
      .usage.classes.STANDARD.oldBytes: ["0"]
      .usage.classes.STANDARD.oldVersions: ["0"]
      .usage.classes.STANDARD.uploadBytes: ["0"]
      .usage.classes.STANDARD.uploads: ["0"]
      .usage.deleteMarkers: ["0"]
      .usage.lastHour.averageBytes: ["0"]
      .usage.lastHour.begin: [TIME]
      .usage.lastHour.peakBytes: ["0"]
      .usage.objects: ["1"]
      .usage.oldBytes: ["0"]
      .usage.oldVersions: ["0"]
      .usage.totalBytes: ["5"]
      .usage.uploadBytes: ["0"]
      .usage.uploads: ["0"]
      .versioning: [none]
  ostor-s3-admin create-account -n shop -e owner@example.com --json:
    fields:
      .: [object]
      .AWSAccessKeys: [array]
      .AWSAccessKeys[]: [object]
      .AWSAccessKeys[].AWSAccessKeyId: [string]
      .AWSAccessKeys[].AWSSecretAccessKey: [string]
      .Name: [string]
      .UserEmail: [string]
      .UserId: [string]
    values:
      .AWSAccessKeys[].AWSAccessKeyId: [KEY]
      .AWSAccessKeys[].AWSSecretAccessKey: [LONG]
      .Name: [shop]
      .UserEmail: [owner@example.com]
      .UserId: [ID]
  ostor-s3-admin create-user --owner owner@example.com -e bob@example.com --json:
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
      .UserEmail: [bob@example.com]
      .UserId: [ID]
  ostor-s3-admin create-user -e owner@example.com --json:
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
      .UserEmail: [owner@example.com]
      .UserId: [ID]
  ostor-s3-admin delete-account -n shop -e owner@example.com --json:
    fields: {.: [object], .Name: [string], .State: [string], .UserId: [string]}
    values: {.Name: [shop], .State: [deleted], .UserId: [ID]}
  ostor-s3-admin delete-bucket -b deleted --json: {fields: {.: [object], .Name: [string], .State: [string]}}
  ostor-s3-admin delete-group -g readers --json:
    fields: {.: [object], .Name: [string], .State: [string]}
    values: {.Name: [readers], .State: [deleted]}
  ostor-s3-admin explain --user bob@example.com --action s3:GetObject --resource bucket/key --json:
    fields: {.: [object], .allowed: [bool], .reason: [string], .rule: [string]}
    values:
      .allowed: ["false"]
      .reason: [neither the policy of the bucket nor an ACL allows it]
      .rule: [ImplicitDeny]
  ostor-s3-admin gen-access-key --expires 720h -e bob@example.com --json:
    fields:
      .: [object]
      .AWSAccessKeyId: [string]
      .AWSSecretAccessKey: [string]
      .UserId: [string]
    values: {.AWSAccessKeyId: [KEY], .AWSSecretAccessKey: [LONG], .UserId: [ID]}
  ostor-s3-admin import-minio-users -f iam.zip --dry-run -e owner@example.com --json:
    fields:
      .: [object]
      .groups: [object]
      .groups.changed: [number]
      .groups.failed: [number]
      .groups.new: [number]
      .groups.unchanged: [number]
      .notes: [array]
      .notes[]: [object]
      .notes[].subject: [string]
      .notes[].text: [string]
      .serviceAccounts: [object]
      .serviceAccounts.changed: [number]
      .serviceAccounts.failed: [number]
      .serviceAccounts.new: [number]
      .serviceAccounts.unchanged: [number]
      .users: [object]
      .users.changed: [number]
      .users.failed: [number]
      .users.new: [number]
      .users.unchanged: [number]
  ostor-s3-admin join-group -g readers -e bob@example.com --json:
    fields:
      .: [object]
      .Groups: [array]
      .Groups[]: [string]
      .Trusts: [array]
      .UserId: [string]
    values: {'.Groups[]': [readers], .UserId: [ID]}
  ostor-s3-admin leave-group -g readers -e bob@example.com --json:
    fields: {.: [object], .Groups: [array], .Trusts: [array], .UserId: [string]}
    values: {.UserId: [ID]}
  ostor-s3-admin list-all-buckets --json:
    fields:
      .: [object]
      .Buckets: [array]
      .Buckets[]: [object]
      .Buckets[].created: [string]
      .Buckets[].id: [string]
      .Buckets[].limits: [object]
      .Buckets[].name: [string]
      .Buckets[].objectLock: [bool]
      .Buckets[].owner: [string]
      .Buckets[].usage: [object]
      .Buckets[].usage.bytes: [number]
      .Buckets[].usage.classes: [object]
      .Buckets[].usage.classes.STANDARD: [object]
      .Buckets[].usage.classes.STANDARD.bytes: [number]
      .Buckets[].usage.classes.STANDARD.deleteMarkers: [number]
      .Buckets[].usage.classes.STANDARD.objects: [number]
      .Buckets[].usage.classes.STANDARD.oldBytes: [number]
      .Buckets[].usage.classes.STANDARD.oldVersions: [number]
      .Buckets[].usage.classes.STANDARD.uploadBytes: [number]
      .Buckets[].usage.classes.STANDARD.uploads: [number]
      .Buckets[].usage.deleteMarkers: [number]
      .Buckets[].usage.lastHour: [object]
      .Buckets[].usage.lastHour.averageBytes: [number]
      .Buckets[].usage.lastHour.begin: [string]
      .Buckets[].usage.lastHour.peakBytes: [number]
      .Buckets[].usage.objects: [number]
      .Buckets[].usage.oldBytes: [number]
      .Buckets[].usage.oldVersions: [number]
      .Buckets[].usage.totalBytes: [number]
      .Buckets[].usage.uploadBytes: [number]
      .Buckets[].usage.uploads: [number]
      .Buckets[].versioning: [string]
    values: {'.Buckets[].name': [bucket, copy, deleted, given]}
  ostor-s3-admin list-groups --json:
    fields:
      .: [object]
      .groups: [array]
      .groups[]: [object]
      .groups[].name: [string]
      .groups[].policy: [object]
      .groups[].policy.Statement: [array]
      .groups[].policy.Statement[]: [object]
      .groups[].policy.Statement[].Action: [string]
      .groups[].policy.Statement[].Effect: [string]
      .groups[].policy.Statement[].Resource: [string]
      .groups[].policy.Version: [string]
    values:
      .groups[].name: [readers]
      .groups[].policy.Statement[].Action: ['s3:*']
      .groups[].policy.Statement[].Effect: [Allow]
      .groups[].policy.Statement[].Resource: ['*']
      .groups[].policy.Version: ["2012-10-17"]
  ostor-s3-admin list-targets --json:
    fields:
      .: [object]
      .targets: [array]
      .targets[]: [object]
      .targets[].arn: [string]
      .targets[].hasSecret: [bool]
      .targets[].name: [string]
      .targets[].url: [string]
    values:
      .targets[].arn: ['arn:aws:sns:::hook']
      .targets[].hasSecret: ["false"]
      .targets[].name: [hook]
      .targets[].url: ['http://ADDRESS']
  ostor-s3-admin list-user-accounts -e owner@example.com --json:
    fields:
      .: [object]
      .Accounts: [array]
      .Accounts[]: [object]
      .Accounts[].AWSAccessKeys: [array]
      .Accounts[].AWSAccessKeys[]: [object]
      .Accounts[].AWSAccessKeys[].AWSAccessKeyId: [string]
      .Accounts[].AWSAccessKeys[].AWSSecretAccessKey: [string]
      .Accounts[].Name: [string]
    values:
      .Accounts[].AWSAccessKeys[].AWSAccessKeyId: [KEY]
      .Accounts[].AWSAccessKeys[].AWSSecretAccessKey: [LONG]
      .Accounts[].Name: [shop]
  ostor-s3-admin query-account-info -n shop -e owner@example.com --json:
    fields:
      .: [object]
      .AWSAccessKeys: [array]
      .AWSAccessKeys[]: [object]
      .AWSAccessKeys[].AWSAccessKeyId: [string]
      .AWSAccessKeys[].AWSSecretAccessKey: [string]
      .Name: [string]
      .UserEmail: [string]
      .UserId: [string]
    values:
      .AWSAccessKeys[].AWSAccessKeyId: [KEY]
      .AWSAccessKeys[].AWSSecretAccessKey: [LONG]
      .Name: [shop]
      .UserEmail: [owner@example.com]
      .UserId: [ID]
  ostor-s3-admin query-bucket-info -b bucket --json:
    fields:
      .: [object]
      .acl: [array]
      .acl[]: [object]
      .acl[].grantee: [string]
      .acl[].permission: [string]
      .created: [string]
      .id: [string]
      .limits: [object]
      .name: [string]
      .objectLock: [bool]
      .owner: [string]
      .usage: [object]
      .usage.bytes: [number]
      .usage.classes: [object]
      .usage.classes.STANDARD: [object]
      .usage.classes.STANDARD.bytes: [number]
      .usage.classes.STANDARD.deleteMarkers: [number]
      .usage.classes.STANDARD.objects: [number]
      .usage.classes.STANDARD.oldBytes: [number]
      .usage.classes.STANDARD.oldVersions: [number]
      .usage.classes.STANDARD.uploadBytes: [number]
      .usage.classes.STANDARD.uploads: [number]
      .usage.deleteMarkers: [number]
      .usage.lastHour: [object]
      .usage.lastHour.averageBytes: [number]
      .usage.lastHour.begin: [string]
      .usage.lastHour.peakBytes: [number]
      .usage.objects: [number]
      .usage.oldBytes: [number]
      .usage.oldVersions: [number]
      .usage.totalBytes: [number]
      .usage.uploadBytes: [number]
      .usage.uploads: [number]
      .versioning: [string]
    values: {.name: [bucket], .versioning: [enabled]}
  ostor-s3-admin query-limits -b bucket --json:
    fields:
      .: [object]
      .bytesIn: [number]
      .bytesOut: [number]
      .delete: [number]
      .get: [number]
      .list: [number]
      .put: [number]
      .requests: [number]
    values:
      .bytesIn: ["0"]
      .bytesOut: ["100000"]
      .delete: ["0"]
      .get: ["3600"]
      .list: ["0"]
      .put: ["0"]
      .requests: ["0"]
  ostor-s3-admin query-policy -g readers --json:
    fields:
      .: [object]
      .policy: [object]
      .policy.Statement: [array]
      .policy.Statement[]: [object]
      .policy.Statement[].Action: [string]
      .policy.Statement[].Effect: [string]
      .policy.Statement[].Resource: [string]
      .policy.Version: [string]
    values:
      .policy.Statement[].Action: ['s3:*']
      .policy.Statement[].Effect: [Allow]
      .policy.Statement[].Resource: ['*']
      .policy.Version: ["2012-10-17"]
  ostor-s3-admin query-quotas -e owner@example.com --json:
    fields: {.: [object], .quotaBytes: [number], .quotaObjects: [number]}
    values: {.quotaBytes: ["1.5e+09"], .quotaObjects: ["1000"]}
  ostor-s3-admin query-usage --from 24h --json: {fields: {.: [object], .points: [array], .step: [string]}}
  ostor-s3-admin query-user-info -e bob@example.com --json:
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
      .UserEmail: [bob@example.com]
      .UserId: [ID]
  ostor-s3-admin replicate-bucket -b bucket --json: {fields: {.: [object], .copied: [number], .objects: [number]}}
  ostor-s3-admin rm-limits -b bucket --json:
    fields:
      .: [object]
      .bytesIn: [number]
      .bytesOut: [number]
      .delete: [number]
      .get: [number]
      .list: [number]
      .put: [number]
      .requests: [number]
    values:
      .bytesIn: ["0"]
      .bytesOut: ["0"]
      .delete: ["0"]
      .get: ["0"]
      .list: ["0"]
      .put: ["0"]
      .requests: ["0"]
  ostor-s3-admin rm-policy -e bob@example.com --json:
    fields:
      .: [object]
      .Groups: [array]
      .Groups[]: [string]
      .Trusts: [array]
      .UserId: [string]
    values: {'.Groups[]': [readers], .UserId: [ID]}
  ostor-s3-admin rm-quotas -e owner@example.com --json:
    fields: {.: [object], .quotaBytes: [number], .quotaObjects: [number]}
    values: {.quotaBytes: ["0"], .quotaObjects: ["0"]}
  ostor-s3-admin rm-target -n hook --json:
    fields: {.: [object], .Name: [string], .State: [string]}
    values: {.Name: [hook], .State: [removed]}
  ostor-s3-admin rm-trusts -e bob@example.com --json:
    fields:
      .: [object]
      .Groups: [array]
      .Groups[]: [string]
      .Policy: [object]
      .Policy.Statement: [array]
      .Policy.Statement[]: [object]
      .Policy.Statement[].Action: [string]
      .Policy.Statement[].Effect: [string]
      .Policy.Statement[].Resource: [string]
      .Policy.Version: [string]
      .Trusts: [array]
      .UserId: [string]
    values:
      .Groups[]: [readers]
      .Policy.Statement[].Action: ['s3:*']
      .Policy.Statement[].Effect: [Allow]
      .Policy.Statement[].Resource: ['*']
      .Policy.Version: ["2012-10-17"]
      .UserId: [ID]
  ostor-s3-admin set-limits -b bucket -t bandwidth -L out=100 --json:
    fields:
      .: [object]
      .bytesIn: [number]
      .bytesOut: [number]
      .delete: [number]
      .get: [number]
      .list: [number]
      .put: [number]
      .requests: [number]
    values:
      .bytesIn: ["0"]
      .bytesOut: ["100000"]
      .delete: ["0"]
      .get: ["3600"]
      .list: ["0"]
      .put: ["0"]
      .requests: ["0"]
  ostor-s3-admin set-limits -b bucket -t ops -L get=3600 --json:
    fields:
      .: [object]
      .bytesIn: [number]
      .bytesOut: [number]
      .delete: [number]
      .get: [number]
      .list: [number]
      .put: [number]
      .requests: [number]
    values:
      .bytesIn: ["0"]
      .bytesOut: ["0"]
      .delete: ["0"]
      .get: ["3600"]
      .list: ["0"]
      .put: ["0"]
      .requests: ["0"]
  ostor-s3-admin set-policy -f policy -e bob@example.com --json:
    fields:
      .: [object]
      .policy: [object]
      .policy.Statement: [array]
      .policy.Statement[]: [object]
      .policy.Statement[].Action: [string]
      .policy.Statement[].Effect: [string]
      .policy.Statement[].Resource: [string]
      .policy.Version: [string]
    values:
      .policy.Statement[].Action: ['s3:*']
      .policy.Statement[].Effect: [Allow]
      .policy.Statement[].Resource: ['*']
      .policy.Version: ["2012-10-17"]
  ostor-s3-admin set-policy -g readers -f policy --json:
    fields:
      .: [object]
      .policy: [object]
      .policy.Statement: [array]
      .policy.Statement[]: [object]
      .policy.Statement[].Action: [string]
      .policy.Statement[].Effect: [string]
      .policy.Statement[].Resource: [string]
      .policy.Version: [string]
    values:
      .policy.Statement[].Action: ['s3:*']
      .policy.Statement[].Effect: [Allow]
      .policy.Statement[].Resource: ['*']
      .policy.Version: ["2012-10-17"]
  ostor-s3-admin set-quotas -s 1.5 --objects 1000 -e owner@example.com --json:
    fields: {.: [object], .quotaBytes: [number], .quotaObjects: [number]}
    values: {.quotaBytes: ["1.5e+09"], .quotaObjects: ["1000"]}
  ostor-s3-admin set-replication-target -b bucket --to copy --endpoint $ENDPOINT --access-key $ACCESS --secret-file secret --json: {}
  ostor-s3-admin test-target -n hook --json:
    fields: {.: [object], .Name: [string], .State: [string]}
    values: {.Name: [hook], .State: [works]}
repair:
  ostor serve $DIR --listen 127.0.0.1:0 --json: {fields: {.console: [string]}}
  ostor-ctl accept-loss --service $OS --json:
    fields: {.: [object], .names_confirmed: [bool], .service: [string]}
    values: {.names_confirmed: ["true"], .service: [ID]}
  ostor-ctl backup $DIR --service $NS -o $TMP/names2 --json:
    fields:
      .: [object]
      .bytes: [number]
      .entries: [number]
      .generation: [number]
      .service: [string]
  ostor-ctl confirm-names --json:
    fields:
      .: [object]
      .name_servers: [array]
      .name_servers[]: [string]
      .names_confirmed: [bool]
    values: {'.name_servers[]': [ID], .names_confirmed: ["true"]}
  ostor-ctl fsck:
    lines:
      - 'volume ID: 2 services, 4 names with bytes, 4 objects, 0 in the trash: 0 problems, 0 repaired'
  ostor-ctl fsck $DIR --payloads --json:
    fields:
      summary.orphans_freed: (removed)
      summary.orphans_trashed: [number]
      summary.trash: [number]
    values: {summary.orphans_freed: (removed), summary.orphans_trashed: ["0"], summary.trash: ["0"]}
  ostor-ctl fsck --orphan-age 1ms --json:
    fields:
      summary.orphans_freed: (removed)
      summary.orphans_trashed: [number]
      summary.trash: [number]
  ostor-ctl fsck --payloads --json:
    fields:
      summary.orphans_freed: (removed)
      summary.orphans_trashed: [number]
      summary.trash: [number]
  ostor-ctl fsck --rebuild --object-server $OS --json:
    fields:
      rebuilt.kept: [bool]
      summary.orphans_freed: (removed)
      summary.orphans_trashed: [number]
      summary.trash: [number]
  ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms --json:
    fields:
      summary.orphans_freed: (removed)
      summary.orphans_trashed: [number]
      summary.trash: [number]
    values:
      summary.objects: ["1"]
      summary.orphans_freed: (removed)
      summary.orphans_trashed: ["3"]
      summary.trash: ["3"]
  ostor-ctl fsck --service $NS --json:
    fields:
      summary: [object]
      summary.kind: [string]
      summary.problems: [number]
      summary.service: [string]
      summary.state: [string]
    values:
      summary.kind: [summary]
      summary.problems: ["0"]
      summary.service: [ID]
      summary.state: [stopped]
  ostor-ctl inspect dump --limit 50 $DIR --json:
    fields:
      change: [object]
      change.file: [string]
      change.id: [string]
      change.kind: [string]
      change.number: [number]
      change.offset: [number]
      high-water-mark: [object]
      high-water-mark.durable_lsn: [number]
      high-water-mark.file: [string]
      high-water-mark.kind: [string]
      high-water-mark.offset: [number]
      origin: [object]
      origin.changed: [number]
      origin.file: [string]
      origin.inode: [number]
      origin.kind: [string]
      origin.offset: [number]
      origin.suspect: [bool]
      reserved: [object]
      reserved.file: [string]
      reserved.kind: [string]
      reserved.offset: [number]
      reserved.service: [string]
      served: [object]
      served.file: [string]
      served.generation: [number]
      served.kind: [string]
      served.offset: [number]
      served.service: [string]
      usage: [object]
      usage.file: [string]
      usage.kind: [string]
      usage.name: [string]
      usage.of: [string]
      usage.offset: [number]
  ostor-ctl new-cluster-key --json:
    fields:
      .: [object]
      .users: [array]
      .users[]: [object]
      .users[].access_key: [string]
      .users[].email: [string]
      .users[].secret_key: [string]
    values:
      .users[].access_key: [KEY]
      .users[].email: [admin@ostor.local]
      .users[].secret_key: [LONG]
  ostor-ctl restore $DIR --service $NS --input $TMP/names:
    lines:
      - 'The space of deleted and orphaned objects is not freed until you confirm the names of this name server:'
      - 'before you start a service, recover the bytes of names that were deleted since: ostor-ctl fsck --rebuild'
      - 'name server ID is as of TIME: N entries, N bytes'
      - ostor-ctl confirm-names TMP/store --service ID
  ostor-ctl restore $DIR --service $NS -i $TMP/names2 --json:
    fields:
      .: [object]
      .bytes: [number]
      .created: [string]
      .entries: [number]
      .service: [string]
  ostor-ctl trash empty $DIR --all --json: {fields: {.: [object], .objects: [number]}, values: {.objects: ["2"]}}
  ostor-ctl trash list --json:
    fields:
      .: [object]
      .bytes: [number]
      .object: [string]
      .service: [string]
      .since: [string]
      .state: [string]
    values: {.bytes: ["320000"]}
  ostor-ctl trash restore $DIR $OBJECT --json: {fields: {.: [object], .objects: [number]}, values: {.objects: ["1"]}}
services: {ostor --version: {lines: [ostor version]}}
users:
  ostor serve $DIR --listen 127.0.0.1:0 --json: {fields: {.console: [string]}}
  'ostor serve $DIR --listen 127.0.0.1:0 --json #2': {fields: {.console: [string], .secretKey: (removed)}}
  ostor-ctl get-settings $DIR:
    lines:
      - OS.max_count=100
      - OS.max_size=1000
      - cfg.autosplit.enabled=0
      - cfg.autosplit.max_active=1
      - ostor.any_storage_class.enabled=0
      - ostor.balance.enabled=1
      - ostor.block_public_access.enabled=0
      - ostor.bucket_logs.seconds=300
      - ostor.default_cors.enabled=1
      - ostor.encryption.enabled=0
      - ostor.events.max_waiting=1000000
      - ostor.lifecycle.day_seconds=86400
      - ostor.local_replication.enabled=0
      - ostor.sigv2.enabled=1
      - ostor.unsigned_management.enabled=0
      - ostor.usage.days=92
      - ostor.usage.enabled=1
  ostor-ctl get-settings --json:
    fields:
      .OS.max_count: [string]
      .OS.max_size: [string]
      .cfg.autosplit.enabled: [string]
      .cfg.autosplit.max_active: [string]
      .ostor.any_storage_class.enabled: [string]
      .ostor.balance.enabled: [string]
      .ostor.block_public_access.enabled: [string]
      .ostor.bucket_logs.seconds: [string]
      .ostor.encryption.enabled: [string]
      .ostor.events.max_waiting: [string]
      .ostor.lifecycle.day_seconds: [string]
      .ostor.local_replication.enabled: [string]
      .ostor.unsigned_management.enabled: [string]
      .ostor.usage.days: [string]
      .ostor.usage.enabled: [string]
    values:
      .OS.max_count: ["100"]
      .OS.max_size: ["1000"]
      .cfg.autosplit.enabled: ["0"]
      .cfg.autosplit.max_active: ["1"]
      .ostor.any_storage_class.enabled: ["0"]
      .ostor.balance.enabled: ["1"]
      .ostor.block_public_access.enabled: ["0"]
      .ostor.bucket_logs.seconds: ["300"]
      .ostor.encryption.enabled: ["0"]
      .ostor.events.max_waiting: ["1000000"]
      .ostor.lifecycle.day_seconds: ["86400"]
      .ostor.local_replication.enabled: ["0"]
      .ostor.unsigned_management.enabled: ["0"]
      .ostor.usage.days: ["92"]
      .ostor.usage.enabled: ["1"]
  ostor-ctl put-settings $DIR ostor.default_cors.enabled=0 --json:
    fields:
      .: [object]
      .OS.max_count: [string]
      .OS.max_size: [string]
      .cfg.autosplit.enabled: [string]
      .cfg.autosplit.max_active: [string]
      .ostor.any_storage_class.enabled: [string]
      .ostor.balance.enabled: [string]
      .ostor.block_public_access.enabled: [string]
      .ostor.bucket_logs.seconds: [string]
      .ostor.default_cors.enabled: [string]
      .ostor.encryption.enabled: [string]
      .ostor.events.max_waiting: [string]
      .ostor.lifecycle.day_seconds: [string]
      .ostor.local_replication.enabled: [string]
      .ostor.sigv2.enabled: [string]
      .ostor.unsigned_management.enabled: [string]
      .ostor.usage.days: [string]
      .ostor.usage.enabled: [string]
    values:
      .OS.max_count: ["100"]
      .OS.max_size: ["1000"]
      .cfg.autosplit.enabled: ["0"]
      .cfg.autosplit.max_active: ["1"]
      .ostor.any_storage_class.enabled: ["0"]
      .ostor.balance.enabled: ["1"]
      .ostor.block_public_access.enabled: ["0"]
      .ostor.bucket_logs.seconds: ["300"]
      .ostor.default_cors.enabled: ["0"]
      .ostor.encryption.enabled: ["0"]
      .ostor.events.max_waiting: ["1000000"]
      .ostor.lifecycle.day_seconds: ["86400"]
      .ostor.local_replication.enabled: ["0"]
      .ostor.sigv2.enabled: ["1"]
      .ostor.unsigned_management.enabled: ["0"]
      .ostor.usage.days: ["92"]
      .ostor.usage.enabled: ["1"]
