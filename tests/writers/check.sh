#!/bin/sh
# Programs that do not lock, recorded and generated ones, save and read whole files.
. "$(dirname "$0")/../mount/lib.sh"

writers() {
    "$SRCDIR/tests/writers/run" --concordfs "$program" --output "$work/writers" --timeout 60 "$@"
}

modes="root no-ptrace pid-namespace"
if optional fusermount3 && optional cc; then modes="$modes yama"; fi
count=4
set -- --layouts one
if [ -n "$FULL" ]; then
    count=250
    set --
fi

recorded=$SRCDIR/tests/writers/programs
replay() { writers --rights "$rights" "$@" || wrong "the recorded programs, $rights"; }

seed=1
for rights in $modes; do
    if [ "$rights" = root ] || [ -n "$FULL" ]; then
        replay "$recorded"/*.txt
    elif [ "$rights" = no-ptrace ]; then
        replay "$recorded"/returned-*.txt "$recorded"/*-beside-*.txt "$recorded/idle-fork.txt" \
            "$recorded/new-file-joined.txt" --layouts three
    elif [ "$rights" = pid-namespace ]; then
        replay "$recorded"/returned-*.txt --layouts three
    fi
    writers --rights "$rights" --seed "$seed" --programs "$count" --shrink 1 "$@" ||
        wrong "the generated programs, $rights"
    seed=$((seed + count))
done
finish
