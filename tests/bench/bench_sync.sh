#!/bin/bash
# "concordfs sync" beside rsync, with one member. TMPDIR chooses the disk. See bench_sync.py.
# shellcheck source=tests/script/lib.sh
. "$SRCDIR/tests/script/lib.sh"
pick_ports clients hosts
serve a --listen-client "${at[clients]}" --open-clients --listen-hosts "${at[hosts]}" || exit
echo "$(nproc) cores, load $(cut -d ' ' -f 1 /proc/loadavg), $(stat -f -c %T "$work")"
python3 "$SRCDIR/tests/bench/bench_sync.py" "$program" "$work" "$(data a)" "${at[clients]}"
