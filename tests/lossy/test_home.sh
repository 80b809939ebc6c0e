#!/bin/sh
# A store arrives in a data folder, and the power fails, or a call, at each point of it. What a start
# finds is the old store, the old store and a finished arrival, or the new one; never less than was told,
# and it can go on from there. FULL=1 tries every point in each way.
set -e
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
make_work lossy
subject=$BUILDDIR/tests/lossy/home-subject restore=$BUILDDIR/tests/lossy/lossy-restore
step=11
[ -z "${FULL:-}" ] || step=1

mkdir "$work/first"
"$subject" prepare "$work/first" || die "prepare"
rm -rf "$work/first/sender"

start() {
    rm -rf "$work/run" "$work/image"
    cp -a "$work/first" "$work/run"
    "$restore" init "$work/run/data" "$work/image"
}
run() { # NAME=VALUE..
    status=0
    env LOSSY_SYNC_US=0 LOSSY_DIR="$work/run/data" LOSSY_IMAGE="$work/image" \
        LD_PRELOAD="$BUILDDIR/tests/lossy/liblossy.so" ASAN_OPTIONS=verify_asan_link_order=0 \
        "$@" "$subject" arrive "$work/run" >"$work/told" 2>&1 || status=$?
}
check() { # words for what was done
    checks=$((checks + 1))
    if "$subject" check "$work/run" "$work/told" >"$work/found" 2>&1; then
        grep '^found: ' "$work/found" >>"$work/all"
    else
        wrong "$*: $(cat "$work/found"); told: $(tr '\n' ' ' <"$work/told")"
    fi
}

# The power fails in place of the nth call. keep: how much of what was not flushed is there, of 256.
power() { # first point, keep
    n=$1
    while :; do
        start
        run LOSSY_KILL_AFTER="$n"
        [ "$status" = 137 ] || break
        "$restore" crash --seed "$n" ${2:+--keep "$2"} "$work/run/data" "$work/image" >/dev/null ||
            wrong "restore at $n"
        check "power fails at $n, keep ${2:-drawn}"
        n=$((n + step))
    done
    [ "$status" = 0 ] || wrong "without a fault it ends with $status: $(cat "$work/told")"
    [ "$n" -gt 100 ] || wrong "only $n calls were followed"
}
power 1 0
power 3 256
power 5 ""

# A call fails, once or from there on; the process ends, and the disk has what it has.
fail_calls() { # first point, fault
    n=$1
    while :; do
        start
        run LOSSY_FAIL="$(echo "$2" | sed "s/N/$n/")"
        [ "$status" = 0 ] && break
        [ "$status" = 1 ] || wrong "$2 at $n: it ended with $status: $(cat "$work/told")"
        check "$2 at $n"
        n=$((n + ${3:-$step}))
    done
}
fail_calls 1 N+:ENOSPC:write
fail_calls 2 N:ENOSPC:write
fail_calls 1 N:EIO:sync 3
fail_calls 1 N+:EIO:sync 3
fail_calls 1 N:EIO:rename 1

for word in old arrived new; do
    grep -q "^found: $word" "$work/all" || wrong "never found: $word"
done
sort "$work/all" | uniq -c
finish
