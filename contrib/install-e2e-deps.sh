#!/usr/bin/env bash
# Installs the S3 clients, the browser and Prometheus for `make e2e`, and nginx and getfattr for other
# tests, from Debian's packages. It also installs message brokers for `make brokers` and Ceph for
# `make migration`, and does not start them. Run as root.
exec "$(dirname "$0")/install-debs.sh" ca-certificates curl make git awscli s3cmd rclone python3-boto3 restic s3fs \
  sshfs openssh-sftp-server \
  fuse3 e2fsprogs xfsprogs btrfs-progs nginx attr chromium prometheus rabbitmq-server mosquitto redis-server \
  nats-server systemd radosgw ceph-mon ceph-osd
