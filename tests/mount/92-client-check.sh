#!/bin/sh
# --check and --probe, the standstill during --on-change, remembered commands, and lost inner mounts.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
web=$work/web
export work web
start_source
publish() { "$program" publish "$work/src" "$app" "$@"; }
applied() { ends 0 concordfs wait --timeout "${WAIT_S}s"; }
has_failed() { ! concordfs wait --timeout "${WAIT_S}s" >"$work/out" 2>&1 && grep -q "$1" "$work/out"; }
shows() { [ "$(cat "$web/$1")" = "$2" ]; }
runs() { wc -l <"$work/$1"; }

# One script serves as all three commands; its argument NAME is check, reload or probe. Each run appends what it sees in the
# mount point to $work/NAME, and then waits while NAME.waits exists. The check fails if the candidate's conf contains "bad",
# and the probe if $work/down exists. The options for them are kept in "$@".
cat >"$work/command" <<'END'
echo "$(cat "$web/conf") $(ls "$web/local") $(cat "$work/bound/conf")" >>"$work/$1"
while [ -e "$work/$1.waits" ]; do sleep 0.02; done
[ ! -e "$work/auto/late/conf" ] || touch "$work/$1.saw"
[ "$1" != reload ] || cp "$web/conf" "$work/loaded"
[ "$1" != probe ] || exec test ! -e "$work/down"
[ "$1" = check ] && grep -q bad "$CONCORDFS_CANDIDATE/conf" || exit 0
printf 'conf:1: unknown word\nchecking more\ngiving up\n'
exit 3
END
set -- --check 'sh "$work/command" check' --on-change 'sh "$work/command" reload' --probe 'sh "$work/command" probe'
mkdir -p "$work/src/local" "$work/src/folder" "$work/bound" "$web"
ends 1 "$program" mount --data "$work/member" --check true "$web"
says "for client mounts"
ends 2 "$program" mount --join "$invitation" --probe ' ' "$web"
ends 2 setpriv --bounding-set -sys_admin "$program" mount --join "$invitation" --check true "$web"
says CONCORDFS_CANDIDATE

# A host without an accepted revision does not mount.
echo bad >"$work/src/conf"
head -c 3000000 /dev/urandom >"$work/src/large"
ends 0 publish
ends 1 "$program" mount --join "$invitation" "$@" "$web"
says "no accepted copy.*exit status 3: conf:1: unknown word; giving up"
ends 1 "$program" mount "$web"
says "remembered --check"
is "files after a rejected first copy" "$(ls -A "$web")" ""
echo one >"$work/src/conf"
ends 0 publish
mount_client "$web" --join "$invitation" "$@"
applied
own=$(field "$web" data) first=$(revision)

# The check sees the candidate, also through a bind mount, and with the inner mount. Nobody else does.
mount -t tmpfs tmpfs "$web/local"
touch "$web/local/own" "$work/check.waits"
mount --bind "$web" "$work/bound"
mkdir "$work/auto" && mount -t tmpfs --make-shared tmpfs "$work/auto" && mkdir "$work/auto/late"
cat "$web/.fs/watch" >"$work/watched" 2>&1 &
watcher=$!
until_true "the watch is open" sh -c "ls -l /proc/$watcher/fd | grep -q watch$"
echo bad >"$work/src/conf"
ends 0 publish
rejected=$(revision)
until_true "the check runs" grep -q 'bad own bad' "$work/check"
is "the file during the check" "$(cat "$web/conf")" one
mount --bind "$work/src" "$work/auto/late" # as an automounter would
rm "$work/check.waits"
silent "wait shows the rejection" has_failed "rejected by --check: exit status 3: conf:1: unknown word"
concordfs host list | grep -q 'failed .*exit=3 .*rejected by --check' || wrong "host list lacks the rejection"
silent "the check sees a mount that came during its run" test -e "$work/check.saw"
umount -l "$work/auto"
ends 1 "$program" health "$web"
is "the file after the rejection" "$(cat "$web/conf")" one

