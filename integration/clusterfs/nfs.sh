#!/usr/bin/env bash
# NFS-Ganesha on its own ext4. Each host is a virtual machine with the NFS client of Linux, because
# two mounts in one kernel would share their caches. The machines run User-Mode Linux, which needs
# no support from the processor, and is faster than an emulator. FS is nfs for version 4.2, or nfs3.
# doc.go says what each function does and where it runs.
set -euo pipefail
kernel=/usr/lib/uml # contrib/install-clusterfs-deps.sh installs it
modules="sunrpc grace lockd netfs fscache nfs nfs_acl nfsv3 dns_resolver nfsv4"
export=$BASE/disk/export

disks() { printf "%s ${DISKS:-ext4 dirsync}\n" disk recovery; }

up() {
  [ -d $kernel ] || { echo "$kernel is missing: run contrib/install-clusterfs-deps.sh nfs" >&2; exit 1; }
  ip link add name hosts type bridge
  ip addr add "$IP/24" dev hosts
  ip link set hosts up
  mkdir -p "$BASE"/{disk,images,recovery}
  if ! mountpoint -q "$BASE/disk"; then
    mkfs.ext4 -q -m 0 "$BASE/disk.img" 8G
    mount -o loop "$BASE/disk.img" "$BASE/disk"
  fi
  mkdir "$export"
  cat >"$BASE/ganesha.conf" <<E
NFS_CORE_PARAM { Protocols = 3, 4; MNT_Port = 20048; Enable_NLM = false; Enable_RQUOTA = false; }
NFSv4 { Lease_Lifetime = 20; Grace_Period = 25; RecoveryRoot = $BASE/recovery; Only_Numeric_Owners = true; }
EXPORT {
  Export_Id = 1; Path = $export; Pseudo = $export; Protocols = 3, 4; SecType = sys;
  Access_Type = RW; Squash = No_Root_Squash; FSAL { Name = VFS; }
}
E
  boot
  make_images
}

boot() {
  mkdir -p /run/rpcbind
  rpcbind
  return_storage
}

# make_images makes what all virtual machines share: a disk with ostor's programs, and the initrd.
make_images() {
  local root=$BASE/root module
  mkdir -p "$BASE/programs" "$root"/{bin,dev,etc,modules,proc,run,sys,tmp}
  cp "$BIN"/{ostor,ostor-{agentd,ctl,ns,os,s3gw,s3-admin},test-clusterfs} "$BASE/programs"
  mkfs.ext4 -q -O ^has_journal -d "$BASE/programs" "$BASE/programs.img" 1G
  rm -r "$BASE/programs"
  cp "$(command -v busybox)" "$root/bin"
  for module in $modules; do find $kernel -name "$module.ko*" -exec cp {} "$root/modules/$module" \; ; done
  cat >"$root/init" <<E
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
for module in $(echo $modules); do insmod /modules/\$module; done
hostname host\$number
ip link set lo up; ip link set eth0 up; ip addr add \$address/24 dev eth0
mkdir -p "$BIN" "$BASE/local\$number" "$BASE/m\$number"
mount -t ext4 -o ro /dev/ubda "$BIN"
mount -t ext4 /dev/ubdb "$BASE/local\$number"
until mount -t nfs -o \$options "$IP:$export" "$BASE/m\$number"; do sleep 1; done
nc -ll -p 23 -e sh &
while :; do wait; sleep 1; done
E
  chmod +x "$root/init"
  (cd "$root" && find . | cpio -o -H newc --quiet) >"$BASE/initrd"
}

# mount_host boots a machine. Its local directory is on a disk, and survives a power cut.
mount_host() {
  local number=${1##*/m} address options=${NFS_OPTIONS:-hard,lookupcache=none,actimeo=0}
  address=${IP%.*}.1$number
  case $FS in
  nfs) options+=,vers=4.2,addr=$IP,clientaddr=$address ;;
  nfs3) options+=,vers=3,nolock,addr=$IP,proto=tcp,port=2049,mountproto=tcp,mountport=20048 ;;
  esac
  if [ ! -e "$BASE/images/local$number.img" ]; then
    mkfs.ext4 -q "$BASE/images/local$number.img" 64M
    ip tuntap add dev "host$number" mode tap
    ip link set "host$number" master hosts up
  fi
  # A machine consists of several processes, so it gets a process group of its own. Its memory is a file in TMPDIR.
  # The s after ubdb makes each write synchronous. Without it, a power cut loses what the machine has synced.
  TMPDIR=/dev/shm setsid --fork linux.uml mem=1G initrd="$BASE/initrd" uml_dir="$BASE" con=null con0=null,fd:1 quiet \
    ubdar="$BASE/programs.img" ubdbs="$BASE/images/local$number.img" \
    eth0="tuntap,host$number,52:54:00:00:00:0$number" \
    number="$number" address="$address" options="$options" mount="$1" </dev/null >"$BASE/console$number" 2>&1
  until timeout 2 bash -c ": </dev/tcp/$address/23" 2>/dev/null; do
    tail -n 3 "$BASE/console$number" >&2
    sleep 1
  done
}

lose_storage() { kill -9 "$(cat "$BASE/ganesha.pid")"; }
return_storage() { ganesha.nfsd -f "$BASE/ganesha.conf" -L "$BASE/ganesha.log" -p "$BASE/ganesha.pid"; }

# The NFS server has no quotas. Instead, quota creates a ballast file beside the export, which fills
# all space beyond the limit.
used() { df -B1 --output=used "$export" | tail -n 1 | tr -d ' '; }
quota() {
  rm -f "$BASE/disk/ballast"
  [ "$2" != 0 ] || return 0
  local room=$(($2 - $(used)))
  fallocate -l 8G "$BASE/disk/ballast" || true # This fails after it has taken all free space.
  ((room <= 0)) || truncate -s "-$room" "$BASE/disk/ballast"
}

"$@"
