#!/usr/bin/env bash
# Prints the version of the source in the working directory, in the same form as the function Of in
# internal/version. It needs neither a tag nor git. With the argument "number" it leaves out the
# commit.
set -euo pipefail
version=$(sed -n 's/^const Number = "\(.*\)"$/\1/p' internal/version/version.go)
# Ask git only if .git is in this directory. Source from an archive may lie inside an unrelated
# repository.
if [ "${1:-}" != number ] && [ -e .git ] &&
  commit=$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd.g%H 2>/dev/null); then
  [[ $version != *-dev ]] || version+=.${commit:0:23}
  [ -z "$(git status --porcelain)" ] || version+=+dirty
fi
echo "$version"
