#!/bin/sh
# Lines of fstab and mount -o remount, with the real mount(8). All versions of that must give the same owners and flags;
# tests/portable/new-mount.sh puts newer ones on the PATH.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
mkdir "$work/sbin" "$work/bind"
ln -s "$program" "$work/sbin/mount.concordfs"
ln -s "$program" "$work/sbin/mount.fuse.concordfs"
mount -t overlay -o "lowerdir=$work/sbin:/sbin" overlay /sbin || skip "the helper cannot be installed"
export LIBMOUNT_FSTAB="$work/fstab"
web=$work/web
line() { echo "concordfs:/ $1 concordfs $2 0 0" >"$LIBMOUNT_FSTAB"; }
flags() { findmnt -n -o OPTIONS "$1" | tr , '\n' | grep -x 'ro\|noexec\|sync\|nosuid' | sort | xargs; }
writes() { ends 0 sh -c 'echo "$1" >"$0"' "$mnt/file" "$1"; }
is_read_only() { fails_with "Read-only" sh -c 'echo 0 >"$0"' "$mnt/file" && fails_with "Read-only" rm "$mnt/file"; }
crash() {
    [ "$(field "$1" restart)" = on ] || return 0
    restarts=$(field "$1" restarts)
    kill -9 "$(cat "$(field "$1" data)/lock")"
    is "the restarts" "$(field "$1" restarts)" $((restarts + 1))
}

say "unchanged options"
options=data=$data,timeo=7s,reads=local,listen_hosts=127.0.0.1:2390,_netdev,nofail
line "$mnt" "$options"
fails_with "no concordfs filesystem is mounted there" "$work/sbin/mount.concordfs" concordfs:/ "$mnt" -o remount
mount "$mnt"
note_client "$mnt"
mount --bind "$mnt" "$work/bind"
writes 1
printf '#!/bin/sh\n' >"$mnt/script" && chmod +x "$mnt/script"
exec 3<"$mnt/file"
for _ in 1 2 3; do ends 0 mount -o remount "$mnt"; done
ends 0 mount -o "remount,timeo=7000ms,data=$data/" "$mnt"
is "the open file, and the flags" "$(cat <&3) $(flags "$mnt")" "1 nosuid"

say "an option that cannot change"
for option in timeo=9s prefix=/app/ "data=$work" noallow_other inotify=off dev_suid; do
    fails_with "cannot change the option \"${option%%=*}\"" mount -o "remount,ro,noexec,$option" "$mnt"
done
fails_with "unknown mount option" mount -o remount,ro,nonsense "$mnt"
exec 3>>"$mnt/file"
fails_with "open for writing" mount -o remount,ro,noexec "$mnt"
exec 3>&-
is "the flags" "$(flags "$mnt")" nosuid
writes 2

say "ro, noexec and sync last through a crash and an upgrade"
ends 0 mount -o remount,ro,noexec,sync "$mnt"
is_read_only
fails_with "Read-only" touch "$work/bind/new"
fails_with "Permission denied" env "$mnt/script"
crash "$mnt"
ends 0 "$program" upgrade "$mnt"
is_read_only
is "the flags" "$(flags "$mnt")" "noexec nosuid sync"
holds "the status" "$(field "$mnt" writable)" "no"
concordfs put /file 3 >/dev/null
until_true "a change from elsewhere" grep -qx 3 "$mnt/file"
ends 0 mount -o remount "$mnt"
writes 4
ends 0 "$mnt/script"
is "the flags" "$(flags "$mnt")" nosuid

say "a bind mount has flags of its own"
ends 0 mount -o remount,bind,ro "$work/bind"
fails_with "Read-only" touch "$work/bind/new"
writes 5
umount "$work/bind"

say "a remount that bypasses the daemon is reported when it stops events"
# A watch for IN_CREATE (0x100). "mount -i" then changes the flags without calling mount.concordfs.
# With a source it adds no options of the filesystem, which newer versions would pass to the kernel, and FUSE would refuse.
python3 -c 'import ctypes, sys, time
libc = ctypes.CDLL(None)
libc.inotify_add_watch(libc.inotify_init(), sys.argv[1].encode(), 0x100)
time.sleep(300)' "$mnt" &
watcher=$!
mount -i -o remount,ro concordfs:/ "$mnt"
is_reported() { concordfs put "/event$((events += 1))" 1 >/dev/null && grep -q "inotify does not report" "$data/log"; }
events=0
until_true "the warning" is_reported
kill "$watcher"
wait "$watcher" 2>/dev/null || :
mount -i -o remount,rw,nosuid,nodev concordfs:/ "$mnt"

