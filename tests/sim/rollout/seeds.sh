#!/bin/sh
# A few simulated runs of guards and of rollouts, and the planted bugs.
simulate=$BUILDDIR/tests/sim/mirror/simulate
"$simulate" verdicts 3 && "$simulate" verdicts mutants || exit 1
seeds=2
[ -z "${FULL-}" ] || seeds=12
"$simulate" rollouts $seeds 1 && "$simulate" rollouts mutants 1
