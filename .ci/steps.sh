# shellcheck shell=bash
# This file has the setup and the functions that .ci/run, .ci/full and .ci/nightly share. They
# source it from the top directory of the repository.

[ "$(id -u)" = 0 ] || exec sudo --preserve-env PATH="$PATH" ".ci/${0##*/}" "$@"
command -v micromamba >/dev/null || { echo "install micromamba: tests need programs of conda-forge" >&2; exit 1; }
contrib/install-debs.sh ca-certificates git make

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/logs" "$work/failed"
SEED=$(make --no-print-directory seed)
export CI=true SEED
echo "Commit $(git describe --always --dirty), SEED=$SEED"

# step NAME COMMAND... runs a command, and prints its output in one piece when it has ended. It
# records a failure for settle, and lets the other steps go on.
step() {
  local name=$1 begin=$SECONDS result=ok TIMEFORMAT='processors: %0U s user, %0S s system'
  local log=$work/$name.log
  shift
  echo "-- $name begins at $begin s, and writes to $log"
  (time "$@") >"$log" 2>&1 </dev/null || { result=FAILED; failures "$name" "$@" >"$work/failed/$name"; }
  { printf '\n== %s: %s, from %d s to %d s\n' "$name" $result $begin $SECONDS; cat "$log"; } >"$log.all"
  flock "$work" cat "$log.all"
}

# failures NAME COMMAND... prints what has failed in a step, and the commands that repeat the
# failure.
failures() {
  local name=$1 lines
  shift
  lines=$(grep -E '^(FAILED|  repeat): ' "$work/$name.log") || true
  echo "Step $name:"
  echo "${lines:-FAILED: $(last_words "$work/$name.log" | tail -n 1 | cut -c1-200)}"
  [[ $lines != *"  repeat: "* ]] || return 0
  case $1 in
  make | run) echo "  repeat: SEED=$SEED make ${*:2}" ;;
  *) echo "  repeat: SEED=$SEED .ci/${0##*/}" ;;
  esac
}

# last_words LOG prints a step's output without the messages of make, or those messages if the step
# has printed nothing else.
last_words() { grep -vE '^(processors: |make(\[[0-9]+\])?: |$)' "$1" || grep -E '^make' "$1" || echo "it printed nothing"; }

has_failed() { [ -n "$(ls "$work/failed")" ]; }

# settle waits for the steps in the background, and ends the script if any step has failed.
settle() {
  wait
  has_failed || return 0
  printf '\nFailed after %d s:\n' $SECONDS
  cat "$work"/failed/*
  exit 1
}

# finish waits for all steps, and reports the result. Each script calls it last.
finish() {
  settle
  printf '\nAll steps passed in %d s, with SEED=%s.\n' $SECONDS "$SEED"
}

# install installs the tools of the tests from Debian's packages, and builds the small Debian system
# that some tests boot.
install() {
  for what in e2e packages clusterfs; do "contrib/install-$what-deps.sh" || return; done
  make debian
}

# programs builds the programs under test with the toolchain and flags of the packages. The tests
# themselves are built with the installed Go.
programs() { GOTOOLCHAIN=$(sed -n 's/^toolchain //p' go.mod) make build-clusterfs SHORTCUTS=; }

# run TARGET... calls make, but keeps it from rebuilding what the function programs has built.
run() { make --no-print-directory -o program -o build -o build-clusterfs "$@"; }

# faults FS NAMES injects the named faults into three hosts on a cluster file system. After a
# failure it shows the end of their log.
faults() {
  run "clusterfs-$1" FAULTS="$2" FS_LOGS="$work/logs" && return
  grep -v level=INFO "$work/logs/$1" | tail -n 200 | cut -c1-250
  echo "  repeat: SEED=$SEED make clusterfs FS=$1 FAULTS=$2"
  return 1
}
