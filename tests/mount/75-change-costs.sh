#!/bin/sh
# A small change costs little log and quota, at any file size. "make change-costs" is the long form.
. "$(dirname "$0")/lib.sh"
need_command python3
start_mount
concordfs put .concordfs/config/max_file_size 8589934592 >/dev/null
sleep 0.2 # a mount keeps the settings for 50 ms

# The number of changes, and the files of change_costs.py; without any, it uses all.
set -- 100 0 900kB sparse-8GiB fragmented-16MiB
[ -z "$FULL" ] || set -- 1000
python3 -B "$SRCDIR/tests/mount/change_costs.py" "$mnt" "$@" || wrong "the cost of small changes"
stop_mount
finish
