#!/bin/sh
# Of several hosts that move a job with mv -n, one succeeds, and the others find the job gone.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
need_command python3
jobs=200
[ -z "$FULL" ] || jobs=3000
# shellcheck disable=SC2317
options_of() { case $1 in b) echo "-o reads=lease" ;; c) echo "-o reads=local" ;; esac; }

form
silent "jobs without exactly one winner" python3 "$SRCDIR/tests/mount/claim.py" $jobs "$(at a)" "$(at b)" "$(at c)"
finish