say "without a line in fstab, the rw of the mount table does not end ro"
ends 0 mount -o remount,ro "$mnt"
: >"$LIBMOUNT_FSTAB"
fails_with "the mount stays read-only" mount -o remount,noexec "$mnt"
is_read_only
ends 0 mount -t concordfs -o remount,rw concordfs:/ "$mnt"
writes 5

say "a new mount forgets them; without inotify, the mount table shows ro"
ends 0 mount -o remount,ro "$mnt"
"$program" umount "$mnt"
line "$mnt" "$options,inotify=off"
mount "$mnt"
ends 0 "$program" upgrade "$mnt"
writes 6
ends 0 mount -o remount,ro "$mnt"
is "the flags" "$(flags "$mnt")" "nosuid ro"

say "without a line in fstab"
: >"$LIBMOUNT_FSTAB"
ends 0 mount -o remount,noexec "$mnt"
is "the flags" "$(flags "$mnt")" "noexec nosuid ro"
ends 0 mount -o remount,rw,exec "$mnt"
is "the flags" "$(flags "$mnt")" nosuid
writes 7

say "a client mount keeps its owner, and stays read-only"
mkdir "$app" "$web"
echo 8080 >"$app/port"
until_true "an invitation" invite
line "$web" "join=$invitation,chown=12:34,reads=lease,ro"
mount "$web"
note_client "$web"
ends 0 mount -o remount "$web"
fails_with 'cannot change the option "chown"' mount -o remount,chown=56 "$web"
remount_web() { "$work/sbin/mount.concordfs" concordfs:/ "$web" -o "remount,ro,$1"; }
ends 0 remount_web owner=12:34
fails_with 'cannot change the option "owner"' remount_web owner=56
fails_with "always read-only" mount -o remount,rw "$web"
: >"$LIBMOUNT_FSTAB"
ends 0 mount -o remount,noexec "$web"
crash "$web"
is "the owner and the flags" "$(stat -c %u:%g "$web/port") $(flags "$web")" "12:34 noexec nosuid"
fails_with "Read-only" touch "$web/new"
"$program" umount "$web"

say "owner= in fstab works, or causes a warning if mount(8) drops it"
mkdir "$work/etc"
: >"$work/etc/fstab"
mknod "$work/etc/concordfs" c 0 0 # hides the host's units, which the overlay would show again
mount -t overlay -o "lowerdir=$work/etc:/etc" overlay /etc
mount --bind "$LIBMOUNT_FSTAB" /etc/fstab
warnings() { grep -c 'warning: owner= in /etc/fstab has no effect.*chown=' "$@" || :; }
shows() { # the options in fstab, the owner and the number of warnings, and a command
    line "$web" "data=$work/own,$1"
    what="$* " wanted=$2
    shift 2
    rm -f "$work/own/log"
    ends 0 "$@" "$web"
    note_client "$web"
    is "$what" "$(stat -c %u:%g "$web/port") $(warnings "$work/err")" "$wanted"
    crash "$web"
    is "$what after a crash, and its log" "$(stat -c %u:%g "$web/port") $(warnings "$work/own/log")" "$wanted"
    "$program" umount "$web"
}
# As util-linux 2.39 and later call the helper.
dropping() { "$work/sbin/mount.concordfs" -o "rw,data=$work/own,nosuid,nodev,$1" concordfs:/ "$2"; }
is_old_mount() { mount --version | grep -q 'util-linux 2\.\(2[0-9]\|3[0-8]\)'; }
if is_old_mount; then old_spelling="12:34 0"; else old_spelling="0:0 1"; fi
shows "join=$invitation,owner=12:34" "$old_spelling" mount
shows "join=$invitation,uid=root,owner=12:34" "0:0 1" dropping "join=$invitation"
shows "join=$invitation,owner" "0:0 0" mount
shows "join=$invitation,owner=1:2,chown=12:34" "12:34 0" mount
shows "join=$invitation" "12:34 0" mount -o chown=12:34
# Without join=, the mount has the remembered owner.
shows owner=12:34 "12:34 0" dropping nofail
shows owner=56 "12:34 1" dropping nofail
"$program" umount "$mnt"
line "$mnt" "data=$data,owner=12"
ends 0 "$work/sbin/mount.concordfs" concordfs:/ "$mnt" -o "rw,data=$data,nosuid,nodev"
holds "the warning of a member" "$(cat "$work/err")" "only for client mounts"
"$program" umount "$mnt"

