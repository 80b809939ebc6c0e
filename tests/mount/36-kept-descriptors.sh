#!/bin/sh
# A cache of descriptors, which checks its files by name, gets each version whole.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
# shellcheck disable=SC2317
kept() { python3 "$SRCDIR/tests/mount/kept.py" "$app" "$1"; }

start_source
silent "on the writers' host" kept "$app"
for reads in local strict; do
    mount_client "$work/$reads" --join "$invitation" -o "reads=$reads"
    silent "on a client mount with $reads reads" kept "$work/$reads"
    ends 0 "$program" umount "$work/$reads"
done
finish
