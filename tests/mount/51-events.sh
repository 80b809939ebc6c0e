#!/bin/sh
# Events for local saves, and replays that run late. events.py has the situations; they run with
# each set of rights, and on an old kernel.
# shellcheck disable=SC2154 source=tests/mount/lib.sh
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
need_command setpriv

# Another user may not reach the build folder, nor the device.
cp "$program" "$work/concordfs"
cp -R "$SRCDIR/tests/mount/events.py" "$SRCDIR/tests/harness" "$work"
mknod -m 666 /var/lib/fuse c 10 229
mount --bind /var/lib/fuse /dev/fuse
cd "$work"
no_ptrace="setpriv --bounding-set=-sys_ptrace"
no_root="setpriv --reuid 65534 --regid 65534 --clear-groups"

check_local() { # NAME DAEMON-PREFIX USER-PREFIX
    say "local changes: $1"
    mkdir -m 777 "$1"
    $3 mkdir "$1/mnt"
    echo "$work/$1/data" >>"$clients"
    $2 ./concordfs mount -o restart=on --data "$1/data" "$1/mnt"
    $3 env python3 events.py local "$work/concordfs" "$work/$1/mnt" || wrong "local changes: $1"
    ends 0 ./concordfs umount "$1/mnt"
}

check_remote() { # NAME DAEMON-PREFIX LIBRARY OPTIONS
    say "remote changes: $1"
    MOUNT_ENV="STALL=$work/stall LD_PRELOAD=$(compiled stall.so):$3 ASAN_OPTIONS=verify_asan_link_order=0 $2"
    mount_client "$work/$1" --join "$invitation" -o "$4"
    python3 events.py remote "$app" "$work/$1" "$work/stall" || wrong "remote changes: $1"
    ends 0 ./concordfs umount "$1"
}

check_local root "" ""
check_local hidden "$no_ptrace" ""
check_local user "$no_root" "$no_root"

say "without root, a file that the user may write but does not own"
$no_root ./concordfs mount -o uid=0,fmask=0 --data user/data user/mnt
echo old | ./concordfs put --data user/data /foreign/conf
$no_root env python3 events.py foreign "$work/concordfs" "$work/user/mnt" || wrong "a foreign file"
ends 0 ./concordfs umount user/mnt

start_source
check_remote cached "" "" reads=local
check_remote strict-hidden "$no_ptrace" "" reads=strict
check_remote old-kernel "" "$(compiled older.so)" reads=local
finish
