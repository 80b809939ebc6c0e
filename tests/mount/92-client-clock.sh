#!/bin/sh
# After a leader's clock was ahead, and after it was behind, a time selects the version that log
# shows for it: in commands, and on a member, a client mount and a mounted backup. A time after the
# last change selects the newest version.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
need_command faketime
set_clock() { echo "$1" >"$work/next" && mv "$work/next" "$work/offset"; }
save() { echo "$1" >"$app/conf"; }
now() { date +@%s.%N; }

set_clock +0
MOUNT_ENV="$(faketime -m -f +0 env | grep ^LD_PRELOAD=) FAKETIME_TIMESTAMP_FILE=$work/offset FAKETIME_NO_CACHE=1"
MOUNT_ENV="$MOUNT_ENV FAKETIME_DISABLE_SHM=1 DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 ASAN_OPTIONS=verify_asan_link_order=0"
shifted=$MOUNT_ENV
start_source
MOUNT_ENV=
mount_client "$work/client" --join "$invitation"
# More revisions than a client scans in one step.
python3 -c 'import sys
for i in range(1500): open(sys.argv[1], "w").write(str(i))' "$app/other"
save first
at_first=$(now)
save second
set_clock +2h
for i in $(seq 30); do save "ahead $i"; done
set_clock +0
sleep 1.1 # so that the next save is alone in its second
save good
at_good=$(now) printed=$("$program" log -n 1 "$app/conf" | grep -oE '[0-9-]{10} [0-9:]{8} [-+][0-9]{4}')
sleep 1.1
save broken
set_clock -365d
save behind
set_clock +0
save last
caught_up "$work/client"

check_snapshots() { # FOLDER
    is "the first version in $1" "$(cat "$1/.snapshot/$at_first/conf")" first
    is "the good version in $1" "$(cat "$1/.snapshot/$at_good/conf")" good
    [ ! -e "$1/.snapshot/$(date -d '30 days ago' +%F)" ] || wrong "$1 has a state before its history"
}
check_snapshots "$app"
check_snapshots "$work/client"
ends 0 "$program" diff "$at_first" "$at_good" "$app/conf"
says '^+good'
is "log --until" "$("$program" log --revisions --oneline --until "$at_good" "$app/conf" 2>/dev/null | wc -l)" 33
is "log --since" "$("$program" log --revisions --oneline --since "$at_good" "$app/conf" 2>/dev/null | wc -l)" 3
ends 0 "$program" revision "$printed" "$app/conf"
! grep several "$work/err" || wrong "a save that was ahead counts for that second"
ends 0 "$program" pin kept "$at_good" "$app"
is "the pin" "$(cat "$app/.snapshot/kept/conf")" good
ends 0 python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$program" status "$mnt" </dev/null
says "or a leader's clock was ahead"

say "after a restart, a compaction, and in a backup"
stop_mount
MOUNT_ENV=$shifted
start_source
MOUNT_ENV=
check_snapshots "$app"
ends 0 concordfs compact "$at_first"
ends 0 concordfs snapshot save "$work/backup"
mkdir "$work/old"
ends 0 "$program" snapshot mount "$work/backup" "$work/old"
check_snapshots "$work/old/app"
ends 0 "$program" umount "$work/old"
ends 0 "$program" restore "$at_good" "$app/conf"
is "the restored version" "$(cat "$app/conf")" good

say "a time after the last change"
# To the history, the first two saves were ahead, and the present time lies between them.
save early
set_clock +2h
save late
set_clock -60
save newest
set_clock +0
at_present=$(now)
caught_up "$work/client"
ends 0 concordfs snapshot save "$work/later"
ends 0 "$program" snapshot mount "$work/later" "$work/old"
for folder in "$app" "$work/client" "$work/old/app"; do
    is "the present version in $folder" "$(cat "$folder/.snapshot/$at_present/conf")" newest
done
ends 0 "$program" umount "$work/old"
is "log --since" "$("$program" log --oneline --since "$at_present" "$app/conf" 2>/dev/null)" ""
is "diff" "$("$program" diff "$at_present" "$app/conf" 2>/dev/null)" ""
ends 0 "$program" restore "$at_present" "$app/conf"
is "the restored version" "$(cat "$app/conf")" newest
# This comes last, because a pin is a change.
ends 0 "$program" pin present "$at_present" "$app"
is "the pin" "$(cat "$app/.snapshot/present/conf")" newest
finish
