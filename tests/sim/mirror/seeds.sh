#!/bin/sh
# A few simulated runs of mirrors, always the same ones, and the planted bugs.
simulate=$BUILDDIR/tests/sim/mirror/simulate
seeds=4
[ -z "${FULL-}" ] || seeds=30
"$simulate" mirrors $seeds 1 && "$simulate" mirrors mutants 1
