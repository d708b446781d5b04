#!/usr/bin/env bash
# retry.sh COMMAND... runs a command that downloads, and tries again if it fails or stalls. The
# command must be safe to interrupt and to repeat. RETRY_LIMIT is the longest time of a try in
# seconds, and RETRY_PAUSE the first pause between two tries.
set -u
tries=4 pause=${RETRY_PAUSE:-5}
limit=() # macOS has no timeout
! command -v timeout >/dev/null || limit=(timeout --kill-after 10 "${RETRY_LIMIT:-300}")

for ((try = 1; ; try++)); do
  # timeout has a process group of its own, which Ctrl-C does not reach.
  ${limit[@]+"${limit[@]}"} "$@" </dev/null &
  trap 'kill $!; wait $!; exit 130' INT TERM
  wait $!
  status=$?
  trap - INT TERM
  case $status in
  0 | 126 | 127) exit $status ;; # the last two: there is no such program
  124 | 137) result="timed out" ;;
  *) result="failed" ;;
  esac
  echo "$1 $result in try $try of $tries" >&2
  [ $try -lt $tries ] || exit $status
  sleep "$pause"
  pause=$((2 * pause))
done
