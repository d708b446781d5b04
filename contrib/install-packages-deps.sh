#!/usr/bin/env bash
# Installs what `make packages-test` needs, from Debian's packages. Run as root.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
apt-get install -y -qq --no-install-recommends mmdebstrap systemd-container podman crun openssh-client \
  iproute2 curl bsdutils git >/dev/null
