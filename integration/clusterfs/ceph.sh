#!/usr/bin/env bash
# The smallest CephFS that can lose a storage server: 1 monitor, 1 manager, 2 OSDs with a copy each, 1 MDS.
# doc.go says what each function does and where it runs.
set -euo pipefail
c="-c $BASE/ceph.conf"
auth=${CEPH_AUTH:-none}

disks() { printf "%s ${DISKS:-xfs}\n" mon osd0 osd1; } # The manager and the MDS store nothing, so they need no disk.

up() {
  mkdir -p "$BASE"/{mon,mgr,mds,log,run}
  local id fsid; fsid=$(cat /proc/sys/kernel/random/uuid)
  cat >"$BASE/ceph.conf" <<E
[global]
fsid = $fsid
mon host = [v2:127.0.0.1:13300,v1:127.0.0.1:16789]
public addr = 127.0.0.1
auth cluster required = $auth
auth service required = $auth
auth client required = $auth
log file = $BASE/log/\$name.log
admin socket = $BASE/run/\$name.\$pid.asok
pid file = $BASE/run/\$name.pid
run dir = $BASE/run
keyring = $BASE/keyring
osd pool default size = 2
osd pool default min size = 1
osd pool default pg autoscale mode = off
osd pool default pg num = 8
osd crush chooseleaf type = 0
mon data avail crit = 1
mon data avail warn = 2
mon osd full ratio = .97
mon osd backfillfull ratio = .96
mon osd nearfull ratio = .95
$(printf 'debug %s = 0/0\n' ms osd bluestore bluefs rocksdb mds client objecter objectcacher optracker)
osd enable op tracker = false
[mon]
mon data = $BASE/mon
mon cluster log file = $BASE/log/cluster.log
[mgr]
mgr data = $BASE/mgr
mgr initial modules =
[mds]
mds data = $BASE/mds
# After a power cut, the MDS waits this many seconds for its former clients to reconnect.
mds reconnect timeout = 2
[osd]
osd data = $BASE/osd\$id
osd objectstore = bluestore
osd memory target = 939524096
bluestore block size = 17179869184
[client]
fuse default permissions = false
E
  ceph-authtool --create-keyring "$BASE/keyring" --gen-key -n mon. --cap mon 'allow *'
  ceph-authtool "$BASE/keyring" --gen-key -n client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mds 'allow *' --cap mgr 'allow *'
  monmaptool --create --addv a '[v2:127.0.0.1:13300,v1:127.0.0.1:16789]' --fsid "$fsid" "$BASE/monmap"
  ceph-mon $c -i a --mkfs --monmap "$BASE/monmap" --keyring "$BASE/keyring"
  ceph-mon $c -i a
  server_key mgr.x mon 'allow profile mgr' osd 'allow *' mds 'allow *'
  ceph-mgr $c -i x
  for id in 0 1; do
    mkdir -p "$BASE/osd$id"
    fsid=$(cat /proc/sys/kernel/random/uuid)
    ceph $c osd new "$fsid" "$id"
    server_key "osd.$id" mon 'allow profile osd' mgr 'allow profile osd' osd 'allow *'
    ceph-osd $c -i "$id" --mkfs --osd-uuid "$fsid"
    ceph-osd $c -i "$id"
  done
  server_key mds.m mon 'allow profile mds' mgr 'allow profile mds' osd 'allow rwx' mds allow
  ceph-mds $c -i m
  ceph $c osd pool create meta 8
  ceph $c osd pool create data 8
  ceph $c fs new cfs meta data
  ceph $c fs set cfs max_file_size 17592186044416
  ceph $c fs set cfs session_timeout 30 # the seconds after which the MDS gives up a silent client
  until ceph $c mds stat | grep -q active; do sleep 0.2; done
}

server_key() { [ "$auth" = none ] || ceph $c auth get-or-create "$@" >>"$BASE/keyring"; }
add_key() { CEPH_CONF=$BASE/ceph.conf bash -c "$1" >>"$BASE/keyring"; }

boot() {
  ceph-mon $c -i a
  ceph-mgr $c -i x
  ceph-osd $c -i 0
  ceph-osd $c -i 1
  ceph-mds $c -i m
  # Ask the MDS itself, because the monitor may still have the state from before the cut.
  until ceph --admin-daemon "$BASE/run/mds.m.$(cat "$BASE/run/mds.m.pid").asok" status | grep up:active; do sleep 1; done
}

# Each client gets its own pid file, because a killed client may still hold the lock on its file.
# The loop retries the mount, because ceph-fuse gives up at once while the monitor considers the MDS
# laggy, which happens on a busy machine.
mount_host() {
  until ceph-fuse $c --id admin --pid-file="$BASE/run/client$$.pid" "$1"; do
    ceph $c mds stat >&2
    ((SECONDS < 120)) || return 1
    sleep 2
  done
}
drop_caches() { umount "$1" && ceph $c tell 'osd.*' cache drop && mount_host "$1"; }
signal_metadata() { kill -"$1" "$(cat "$BASE/run/mds.m.pid")"; }
lose_storage() { kill -9 "$(cat "$BASE/run/osd.1.pid")"; }
return_storage() { ceph-osd $c -i 1; }
used() { getfattr --only-values -n ceph.dir.rbytes "$1"; }
stored() { ceph $c df --format json | sed -n 's/.*"name":"data"[^}]*"stored":\([0-9]*\).*/\1/p'; }
quota() { setfattr -n ceph.quota.max_bytes -v "$2" "$1"; }

"$@"
