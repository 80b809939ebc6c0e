#!/bin/sh
# Open folders follow renames as on a local disk: in generated programs, and while a call waits for its read barrier.
. "$(dirname "$0")/../mount/lib.sh"

# shellcheck disable=SC2317 # "succeeds" calls it
folders() { "$SRCDIR/tests/folders/run" --concordfs "$program" --output "$work/folders" --timeout 60 "$@"; }

count=30
[ -z "$FULL" ] || count=1000
succeeds "the programs in tests/folders/programs" folders "$SRCDIR"/tests/folders/programs/*.txt
succeeds "the generated programs" folders --seed 1 --programs "$count" --shrink 1

mkdir "$work/races"
succeeds "the renames during a barrier" python3 -B -m folders.races "$program" "$work/races"
finish
