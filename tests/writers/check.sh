#!/bin/sh
# Programs that do not lock, recorded and generated ones, save and read whole files.
. "$(dirname "$0")/../mount/lib.sh"

writers() {
    "$SRCDIR/tests/writers/run" --concordfs "$program" --output "$work/writers" --timeout 60 "$@"
}

modes="root no-ptrace"
if optional fusermount3 && optional cc; then modes="$modes yama"; fi
count=5
set -- --layouts one
if [ -n "$FULL" ]; then
    count=330
    set --
fi

seed=1
for rights in $modes; do
    if [ "$rights" = root ] || [ -n "$FULL" ]; then
        writers --rights "$rights" "$SRCDIR"/tests/writers/programs/*.txt ||
            wrong "the programs in tests/writers/programs, $rights"
    elif [ "$rights" = no-ptrace ]; then
        recorded=$SRCDIR/tests/writers/programs
        writers "$@" --rights "$rights" "$recorded"/*-beside-*.txt "$recorded/new-file-joined.txt" ||
            wrong "the recorded programs that depend on /proc, $rights"
    fi
    writers --rights "$rights" --seed "$seed" --programs "$count" --shrink 1 "$@" ||
        wrong "the generated programs, $rights"
    seed=$((seed + count))
done
finish
