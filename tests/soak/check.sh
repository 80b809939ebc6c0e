#!/bin/sh
# The short form of "make soak": three rounds, with a renewal and a bad change.
. "$(dirname "$0")/../mount/lib.sh"
need_command openssl python3

succeeds "the judge" python3 -B -m unittest soak.test_judge
minutes=0.75
[ -z "$FULL" ] || minutes=7
succeeds "the run" env TMPDIR="$work" "$SRCDIR/tests/soak/run" --concordfs "$program" --samples "$work/samples" --seed 1 \
    --clock "$BUILDDIR/tests/soak/libshifted_clock.so" --minutes "$minutes" --hurry
finish
