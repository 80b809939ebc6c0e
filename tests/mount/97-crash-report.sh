#!/bin/sh
# A daemon that gets the signal of a crash logs its stack, and dies of that signal. tests/unit/proto/test_crash.c has real faults.
# shellcheck disable=SC2317
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/restarts.sh
. "$(dirname "$0")/restarts.sh"
need_command addr2line prlimit
version=$("$program" --version | awk 'NR == 1 { print $2 }')

send() { # SIGNAL
    killed=$(cat "$data/lock")
    prlimit --pid "$killed" --core=0
    kill -s "$1" "$killed"
    until_true "the daemon ends" has_ended "$killed"
}
functions() { grep 'stack of the crash' "$log" | grep -o ' 0x[0-9a-f]*' | xargs addr2line -fip -e "$program"; }
# Empties the log, because a report would fail the test at its end.
has_reported() { # SIGNAL
    logged "concordfs: version $version crashed with SIG$1,"
    # The compiler can inline or leave out any frame but the outermost.
    holds "the stack at SIG$1" "$(functions)" "_start at"
    : >"$log"
}

say "in the foreground, without a keeper"
signals='ABRT:134 BUS:135 ILL:132 FPE:136 SEGV:139'
# A sanitizer has its own report for the others.
! grep -q '__[at]san_init\|__ubsan_' "$program" || signals=BUS:135
for pair in $signals; do
    start_mount
    send "${pair%:*}"
    ends_with "${pair#*:}" "after SIG${pair%:*}"
    has_reported "${pair%:*}"
done

say "in the background, with a keeper, after the log was rotated"
log=$data/log
"$program" mount --data "$data" -o restart=on "$mnt"
if [ "$(field restart)" = on ]; then
    echo kept >"$mnt/file"
    exec 3<"$mnt/file"
    daemon=$(field keeper)
    await_keeper
    daemon=
    rm "$log"
    send BUS
    is "an open file, and the restarts" "$(cat <&3) $(field restarts)" "kept 1"
    exec 3<&-
    logged "Z concordfs: the daemon has died"
    has_reported BUS
fi
ends 0 "$program" umount "$mnt"
finish
