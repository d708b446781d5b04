# Written by make record RELEASE=0.4.0.
# This file has only what differs from 0.3.0.
cmd:notesVersion: ["1"]
discovery:"catalog": ["1"]
discovery:"repairs": ["1"]
gateway/account:roleTokenVersion: ["2"]
gateway:formatAddressees: ["1"]
internal/backup/repository:formatVersion: ["2"]
internal/cluster:formatBegun: ["1"]
internal/iam/sso:"withdrawal": ["1"]
nameserver:formatReceipt: ["1"]
objserver:stripedVersion: ["2"]
