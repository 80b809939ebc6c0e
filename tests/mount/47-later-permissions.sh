#!/bin/sh
# Changes of permissions beside an open writer end as on a local disk, or else with fewer rights.
# SEED selects other sequences, and SEQUENCES their number.
. "$(dirname "$0")/lib.sh"
need_command python3
. "$(dirname "$0")/three.sh"
# shellcheck disable=SC2034
options="-o allow_other"
chmod 755 "$work"
form
chmod 755 "$work/a" "$work/b"
count=200
[ -z "$FULL" ] || count=800

for host in a b; do
    say "the writers are on a, and the others on $host"
    python3 "$(dirname "$0")/permissions.py" "$work" "$(at a)" "$(at $host)" "${SEQUENCES:-$count}" "${SEED:-0}" ||
        wrong "too many sequences end otherwise than on a local disk"
done
finish