say "the general options of mount(8)"
has_flags() { # the options in fstab, and the flags that result
    line "$mnt" "data=$data,$1"
    for how in "" -oremount; do
        ends 0 mount $how "$mnt"
        is "the flags of mount $how with $1" \
            "$(findmnt -n -o OPTIONS "$mnt" | tr , '\n' | grep -x 'no\(exec\|suid\|dev\|atime\)' | sort | xargs)" "$2"
    done
    ends 0 "$program" umount "$mnt"
}
cancelling=suid,dev,exec,async,atime,diratime,norelatime,nostrictatime,nolazytime,noiversion,nomand,loud,symfollow
cancelling=$cancelling,nouser,nousers,noowner,nogroup
has_flags defaults,suid,dev,atime "noatime nodev nosuid"
has_flags "$cancelling" "noatime nodev nosuid"
has_flags nosuid,suid,nodev,dev "noatime nodev nosuid"
has_flags user,suid,dev "noatime nodev noexec nosuid"
has_flags users,exec,suid "noatime nodev nosuid"
has_flags owner,suid,dev "noatime nodev nosuid"
has_flags user,nouser "noatime nodev noexec nosuid"
has_flags user,exec,nouser "noatime nodev nosuid"
has_flags dev_suid,nosuid,nodev,suid "noatime nodev"
has_flags dev_suid,suid,nosuid "noatime nosuid"
# Newer versions pass these restrictions as they pass those of "mount -o", which must never be ignored.
if is_old_mount; then has_flags dev_suid,user "noatime noexec"; else has_flags dev_suid,user "noatime nodev noexec nosuid"; fi
# mount(8) turns the name into a number, but the line has it.
has_flags user,uid=root,dev_suid,nosuid "noatime noexec nosuid"
ends 0 "$work/sbin/mount.concordfs" concordfs:/ "$mnt" -f -o "rw,$cancelling"
# A restriction that the mount cannot give is never ignored.
fails_with "unknown mount option" mount -o nosymfollow "$mnt"
umount /etc/fstab /etc

say "busybox's mount does not pass ro and noexec to the helper"
line "$mnt" "data=$data,ro,noexec"
cp "$LIBMOUNT_FSTAB" "$work/etc/fstab"
mount -t overlay -o "lowerdir=$work/etc:/etc" overlay /etc
ends 0 "$work/sbin/mount.concordfs" concordfs:/ "$mnt" -o "data=$data"
is_read_only
is "the flags" "$(flags "$mnt")" "noexec nosuid"
"$program" umount "$mnt"
umount /etc

say "of dev_suid and a restriction, the later one holds, although mount(8) reorders them"
restrictions() { findmnt -n -o OPTIONS "$mnt" | tr , '\n' | grep -x 'nosuid\|nodev' | xargs; }
gives() { # the options in fstab, the restrictions that result, and a command
    line "$mnt" "data=$data,$1"
    cp "$LIBMOUNT_FSTAB" "$work/etc/fstab"
    mount -t overlay -o "lowerdir=$work/etc:/etc" overlay /etc
    wanted=$2
    shift 2
    ends 0 "$@" "$mnt"
    holds "the warning" "$(cat "$work/err")" "overrides"
    ends 0 mount -o remount "$mnt"
    is "the restrictions after $* with $(cat /etc/fstab)" "$(restrictions)" "$wanted"
    "$program" umount "$mnt"
    umount /etc
}
gives dev_suid nosuid mount -o nosuid
gives dev_suid,nodev,defaults nodev mount
gives nosuid,nodev,dev_suid "" mount
gives user,dev_suid "" mount
gives dev_suid,nosuid nosuid "$work/sbin/mount.concordfs" -o "data=$data,dev_suid" concordfs:/
: >"$LIBMOUNT_FSTAB"
ends 0 "$program" mount --data "$data" -o nosuid,dev_suid "$mnt"
fails_with 'cannot change the option "dev_suid"' mount -o remount,nosuid "$mnt"
is "the restrictions" "$(restrictions)" ""
"$program" umount "$mnt"
finish
