#!/usr/bin/env bash
# Installs what `make packages-test` needs, from Debian's packages. Run as root.
exec "$(dirname "$0")/install-debs.sh" mmdebstrap systemd-container podman crun openssh-client iproute2 curl bsdutils git \
  awscli prometheus
