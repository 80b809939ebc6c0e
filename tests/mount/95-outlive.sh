#!/bin/sh
# Programs go on through crashes and upgrades of a member's daemon. outlive.py has the programs.
# ONLY=kill or ONLY=upgrade selects one half.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command python3
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
kills=3 upgrades=1
[ -z "$FULL" ] || kills=200 upgrades=50

options="-o restart=on,restart_limit=10000"
form
mkdir "$work/bind"
grep -qx 'restart: on' "$(at a)/.fs/status" || kills=0 # this kernel is too old

outlive() { # ACTION COUNT LOAD..
    [ "${ONLY:-$1}" = "$1" ] || return 0
    mkdir "$(at a)/$1"
    python3 -B "$SRCDIR/tests/mount/outlive.py" "$program" "$(data_of b)" "$(at b)/$1" "$(at a)/$1" \
        "$work/bind" "$@" || wrong "$*"
    umount -l "$work/bind"
}
outlive kill "$kills" readers locks writers
outlive upgrade "$upgrades" readers locks writers

for host in $hosts; do
    "$program" umount "$(at "$host")" || wrong "umount of $host"
    wait "$(pid_of "$host")" || wrong "the keeper of $host has ended with status $?"
done
finish
