#!/bin/sh
# usage: bench_scale.sh [COUNT..]      (make bench-scale COUNTS="100000 1000000")
#
# Measures what large requests cost, and what other programs wait for meanwhile: at each number of keys, all in one
# folder, a mount of its own. A run that was stopped goes on where it was; BENCH_SCALE_DIR keeps its data and results
# (default: bench-scale in the build folder). Remove the results to measure again.
#
# The last table compares the largest number of keys with the smallest. A line is over a limit where the time or the
# peak of the memory grows by more than 12 for each factor of 10, another program's save or read waits for more than
# 100 ms, or the daemon keeps more than 64 MiB. Status 1 then.
set -e
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/aged.sh"
base=${BENCH_SCALE_DIR:-$BUILDDIR/bench-scale}
steps='idle get-10 count get get-json ls-command find ls ls-snapshot del compact'
[ $# -gt 0 ] || set -- 100000 1000000
mnt=$base/mnt
probe=

leave() {
    [ -z "$probe" ] || kill "$probe" 2>/dev/null || :
    ! mountpoint -q "$mnt" || "$program" umount "$mnt" || umount -l "$mnt"
}
trap leave EXIT
trap 'exit 1' INT TERM

figure_of() { awk -v name="$1:" '$1 == name { print $2 }' "/proc/$daemon/status"; }

run() {
    case $1 in
    idle) sleep 2 ;;                            # what the machine itself makes others wait
    get-10) "$program" get --data "$data" --prefix / --limit 10 --keys-only ;;
    count) "$program" get --data "$data" --prefix /big/ --count-only ;;
    get) "$program" get --data "$data" --prefix /big/ ;;
    get-json) "$program" get --data "$data" --prefix /big/ -w json ;;
    ls-command) "$program" ls --data "$data" /big ;;
    find) find "$mnt/big" -type f ;;
    ls) ls "$mnt/big" ;;
    ls-snapshot) ls "$mnt/.snapshot/$(cat "$mnt/.fs/revision")/big" ;;
    del) "$program" del --data "$data" --prefix /big/ ;;
    compact) "$program" compact --data "$data" "$(cat "$mnt/.fs/revision")" ;;
    esac
}

# Runs a step beside the probe, and appends a line to $results:
#   STEP ms peak-KiB kept-KiB longest-save longest-read
# Both sizes are the growth of the daemon's memory. The output of the step is discarded, because
# writing it to the same disk would delay the probe.
measure() {
    before=$(figure_of VmRSS)
    echo 5 >"/proc/$daemon/clear_refs"          # the peak begins anew
    "$BUILDDIR/tests/bench/bench_scale" probe "$mnt/probe" >"$base/waits" &
    probe=$!
    start=$(now_ms)                             # what is printed goes nowhere: others wait for the same disk
    run "$1" >/dev/null 2>"$base/err" || { cat "$base/err" >&2; exit 1; }
    took=$(($(now_ms) - start))
    kill "$probe"
    wait "$probe"
    probe=
    peak=$(figure_of VmHWM)
    sleep 2                                     # what is free goes back to the system
    echo "$1 $took $((peak - before)) $(($(figure_of VmRSS) - before)) $(cat "$base/waits")" >>"$results"
    tail -n 1 "$results"
}

is_done() { grep -q "^$1 " "$results" 2>/dev/null; }

begin() {
    rm -rf "$data" "$results" "$base/changing"
    "$program" mount --data "$data" "$mnt"
    age_store "$program" "$data" "$mnt"
    mkdir "$mnt/big" "$mnt/probe"
    echo "$1 keys are written"
    "$BUILDDIR/tests/bench/bench_scale" fill "$data" /big/file- "$1"
    "$program" umount "$mnt"
    : >"$results"
}

mkdir -p "$mnt"
for count; do
    data=$base/data-$count results=$base/results-$count
    ! is_done compact || continue
    # An interrupted delete or compaction has done a part of its work, so the store is filled again.
    if [ ! -e "$results" ] || [ -e "$base/changing" ]; then
        begin "$count"
    fi
    "$program" mount --data "$data" "$mnt"
    daemon=$(cat "$data/lock")
    echo "$count keys: ms, peak and kept KiB, longest save and read in ms"
    for step in $steps; do
        ! is_done "$step" || continue
        case $step in del | compact) : >"$base/changing" ;; esac
        measure "$step"
        rm -f "$base/changing"
    done
    "$program" umount "$mnt"
    rm -rf "$data"
done

# The empty loop sets $last to the last argument. Growth is counted from at least 20 ms and 8 MiB,
# because below that, the start of a process and the caches dominate.
first=$1
for last; do :; done
awk -v first="$first" -v last="$last" '
    # By how much a figure grew from the first to the last, of which the first counts as least or more.
    function growth(from, to, least) { return to / (from > least ? from : least) }
    FNR == NR { took[$1] = $2; peak[$1] = $3; next }
    FNR == 1 {
        printf "\n%-12s %10s %10s %7s %10s %10s %7s %7s\n", "", first " ms", last " ms", "growth", "peak MiB",
            "kept MiB", "save ms", "read ms"
        most = 12 ^ (log(last / first) / log(10))
    }
    {
        slower = growth(took[$1], $2, 20)               # a process starts in some of them,
        larger = growth(peak[$1], $3, 8192)             # and caches fill
        is_over = slower > most || larger > most || $4 > 65536 || $5 > 100 || $6 > 100
        printf "%-12s %10d %10d %7.1f %10.1f %10.1f %7.1f %7.1f%s\n", $1, took[$1], $2, slower, $3 / 1024, $4 / 1024,
            $5, $6, is_over ? "  over a limit" : ""
        over += is_over
    }
    END { exit over > 0 }' "$base/results-$first" "$base/results-$last"
