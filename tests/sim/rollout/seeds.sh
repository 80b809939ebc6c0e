#!/bin/sh
# A few simulated runs of rollouts, always the same ones, and the planted bugs.
simulate=$BUILDDIR/tests/sim/mirror/simulate
"$simulate" rollouts 12 1 && "$simulate" rollouts mutants 1