# The undo runs no command, and neither does a new time.
counts="$(runs check) $(runs reload) $(runs probe)"
echo one >"$work/src/conf"
ends 0 publish
applied
touch "$app/conf"
applied
is "runs without a difference" "$(runs check) $(runs reload) $(runs probe)" "$counts"

# The next accepted state comes in one step. Open files, working directories and inner mounts stay, even in a folder that
# was removed in between.
exec 3<"$web/large" 4<"$web/folder"
cp "$work/src/large" "$work/large"
echo bad >"$app/conf"
silent "the second rejection" has_failed rejected
rm -r "$app/local" "$app/folder"
mkdir "$app/local" "$app/folder"
echo new | tee "$app/added" >"$app/folder/inside"
printf changed | dd of="$app/large" bs=1 seek=2000000 conv=notrunc status=none
echo two >"$app/conf"
applied
until_true "the watch has the step" grep -q '"create","path":"added"' "$work/watched"
is "the revisions of the step" "$(grep -e added -e large "$work/watched" | cut -d, -f1 | sort -u | wc -l)" 1
! grep -e lost -e "\"revision\":$rejected," "$work/watched" || wrong "the watch has more than the steps"
for at in $(seq "$first" "$(revision)"); do
    ! grep -qs bad "$web/.snapshot/$at/conf" || wrong "the snapshot $at has a rejected state"
done
is "the inner mount" "$(ls "$web/local")" own
silent "the large file" cmp "$app/large" "$web/large"
silent "a large file that is open" cmp "$work/large" - <&3
is "a folder that is open" "$(cd /dev/fd/4 && cat inside)" new
exec 3<&- 4<&-
kill "$watcher"
umount "$work/bound"

# Watchers hear of a step what they hear of the same changes on a host without a check.
plain=$work/plain
mkdir -p "$app/tree/gone/deep" "$app/tree/kept"
echo 1 | tee "$app/tree/gone/deep/file" "$app/tree/kept/edited" "$app/tree/kept/mode" "$app/tree/kept/time" >"$app/tree/removed"
mount_client "$plain" --join "$invitation"
applied
watch_events() { # MOUNT OUTPUT
    python3 "$SRCDIR/tests/mount/folder_events.py" "$1/tree" >"$work/$2" &
    until_true "the watcher is ready" grep -q ready "$work/$2"
}
watch_events "$web" stepped
watch_events "$plain" streamed
echo bad >"$app/conf"
silent "a rejection holds the changes back" has_failed rejected
cp -a "$app/tree" "$work/tree"
(cd "$work/tree" && rm -r gone removed && mkdir -p new/deep && echo 2 | tee new/deep/file kept/new >kept/edited)
ends 0 "$program" publish "$work/tree" "$app/tree"
chmod 600 "$app/tree/kept/mode"
touch -d 2020-01-01 "$app/tree/kept/time"
echo two >"$app/conf"
applied
touch "$app/tree/end"
for name in stepped streamed; do until_true "the watcher ends" grep -q 'CREATE end' "$work/$name"; done
is "the events of a step" "$(sort -u "$work/stepped")" "$(sort -u "$work/streamed")"
# Deleted: gone, gone/deep, gone/deep/file and removed. Created: new, kept/new and end. The folder new has no watch.
is "the number of names that came or went" "$(grep -c -e CREATE -e DELETE "$work/stepped")" 7
id=$(field "$plain" host)
ends 0 "$program" umount "$plain"
ends 0 "$program" host revoke "$id" --data "$mnt"

# The files stand still while --on-change runs.
touch "$work/reload.waits"
echo three >"$app/conf"
until_true "--on-change runs" grep -q three "$work/reload"
echo four >"$app/conf"
ends 1 concordfs wait --timeout 500ms
is "the file while --on-change runs" "$(cat "$web/conf")" three
rm "$work/reload.waits"
applied

