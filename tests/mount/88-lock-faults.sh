#!/bin/sh
# Five hosts take one lock again and again while members are killed and cut off, also for longer than a lease.
. "$(dirname "$0")/lib.sh"
need_command python3
need_command ip
times=150
[ -z "$FULL" ] || times=10000
FLEET=$work/fleet
export FLEET
fleet() { "$SRCDIR/contrib/fleet" "$@" >>"$log" 2>&1; }
lockers=
# shellcheck disable=SC2086,SC2154
trap 'status=$?; set +e; kill $lockers 2>/dev/null; fleet down; clean_up $status' EXIT
fleet 5 "$FLEET" --voters 5 || die "the fleet does not start"

echo 0 >"$FLEET/a/counter"
for host in a b c d e; do
    python3 "$SRCDIR/tests/mount/locker.py" count "$FLEET/$host/counter" "$times" flock >"$work/$host.turns" &
    lockers="$lockers $!"
done
turns() { cat "$work"/*.turns | wc -l; }
until_turns() { while [ "$(turns)" -lt "$1" ]; do sleep 0.1; done; }

faults=1
[ -z "$FULL" ] || faults=12
for fault in $(seq "$faults"); do
    until_turns $((fault * 4 * times / (faults + 1)))
    host=$(tail -v -n 1 "$work"/*.turns | awk '/^==>/ { name = $2 } $1 + 0 > most { most = $1; last = name } END { print last }')
    host=$(basename "$host" .turns)     # it had the lock last
    case $((fault % 3)) in
    1) fleet kill "$host" && fleet start "$host" ;;
    2) fleet isolate "$host" && sleep 13 && fleet heal ;;
    0) fleet freeze "$host" && sleep 13 && fleet thaw "$host" ;;
    esac || die "fault $fault, of $host"
done
for locker in $lockers; do wait "$locker" || wrong "a locker has failed"; done
lockers=
ends 0 python3 "$SRCDIR/tests/mount/locker.py" judge "$FLEET/a/counter" "$work"/*.turns
figure "$faults faults: $(cat "$work/out" "$work/err")"
finish
