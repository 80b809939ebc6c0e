#!/bin/sh
# A short scripted day.
. "$(dirname "$0")/../mount/lib.sh"
need_command patch setpriv git vi

"$SRCDIR/tests/history/run" day "$program" --seed 1 --changes 400 --points 20 --undos 20 ||
    wrong "the day"
finish
