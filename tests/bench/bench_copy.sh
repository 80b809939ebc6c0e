#!/bin/bash
# usage: bench_copy.sh      (make bench-copy)
#
# Measures "cp -a" of FILES (4000) files of 700 bytes out of a new snapshot and a pin, beside a local
# folder and bindfs, which passes that folder through FUSE. All data is on a tmpfs. The sources take
# turns, and the results are the medians of RUNS (9). BUSY=N keeps N cores busy meanwhile.
# BASELINE=PROGRAM adds another build. Needs root and bindfs.
# shellcheck disable=SC2317 source=tests/script/lib.sh
TMPDIR=/dev/shm
. "$SRCDIR/tests/script/lib.sh"
files=${FILES:-4000} rounds=${RUNS:-9} sides=(ours ${BASELINE:+baseline}) loops=()
declare -A programs=([ours]=$program [baseline]=${BASELINE-})
need_root
need_fuse
need_command bindfs
leave() { # STATUS
    kill "${loops[@]}" 2>/dev/null
    umount -lq "$work"/mounts/*
    clean_up "$1"
}
trap 'leave $?' EXIT

copy() { # NAME SOURCE
    local start=${EPOCHREALTIME/./}
    cp -a "$2" "$work/out" || die "cannot copy $2"
    echo $(((${EPOCHREALTIME/./} - start) / 1000)) >>"$work/times/$1"
    diff -r "$work/local" "$work/out" || die "the copy of $2 differs"
    rm -r "$work/out"
}
median() { sort -n "$work/times/$1" | sed -n "$(((rounds + 1) / 2))p"; }

mkdir -p "$work"/{times,mounts/{bindfs,ours,baseline}}
for folder in $(seq $((files / 50))); do
    mkdir -p "$work/local/etc/$folder"
    seq 1000 7999 | split -l 140 - "$work/local/etc/$folder/"
done
for side in "${sides[@]}"; do
    { "${programs[$side]}" mount --data "$(data "$side")" "$work/mounts/$side" &&
        "${programs[$side]}" config set --data "$(data "$side")" rename_keys $((2 * files + 20000)) &&
        "${programs[$side]}" publish "$work/local" "$work/mounts/$side/app"; } >>"$work/log" 2>&1 ||
        die "cannot prepare $side: $(<"$work/log")"
done
for _ in $(seq "${BUSY:-0}"); do
    timeout 1800 sh -c 'while :; do :; done' &
    loops+=($!)
done
for round in $(seq "$rounds"); do
    for side in "${sides[@]}"; do
        top=$work/mounts/$side
        echo "$round" >"$top/round"
        mkdir "$top/.snapshot/kept"
        copy "snapshot, $side" "$(<"$top/.fs/now")/app"
        copy "pin, $side" "$top/.snapshot/kept/app"
        rmdir "$top/.snapshot/kept"
    done
    bindfs "$work/local" "$work/mounts/bindfs"
    copy bindfs "$work/mounts/bindfs"
    umount "$work/mounts/bindfs"
    copy "local folder" "$work/local"
done
for path in "$work"/times/*; do
    awk -v name="${path##*/}" -v ms="$(median "${path##*/}")" -v bindfs_ms="$(median bindfs)" \
        'BEGIN { printf "%-20s %6d ms, %.2f times bindfs\n", name, ms, ms / bindfs_ms }'
done
