#!/bin/sh
# kill -9 at random moments under load, a few rounds of it. "make kill-soak ROUNDS=300" for many.
rounds=5
[ -z "${FULL-}" ] || rounds=30
exec "$(dirname "$0")/crash-loop" kill "${ROUNDS:-$rounds}"
