#!/bin/sh
# A member that stops by itself leaves a mount that gives errors, so that no program saves into the bare folder. The commands
# that repair the member work beside that mount, and a requested stop unmounts.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"

ends_by_itself() { # HOST STATUS
    got=0
    wait "$(pid_of "$1")" || got=$?
    is "the exit status of $1" "$got" "$2"
    gives_errors "$1"
}
gives_errors() { fails_with "not connected" dd if=/dev/null of="$(at "$1")/saved"; }
is_bare() {
    ! grep -q " $(at "$1") " /proc/self/mountinfo || wrong "$1 is still mounted"
    silent "the folder below the mount of $1" ls -A "$(at "$1")"
}
comes_up() {
    start "$1"
    until_serves "$1" "$(now_ms)"
}

form

# Its connection is aborted: a forced unmount fails, because the mount is in use.
exec 7<"$(at c)"
fails_with busy umount -f "$(at c)"
ends_by_itself c 0
exec 7<&-
comes_up c

# It is removed. A start that fails does not uncover the folder either.
ends 0 "$program" member remove --data "$(data_of a)" c
# The status 4 means that the member was removed from its cluster.
ends_by_itself c 4
grep -q "concordfs umount $(at c)" "$work/c/log" || wrong "the log does not say how to remove the mount"
fails_with '"log" in its data folder' "$program" status "$(at c)"
# A daemon keeps its folder for a moment after the end of its mount. Commands wait for that.
exec 7<"$(data_of c)/lock"
flock 7
sleep 1 &
exec 7<&-
ends 4 "$program" mount --data "$(data_of c)" "$(at c)"
gives_errors c
silent "the list of conflicts" "$program" conflicts --data "$(data_of c)"
"$program" member invite --data "$(data_of a)" | "$program" rejoin --data "$(data_of c)" >/dev/null || keep_and_die "c does not rejoin"
comes_up c
# In a container, an earlier process may have had the same id.
note=$(cat "$(data_of c)/mount")
printf %s "${note%% *} 1 0 $(at c)" >"$(data_of c)/mount"
fails_with "stop it, or name another folder" "$program" serve --data "$(data_of c)"
printf %s "$note" >"$(data_of c)/mount"
ends 0 "$program" stop --data "$(data_of c)"
is_bare c

# Its cluster was replaced, which it learns while it starts.
kill_hosts a b
ends 0 "$program" umount "$(at b)"
ends 0 "$program" recover --yes --data "$(data_of a)"
comes_up a
start b
ends_by_itself b 1
ends 0 "$program" umount "$(at b)"
is_bare b

kill "$(pid_of a)"
wait "$(pid_of a)" || wrong "a requested stop ended with status $?"
is_bare a

# Its disk fails: from the 200th write on, each gives EIO.
use_lossy_disk "$work/image"
start_mount
stop_mount
MOUNT_ENV="$MOUNT_ENV LOSSY_FAIL=200+:EIO:write"
start_mount
while date | dd of="$mnt/file" conv=fsync 2>/dev/null && kill -0 "$daemon" 2>/dev/null; do :; done
wait "$daemon" && wrong "a member whose disk failed ended with status 0"
daemon=
fails_with "not connected" dd if=/dev/null of="$mnt/saved"
MOUNT_ENV=
# Without --data, as the member of the default folder and with no other mount in view.
# shellcheck disable=SC2016
silent "conflicts beside the only mount" unshare -m sh -ec '
    findmnt -nr -t fuse.concordfs -o TARGET | grep -vxF "$3" | xargs -r umount -l
    mount -t tmpfs tmpfs /var/lib
    ln -s "$2" /var/lib/concordfs
    "$1" conflicts' - "$program" "$data" "$mnt"
start_mount
stop_mount
silent "the folder below the mount" ls -A "$mnt"
finish
