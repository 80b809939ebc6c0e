#!/bin/sh
# A few simulated runs of mirrors, always the same ones, and the planted bugs.
simulate=$BUILDDIR/tests/sim/mirror/simulate
"$simulate" mirrors 30 1 && "$simulate" mirrors mutants 1
