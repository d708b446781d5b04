#!/usr/bin/env bash
# GlusterFS with a volume of 3 bricks that keep a copy each.
# doc.go says what each function does and where it runs.
set -euo pipefail
g="gluster --mode=script"

disks() {
  echo state xfs
  printf "%s ${DISKS:-xfs dirsync}\n" brick{1,2,3}
}

up() {
  mkdir -p "$BASE"/{state,log} "$BASE"/brick{1,2,3}
  mount --bind "$BASE/log" /var/log/glusterfs # Bricks log to this path, whatever the options say.
  sed "s#/var/lib/glusterd#$BASE/state#" /etc/glusterfs/glusterd.vol >"$BASE/glusterd.vol"
  start_glusterd
  $g volume create gv0 replica 3 "$IP:$BASE"/brick{1,2,3} force
  # These are the options of docs/glusterfs.md.
  $g volume set gv0 performance.quick-read off features.acl off
  $g volume set gv0 client.tcp-user-timeout 20 server.tcp-user-timeout 5
  $g volume set gv0 server.keepalive-time 2 server.keepalive-interval 1
  $g volume set gv0 cluster.heal-timeout 60 cluster.use-anonymous-inode no
  $g volume start gv0
}

boot() {
  start_glusterd
  until [ "$($g volume status gv0 detail | grep -c '^Online *: Y')" = 3 ]; do sleep 0.2; done
}

start_glusterd() {
  glusterd --volfile="$BASE/glusterd.vol" -p "$BASE/glusterd.pid" -l "$BASE/log/glusterd.log"
  until $g pool list; do sleep 0.1; done
}

mount_host() {
  glusterfs --volfile-server="$IP" --volfile-id=gv0 --log-file="$BASE/log/mount.log" "$1"
  until mountpoint "$1"; do sleep 0.1; done
}
drop_caches() {
  umount "$1"
  find "$BASE"/brick? -type f -size +3k -exec dd if={} iflag=nocache count=0 status=none ';'
  mount_host "$1"
}
# silence_client PID drops the packets of a stopped client's connections. Otherwise the client's
# kernel would go on answering, and the bricks would keep its locks. The routing rule for local
# addresses must move behind the rules that drop the packets.
silence_client() {
  local port
  if ip rule add pref 100 lookup local 2>/dev/null; then ip rule del pref 0; fi
  for port in $(ss -Htnp | grep "pid=$1," | awk '{sub(/.*:/, "", $4); print $4}'); do
    ip rule add pref 50 ipproto tcp sport "$port" blackhole
  done
  ip route flush cache
}
end_silence() { while ip rule del pref 50 2>/dev/null; do :; done; }
lose_storage() { kill -9 "$(pgrep -f "brick-name $BASE/brick3")"; }
return_storage() { $g volume start gv0 force; }
used() { du -s -B1 "$1" | cut -f1; }
quota() {
  $g volume quota gv0 enable || true
  $g volume quota gv0 hard-timeout 1
  $g volume quota gv0 soft-timeout 1
  if [ "$2" = 0 ]; then $g volume quota gv0 remove "/$(basename "$1")"; else $g volume quota gv0 limit-usage "/$(basename "$1")" "$2"; fi
}

"$@"
