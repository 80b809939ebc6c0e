#!/bin/sh
# On a host that limits the time of FUSE requests, a start warns, and an aborted mount exits with a status after which
# systemd restarts it. The sysctls belong to the whole machine, so ordinary files hide them here, and "umount -f" aborts.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/restarts.sh"
. "$(dirname "$0")/client.sh"
export CONCORDFS_SUPERVISED=1 CONCORDFS_TEST_SMALL_SEGMENTS=1
cause="the kernel has aborted the mount"

mkdir -p "$work/sysctls/fuse"
mount --bind "$work/sysctls" /proc/sys/fs
show_limits() { # DEFAULT MAX
    echo "$1" >"$work/sysctls/fuse/default_request_timeout"
    echo "$2" >"$work/sysctls/fuse/max_request_timeout"
}
# Descriptor 7 keeps the mount in its place.
abort() { # DIR
    fails_with busy umount -cf "$1"
    exec 7<&-
}

say "no limit"
show_limits 0 0
start_mount
exec 7<"$mnt"
abort "$mnt"
ends_with 0 "without a limit"
! grep request_timeout "$log" || wrong "the log names a limit"

say "a mount keeps the limit of its start"
show_limits 20 0
start_mount
logged "warning: .*default_request_timeout=20"
show_limits 0 0
exec 7<"$mnt"
abort "$mnt"
ends_with 1 "of a member"
logged "$cause.*default_request_timeout=20"

say "an abort between two daemons"
show_limits 0 30
start_mount -o restart=on
until_true "the keeper gets the mount" keeper_has_mount
exec 7<"$mnt"
kill -STOP "$daemon"
crash
abort "$mnt"
kill -CONT "$daemon"
ends_with 1 "of a keeper"
logged "$cause.*max_request_timeout=30"

say "an abort while the keeper waits for space"
mount -t tmpfs -o size=150m,mode=700 tmpfs "$data"
start_mount -o restart=on
until_true "the keeper gets the mount" keeper_has_mount
exec 7<"$mnt"
crash_and_fill_disk
until_true "the keeper waits" grep -q "the mount waits until" "$log"
abort "$mnt"
ends_with 1 "of a keeper that waits"
holds "the end of its log" "$(tail -n 1 "$log")" "$cause"
umount -l "$data"

say "requested stops"
start_mount
kill "$daemon"
ends_with 0 "after SIGTERM"
start_mount -o restart=on
stop_mount

say "client mounts"
start_source
client=$work/client
mount_client "$client" --join "$invitation" 2>"$work/err"
holds "the output of a start in the background" "$(cat "$work/err")" "max_request_timeout=30"
ends 0 "$program" umount "$client"
for restart in on off; do
    "$program" mount -f -o restart=$restart "$client" 2>"$work/client.log" &
    until_true "the client mount serves" cat "$client/.fs/revision"
    exec 7<"$client"
    abort "$client"
    ends 1 wait $!
    holds "the log with restart=$restart" "$(cat "$work/client.log")" "$cause"
done
finish
