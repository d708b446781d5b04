# This file describes the deb and rpm packages for nfpm, which `make packages` runs. build.sh sets
# the variables that it uses.
name: ostor
arch: ${ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: net
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  S3-compatible object store in the files of one directory
  ostor serves S3 from a local directory or from a cluster file system, such as CephFS, MooseFS,
  GlusterFS or NFS. Every write is durable before the reply.
  .
  Start a store on this host with: systemctl enable --now ostor

contents:
  - src: ${STAGE}/usr/
    dst: /usr
    expand: true
    type: tree
  - src: ${TEXTS}/zsh/
    dst: /usr/share/zsh/vendor-completions
    expand: true
    type: tree
    packager: deb
  - src: ${TEXTS}/zsh/
    dst: /usr/share/zsh/site-functions
    expand: true
    type: tree
    packager: rpm
  # The deb's postinst copies this file to /etc. It is no conffile, because dpkg would then prompt
  # everybody who has edited their copy whenever we change ours. Such a prompt stops an unattended
  # upgrade.
  - src: contrib/ostor.yaml
    dst: /usr/share/ostor/ostor.yaml
    packager: deb
  - src: contrib/ostor.yaml
    dst: /etc/ostor/ostor.yaml
    type: config|noreplace
    packager: rpm
  # The scripts copy this file to /etc for a new installation, and not for an upgrade.
  - src: contrib/packages/package-defaults.yaml
    dst: /usr/share/ostor/package-defaults.yaml
  - dst: /etc/ostor/conf.d
    type: dir
  - src: ${STAGE}/copyright
    dst: /usr/share/doc/ostor/copyright
    expand: true

umask: 0o022
recommends: [ca-certificates]
overrides:
  deb:
    depends: [systemd | systemd-standalone-sysusers | systemd-sysusers]
    scripts:
      postinstall: contrib/packages/deb/postinst
      preremove: contrib/packages/deb/prerm
      postremove: contrib/packages/deb/postrm
  rpm:
    depends: [systemd]
    scripts:
      postinstall: contrib/packages/rpm/post
      preremove: contrib/packages/rpm/preun
      postremove: contrib/packages/rpm/postun
deb:
  compression: zstd
rpm:
  compression: zstd
