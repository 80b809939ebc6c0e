#!/bin/sh
# Five hosts take one lock again and again while members are killed and cut off, also for longer than a lease.
# shellcheck disable=SC2317 # functions are called through until_true
. "$(dirname "$0")/lib.sh"
need_command python3
need_command ip
faults=3 turns_between=20
[ -z "$FULL" ] || faults=12 turns_between=3850
FLEET=$work/fleet
export FLEET
fleet() { "$SRCDIR/contrib/fleet" "$@" >>"$log" 2>&1; }
lockers=
# shellcheck disable=SC2086,SC2154
trap 'status=$?; set +e; kill $lockers 2>/dev/null; keep_logs "$FLEET"; fleet down; clean_up $status' EXIT
fleet 5 "$FLEET" --voters 5 || die "the fleet does not start"

echo 0 >"$FLEET/a/counter"
for host in a b c d e; do
    python3 "$SRCDIR/tests/mount/locker.py" until "$FLEET/$host/counter" "$work" "$host" >"$work/$host.turns" &
    lockers="$lockers $!"
done
# A turn is one locked increment of the counter. HOSTS is a pattern for the names of hosts.
# shellcheck disable=SC2086 # a pattern
turns() { cat "$work"/$1.turns | wc -l; }
has_turns() { [ "$(turns "$1")" -ge "$2" ]; }
await_turns() { until_true "$3" has_turns "$1" $(($(turns "$1") + $2)); } # HOSTS COUNT WHAT
find_holder() {
    set -- "$work"/held-by-*
    [ -e "$1" ] && host=${1##*-}
}

# In the first three of six faults, the holder has read the number, and saves the next one after it has lost the lock. In
# the others it goes on at once, so the fault finds it anywhere in its turn.
cut_off() {
    if [ "$is_paused" = yes ]; then
        await_turns "[!$host]" 4 "the others get the lock of $host"
    else
        sleep 13
    fi
}
[ -z "$FULL" ] || WAIT_S=900
for fault in $(seq "$faults"); do
    await_turns '*' "$turns_between" "turns before fault $fault"
    : >"$work/hold"
    until_true "a host holds the lock" find_holder
    is_paused=yes
    [ $(((fault - 1) % 6)) -lt 3 ] || { is_paused=no && rm "$work/held-by-$host"; }
    case $((fault % 3)) in
    1) fleet kill "$host" && fleet start "$host" ;;
    2) fleet isolate "$host" && cut_off && fleet heal ;;
    0) fleet freeze "$host" && cut_off && fleet thaw "$host" ;;
    esac || die "fault $fault, of $host"
    rm -f "$work/held-by-$host"
    await_turns "$host" 2 "$host gets the lock after fault $fault"
done
await_turns '*' "$turns_between" "turns after the last fault"
: >"$work/stop"
for locker in $lockers; do wait "$locker" || wrong "a locker has failed"; done
lockers=
for host in a b c d e; do has_turns "$host" 1 || wrong "$host never had the lock"; done
ends 0 python3 "$SRCDIR/tests/mount/locker.py" judge "$FLEET/a/counter" "$work"/*.turns
figure "$faults faults: $(cat "$work/out" "$work/err")"
finish
