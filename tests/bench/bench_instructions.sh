#!/bin/bash
# usage: bench_instructions.sh      (make bench-instructions)
#
# Counts the instructions that a single member runs for each of FILES (1000) small files of "tar x".
# Unlike a time, that hardly varies. BASELINE=PROGRAM adds another build. PROFILE=FILE keeps the
# profile for callgrind_annotate. Needs root and valgrind.
# shellcheck disable=SC2317 source=tests/script/lib.sh
TMPDIR=/dev/shm
. "$SRCDIR/tests/script/lib.sh"
files=${FILES:-1000}
need_root
need_fuse
need_command valgrind
leave() { # STATUS
    umount -lq "$work/mount"
    clean_up "$1"
}
trap 'leave $?' EXIT

count() { # NAME PROGRAM
    local pid profile=${PROFILE:-$work/profile}
    valgrind -q --tool=callgrind --instr-atstart=no --callgrind-out-file="$profile" \
        "$2" mount -f -o restart=off --data "$(data "$1")" "$work/mount" 2>>"$work/log" &
    pid=$!
    until_true "$1 is mounted" mountpoint -q "$work/mount" || exit 1
    mkdir "$work/mount/warm" "$work/mount/counted"
    tar -xf "$work/files.tar" -C "$work/mount/warm" || die "tar fails on $1"
    callgrind_control -i on "$pid" >/dev/null 2>&1
    tar -xf "$work/files.tar" -C "$work/mount/counted" || die "tar fails on $1"
    callgrind_control -i off "$pid" >/dev/null 2>&1
    umount "$work/mount"
    wait "$pid"
    awk -v name="$1" -v files="$files" '/^totals:/ { printf "%-9s %d instructions a file\n", name, $2 / files }' "$profile"
}

mkdir "$work/mount" "$work/files"
seq 1000000 $((1000000 + 32 * files - 1)) | split -d -a 6 -l 32 - "$work/files/"
tar -cf "$work/files.tar" -C "$work" files
[ -z "${BASELINE:-}" ] || count baseline "$BASELINE"
count ours "$program"
