#!/bin/sh
# sendfile, copy_file_range and maps deliver one version of a file, whoever changes it meanwhile.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
seconds=1
[ -z "$FULL" ] || seconds=10
# shellcheck disable=SC2317
sent() { python3 "$SRCDIR/tests/mount/sent.py" "$app" "$1" "$mnt" "$seconds"; }

start_source
silent "on the writers' host" sent "$app"
for reads in local strict; do
    mount_client "$work/$reads" --join "$invitation" -o "reads=$reads"
    silent "on a client mount with $reads reads" sent "$work/$reads"
    ends 0 "$program" umount "$work/$reads"
done
finish
