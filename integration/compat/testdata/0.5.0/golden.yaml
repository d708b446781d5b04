# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
discovery/testdata/golden/v1/backup-failure: {hash: 1ee8a2d0d2ceed42}
discovery/testdata/golden/v1/backup-maker: {hash: 64bc82824daaf950}
fsck/testdata/golden/v1/state: {hash: ecc1bd4cbdfd8d2e}
gateway/history/testdata/golden/v1/state-0.5.0: {hash: 695c0d1ea1e08fec}
gateway/testdata/golden/v1/note-replication-0.5.0: {hash: d17031a01c3727b8}
internal/rpc/wire/testdata/golden/v1/messages.txt:
  hash: efd5df0acd941166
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
    - 8f66f4b0c656eefd
    - 08367b956c55e8f4
    - 5d199823ed85f2e4
    - b72f124e89b78406
    - 0e90c6e3fe2be86e
    - 28baa7dc8309e42d
    - a97eeed3e67f051d
    - b68ab0bd9e012f84
    - 65a9a43d6edddcd6
    - cf15e7ad25aba6f0
    - e3b9f2fb483b4738
    - f7aff2d8294c45b4
    - e3b0c44298fc1c14
nameserver/testdata/golden/v1/journal: {hash: 776b1c9118d4516a}
objserver/testdata/golden/v1/sources: {hash: 76ae9f59db3fd128}
objserver/testdata/golden/v3/split-hollow: {hash: aa269e2b92392ce0}
objserver/testdata/golden/v3/striped-hollow: {hash: 09ca2f353fe6f5c0}
pools/testdata/golden/v2/header: {hash: a359d7e6be8b0500}
