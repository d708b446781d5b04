# Written by make record RELEASE=0.5.0.
# This file has only what differs from 0.4.0.
discovery:"backup-failure": ["1"]
discovery:"backup-maker": ["1"]
fsck:stateVersion: ["1"]
nameserver:journalVersion: ["1"]
objserver:hollowVersion: ["3"]
objserver:sourcesVersion: ["1"]
pools:hollowVersion: ["2"]
