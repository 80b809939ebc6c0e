#!/bin/sh
# Programs that do not lock, recorded and generated ones, save and read whole files.
. "$(dirname "$0")/../mount/lib.sh"

writers() {
    "$SRCDIR/tests/writers/run" --concordfs "$program" --output "$work/writers" --timeout 60 "$@"
}

count=15
[ -z "$FULL" ] || count=1000
writers "$SRCDIR"/tests/writers/programs/*.txt || wrong "the programs in tests/writers/programs"
writers --seed 1 --programs "$count" --shrink 1 || wrong "the generated programs"
finish
