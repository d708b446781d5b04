#!/usr/bin/env bash
# A local file system, for power cuts. FS is ext4, xfs or btrfs.
# doc.go says what each function does and where it runs.
set -euo pipefail

disks() { echo "disk ${DISKS:-$FS}"; }
up() { mountpoint "$BASE/disk"; }
boot() { up; }
mount_host() { mount --bind "$BASE/disk" "$1"; }

"$@"
