#!/bin/sh
# A removed folder is empty for those who still have it, and its watchers hear of every name that it
# has lost, whichever host has removed it.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
need_command python3
form
here=$(at a)

for host in a b; do
    for successor in none new; do
        name=$host-$successor
        mkdir -p "$here/$name/old"
        cd "$here/$name"
        exec 3<.
        rm -r "$(at $host)/${name:?}"
        [ $successor = none ] || mkdir -p "$(at $host)/$name/new"
        cat "$here/serves" >/dev/null
        sleep 0.05 # the kernel forgets the attributes
        silent "$name: a descriptor" env -C / python3 -ISc 'import os; print(*os.listdir(3), end="")'
        for turn in first second; do silent "$name: the $turn ls" ls -A; done
        [ $successor = none ] || is "$name: its successor" "$(ls "$here/$name")" new
        exec 3<&-
        cd /
    done
done

# Host a learns of the removals when all of them are done. Folders of keys go with their last key.
there=$(at b)/tree
mkdir -p "$there/made/deep"
touch "$there/made/deep/file" "$there/made/file"
ends 0 "$program" put --data "$(at b)" /tree/keys/deep/key value
python3 "$SRCDIR/tests/mount/folder_events.py" "$here/tree" >"$work/events" &
until_true "the watcher is ready" grep -q ready "$work/events"
kill -STOP "$(pid_of a)"
until_serves b "$(now_ms)"
rm -r "$there/made"
ends 0 "$program" del --data "$(at b)" /tree/keys/deep/key
touch "$there/end"
kill -CONT "$(pid_of a)"
until_true "the watcher ends" grep -q 'CREATE end' "$work/events"
is "the removed names" "$(sed -n 's/^DELETE //p' "$work/events" | sort | xargs)" \
    "keys keys/deep keys/deep/key made made/deep made/deep/file made/file"
finish
