#!/bin/sh
# A cluster that holds a feature level below 8 serves reads, and refuses every change visibly, until the limit is
# deleted. Only an old release can store such a limit, so the members come from an archive (tests/released/README.md).
# shellcheck disable=SC2016,SC2317  # the inner shell expands; until_true calls the conditions
# The folders name fixed ports.
[ -n "${IS_APART-}" ] || IS_APART=yes exec "$(dirname "$0")/../isolate" --network sh "$0" "$@"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
unset CONCORDFS_TEST_SMALL_SEGMENTS
need_command xz setfattr

tar -C "$work" -xf "$SRCDIR/tests/released/three/level-5.tar.xz"
for host in $hosts; do
    mkdir -p "$(at "$host")"
    start "$host"
done
for host in $hosts; do until_true "$host serves reads" cat "$(at "$host")/serves"; done
mnt=$(at b) remedy='held below 8.*run "concordfs del .concordfs/pin/level"'
on_b() { "$program" "$@" --data "$mnt"; }
before=$(cat "$mnt/.fs/revision")

say "the status says how to go on"
ends 0 grep "^last error: .*$remedy" "$mnt/.fs/status"
ends 1 on_b health

say "every change fails"
for change in 'echo new >serves' 'echo more >>serves' ': >new' 'exec 3<>serves' 'truncate -s 0 serves' 'touch serves' \
    'chmod 600 serves' 'setfattr -n user.a -v 1 serves' 'mv serves moved' 'ln serves link' 'ln -s serves link' \
    'rm -f serves' 'mkdir folder' 'mkfifo pipe' 'mkdir .snapshot/pin'; do
    fails_with "Read-only file system" env -C "$mnt" sh -c "$change"
done
fails_with "No locks available" flock "$mnt/serves" true
fails_with "$remedy" on_b put /key value
fails_with "$remedy" on_b del --prefix .concordfs/pin/level
fails_with "$remedy" on_b member invite
fails_with "$remedy" on_b member demote c
fails_with "needs feature level 8, but the cluster has 5" on_b undo "$before"
fails_with 'needs feature level 9, but the cluster has 5.*delete the key ".concordfs/pin/level"' \
    "$program" erase --yes "$mnt/serves"
fails_with "needs feature level 8, but the cluster has 5" "$program" upgrade "$mnt"
is "the revision" "$(cat "$mnt/.fs/revision")" "$before"
ends 0 on_b snapshot save "$work/backup"

say "a save right after the deletion waits for the rise"
ends 0 on_b del .concordfs/pin/level
ends 0 sh -c 'echo new >"$0"' "$mnt/new"
is "the file on another member" "$(cat "$(at c)/new")" new
ends 0 on_b health
finish
