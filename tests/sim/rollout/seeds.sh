#!/bin/sh
# A few simulated runs of rollouts, always the same ones, and the planted bugs.
simulate=$BUILDDIR/tests/sim/mirror/simulate
seeds=2
[ -z "${FULL-}" ] || seeds=12
"$simulate" rollouts $seeds 1 && "$simulate" rollouts mutants 1
