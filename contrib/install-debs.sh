#!/usr/bin/env bash
# install-debs.sh PACKAGE... installs packages of Debian for tests, and starts none of their
# services. Run as root.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
retry=$(dirname "$0")/retry.sh
install=(apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 "$@")

if states=$(dpkg-query --show --showformat '${db:Status-Status}\n' "$@" 2>/dev/null) &&
  ! grep -qvx installed <<<"$states"; then
  exit 0
fi
# Retry the update and the download together. An update that times out only warns, and the download
# then fails.
"$retry" bash -c 'apt-get update -qq && "$@" --download-only' bash "${install[@]}"

# While this policy file exists, the packages do not start their services.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
  trap 'rm -f $policy' EXIT
  printf '#!/bin/sh\nexit 101\n' >$policy
  chmod +x $policy
fi
"${install[@]}" >/dev/null
