# shellcheck shell=bash
# This file has what .ci/full and .ci/nightly share. Each of them sets the variable steps, defines
# the function about, and sources this file with the names of the chosen steps as its arguments.

usage() {
  about
  cat <<END

Steps: ${steps:?}

SEED=NUMBER sets the seed of the random tests, which otherwise comes from the commit. After a
failure, the last lines name each failed test and the command that repeats it.

Exit codes: 0 all passed, 1 a step failed, 2 wrong usage.
END
}
for name; do
  case $name in -h | --help) usage && exit 0 ;; esac
  [[ " $steps " == *" $name "* && $name != *" "* ]] || { echo "there is no step '$name'" && usage && exit 2; } >&2
done
chosen=" ${*:-$steps} "
. .ci/steps.sh

is_chosen() { [[ $chosen == *" $1 "* ]]; }
is_whole() { [ "$chosen" = " $steps " ]; }

# suite NAME COMMAND... is a step that runs only if it is chosen.
suite() { ! is_chosen "$1" || step "$@"; }

# finish_tier ends the script. After a whole run it looks for tests that were skipped in every step.
finish_tier() {
  settle
  ! is_whole || step skips make skips ALLOWED=".ci/${0##*/}.skips"
  finish
}

# In a whole run, record which tests ran. make skips reads these notes, and steps leave out the
# tests that other steps run.
if is_whole; then
  export TEST_NOTES=$work/notes
  mkdir "$TEST_NOTES"
fi

# Check the free space first. Many tests expect that ostor status finds no problem, but it reports a
# file system with less than 10 % free.
read -r size free < <(df --block-size=1G --output=size,avail "$work" | tail -n 1)
if ((free < size / 10 + 15)); then
  echo "${work%/*} has $free GiB free, and the tests need $((size / 10 + 15)): free some, or set TMPDIR" >&2
  exit 1
fi
