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
        "$1" "$subject" "$workload" "$work/data" >"$work/told" 2>&1 || status=$?
}

# Runs WORKLOAD with a fault at every STEPth call, until one run finishes. FAULT is a variable of follow.h, in which "@"
# stands for the number of the call. Each run is followed by a loss of power. The options of lossy-restore say what
# survives it: --keep N keeps N of 256 unflushed pages.
sweep() { # WORKLOAD FAULT STEP OPTION..
    workload=$1 pattern=$2 step=$3
    shift 3
    [ -z "${FULL:-}" ] || step=1
    for point in $(seq $((step / 2 + 1)) "$step" 9999); do
        fault=${pattern%%@*}$point${pattern#*@}
        run "$fault"
        case $status in
        0 | 1 | 137) ;;
        *) die "$fault: status $status: $(cat "$work/told")" ;;
        esac
        "$restore" crash --seed "$point" "$@" "$work/data" "$work/image" >/dev/null
        durable=$(awk '/^durable/ { last = $2 } END { print last + 0 }' "$work/told")
        "$subject" check "$work/data" "$durable" || die "$workload, $fault $*"
        points=$((points + 1))
        [ "$status" != 0 ] || break
    done
    [ "$status" = 0 ] || die "$pattern: it never finishes: $(cat "$work/told")"
    [ "$point" -gt 20 ] || die "$pattern: only $point calls were followed"
}

# An edit of the MANIFEST survives, and the name of its new table does not.
sweep merge LOSSY_KILL_AFTER=@ 1 --keep 256 --drop-names
[ -z "${FULL:-}" ] || sweep run LOSSY_KILL_AFTER=@ 1 --keep 256 --drop-names
sweep run LOSSY_KILL_AFTER=@ 13 --keep 0
sweep run LOSSY_KILL_AFTER=@ 37
sweep run LOSSY_FAIL=@+:ENOSPC:write 59 --keep 256
sweep run LOSSY_FAIL=@:EIO:sync 5 --keep 0
echo "$points points"
