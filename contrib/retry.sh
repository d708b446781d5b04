#!/usr/bin/env bash
# retry.sh COMMAND... runs a command that downloads, and retries it if it fails or hangs. The
# command must be safe to interrupt and to repeat. RETRY_LIMIT is the timeout of each try, and
# RETRY_PAUSE the first pause between two tries, both in seconds.
set -u
tries=4 pause=${RETRY_PAUSE:-5}
limit=() # It stays empty on macOS, which lacks the command timeout.
! command -v timeout >/dev/null || limit=(timeout --kill-after 10 "${RETRY_LIMIT:-300}")

for ((try = 1; ; try++)); do
  # Run the command in the background and forward signals to it. timeout has its own process group,
  # which Ctrl-C does not reach.
  ${limit[@]+"${limit[@]}"} "$@" </dev/null &
  trap 'kill $!; wait $!; exit 130' INT TERM
  wait $!
  status=$?
  trap - INT TERM
  case $status in
  0 | 126 | 127) exit $status ;; # 126 and 127 mean that the program cannot be run, so a retry is useless.
  124 | 137) result="timed out" ;;
  *) result="failed" ;;
  esac
  echo "$1 $result in try $try of $tries" >&2
  [ $try -lt $tries ] || exit $status
  sleep "$pause"
  pause=$((2 * pause))
done
