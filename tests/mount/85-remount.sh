#!/bin/sh
# A mount whose daemon was killed is replaced while a program goes on saving: what was saved is in the mount, and
# nothing is in the folder below. And a mount right after an unmount serves.
. "$(dirname "$0")/lib.sh"
need_command python3
under=$work/under peer=$work/peer writer=''
# shellcheck disable=SC2317
end() {
    set +e
    [ -z "$writer" ] || kill "$writer" 2>/dev/null
    umount -l "$mnt" "$mnt" "$peer" "$under" "$work/second" 2>/dev/null
    clean_up "$1"
}
trap 'end $?' EXIT

mounts() { awk -v at="$mnt" '$2 == at' /proc/mounts; }
# Each save that was answered goes to $work/saved. A shell would not notice that close failed; dd does.
save_until_stopped() {
    number=0
    while [ ! -e "$work/stop" ]; do
        number=$((number + 1))
        ! echo "$number" | dd of="$mnt/$1-$number" conv=fsync 2>/dev/null || echo "$1-$number" >>"$work/saved"
    done
}
replace() { # NAME: kills and replaces the mount while files NAME-N are saved
    : >"$work/saved"
    save_until_stopped "$1" &
    writer=$!
    until [ -s "$work/saved" ]; do sleep 0.01; done
    kill_mount
    before=$(wc -l <"$work/saved")
    start_mount
    until [ "$(wc -l <"$work/saved")" -gt "$((before + 5))" ]; do sleep 0.01; done
    : >"$work/stop"
    wait "$writer"
    writer=
    rm "$work/stop"
    while read -r name; do
        [ -s "$mnt/$name" ] || wrong "$name was saved, and is not in the mount"
    done <"$work/saved"
}

# The kernel checks the flags of move_mount(2), here MOVE_MOUNT_BENEATH, before its other arguments.
can_mount_beneath() {
    python3 -c 'import ctypes, errno, sys
ctypes.CDLL(None, use_errno=True).syscall(429, -1, b"", -1, b"", 0x200)
sys.exit(ctypes.get_errno() == errno.EINVAL)'
}

# With shared propagation, the new mount must also appear in $peer, a bind mount of the same folder.
mkdir "$under" "$peer"
mount --bind "$under" "$under"
mkdir "$under/mnt"
mnt=$under/mnt
for propagation in private shared; do
    mount --make-$propagation "$under"
    [ "$propagation" = private ] || mount --bind "$under" "$peer"
    start_mount
    wanted=$(mounts)
    can_mount_beneath || wanted=$(mounts && mounts) # the dead mount stays below the new one
    replace "$propagation"
    is "the lines in /proc/mounts, $propagation" "$(mounts)" "$wanted"
    [ "$propagation" = private ] || [ -s "$peer/mnt/shared-1" ] || wrong "the other place does not show it"
    stop_mount
    is "the folder below, $propagation" "$(ls "$mnt")" ""
done

# An older kernel: the dead mount stays below the new one, and goes with it, however that is unmounted.
MOUNT_ENV="LD_PRELOAD=$BUILDDIR/tests/mount/older.so ASAN_OPTIONS=verify_asan_link_order=0"
start_mount
replace older
is "mounts by an older kernel" "$(mounts | wc -l)" 2
stop_mount
start_mount
kill_mount
start_mount
umount "$mnt"
wait "$daemon" || wrong "the daemon ended with $?"
daemon=
is "mounts after umount(8)" "$(mounts)" ""
is "the folder below, by an older kernel" "$(ls "$mnt")" ""
# Both the umount command and the ending daemon remove the dead mount. Coming second is no error.
# DETACHED_BEFORE makes the command come second (older.c).
start_mount
kill_mount
start_mount
kill_mount
# shellcheck disable=SC2086
silent "umount that comes second" env $MOUNT_ENV DETACHED_BEFORE=1 "$program" umount "$mnt"
is "mounts after it" "$(mounts)" ""
MOUNT_ENV=

# A second mount of the filesystem, as a container has one, keeps the member running. When it stops, it leaves alone
# what has been mounted in its place.
start_mount
mkdir "$work/second"
mount --bind "$mnt" "$work/second"
ends 0 "$program" umount "$mnt"
grep -q "still runs.*concordfs stop --data $data\"" "$work/err" || wrong "umount does not say how to stop the member"
mount -t tmpfs other "$mnt"
ends 0 "$program" stop --data "$data"
wait "$daemon" || wrong "the daemon ended with $?"
daemon=
is "what was mounted in its place" "$(mounts | cut -d ' ' -f 1)" other
umount -l "$work/second" "$mnt"

# So does an open file after -l. A copy of the data folder then lacks its later saves.
start_mount
exec 7>"$mnt/held"
ends 0 "$program" umount -l "$mnt" 7>&-
holds "the warning of umount -l" "$(cat "$work/err")" "still runs"
cp -a "$data" "$work/copy"
ends 1 "$program" mount --data "$work/copy" "$mnt" 7>&-
holds "the refusal of a copy" "$(cat "$work/err")" "was copied while that process ran"
exec 7>&-
wait "$daemon" || wrong "the daemon ended with $?"
daemon=
rm -r "$work/copy"

# Unmounted, by either command, and mounted at once.
for round in 1 2 3 4 5 6; do
    silent "mount $round" "$program" mount --data "$data" "$mnt"
    head -c 900000 /dev/urandom >"$mnt/large-$round"
    if [ $((round % 2)) = 0 ]; then umount "$mnt"; else "$program" umount "$mnt"; fi
done
start_mount
is "files of all rounds" "$(find "$mnt" -name 'large-*' -size +800k | wc -l)" 6
finish
