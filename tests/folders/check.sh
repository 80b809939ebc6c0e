#!/bin/sh
# Open folders follow renames as on a local disk: in generated programs, and while a call waits for its read barrier.
. "$(dirname "$0")/../mount/lib.sh"

folders() { "$SRCDIR/tests/folders/run" --concordfs "$program" --output "$work/folders" --timeout 60 "$@"; }

count=30
[ -z "$FULL" ] || count=1000
folders "$SRCDIR"/tests/folders/programs/*.txt || wrong "the programs in tests/folders/programs"
folders --seed 1 --programs "$count" --shrink 1 || wrong "the generated programs"

mkdir "$work/races"
PYTHONPATH=$SRCDIR/tests python3 -B -m folders.races "$program" "$work/races" || wrong "the renames during a barrier"
finish
