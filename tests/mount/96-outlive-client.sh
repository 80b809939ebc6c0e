#!/bin/sh
# Programs go on through crashes and upgrades of the daemon of a client mount.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
kills=6 upgrades=2
[ -z "$FULL" ] || kills=200 upgrades=50

start_source --name source
web=$work/web
mount_client "$web" --join "$invitation" -o restart_limit=10000
mkdir "$work/bind"
[ -n "$(field "$web" keeper)" ] || wrong "a client mount has no keeper by default"
[ "$(field "$web" restart)" = on ] || kills=0 # this kernel is too old

outlive() { # ACTION COUNT
    mkdir "$app/$1"
    caught_up "$web"
    python3 -B "$SRCDIR/tests/mount/outlive.py" "$program" "$(field "$web" data)" "$web/$1" "$app/$1" \
        "$work/bind" "$@" readers || wrong "$*"
    umount -l "$work/bind"
}
outlive kill "$kills"
outlive upgrade "$upgrades"
silent "umount" "$program" umount "$web"
finish
