# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
daemon/testdata/golden/v1/membership: {hash: 8fa08f216fba522b}
discovery/cfgd/raftlog/testdata/golden/v1/entry: {hash: 60cc74359ea41a30}
discovery/cfgd/testdata/golden/v1/replica: {hash: 8ef8fd6d6400973f}
discovery/configuration/testdata/golden/v1/change: {hash: 3da6ee5dba76205f}
gateway/account/testdata/golden/v1/defaults: {hash: 2efdf710b425705b}
gateway/account/testdata/golden/v1/entity: {hash: d8aa940510c52529}
gateway/account/testdata/golden/v1/event-target: {hash: 7d1c27551b4a753e}
gateway/account/testdata/golden/v1/group: {hash: 5794c1c4d6f763c6}
gateway/account/testdata/golden/v1/sessions: {hash: 370fbb808944278b}
gateway/account/testdata/golden/v1/sign-outs: {hash: c9bc763f3e419f45}
gateway/account/testdata/golden/v1/token: {hash: 1d8df39c93970520}
gateway/account/testdata/golden/v1/token-issued: {hash: c0a0049830984701}
gateway/account/testdata/golden/v1/token-role: {hash: c78f0fda0104ee05}
gateway/account/testdata/golden/v1/token-signed-in: {hash: 6cabdca94f35d5de}
gateway/account/testdata/golden/v1/user-4: {hash: 206e007387ec77c4}
gateway/audit/testdata/golden/v1/lines: {hash: 553acc5e2d4b174f}
gateway/history/testdata/golden/v1/state: {hash: 79b557c28756f02a}
gateway/inventory/testdata/golden/v1/day: {hash: 4657c1f17d7ff23c}
gateway/kms/testdata/golden/v1/outer-key: {hash: f17474545a5b064f}
gateway/sse/testdata/golden/v1/moved.envelope: {hash: 1f861f126fe82b99}
gateway/testdata/golden/v1/abac: {hash: 25b858953213978d}
gateway/testdata/golden/v1/accelerate: {hash: e1da843a3c8d735c}
gateway/testdata/golden/v1/acl: {hash: 571c683737210b41}
gateway/testdata/golden/v1/analytics: {hash: b6e8e119457cfe65}
gateway/testdata/golden/v1/cors: {hash: ae6aa0dc72e999f7}
gateway/testdata/golden/v1/encryption: {hash: 3ab4f3fa8a71e14c}
gateway/testdata/golden/v1/envelope: {hash: 485a3a407739888e}
gateway/testdata/golden/v1/imported: {hash: c3f1b1b9f6618f65}
gateway/testdata/golden/v1/inventory: {hash: cce3df70198d8998}
gateway/testdata/golden/v1/legal-hold: {hash: 024fba19f3ec01a0}
gateway/testdata/golden/v1/lifecycle: {hash: f0749c41931934eb}
gateway/testdata/golden/v1/limits: {hash: dad4dc2e3bb156d8}
gateway/testdata/golden/v1/lock: {hash: ae1d39fe9e2646e5}
gateway/testdata/golden/v1/logging: {hash: a40751285dfadcf5}
gateway/testdata/golden/v1/metrics: {hash: e7ee8eaef71ec66c}
gateway/testdata/golden/v1/note-event: {hash: 0fffe64dddec2bd7}
gateway/testdata/golden/v1/note-replication: {hash: 49ac15c55d778808}
gateway/testdata/golden/v1/note-replication-0.2.0: {hash: c2c8744d888d7cf5}
gateway/testdata/golden/v1/notification: {hash: 688ed6eaeddfbc67}
gateway/testdata/golden/v1/owners: {hash: 3b8fb4cbbff86d0c}
gateway/testdata/golden/v1/ownership: {hash: 732081ceafc96ff5}
gateway/testdata/golden/v1/payer: {hash: 5c42929bcdb6ecfe}
gateway/testdata/golden/v1/policy: {hash: 8aed7165211e1097}
gateway/testdata/golden/v1/principals: {hash: 8b8cc18fa62fd6eb}
gateway/testdata/golden/v1/public: {hash: 04c4afca13ae3558}
gateway/testdata/golden/v1/replica: {hash: 3d0adcee90e27d9c}
gateway/testdata/golden/v1/replication: {hash: 39490e20c28e9922}
gateway/testdata/golden/v1/retention: {hash: 8ab6ba9546467101}
gateway/testdata/golden/v1/tags: {hash: b3b5755c1c64ae77}
gateway/testdata/golden/v1/tiering: {hash: e4a2de3c10e0f762}
gateway/testdata/golden/v1/website: {hash: 8fe30135109873d9}
gateway/traffic/testdata/golden/v1/line: {hash: bef163d03105ee6d}
internal/backup/testdata/golden/v1/backup.zip: {hash: 120af7e44b361cb4}
internal/backup/testdata/golden/v1/backupgold.zip: {hash: 6d7d96359e9cafdc}
internal/control/format1/testdata/golden/v1/delete-bucket: {hash: 83ead167cdf040d9}
internal/control/format1/testdata/golden/v1/fence: {hash: 407ef1f3df02b161}
internal/control/format1/testdata/golden/v1/heartbeat: {hash: 58ebd130201b3125}
internal/control/format1/testdata/golden/v1/heartbeat-bare: {hash: f53edad21664ce41}
internal/control/format1/testdata/golden/v1/owner: {hash: 3f4978f93e902be3}
internal/control/format1/testdata/golden/v1/settings: {hash: 0fe15f2686a64e1b}
internal/control/format1/testdata/golden/v1/user: {hash: 7cb9f99c8e84199f}
internal/control/format1/testdata/golden/v1/volume: {hash: 6bb32af121501f5d}
internal/rpc/wire/testdata/golden/v1/messages.txt:
  hash: b1ebca8b21f3cc27
  lines:
    - abc5d56c5b7d99fc
    - 251d7ded7eec590c
    - da9a2b034fd98442
    - 6036f72d5429679c
    - b1a4d0aa62c273ad
    - 89200e9e437e08d3
    - 5a4061da885fc792
    - 3c20cd5f5151bb58
    - 5cd95f8484e7c8b9
    - ff66d97d7c68b002
    - e1e8162e67275b52
    - aea3b8f44497afee
    - 56828f5acb478353
    - a40a2e8c43c36598
    - 32e774ecd3bf0bc1
    - ea6312c236563f4b
    - 8aba148af6c17cfa
    - 1edc9be8a38e92b8
    - 0afffcad0f655f21
    - 9839a89d2e427c24
    - ff2626b0218fb92d
    - ca85073d4e2f2c49
    - cf8b331e88f75237
    - 25986793361b03b5
    - dd96c6399f4b5d7a
    - 34a7165cf4867fcb
    - 27661325bebff693
    - 92ebb1514c40bad2
    - e0bd903e974d18dc
    - 45466babaf8249f0
    - f963da6ca374ccf8
    - 394e9530e40e0b21
    - 8fe33f72d7100dc5
    - 91a15eb9371ccd97
    - 503a94b01bcd398a
    - 65dccd2d1eb9ba9e
    - 935ccffdcef864ac
    - c6b4197b6bc00d3e
    - 9806993579d7a0ac
    - 51542cc0874de35b
    - c342eec8e467e4bf
    - 2a9385c909bb9444
    - 7766b802a0204b31
    - 3efddc9d1762648e
    - b75680396989cdda
    - 3abf67c5364caa17
    - dd90da2afe49cc74
    - bcc6642cc2cd7cb5
    - 6210b9a1a575ec71
    - 0a35739a1051e73c
    - dd1e2dc1242d254a
    - 96541c836af9aaef
    - 5d240578c0387c84
    - 27b7f3297475c9e6
    - 5a66032b7043b752
    - 734c92bad58fcc8b
    - 3d9a3b5e256ef4a0
    - 4e2e386cd70f2a48
    - 00712ad49ad3395f
    - e156db10a5c2f98d
    - 1fdf25f2bfe416c9
    - c4fc269661ca016e
    - 601f8580db498c2f
    - 7fa2ea799d790c99
    - 670d20b37ebf2115
    - d5329e88d7047489
    - 0d68b67f42d7ed98
    - b2fa546a2592a8ba
    - abd7e14725625099
    - 4495f5f558a39555
    - 6b6a371ee00fb079
    - fcf661b182b04931
    - 5ee02b078c3d0c26
    - 54ae8f5353ff1133
    - a84c5b94b7678037
    - 0d6cfaae12d3a29d
    - 598be9387f21e1cf
    - ebfb45e0dd1e7404
    - 32566931ddf9745d
    - 13a319ef13c53e08
    - df914ced1b35c7b6
    - 8639c00b47711590
    - 3eaa962d2fc83fde
    - 80a460b84a466f53
    - 2cc820fb9ff2ac5f
    - ffaf581a0c0b395b
    - d4246039cd5e0878
    - e3b0c44298fc1c14
migrate/testdata/golden/v1/state: {hash: 9c23f7a1beae70d7}
nameserver/replica/testdata/golden/v1/states: {hash: 8c892a83d682e0ba}
nameserver/testdata/golden/v1/chunk-2: {hash: 8c4fd6e92d160a47}
nameserver/testdata/golden/v1/entry-encrypted: {hash: 84e86818b6613da4}
nameserver/testdata/golden/v1/keys: {hash: e375e3649c3fbb6f}
nameserver/testdata/golden/v1/owned: {hash: d7a98476ee573eea}
nameserver/testdata/golden/v1/seal-3: {hash: c0caf293fde9bb7e}
objserver/testdata/golden/v1/trash: {hash: 08903dd1f7e2e6cb}
