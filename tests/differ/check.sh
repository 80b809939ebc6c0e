#!/bin/sh
# The programs that once differed from a local disk, and a few generated ones, do not differ.
. "$(dirname "$0")/../mount/lib.sh"

# shellcheck disable=SC2317 # "succeeds" calls it
differ() { "$SRCDIR/tests/differ/run" --concordfs "$program" --output "$work/differ" --timeout 60 "$@"; }

count=10
[ -z "$FULL" ] || count=1000
succeeds "the programs in tests/differ/programs" differ "$SRCDIR"/tests/differ/programs/*.txt
succeeds "the generated programs" differ --seed 1 --programs "$count" --shrink 1
finish
