#!/bin/sh
# A few simulated runs of guards, services and rollouts, always the same ones, and planted bugs.
set -e
simulate=$BUILDDIR/tests/sim/mirror/simulate
"$simulate" verdicts 3 1
"$simulate" verdicts mutants 1
"$simulate" services mutants 1 \
    RETURN_NOT_SENT=4 ROLLOUT_IGNORES_VANISHED=17 ROLLOUT_COUNTS_RETURN=83 \
    ROLLOUT_SKIPS_ROUND_TRIP=22 ROLLOUT_BLAMES_STOPPED=65 ROLLOUT_BLAMES_OUTAGE=66 \
    ROLLOUT_FORGETS_LOST=28 ROLLOUT_REPEATS_AT_ONCE=4 ROLLOUT_UNDOES_OTHER_JOBS=4 \
    ROLLOUT_UNDOES_RUNNING_JOB=10 ROLLOUT_IGNORES_WITHDRAWAL=6 ENGINE_CHECKS_UNDO=6
if [ -z "${FULL-}" ]; then
    "$simulate" services 20 1
    "$simulate" rollouts 2 1
else
    "$simulate" services 200 1
    "$simulate" rollouts 12 1
    "$simulate" rollouts mutants 1
fi
