#!/bin/sh
# Values are written, migrated and collected, and the power fails, or a call, at points all through
# that. A start then finds the rows after some batch, with all their values, and no older ones than
# were reported as durable. FULL=1 tries every point in each way.
set -e
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
make_work lossy
subject=$BUILDDIR/tests/lossy/values-subject restore=$BUILDDIR/tests/lossy/lossy-restore
points=0

run() { # NAME=VALUE
    rm -rf "$work/data" "$work/image"
    mkdir "$work/data"
    "$restore" init "$work/data" "$work/image"
    status=0
    env LOSSY_SYNC_US=0 LOSSY_DIR="$work/data" LOSSY_IMAGE="$work/image" \
        LD_PRELOAD="$BUILDDIR/tests/lossy/liblossy.so" ASAN_OPTIONS=verify_asan_link_order=0 \
        "$1" "$subject" run "$work/data" >"$work/told" 2>&1 || status=$?
}

# Each run is followed by a loss of power. KEEP: how much survives of what was not synced, of 256.
sweep() { # FAULT STEP [KEEP]
    step=$2
    [ -z "${FULL:-}" ] || step=1
    for point in $(seq $(($2 / 2 + 1)) "$step" 9999); do
        fault=${1%%@*}$point${1#*@}
        run "$fault"
        case $status in
        0 | 1 | 137) ;;
        *) die "$fault: status $status: $(cat "$work/told")" ;;
        esac
        "$restore" crash --seed "$point" ${3:+--keep "$3"} "$work/data" "$work/image" >/dev/null
        durable=$(awk '/^durable/ { last = $2 } END { print last + 0 }' "$work/told")
        "$subject" check "$work/data" "$durable" || die "$fault, keep ${3:-random}"
        points=$((points + 1))
        [ "$status" != 0 ] || break
    done
    [ "$status" = 0 ] || die "$1: it never finishes: $(cat "$work/told")"
    [ "$point" -gt 20 ] || die "$1: only $point calls were followed"
}

sweep LOSSY_KILL_AFTER=@ 13 0
sweep LOSSY_KILL_AFTER=@ 37
sweep LOSSY_FAIL=@+:ENOSPC:write 59 256
sweep LOSSY_FAIL=@:EIO:sync 5 0
echo "$points points"
