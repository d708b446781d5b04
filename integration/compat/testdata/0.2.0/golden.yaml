# Written by make record RELEASE=0.2.0.
# This file has only what differs from 0.1.0.
discovery/configuration/testdata/golden/v1/configuration: {hash: 6dea22ede89536f9}
discovery/testdata/golden/v1/heartbeat: {hash: 31a5094793fb1812}
discovery/testdata/golden/v1/heartbeat-bare: (removed)
discovery/testdata/golden/v1/heartbeat-leaving: {hash: 7995ae92ab0fd236}
discovery/testdata/golden/v1/heartbeat-trouble: {hash: 113fc21d37513ecd}
discovery/testdata/golden/v1/origin: {hash: 931ee494087b6e46}
discovery/testdata/golden/v1/orphans: {hash: a04df8b42770bf94}
discovery/testdata/golden/v1/owner: {hash: 9d72d1452b22f995}
discovery/testdata/golden/v1/placement-64.txt:
  hash: cce6520ca25da1c0
  lines:
    - 6cc8b06d9d6ed1e4
    - 2ade8e3ef3e03e5d
    - 33aa6fb9232d183e
    - 1a267ea1b20d4921
    - 495769c2e8610ddf
    - 0bacfd63643dd921
    - 8510f70ae533a0a6
    - 1984beaaaac5e9f6
    - c3baef6b1df93449
    - 04b23ab67808e8e3
    - 6adfed1088b0d6af
    - 74d84fa43f2bd276
    - 365a47a18b4a35e7
    - c008676d27035339
    - 57de1e8551697bc7
    - 1eb4d1e1b0be1ea2
    - e3b0c44298fc1c14
discovery/testdata/golden/v1/placement.txt:
  beginnings: (removed)
  hash: b4122a93b46b20f6
  lines:
    - 87ba5fe0db70c259
    - 263a5aab442d3e78
    - bf5f4227b1cb47ae
    - ddf60d4baded02a7
    - d0093667240a76b0
    - 0038c417d6020102
    - fa178ccba7f154c4
    - 09e9fe331828dd8e
    - 9dc7060ebb4c7c18
    - 0e33dd4eeadba3fc
    - 1e4846f70996f933
    - 3659f811fa25261f
    - 9d5d714553bb0d3b
    - 4f1dded53238633a
    - 699a113c2f73eb08
    - 12979be9f896650c
    - 850acc47a7c80526
    - 3d6ffc3eef829c6f
    - c21dc98c2e82b4ec
    - 2fadaad3149976d4
    - 703f3d55fc823745
    - e3b0c44298fc1c14
discovery/testdata/golden/v1/settings: {hash: e97ce4a1bb0f387b}
discovery/testdata/golden/v1/unreachable: {hash: 6de8849b85afeb4c}
discovery/testdata/golden/v1/unreachable-cut-off: {hash: d15293697666596e}
discovery/testdata/golden/v1/volume: {hash: 19e3c402543c5095}
discovery/testdata/golden/v1/volume-2: {hash: 6ff57f6f7284f413}
discovery/testdata/golden/v1/volume-3: {hash: fd26061e9d99bd08}
gateway/account/testdata/golden/v1/user: {hash: c61ad2fdddcedfc1}
gateway/account/testdata/golden/v1/user-2: {hash: c504ba4cb6ef2384}
gateway/account/testdata/golden/v1/user-3: {hash: 1bdb556ab1602225}
gateway/history/testdata/golden/v1/bucket: {hash: 8f930e868db508c6}
gateway/intent/testdata/golden/v1/delete-bucket: {hash: 55e297d699217e59}
gateway/sse/testdata/golden/v1/0.content: {hash: d997d921633f2aa3}
gateway/sse/testdata/golden/v1/0.envelope: {hash: 3a227df0b9099f01}
gateway/sse/testdata/golden/v1/1.content: {hash: b75b986533d4aa86}
gateway/sse/testdata/golden/v1/1.envelope: {hash: edf1476fd702d06d}
gateway/sse/testdata/golden/v1/2.content: {hash: e042adf166f93383}
gateway/sse/testdata/golden/v1/2.envelope: {hash: 32ce22098d80e775}
gateway/sse/testdata/golden/v1/3.content: {hash: e6e7b1eebf0a18e1}
gateway/sse/testdata/golden/v1/3.envelope: {hash: ee6806719707f6fd}
internal/control/testdata/golden/v1/sample: {hash: 53d814bd072748f8}
internal/rpc/wire/testdata/golden/v1/messages.txt:
  hash: c8224661dec4f142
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
    - e3b0c44298fc1c14
nameserver/testdata/golden/v1/backup-changes: {hash: 9c55d266274065a0}
nameserver/testdata/golden/v1/backups: {hash: 1e0abe554c878c69}
nameserver/testdata/golden/v1/change: {hash: 229acb74e6a8fffc}
nameserver/testdata/golden/v1/completeness: {hash: a4e709c1e17a78c1}
nameserver/testdata/golden/v1/entry-embedded: {hash: 83d5e3f7a7007aa5}
nameserver/testdata/golden/v1/index-state: {hash: 1c1cf1571f6dd143}
nameserver/testdata/golden/v1/lifecycle-state: {hash: 56761bb8942028e1}
nameserver/testdata/golden/v1/link: {hash: 822644ae7c080bf2}
nameserver/testdata/golden/v1/order: {hash: bbdf852f9f0d9005}
nameserver/testdata/golden/v1/part-pieces: {hash: a39feb40881f977b}
nameserver/testdata/golden/v1/slots: {hash: ee190ba25f490aae}
nameserver/testdata/golden/v1/usage: {hash: 7693043ea5d963a8}
nameserver/testdata/golden/v1/usage-state: {hash: 7d30eec2f1809585}
objserver/testdata/golden/v1/clone: {hash: 5db34a1149d91e0f}
objserver/testdata/golden/v1/clones: {hash: dd3f4f091c632995}
objserver/testdata/golden/v1/deleted: {hash: f40fe81ddc30a2be}
objserver/testdata/golden/v1/search: {hash: cefba1ebe6d7e4d4}
