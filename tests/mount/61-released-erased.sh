#!/bin/sh
# Release 2.0 erased a removed copy by itself when the quota was full. Its stores and backups with such versions open
# whole, and the history commands say what is missing (tests/released/README.md).
# shellcheck disable=SC2317  # the assertions call functions
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../released/list.sh"
unset CONCORDFS_TEST_SMALL_SEGMENTS
need_command xz openssl

old=$work/old
mkdir "$old"
tar -C "$old" -xf "$SRCDIR/tests/released/erased/c5fe36db.tar.xz"
before=$(cat "$old/before") copied=$(cat "$old/copied")
removal=$((copied + 1))
is_spared() { yes "copy 9" | head -c 500k | cmp - "$1"; } # FILE

check_reading() {
    (list "$mnt") >"$work/now"
    silent "$state: files that differ" diff "$work/now" "$old/now.txt"
    is "$state: the version before the copy" "$(cat "$mnt/.snapshot/$before/conf")" good
    is "$state: the size of an erased version" "$(stat -c %s "$mnt/.snapshot/$copied/copy/1")" 512000
    fails_with "No data available" cat "$mnt/.snapshot/$copied/copy/1"
    silent "$state: a version that was not erased" is_spared "$mnt/.snapshot/$copied/copy/9"

    ends 0 "$program" log "$mnt"
    is "$state: the erased files in the log" "$(grep -c 'deleted .*copy/.*(erased for the quota)' "$work/out")" 20
    ends 0 "$program" log --json "$mnt/copy/1"
    is "$state: the erasures in JSON" "$(grep -c '"erased":true.*"erasure":{"quota":true}' "$work/out")" 2
}

check_changing() {
    ends 0 "$program" verify -q "$mnt"
    ends 0 "$program" diff "$copied" "$mnt/copy/1"
    holds "$state: the difference" "$(cat "$work/out")" "the content was erased"
    fails_with 'the old content of "/copy/1" was erased; nothing was changed' concordfs undo "$removal"
    fails_with "its old content was erased" "$program" restore "$copied" "$mnt/copy/1"
    ends 0 "$program" undo "$removal" "$mnt/small" "$mnt/copy/9"
    is "$state: the small file after the undo" "$(cat "$mnt/small")" small
    silent "$state: the spared file after the undo" is_spared "$mnt/copy/9"
    rm -r "$mnt/small" "$mnt/copy"
}

check_backup() { # FILE
    ends 0 "$program" snapshot status "$1"
    ends 0 "$program" snapshot mount "$1" "$mnt"
    check_reading
    ends 0 "$program" umount "$mnt"
}

state="mounted backup"
check_backup "$old/backup"
ends 0 "$program" snapshot restore --data "$old/restored" "$old/backup"
for state in clean killed restored; do
    data=$old/$state
    start_mount
    check_reading
    ends 0 concordfs snapshot save "$work/backup-$state"
    check_changing
    stop_mount
done
state="new backup"
check_backup "$work/backup-killed"
finish
