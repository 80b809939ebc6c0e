#!/bin/sh
# --check on a mount of a plain etcd from fstab, with a crash, an upgrade and a full disk.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
web=$work/web own=$work/disk/data
start_source --listen-client 127.0.0.1:2379 --open-clients
put() { concordfs put "/app/$1" "$2" >"$work/out"; }
shows() { [ "$(cat "$web/conf")" = "$1" ]; }
has_field() { field "$web" "$1" | grep -q "$2"; }
checks_of() { [ "$(grep -cx "$1" "$work/checked")" -ge "$2" ]; }
begin_check() { touch "$work/waits" && put conf "$1" && until_true "$1 is checked" checks_of "$1" 1; }

# The check notes the content that it sees, waits while $work/waits exists, and rejects "bad".
cat >"$work/check" <<END
echo "\$(cat $web/conf)" >>$work/checked
while [ -e $work/waits ]; do sleep 0.02; done
! grep bad $web/conf
END
mkdir "$web" "$work/disk" "$work/sbin"
mount -t tmpfs -o size=1g tmpfs "$work/disk"
ln -s "$program" "$work/sbin/mount.concordfs"
mount --bind "$work/sbin" /sbin
options="endpoints=127.0.0.1:2379,prefix=/app/,data=$own,restart=on"
printf '%s\n' "concordfs $web concordfs $options,check=sh\\040$work/check,probe=true 0 0" >"$work/fstab"
put conf one
mount -n -T "$work/fstab" "$web" || die "the line of fstab fails"
note_client "$web"
until_true "the probe passes" has_field probe succeeded

# A check that a crash or an upgrade has interrupted is repeated.
begin_check bad
kill -9 "$(cat "$own/lock")"
until_true "the check runs after a crash" checks_of bad 2
silent "the accepted state after a crash" shows one
ends 0 "$program" upgrade "$web"
until_true "the check runs after an upgrade" checks_of bad 3
rm "$work/waits"
until_true "the rejection" has_field alarm "check command failed.*: bad"
silent "the accepted state after a rejection" shows one

# An accepted state that finds no space is shown when there is some.
head -c 300000 /dev/urandom >"$app/large"
put added 1
put added 2
until_true "the last change is rejected" has_field alarm "at revision $(revision):"
begin_check two
mount -o remount,size=16m "$work/disk"
cat /dev/zero >"$work/disk/filler" 2>/dev/null || true
rm "$work/waits"
until_true "the disk is full" has_field alarm "space"
silent "the old state on a full disk" shows one
rm "$work/disk/filler"
until_true "the accepted state arrives" shows two

# The changes behind a rejected state arrive as one revision, a jump. Afterwards the copy must still
# equal etcd, so that it can continue without the check.
put conf bad
until_true "another rejection" has_field check failed
put new 1
put new 2
put conf three
until_true "the jump" shows three
ends 0 "$program" umount "$web"
mount_client "$web" -o "$options,forget_commands"
put conf four
until_true "a change without the check" shows four
silent "the large file" cmp "$app/large" "$web/large"
ends 0 "$program" umount "$web"
umount /sbin
finish