# A host is applied after its probe, and recovers from a failed one by itself.
touch "$work/down"
echo five >"$app/conf"
silent "wait shows the probe" has_failed "probe failed: exit status 1"
rm "$work/down"
until_true "the probe passes again" concordfs wait --timeout 1s

# A lost inner mount is a problem until it is back. One that was unmounted is none.
rmdir "$app/local"
is_lost() { ! ls "$web/local" && concordfs host list | grep "removed the mount on \"$web/local\""; }
until_true "the lost mount is reported" is_lost
ends 0 "$program" umount "$web"
mount_client "$web"
field "$web" alarm | grep -q "$web/local" || wrong "a restart forgets the lost mount"
mkdir "$app/local"
caught_up "$web"
mount -t tmpfs tmpfs "$web/local"
applied
kill_client "$web"
mount_client "$web"
field "$web" alarm | grep -q "$web/local" || wrong "a mount that went with the daemon is not missed"
ends 0 "$program" host retry "$web"
applied
mount -t tmpfs tmpfs "$web/local"
applied
umount "$web/local"
echo six >"$app/conf"
applied

# The accepted revision outlasts a kill, a boot without the cluster and a new seed. The commands are remembered.
echo bad >"$app/conf"
silent "the third rejection" has_failed rejected
kill_client "$web"
echo bad again >"$app/conf"
concordfs compact "$(revision)" >"$work/out"
ip link set lo down
ends 0 "$program" mount -o reads=local "$web"
says 'remembered --check'
is "the file after a boot" "$(cat "$web/conf")" six
ip link set lo up
until_true "the seed is checked" grep -q 'bad again' "$work/check"
silent "the seed is rejected" has_failed rejected
is "the file after a seed" "$(cat "$web/conf")" six
ends 0 "$program" umount "$web"

# Strict reads wait for the check, and get the accepted state after a rejection. This check has no namespace.
mount_client "$web" -o reads=strict,timeo=60s,forget_commands,check_uses_candidate \
    --check '! grep -q bad "$CONCORDFS_CANDIDATE/conf"'
is "a strict read after a rejection" "$(cat "$web/conf")" six
rmdir "$own/candidate/files" # as if the disk had been full at the start
for word in seven eight; do
    echo "$word" >"$app/conf"
    is "a strict read" "$(cat "$web/conf")" "$word"
done
ends 1 "$program" host retry "$web"
says "check command has not failed"
is "what was loaded without --on-change" "$(cat "$work/loaded")" six
ends 0 "$program" umount "$web"

# The last applied files need no check, also after a restart. This one reads what the reload has copied.
mount_client "$web" --forget-commands --check '! grep -q bad "$work/loaded"' \
    --on-change 'cp "$web/conf" "$work/loaded" && ! grep -q bad "$work/loaded"'
applied
echo bad >"$work/src/conf"
ends 0 publish
silent "the reload fails" has_failed "exit status 1"
kill_client "$web"
mount_client "$web"
ends 0 "$program" undo "$app"
applied
is "what was loaded after the undo" "$(cat "$work/loaded")" eight
ends 0 "$program" umount "$web"

# The copy continues without the check.
mount_client "$web" --forget-commands
printf again | dd of="$app/large" bs=1 seek=100 conv=notrunc status=none
caught_up "$web"
same "$app" "$web"
[ ! -e "$own/candidate" ] || wrong "the candidate's copy is left"
! grep -e 'cannot be updated' "$own/log" || wrong "a copy has broken"

# umount waits for a short use of the mount, such as that of its commands, but not for a long one.
exec 3<"$web/conf"
ends 1 "$program" umount "$web" 3<&-
says "is in use"
# sleep inherits descriptor 3, and so uses the mount for a moment longer.
sleep 0.2 &
exec 3<&-
ends 0 "$program" umount "$web"
finish
