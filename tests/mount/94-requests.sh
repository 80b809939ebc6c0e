#!/bin/sh
# The FUSE requests of common operations: on a member that is alone, on one of two, in snapshots and
# on a client mount. requests.py has the limits, and prints the counts. calls.py does the same for
# the system calls and flushes of a member that is alone.
# shellcheck disable=SC2154 source=tests/mount/lib.sh
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
need_command git tar
count() { python3 -B "$SRCDIR/tests/mount/requests.py" "$work" "$@" || wrong "requests of $1"; }

start_source --listen 127.0.0.1:2380
count prepare "$app" "$mnt"
count alone "$app" "$mnt"
if optional strace && strace -z -o /dev/null true 2>/dev/null; then
    python3 -B "$SRCDIR/tests/mount/calls.py" "$work" "$app" "$mnt" "$(cat "$data/lock")" ||
        wrong "system calls and flushes"
fi
count snapshot "$app/.snapshot/$(revision)" "$mnt"
mkdir "$app/.snapshot/kept"
count pin "$app/.snapshot/kept" "$mnt"

mount_client "$work/web" --join "$invitation"
caught_up "$work/web"
count client "$work/web" "$work/web"

ends 0 concordfs member add second 127.0.0.1:2381
mount_client "$work/second" --data "$work/second.data" --name second --listen 127.0.0.1:2381 \
    --join 127.0.0.1:2380
count follower "$work/second/app" "$work/second"
count follower-snapshot "$work/second/app/.snapshot/$(revision)" "$work/second"
finish
