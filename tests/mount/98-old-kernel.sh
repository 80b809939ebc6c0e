#!/bin/sh
# A member and a client mount on a kernel that can neither resend requests nor expire a name. older.so imitates one, and
# changes nothing on a real one.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
MOUNT_ENV="LD_PRELOAD=$BUILDDIR/tests/mount/older.so ASAN_OPTIONS=verify_asan_link_order=0"
need_command python3 script
web=$work/web
mkdir "$work/bare" "$work/bound"
mount --bind "$work" "$work/bare" # shows the folders below the mounts

has_restarted() { [ "$(field "$1" restarts)" = "$2" ]; }
crash() { # DIR
    count=$(field "$1" restarts)
    kill -9 "$(cat "$(field "$1" data)/lock")"
    until_true "the restart" has_restarted "$1" $((count + 1))
}
has_journal() { find "/proc/$(field "$1" keeper)/fd" -lname '/memfd:concordfs-journal*' | grep -q .; }

start_source -o restart=on,restart_limit=100
for key in conf/x conf/cache conf/cache/keep valued valued/x later/x; do concordfs put "/app/$key" 1 >/dev/null; done
mount_client "$web" --join "$invitation" -o restart_limit=100
for folder in "$mnt" "$web"; do
    is "restart on $folder" "$(field "$folder" restart)" on
    until_true "the keeper of $folder has the journal" has_journal "$folder"
done

say "the log and the status say that shared mappings fail, which is no warning"
for folder in "$mnt" "$web"; do
    ! has_shared_maps "$folder" || wrong "$folder has shared mappings"
    ends 0 "$program" status --json "$folder"
    holds "the JSON status" "$(cat "$work/out")" '"shared_mappings":false'
    ends 0 "$program" health --data "$folder"
    script -qec "$program status --long $folder" /dev/null >"$work/out"
    is "warnings on a terminal" "$(grep -ci 'warning' "$work/out")" 0
    is "lines about mappings" "$(grep -c 'mappings' "$work/out")" 1
done
is "a shared mapping in a snapshot" "$(python3 -c 'import mmap, sys
with open(sys.argv[1]) as file:
    print(mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)[:].decode())' "$app/.snapshot/$(revision)/conf/x")" 1

say "keys come and go in a working directory, and a mount below it stays"
for folder in "$app" "$web"; do
    mount -t tmpfs below "$folder/conf/cache"
    echo local >"$folder/conf/cache/own"
    cd "$folder/conf"
    for change in "put /app/conf/y 2" "put /app/conf/cache/deep/z 4" "del /app/conf/y"; do
        # shellcheck disable=SC2086
        concordfs $change >/dev/null
        caught_up "$web"
        is "after $change" "$(readlink /proc/self/cwd) $(cat "$folder/conf/cache/own")" "$folder/conf local"
    done
    cd /
    umount "$folder/conf/cache" || wrong "the mount below $folder/conf has gone"
    concordfs del /app/conf/cache/deep/z >/dev/null
done

say "a folder with a value becomes a file at once"
is "the folders" "$(stat -c %F "$app/valued" "$app/later" | xargs)" "directory directory"
concordfs del /app/valued/x >/dev/null
is "with an old value" "$(cat "$app/valued")" 1
ls "$app/later" >/dev/null
concordfs put /app/later 2 >/dev/null
concordfs del /app/later/x >/dev/null
is "with a new value" "$(cat "$app/later")" 2

say "crashes never show the folder below, and leave one mount"
mount --bind "$web/conf" "$work/bound"
exec 3<"$app/conf/x" 4<"$web/conf/x"
while [ ! -e "$work/stop" ]; do
    echo saved | dd of="$app/file" conv=fsync 2>/dev/null || :
    touch "$web/stray" 2>/dev/null || :
    for folder in "$app" "$web"; do ls "$folder/conf/x" >/dev/null 2>>"$work/unread" || :; done
    : >"$work/looped"
done &
looper=$!
for folder in "$mnt" "$web" "$mnt" "$web" "$mnt" "$web"; do
    rm -f "$work/looped"
    until_true "the loop goes on" test -e "$work/looped"
    crash "$folder"
done
: >"$work/stop"
wait "$looper"
silent "the reader" cat "$work/unread"
silent "the folders below" find "$work/bare/mnt" "$work/bare/web" -mindepth 1
is "the mounts" "$(grep -c " $mnt \| $web " /proc/self/mountinfo)" 2
is "descriptors and a bind mount" "$(cat <&3) $(cat <&4) $(cat "$work/bound/x")" "1 1 1"
exec 3<&- 4<&-
umount "$work/bound"

say "a request that the daemon has only just read"
# older.c kills the daemon when it has read this name. That is the fourth crash of this mount, and the next daemon
# must still respond.
fails_with "No such file" stat "$mnt/killed-after-this-read"
is "the restarts" "$(field "$mnt" restarts)" 4

say "more requests wait than the journal has slots at first; they outlast crashes and an upgrade"
exec 9>"$mnt/lock"
flock 9
waiters=
for count in $(seq 20); do
    flock -s "$mnt/lock" true 9>&- &
    waiters="$waiters $!"
done
flock "$mnt/lock" true 9>&- &
interrupted=$!
for waiter in $waiters $interrupted; do until_true "a request waits" waits_for_mount "$waiter"; done
crash "$mnt"
ends 0 "$program" upgrade "$mnt"
crash "$mnt"
kill "$interrupted"
until_true "a signal ends a request that was resent" has_ended "$interrupted"
exec 9>&-
for waiter in $waiters; do
    until_true "a request that was resent ends" has_ended "$waiter"
    wait "$waiter" || wrong "a request that was resent has failed"
done
ends 0 "$program" upgrade "$web"
crash "$web"
is "the client mount" "$(field "$web" upgrades) $(cat "$web/conf/x")" "1 1"
for file in "$log" "$(field "$web" data)/log"; do
    is "lines about mappings in $file, of the start and the upgrade" "$(grep -c 'concordfs: shared mappings: no' "$file")" 2
done

say "a mount that fusermount3 has made"
mkdir "$work/user" "$work/user/mnt"
cp "$program" "$work/user/concordfs"
cp "$invitation" "$work/user"
cp "$BUILDDIR/tests/mount/older.so" "$work/user"
chown -R 65534 "$work/user"
mknod -m 666 /var/lib/fuse c 10 229
mount --bind /var/lib/fuse /dev/fuse
is "a descriptor after a crash, and the mounts" "$(cd "$work/user" && setpriv --reuid 65534 --regid 65534 --clear-groups sh -c '
    env $0 ./concordfs mount --data data --join web.inv mnt || exit
    trap "./concordfs umount -l mnt" EXIT
    exec 3<mnt/conf/x
    kill -9 "$(cat data/lock)"
    echo "$(cat <&3)" "$(grep ^restarts: mnt/.fs/status)" "$(grep -c " $PWD/mnt " /proc/self/mountinfo)"
    exec 3<&-' "$(echo "$MOUNT_ENV" | sed "s|$BUILDDIR/tests/mount|$work/user|")")" "1 restarts: 1 1"
silent "umount" "$program" umount "$web"
finish
