#!/bin/sh
# A short scripted day.
. "$(dirname "$0")/../mount/lib.sh"
need_command patch setpriv git vi

changes=150 points=5 undos=8 jobs=0
[ -z "$FULL" ] || changes=400 points=20 undos=20 jobs=6
succeeds "the day" "$SRCDIR/tests/history/run" day "$program" --seed 1 --changes $changes --points $points --undos $undos \
    --jobs $jobs
finish
