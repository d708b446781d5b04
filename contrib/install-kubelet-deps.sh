#!/usr/bin/env bash
# install-kubelet-deps.sh DIR installs what `make kubelet` needs from Debian's packages. Run as root.
# Servers and runtimes are only unpacked into DIR, so that neither systemd nor Podman finds them.
set -euo pipefail
here=$(realpath "$(dirname "$0")") dir=$(realpath -m "${1:?name a directory}")
"$here/install-debs.sh" podman crun iproute2 iptables dnsmasq-base openssl
rm -rf "$dir.part" && mkdir -p "$dir.part" && cd "$dir.part"
"$here/retry.sh" bash -c 'apt-get update -qq && apt-get download -qq "$@"' bash \
  containerd runc containernetworking-plugins docker-registry busybox-static
for deb in *.deb; do
  dpkg-deb --extract "$deb" .
  rm "$deb"
done
mv -T "$dir.part" "$dir"
