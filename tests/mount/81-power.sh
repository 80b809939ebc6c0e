#!/bin/sh
# Loss of power at random moments under load, a few rounds of it. "make power-soak ROUNDS=500" for many.
rounds=5
[ -z "${FULL-}" ] || rounds=30
exec "$(dirname "$0")/crash-loop" power "${ROUNDS:-$rounds}"
