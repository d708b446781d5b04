#!/usr/bin/env bash
# build.sh COMMIT PART prints the directory that has a part of a release. It builds the part only
# once, and keeps it in the user's cache. The parts are src (the source), bin (the programs) and
# dist (the deb and the image, built by the script of that commit). They get the version number that
# RELEASES gives the commit. The programs of 0.1.0 have no --version.
#
# PART may also be the absolute path of a Go file. The directory then has that file's program under
# the name main, built with the packages of the release.
set -euo pipefail
commit=$1 part=$2
root=$(cd "$(dirname "$0")/../../.." && pwd)
version=$(awk -v commit="$commit" '/^[0-9]/ && $2 == commit {print $1}' "$root/RELEASES")
kept=${XDG_CACHE_HOME:-$HOME/.cache}/ostor/release-$commit
# Use the toolchain and flags of today's programs, so that the dependencies are already in Go's
# cache.
GOTOOLCHAIN=$(sed -n 's/^toolchain //p' "$root/go.mod")
GOFLAGS="-buildvcs=false $(sed -n 's/^COMPILE := //p' "$root/Makefile")"
export GOTOOLCHAIN GOFLAGS CGO_ENABLED=0 GO=${GO:-go}

src() { git -C "$root" archive "$commit" | tar -x -C "$1"; }
bin() {
  once src
  # Set the version in two packages, because up to 0.3.0 the variable is in internal/command. The
  # linker ignores a variable that does not exist.
  local stamp="-X ostor/internal/cli.version=$version -X ostor/internal/command.version=$version"
  local mains=./cmd/... command
  if [[ $version != 0.[12].0 ]]; then # From 0.3.0 on, a release is one program, and links for the other commands.
    mains=./cmd/ostor
    for command in "$kept"/src/cmd/ostor-*; do ln -s ostor "$1/${command##*/}"; done
  fi
  $GO -C "$kept/src" build -ldflags "-s -w $stamp" -o "$1/" "$mains"
}
dist() {
  mkdir "$1/src" && src "$1/src" && cd "$1/src"
  "$root/contrib/retry.sh" "$GO" -C internal/tools mod download
  # To save time, leave out the rpm and the website, and use the fastest compression for the
  # tarball.
  sed -i -e 's/in deb rpm;/in deb;/' -e '/|| site$/d' -e 's/gzip -9\?n >/gzip -1n >/' contrib/packages/build.sh
  SOURCE_DATE_EPOCH=$(git -C "$root" log -1 --format=%ct "$commit") BIN=bin VERSION=$version \
    contrib/packages/build.sh all "$($GO env GOHOSTARCH)"
  mv dist/* "$1" && cd "$1" && rm -rf src
}
program() {
  once src
  $GO -C "$kept/src" build -ldflags "-s -w" -o "$1/main" "$file"
}
# once PART[-SUFFIX] calls the function PART with a new directory, unless that directory exists.
once() {
  [ ! -d "$kept/$1" ] || return 0
  mkdir -p "$kept"
  (
    flock 9
    [ ! -d "$kept/$1" ] || exit 0
    rm -rf "$kept/$1.part" && mkdir "$kept/$1.part"
    "${1%-*}" "$kept/$1.part" >&2
    mv "$kept/$1.part" "$kept/$1"
  ) 9>"$kept/$1.lock"
}

case $part in
  src | bin | dist) ;;
  /*.go)
    file=$part
    part=program-$(sha256sum <"$file" | cut -c1-12)
    ;;
  *) echo "usage: build.sh COMMIT src|bin|dist|FILE.go" >&2; exit 2 ;;
esac
[ -n "$version" ] || { echo "RELEASES has no line with the commit $commit" >&2; exit 2; }
if ! git -C "$root" cat-file -e "$commit^{commit}"; then
  echo "this needs the commit $commit: in a shallow clone, run git fetch --unshallow" >&2
  exit 1
fi
once "$part"
echo "$kept/$part"
