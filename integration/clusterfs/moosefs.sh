#!/usr/bin/env bash
# MooseFS with a master and 2 chunkservers that keep a copy each.
# doc.go says what each function does and where it runs.
set -euo pipefail

disks() { printf "%s ${DISKS:-ext4}\n" master cs{1,2} hdd{1,2}; }

up() {
  mkdir -p "$BASE/master"
  printf 'MFSM NEW' >"$BASE/master/metadata.mfs"
  echo '* / rw,alldirs,admin,maproot=0:0' >"$BASE/mfsexports.cfg"
  : >"$BASE/mfstopology.cfg"
  cat >"$BASE/mfsmaster.cfg" <<E
WORKING_USER = root
WORKING_GROUP = root
DATA_PATH = $BASE/master
EXPORTS_FILENAME = $BASE/mfsexports.cfg
TOPOLOGY_FILENAME = $BASE/mfstopology.cfg
MATOML_LISTEN_HOST = $IP
MATOCS_LISTEN_HOST = $IP
MATOCL_LISTEN_HOST = $IP
CHUNKS_LOOP_MIN_TIME = 10
REPLICATIONS_DELAY_INIT = 0
E
  # Sync each change of the metadata, as docs/moosefs.md advises, but only if the master is on a
  # disk that can lose power.
  ! mountpoint -q "$BASE/master" || echo 'CHANGELOG_SAVE_MODE = 2' >>"$BASE/mfsmaster.cfg"
  mfsmaster -c "$BASE/mfsmaster.cfg" start
  local i
  for i in 1 2; do
    mkdir -p "$BASE/cs$i" "$BASE/hdd$i"
    echo "$BASE/hdd$i" >"$BASE/mfshdd$i.cfg"
    cat >"$BASE/mfschunkserver$i.cfg" <<E
WORKING_USER = root
WORKING_GROUP = root
DATA_PATH = $BASE/cs$i
HDD_CONF_FILENAME = $BASE/mfshdd$i.cfg
MASTER_HOST = $IP
CSSERV_LISTEN_HOST = $IP
CSSERV_LISTEN_PORT = $((9500 + i))
MASTER_RECONNECTION_DELAY = 1
HDD_FSYNC_BEFORE_CLOSE = 1
E
    mfschunkserver -c "$BASE/mfschunkserver$i.cfg" start
  done
}

boot() {
  mfsmaster -a -c "$BASE/mfsmaster.cfg" start
  mfschunkserver -c "$BASE/mfschunkserver1.cfg" start
  mfschunkserver -c "$BASE/mfschunkserver2.cfg" start
}

mount_host() { mfsmount -H "$IP" -P 9421 "$1"; }
drop_caches() {
  umount "$1"
  find "$BASE"/hdd? -name '*.mfs' -exec dd if={} iflag=nocache count=0 status=none ';'
  mount_host "$1"
}
signal_metadata() { kill -"$1" "$(pgrep -f "$BASE/mfsmaster.cfg")"; }
lose_storage() { kill -9 "$(pgrep -f mfschunkserver2.cfg)"; }
return_storage() { mfschunkserver -c "$BASE/mfschunkserver2.cfg" start; }
# Add the size of a chunk, because MooseFS refuses writes unless the quota has room for a whole
# chunk.
used() { mfsdirinfo -n -s "$1" | awk '{print $1 + 64 * 2^20}'; }
quota() { if [ "$2" = 0 ]; then mfsdelquota -S "$1"; else mfssetquota -S "$2" "$1"; fi; }

"$@"
