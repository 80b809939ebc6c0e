#!/bin/sh
# A few simulated runs of guards, services and rollouts, always the same ones, and planted bugs.
set -e
simulate=$BUILDDIR/tests/sim/mirror/simulate
"$simulate" verdicts 3 1
"$simulate" verdicts mutants 1
"$simulate" services mutants 1
if [ -z "${FULL-}" ]; then
    "$simulate" services 20 1
    "$simulate" rollouts 2 1
else
    "$simulate" services 200 1
    "$simulate" rollouts 12 1
    "$simulate" rollouts mutants 1
fi
