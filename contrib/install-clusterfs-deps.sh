#!/usr/bin/env bash
# Installs the cluster file systems that `make clusterfs` starts, from Debian's packages. Run as root.
# Without an argument, it installs CephFS, GlusterFS, MooseFS, and the local file systems for `make
# power`. With the argument nfs, it installs NFS, which works only on amd64.
set -euo pipefail
contrib=$(cd "$(dirname "$0")" && pwd)

install() { "$contrib/install-debs.sh" iproute2 procps prometheus "$@"; }

case ${1:-} in
"")
  install attr btrfs-progs e2fsprogs xfsprogs ceph-mon ceph-mgr ceph-osd ceph-mds ceph-fuse radosgw \
    moosefs-master moosefs-metalogger moosefs-chunkserver moosefs-client haproxy iputils-arping \
    glusterfs-server glusterfs-client xfsprogs
  ;;
nfs)
  install nfs-ganesha nfs-ganesha-vfs rpcbind user-mode-linux busybox-static cpio e2fsprogs xfsprogs openssl
  ;;
*)
  echo "usage: $0 [nfs]" >&2
  exit 2
  ;;
esac
