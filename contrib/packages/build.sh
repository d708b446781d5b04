#!/usr/bin/env bash
# Builds everything that people install, into dist: build.sh WHAT ARCH..., where WHAT is packages,
# image or all. `make packages`, `make image` and `make release` call it. GO, BIN, WEB and VERSION come from the
# Makefile. All files get the time of the commit, so the same commit gives the same bytes.
set -euo pipefail
what=$1; shift
# Without .git, use the time of go.mod: in an archive that git has made, each file has the time of
# the commit.
commit_time() { if [ -e .git ]; then git log -1 --format=%ct; else date -r go.mod +%s; fi; }
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(commit_time)}; export SOURCE_DATE_EPOCH

# Turn VERSION into a version for dpkg and rpm. 1.2.3-dev becomes 1.2.3~dev, which they sort before
# 1.2.3. An output of git describe such as v1.2.3-4-gabcdef becomes 1.2.3+4.gabcdef. A VERSION that
# is no number gets the prefix 0.0~TIME, so that it sorts before each release.
PACKAGE_VERSION=${VERSION#v}
if [[ ! $PACKAGE_VERSION =~ ^[0-9]+\.[0-9] ]]; then
  PACKAGE_VERSION=0.0~$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M).$PACKAGE_VERSION
fi
PACKAGE_VERSION=$(sed -E 's/-([0-9]+)-g/+\1.g/; s/-dirty$/+dirty/; s/-/~/g' <<<"$PACKAGE_VERSION")
export PACKAGE_VERSION MAINTAINER="${MAINTAINER:-ostor maintainers <root@localhost>}"
# The tags of the image. A tag may not contain + or ~, so they become dashes.
tags=${PACKAGE_VERSION//[+\~]/-},$(contrib/packages/version.sh number)

# The tools are compiled like the program, so that they share its packages in Go's cache.
# The last -gcflags wins, so all packages are fully optimized, whatever the Makefile has set.
GOFLAGS="$($GO env GOFLAGS) -gcflags=all=-dwarf=false"
export CGO_ENABLED=0 GOFLAGS
commands=$(cd cmd && ls -d ostor*)
work=$BIN/packages
mkdir -p dist "$work"
# Remove the files of other versions from dist.
find dist -maxdepth 1 -type f ! -name "ostor[-_]${PACKAGE_VERSION}[-_]*" -delete
rm -rf "${work:?}"/*
(cd internal/tools && $GO build -trimpath -o "../../$BIN/" ./components ./image \
  github.com/goreleaser/nfpm/v2/cmd/nfpm)

# compile ARCH makes the program, its bill of materials and the licences of its modules.
compile() {
  mkdir -p "$work/$1"
  GOARCH=$1 GOOS=linux $GO build -trimpath -buildvcs=false \
    -ldflags "-s -w -X ostor/internal/cli.version=$VERSION" -o "$work/$1/ostor" ./cmd/ostor
  "$BIN/components" -version "${VERSION#v}" -sbom "dist/ostor-$PACKAGE_VERSION-$1.cdx.json" \
    -licences "$work/$1/copyright" "$work/$1/ostor"
}

# texts makes the manual pages and the shell completions. For that it runs the program that was
# compiled for this machine.
texts() {
  local c
  mkdir -p "$work"/texts/man "$work/commands"
  for c in $commands; do
    ln -s "../$host/ostor" "$work/commands/$c"
    "$work/commands/$c" --write-manual-pages "$work/texts/man"
  done
  gzip -9n "$work"/texts/man/*
  contrib/completions.sh "$work/commands" "$work"/texts/{bash,zsh,fish}
}

# manual makes the manual as text and as HTML. It has no search, because that would need npm.
manual() {
  local to=$PWD/$work/texts/manual
  $GO run -C internal/tools -trimpath ./site -source "$PWD" -o "$to/html" -text "$to"
}

# tree ARCH PREFIX copies the files to their places below PREFIX, in $work/ARCH/PREFIX.
tree() {
  local to=$work/$1$2 c unit
  mkdir -p "$to"/{bin,lib/systemd/system,lib/sysusers.d,share/man/man1,share/bash-completion/completions}
  mkdir -p "$to"/share/fish/vendor_completions.d
  cp "$work/$1/ostor" "$to/bin/"
  for c in $commands; do [ "$c" = ostor ] || ln -s ostor "$to/bin/$c"; done
  cp "$work"/texts/man/* "$to/share/man/man1/"
  cp "$work"/texts/bash/* "$to/share/bash-completion/completions/"
  cp "$work"/texts/fish/* "$to/share/fish/vendor_completions.d/"
  for unit in contrib/*.{service,timer}; do
    sed "s|/usr/local/bin/|$2/bin/|" "$unit" >"$to/lib/systemd/system/${unit##*/}"
  done
  mkdir -p "$to/share/doc"
  cp -r "$work/texts/manual" "$to/share/doc/ostor"
  cp contrib/ostor.sysusers "$to/lib/sysusers.d/ostor.conf"
  mkdir -p "$to/share/ostor/monitoring"
  cp -r contrib/monitoring/{*.yml,dashboards} "$to/share/ostor/monitoring/"
}

# packages ARCH makes a deb, an rpm, and a tarball for other systems.
packages() {
  tree "$1" /usr
  tree "$1" /usr/local
  local files=$work/$1/usr/local
  mkdir -p "$files"/share/zsh/site-functions
  cp "$work"/texts/zsh/* "$files/share/zsh/site-functions/"
  cp "$work/$1/copyright" contrib/ostor.yaml "$files/share/doc/ostor/"
  mv "$files" "$work/$1/tarball"
  find "$work/$1" "$work/texts" contrib/ostor.yaml contrib/packages/package-defaults.yaml \
    -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  # Archive only files. With entries for directories, unpacking would change the permissions of the
  # existing directories in /usr/local.
  (cd "$work/$1/tarball" && find . ! -type d -printf '%P\0' | LC_ALL=C sort -z |
    tar -c --null -T - --owner=0 --group=0 --numeric-owner --mode=u+w,go=rX) |
    gzip -n >"dist/ostor-$PACKAGE_VERSION-linux-$1.tar.gz"
  for format in deb rpm; do
    ARCH=$1 STAGE=$work/$1 TEXTS=$work/texts "$BIN/nfpm" package -f contrib/packages/nfpm.yaml -p $format -t dist/
  done
}

# images ARCH makes ostor's container image, and a second one that can replace MinIO's image.
images() {
  local same=(-arch "$1" -version "${VERSION#v}" -licences "$work/$1/copyright") name=dist/ostor-$PACKAGE_VERSION
  "$BIN/image" "${same[@]}" -tags "$tags,latest" -o "$name-image-$1.tar" "$work/$1/ostor"
  "$BIN/image" "${same[@]}" -minio -tags "${tags//,/-minio,}-minio,minio" -o "$name-minio-$1.tar" "$work/$1/ostor"
}

# site makes a tarball with the documentation as a website.
site() {
  $GO run -C internal/tools -trimpath ./site -source "$PWD" -minisearch "$WEB/minisearch" -o "$PWD/$work/site"
  find "$work/site" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
  tar -c -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mode=u+w,go=rX site |
    gzip -n >"dist/ostor-$PACKAGE_VERSION-site.tar.gz"
}

host=$($GO env GOHOSTARCH)
compile "$host"
texts
[ "$what" = image ] || manual
for arch in "$@"; do
  [ "$arch" = "$host" ] || compile "$arch"
  [ "$what" = image ] || packages "$arch"
  [ "$what" = packages ] || images "$arch"
done
[ "$what" != all ] || site
