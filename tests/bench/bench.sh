#!/bin/sh
# usage: bench.sh [WORKLOAD..]      (make bench WORKLOADS="create cat-hot")
#
# Sets up a fresh mount of ours, a folder beside its data on the same disk, a tmpfs and an empty FUSE
# daemon, and runs bench_fs over them. BENCH_DIR chooses the disk (default: $TMPDIR or /tmp);
# BENCH_QUICK=1 is a run of seconds. BASELINE=PROGRAM measures another build in the same run.
# AGED=yes ages the stores first (aged.sh); without BASELINE, a fresh store is then the baseline.
# WORKLOADS=small stands for the five small operations: a first and a repeated cat, stat of a missing name, echo and tar.
set -e
[ "$*" != small ] || set -- cat-first cat-hot stat-missing echo tar-x-100
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/device.sh"
. "$(dirname "$0")/aged.sh"
base=$(mktemp -d "${BENCH_DIR:-${TMPDIR:-/tmp}}/concordfs-bench-XXXXXX")
memory=$(mktemp -d /dev/shm/concordfs-bench-XXXXXX)
empty=

clean_up() {
    for name in ours baseline c b a; do
        [ -d "$base/$name" ] || continue
        "$program" umount "$base/$name" 2>/dev/null || fusermount3 -uz "$base/$name" 2>/dev/null || :
    done
    if [ -n "$empty" ]; then
        fusermount3 -u "$base/empty" 2>/dev/null || umount "$base/empty" 2>/dev/null || :
        wait "$empty" 2>/dev/null || :
    fi
    rm -rf "$base" "$memory"
}
trap clean_up EXIT
trap 'exit 1' INT TERM

mkdir "$base/ours" "$base/disk" "$base/empty" "$base/source"
kind=$(stat -f -c %T "$base/disk")
"$program" mount --data "$base/data" "$base/ours"
age_store "$program" "$base/data" "$base/ours"
if [ -n "${BASELINE-}${AGED-}" ]; then
    mkdir "$base/baseline"
    "${BASELINE:-$program}" mount --data "$base/baseline.data" "$base/baseline"
    [ -z "${BASELINE-}" ] || age_store "$BASELINE" "$base/baseline.data" "$base/baseline"
    BENCH_BASELINE_PID=$(cat "$base/baseline.data/lock")
    export BENCH_BASELINE="$base/baseline" BENCH_BASELINE_PID
fi
"$BUILDDIR/tests/bench/empty-fuse" "$base/empty" &
empty=$!
for _ in 1 2 3 4 5 6 7 8 9 10; do
    mountpoint -q "$base/empty" && break
    sleep 0.1
done

# What tar and git read: 5,000 small files, and a repository of 300 of them.
awk -v files=5000 -v base="$base/source/tree" 'BEGIN {
    for (i = 0; i < files; i++) {
        folder = base "/" int(i / 100)
        if (i % 100 == 0) system("mkdir -p " folder)
        file = folder "/file-" i
        printf "file %d\n%s\n", i, substr("the quick brown fox jumps over the lazy dog", 1, i % 40) > file
        close(file)
    } }'
tar -cf "$base/source/tree.tar" -C "$base/source" tree
tar -cf "$base/source/part.tar" -C "$base/source/tree" 0
export BENCH_TAR_PART="$base/source/part.tar"
mkdir "$base/source/repository"
( cd "$base/source/repository" && cp -r ../tree/0 ../tree/1 ../tree/2 . && git init -q . &&
    git add . && git -c user.name=bench -c user.email=bench@localhost commit -qm bench )
mkdir -p "$base/source/project/src"
( cd "$base/source/tree" && cp -r 0 1 2 ../project && cp -r 3 4 5 6 7 8 9 10 11 12 ../project/src )
export BENCH_PROJECT="$base/source/project" BENCH_TAR="$base/source/tree.tar" BENCH_GIT="$base/source/repository" BENCH_HUGE="$memory/source"

# Prints what a copy of 200 MiB costs a new daemon in memory, and the device in bytes until it is quiet again.
# The first copy also pays for the new segments of the log, which are filled with zeros once.
copy_costs() {
    "$program" umount "$base/ours"
    rm -r "$base/data"
    "$program" mount --data "$base/data" "$base/ours"
    daemon=$(cat "$base/data/lock")
    head -c 200M /dev/urandom >"$BENCH_HUGE"
    sleep 3                                 # a new member prepares segments of its log
    sync
    echo 5 >"/proc/$daemon/clear_refs"      # resets the peak
    resident=$(awk '/^VmRSS/ { print $2 }' "/proc/$daemon/status")
    for copy in first second third; do
        written=$(device_bytes "$base")
        cp "$BENCH_HUGE" "$base/ours/$copy"
        sleep 3
        sync
        awk -v copy=$copy -v resident="$resident" -v written="$(($(device_bytes "$base") - written))" '/^VmHWM/ {
            printf "cp-200m-costs    %s copy: %.0f MiB of extra memory, %.2f bytes to the device for each byte\n",
                copy, ($2 - resident) / 1024, written / 209715200 }' "/proc/$daemon/status"
    done
}

# Starts three members, of which a leads.
start_follower() {
    join=
    for name in a b c; do
        pick_port
        mkdir "$base/$name"
        [ -z "$join" ] || "$program" member invite --data "$base/a.data" >"$join"
        "$program" mount --data "$base/$name.data" --name "$name" --listen "127.0.0.1:$port" ${join:+--join "$join"} \
            "$base/$name" 2>"$base/log" || { cat "$base/log" >&2 && exit 1; }
        join=$base/invitation
    done
    age_store "$program" "$base/a.data" "$base/a"
    BENCH_FOLLOWER_PID=$(cat "$base/c.data/lock")
    export BENCH_FOLLOWER="$base/c" BENCH_FOLLOWER_PID
}

measure() {
    "$BUILDDIR/tests/bench/bench_fs" "$base/ours" "$(cat "$base/data/lock")" "$base/disk" "$memory" "$base/empty" "$@"
}

echo "the disk's filesystem is $kind; Linux $(uname -r)"
[ "$*" = cp-snapshot ] || measure "$@"
case "${BENCH_QUICK:-0} $*" in
"1 ") measure cp-snapshot ;;
"0 " | *cp-snapshot*)
    start_follower
    measure cp-snapshot
    for name in c b a; do "$program" umount "$base/$name"; done
    ;;
esac
case "${BENCH_QUICK:-0} $*" in "0 " | *cp-200m*) copy_costs ;; esac
