#!/bin/sh
# Two of three hosts are gone. On the third, callers wait side by side and not one after the other, changes are refused
# as on a read-only filesystem, reads time out, and all of it works again once the others are back.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
programs=20

form
mnt_a=$(at a)
mkdir "$mnt_a/folder"
for i in $(seq "$programs"); do echo "$i" >"$mnt_a/f$i"; done
kill_hosts b c
until grep -q '^quorum: lost \([6-9]\|[1-9][0-9]\) s' "$mnt_a/.fs/status"; do sleep 0.1; done

# One wait of a second is shared. One after the other they would wait a second each.
begun=$(now_ms) readers=
for i in $(seq "$programs"); do
    cat "$mnt_a/f$i" >"$work/read$i" 2>&1 &
    readers="$readers $!"
done
for reader in $readers; do ! wait "$reader" || wrong "a strict read without a quorum"; done
took=$(($(now_ms) - begun))
[ "$took" -lt $((programs * 1000 / 2)) ] || wrong "$programs programs waited for each other: $took ms"

fails_with 'Read-only' mkdir "$mnt_a/new"
fails_with 'Read-only' rmdir "$mnt_a/folder"
fails_with 'Read-only' rm "$mnt_a/f1"
fails_with 'Read-only' mv "$mnt_a/f1" "$mnt_a/g"
fails_with 'Read-only' ln -s target "$mnt_a/link"
fails_with 'Read-only' touch "$mnt_a/f1"
fails_with 'Read-only' touch "$mnt_a/new"
fails_with 'timed out' cat "$mnt_a/f1"
fails_with 'timed out' ls "$mnt_a"
"$program" get --data "$(data_of a)" /f1 >"$work/got" 2>&1 && wrong "a read through the socket without a quorum"
is "what a read says" "$(cat "$work/got")" \
    'concordfs get: timed out; the cluster may have no quorum, which "concordfs status" shows'

since=$(now_ms)
start b
until_serves a "$since"
is "a file after the quorum came back" "$(cat "$mnt_a/f1")" 1
mkdir "$mnt_a/new" || wrong "mkdir after the quorum came back"
[ -d "$mnt_a/folder" ] || wrong "what could not be removed is gone"
start c
until_serves c "$since"
finish
