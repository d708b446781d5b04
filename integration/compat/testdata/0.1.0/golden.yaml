# Written by make record RELEASE=0.1.0.
discovery/testdata/golden/v1/heartbeat: {hash: 58ebd130201b3125}
discovery/testdata/golden/v1/heartbeat-bare: {hash: f53edad21664ce41}
discovery/testdata/golden/v1/owner: {hash: 3f4978f93e902be3}
discovery/testdata/golden/v1/placement.txt:
  beginnings:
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
  hash: d11f95fb7c336514
  lines:
    - 44bd8e160964dd47
    - 3305d06f63db25c5
    - bb9c30511489320f
    - 49eccc3605921c3f
    - 295755d5481a3664
    - cf7a4d5880a5a1f3
    - f05a5285ed451e97
    - 9be1295aa8eff51e
    - 350ae63d1036598a
    - 94fb96af4d8fcc08
    - 3a0ee45b4dac1bcb
    - aef37a4d3a06ce07
    - d921b54dd41ca6a0
    - 6ae98814c284f663
    - 72f2add54f8e67a2
    - e67b07873acd0a04
    - 850acc47a7c80526
    - 3d6ffc3eef829c6f
    - c21dc98c2e82b4ec
    - 2fadaad3149976d4
    - 703f3d55fc823745
    - e3b0c44298fc1c14
discovery/testdata/golden/v1/settings: {hash: 0fe15f2686a64e1b}
discovery/testdata/golden/v1/volume: {hash: 6bb32af121501f5d}
fsbackend/btree/testdata/golden/v1/0000000001-tree-001: {hash: 7facc81b55946a1e}
fsbackend/btree/testdata/golden/v1/0000000002-roots: {hash: fb7d03fe491353cd}
fsbackend/btree/testdata/golden/v1/0000000002-tree-001: {hash: c2a0f46de379cdbe}
fsbackend/lease/testdata/golden/v1/claim: {hash: 088f1d0f1e2b8ad3}
fsbackend/lease/testdata/golden/v1/claim-without-info: {hash: c7ad30fc246f067b}
fsbackend/lease/testdata/golden/v1/release: {hash: a6ba76d77f68d941}
fsbackend/redolog/testdata/golden/v1/segment: {hash: 3ea9b0b0cd9357f6}
fsbackend/store/testdata/golden/v1/batch: {hash: 4c49c967d5389890}
fsbackend/store/testdata/golden/v1/manifest: {hash: eb232a7f7b450692}
gateway/account/testdata/golden/v1/user: {hash: 7cb9f99c8e84199f}
gateway/acl/testdata/golden/v1/empty.hex: {hash: 8a6f290032444def}
gateway/acl/testdata/golden/v1/every.hex: {hash: bc251b7c6831e881}
gateway/acl/testdata/golden/v1/private.hex: {hash: d1631e8e12ae8ea2}
gateway/intent/testdata/golden/v1/delete-bucket: {hash: 83ead167cdf040d9}
internal/rpc/wire/testdata/golden/v1/messages.txt:
  hash: e0c91afe590158c5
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
    - e3b0c44298fc1c14
nameserver/testdata/golden/v1/backup: {hash: 6e79fdfaf36e68c3}
nameserver/testdata/golden/v1/bucket: {hash: 478dd40539ee465c}
nameserver/testdata/golden/v1/chunk: {hash: fdc57253b57dd18a}
nameserver/testdata/golden/v1/entry: {hash: b745b82afa2b43a7}
nameserver/testdata/golden/v1/entry-marker: {hash: 4294ff34ee2948c9}
nameserver/testdata/golden/v1/entry-parts: {hash: f43af49986e4eb44}
nameserver/testdata/golden/v1/garbage: {hash: 12e672d95ff55a0a}
nameserver/testdata/golden/v1/guard: {hash: c2d41ee2a4945a82}
nameserver/testdata/golden/v1/head: {hash: 703aee1cc176c811}
nameserver/testdata/golden/v1/part: {hash: ae3b627e572a4ead}
nameserver/testdata/golden/v1/record: {hash: 51b0e2db5de809ae}
nameserver/testdata/golden/v1/seal: {hash: 9dcf97a184f32623}
nameserver/testdata/golden/v1/seal-2: {hash: 866d640ffae3e48d}
nameserver/testdata/golden/v1/upload: {hash: 365f265c1880fbb8}
objserver/testdata/golden/v1/inline: {hash: dff9546ac5c06b9d}
objserver/testdata/golden/v1/keys: {hash: 801796c24f0b6e3e}
objserver/testdata/golden/v1/small: {hash: 0a5fcf8324807c8a}
pools/testdata/golden/v1/header: {hash: 2a64b7c6541554ce}
pools/testdata/golden/v1/region: {hash: 6d2af4964b24d476}
pools/testdata/golden/v1/system: {hash: 0d547d3dd8669ca6}
