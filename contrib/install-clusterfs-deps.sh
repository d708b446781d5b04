#!/usr/bin/env bash
# Installs the cluster file systems that `make clusterfs` starts, from Debian's packages. Run as root.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
apt-get install -y -qq --no-install-recommends attr iproute2 procps \
  ceph-mon ceph-mgr ceph-osd ceph-mds ceph-fuse \
  moosefs-master moosefs-metalogger moosefs-chunkserver moosefs-client haproxy iputils-arping \
  glusterfs-server glusterfs-client >/dev/null
