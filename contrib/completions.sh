#!/usr/bin/env bash
# completions.sh PROGRAMS BASH_DIR ZSH_DIR FISH_DIR writes the shell completions for ostor and its
# links, which are in the directory PROGRAMS. `make install` and packages/build.sh call it.
set -euo pipefail
umask 022
mkdir -p "$2" "$3" "$4"
for main in cmd/*/main.go; do
  name=$(basename "$(dirname "$main")")
  "$1/$name" completion bash >"$2/$name"
  "$1/$name" completion zsh >"$3/_$name"
  "$1/$name" completion fish >"$4/$name.fish"
done
