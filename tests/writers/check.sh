#!/bin/sh
# Programs that do not lock, recorded and generated ones, save and read whole files.
. "$(dirname "$0")/../mount/lib.sh"

modes="root no-ptrace pid-namespace"
if optional fusermount3 && optional cc; then modes="$modes yama"; fi
count=4
[ -z "$FULL" ] || count=250

recorded=$SRCDIR/tests/writers/programs
seed=1
for rights in $modes; do
    if [ "$rights" = root ] || [ -n "$FULL" ]; then
        set -- "$recorded"/*.txt
    elif [ "$rights" = no-ptrace ]; then
        set -- "$recorded"/returned-*.txt "$recorded"/*-beside-*.txt "$recorded/idle-fork.txt" \
            "$recorded/new-file-joined.txt" --layouts three
    elif [ "$rights" = pid-namespace ]; then
        set -- "$recorded"/returned-*.txt "$recorded"/mapped-rewrite-*.txt \
            "$recorded/descriptor-3-written-twice.txt" "$recorded/rewriters-on-one-host.txt" \
            "$recorded"/idle-reader-*.txt "$recorded"/link-*.txt --layouts three
    else
        set -- --layouts one
    fi
    succeeds "the programs, $rights" "$SRCDIR/tests/writers/run" "$@" --concordfs "$program" --output "$work/writers" --timeout 60 \
        --rights "$rights" --seed "$seed" --programs "$count"
    seed=$((seed + count))
done
finish
