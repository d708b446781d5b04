# Written by make record RELEASE=0.3.0.
# This file has only what differs from 0.2.0.
gateway/account:"entity": ["1"]
gateway/account:"sign-outs": ["1"]
gateway/account:"user": ["1", "2", "3", "4"]
gateway/sse:movedVersion: ["2"]
internal/backup/repository:formatVersion: ["1"]
internal/cluster:=AttrPrincipals: ["1"]
internal/control/format1:fenceVersion: ["100"]
internal/fault:maxValueVersion: ["99"]
nameserver:=tagOwner: (removed)
nameserver:backupVersion: (removed)
nameserver:formatHold: ["3"]
nameserver:wholeVersion: ["1"]
