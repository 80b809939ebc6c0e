#!/bin/bash
# Saves and restores KEYS keys of 256 bytes, beside cp and fsync of the same bytes; measures puts meanwhile.
. "$SRCDIR/tests/script/lib.sh"
. "$SRCDIR/tests/bench/aged.sh"
: "${KEYS:=1000000}"
pick_ports clients
serve a --listen-client "${at[clients]}" --open-clients
age_store "$program" "$(data a)" || exit
KEYS_EACH=$KEYS "$BUILDDIR/tests/script/many" "$(data a)" "$KEYS" 256 /keys || exit
sleep 5     # LevelDB compacts

took_ms() {
    local began
    sync
    began=$(date +%s%3N)
    "$@" >/dev/null || echo "failed: $*" >&2
    echo $(($(date +%s%3N) - began))
}
p99() { c bench put --endpoints "${at[clients]}" --total 10000 | awk '/^p50/ { print $5 }'; }
for _ in 1 2 3; do
    rm -rf "$work/backup" "$work/copy" "$(data b)"
    save=$(took_ms c snapshot save --data "$(data a)" "$work/backup")
    copy=$(took_ms sh -c "cp --reflink=never '$work/backup' '$work/copy' && sync '$work/copy'")
    restore=$(took_ms c snapshot restore --data "$(data b)" "$work/backup")
    quiet=$(p99)
    touch "$work/busy"
    while [ -e "$work/busy" ]; do c snapshot save --data "$(data a)" "$work/backup" >/dev/null; done &
    busy=$(p99)
    rm "$work/busy"
    wait
    echo "$(du -m "$work/backup" | cut -f 1) MiB: cp $copy ms; save $save ms, $((100 * copy / save)) %;" \
        "restore $restore ms, $((100 * copy / restore)) %; put p99 $quiet ms quiet, $busy ms during saves"
done
c stop "$(data a)"
