#!/usr/bin/env bash
# Builds the deb and the image of an older commit, with the script of that commit:
# build-previous.sh COMMIT DIR. The tests upgrade from them.
set -euo pipefail
commit=$1 to=$2
if ! SOURCE_DATE_EPOCH=$(git log -1 --format=%ct "$commit"); then
  echo "this needs the commit $commit: in a shallow clone, run git fetch --unshallow" >&2
  exit 1
fi
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"
(
  cd "$source"
  # Leave out the rpm and the website, and do not compress the tarball well.
  sed -i -e 's/in deb rpm;/in deb;/' -e '/|| site$/d' -e 's/gzip -9n >/gzip -1n >/' contrib/packages/build.sh
  # With these flags, Go's cache has the dependencies from the build of today's packages.
  export SOURCE_DATE_EPOCH CGO_ENABLED=0 GOFLAGS="-trimpath -buildvcs=false"
  BIN=bin VERSION=$commit contrib/packages/build.sh all "$($GO env GOHOSTARCH)"
)
mkdir -p "$(dirname "$to")"
rm -rf "$to.part"
mv "$source/dist" "$to.part" # to another file system, this is a copy
mv "$to.part" "$to"
