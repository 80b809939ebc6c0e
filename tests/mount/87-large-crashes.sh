#!/bin/sh
# The daemon is killed, and in the first half of the rounds the power fails too, while large files are rewritten
# and changed in the middle. Each file is then whole, and no older than what was confirmed. History is short,
# so value files are collected meanwhile; in the end, their garbage is gone.
. "$(dirname "$0")/lib.sh"
need_command python3
rounds=4 mib=8 longest_ms=700
[ -z "$FULL" ] || rounds=30 mib=200 longest_ms=4000
large() { python3 "$SRCDIR/tests/mount/large.py" "$1" "$mnt" "$work/ledger" "$mib" "$round"; }

use_lossy_disk "$work/image"
start_mount
ends 0 concordfs put .concordfs/config/history 1s
touch "$mnt/whole" "$mnt/paged" "$work/ledger"
for round in $(seq "$rounds"); do
    lines=$(wc -l <"$work/ledger")
    large write 2>"$work/writer" &
    writer=$!
    while [ "$(wc -l <"$work/ledger")" -lt $((lines + 2)) ] && kill -0 "$writer"; do sleep 0.05; done
    # The pause differs between rounds, but is the same in each run.
    sleep "$(echo "$round" | cksum | awk -v most="$longest_ms" '{ print $1 % most / 1000 }')"
    kill -0 "$writer" || die "round $round: the writer has failed: $(cat "$work/writer")"
    kill_mount
    wait "$writer" || true
    [ $((2 * round)) -gt "$rounds" ] || "$BUILDDIR/tests/lossy/lossy-restore" crash --seed "$round" "$data" "$work/image" >>"$log" 2>&1
    start_mount
    large check || die "round $round"
done
# Less than 4 MiB of garbage is not collected.
value_bytes() { find "$data" -name '*.val' -printf '%s\n' 2>/dev/null | awk '{ sum += $1 } END { printf "%.0f\n", sum }'; }
[ "$(value_bytes)" -ge 1048576 ] || wrong "the files are not in value files"
head -c 6M /dev/urandom >"$mnt/whole"
rm "$mnt/whole" "$mnt/paged"
for _ in $(seq 300); do
    [ "$(value_bytes)" -ge 5242880 ] || break
    concordfs compact now >"$work/out" 2>&1 || true
    sleep 0.1
done
[ "$(value_bytes)" -lt 5242880 ] || wrong "$(value_bytes) bytes of value files stay without any file"
figure "$rounds crashes during $(grep -c ^begun "$work/ledger") changes of files of 1 to $mib MiB: every file whole, nothing confirmed lost"
finish
