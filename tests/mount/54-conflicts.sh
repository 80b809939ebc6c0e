#!/bin/sh
# Content that could not be saved outlives a killed daemon, and "concordfs conflicts" lists, restores and drops it.
. "$(dirname "$0")/lib.sh"
need_command jq
start_mount

conflicts() { "$program" conflicts --data "$data" "$@"; }
lose() { # FILE: XX written over a file that somebody else saves meanwhile
    echo 0123456789 >"$mnt/$1"
    chmod 640 "$mnt/$1"
    rm -f "$work/pipe"
    mkfifo "$work/pipe"
    dd bs=2 conv=notrunc of="$mnt/$1" <"$work/pipe" 2>"$work/err" &
    writer=$!
    exec 3>"$work/pipe"
    until [ "$(readlink "/proc/$writer/fd/1")" = "$mnt/$1" ]; do sleep 0.1; done
    "$program" put --data "$data" "/$1" theirs >"$work/out"
    printf XX >&3
    exec 3>&-
    ends 1 wait "$writer"
}
shown() { find "$mnt/.fs/conflicts" -mindepth 1 -printf '%f\n'; }
name_of() { conflicts list | cut -f 1 | grep -e "-$1\$"; }

ends 0 conflicts
is "a list without conflicts" "$(wc -c <"$work/out" | tr -d ' ')" 0
is "the same as JSON" "$(conflicts --json)" '{"conflicts":[]}'
# The status 2 means incorrect usage, and 3 that there is no such conflict.
ends 2 conflicts --json drop none
ends 3 conflicts drop none
ends 2 conflicts drop
ends 2 conflicts forget

for file in gone changed kept; do lose "$file"; done
odd=$(printf 'o\033[31m\tdd')
lose "$odd"
kill_mount
umount -l "$mnt"
is "the mode of the folder" "$(stat -c %a "$data/conflicts")" 700
is "the mode of a record" "$(stat -c %a "$data/conflicts/"*-kept)" 600

# The command also works while the member is stopped.
ends 0 conflicts list
is "conflicts after a kill" "$(wc -l <"$work/out" | tr -d ' ')" 4
tab=$(printf '\t')
grep -q "^20.*Z-[0-9]*-kept${tab}11${tab}/kept${tab}the file was changed meanwhile\$" "$work/out" ||
    wrong "the line of a conflict: $(cat "$work/out")"
grep -qF '/o\x1b[31m\x09dd' "$work/out" || wrong "a name with control characters: $(cat "$work/out")"
echo junk >"$data/conflicts/damaged"
is "JSON" "$(conflicts list --json | jq -c '.conflicts[0, 4] | [.key, .size, .reason, .error != null, .time[:19] == .name[:19]]')" \
    '[null,null,null,true,false]
["/o\u001b[31m\tdd",11,"the file was changed meanwhile",false,true]'
ends 0 conflicts drop damaged
kept=$(name_of kept)
# Without a running member, a conflict can only be restored to a local file.
ends 1 conflicts restore "$kept"
# A second name would be a PATH, although "drop" takes several names.
mkdir "$work/home"
ends 1 env -C "$work/home" "$program" conflicts --data "$data" restore "$kept" "$(name_of gone)"
holds "the refusal of two names" "$(cat "$work/err")" "restore one at a time"
is "files after two names" "$(ls -A "$work/home")" ""
is "conflicts after two names" "$(conflicts list | wc -l | tr -d ' ')" 4
silent "a conflict that is restored to a PATH" conflicts restore "$kept" "$work/restored"
is "a conflict that is restored as a file" "$(cat "$work/restored")" XX23456789
is "conflicts without the restored one" "$(conflicts list | wc -l | tr -d ' ')" 3

start_mount
is "conflicts of an earlier run" "$(shown | wc -l | tr -d ' ')" 3
is "the content of one" "$(cat "$mnt/.fs/conflicts/"*-gone)" XX23456789
is "its name" "$(shown | grep -e '-gone$')" "$(name_of gone)"
# The number is followed by a comma and more text.
is "their number in .fs/status" "$(status_of conflicts)" 3,
"$program" status --data "$data" | grep -q '^conflicts: 3, ' || wrong "their number in the status"
grep -q '"concordfs conflicts"' "$mnt/.fs/status" || wrong "the command is not named"

# A file that was changed since is not overwritten unless that is wanted.
ends 1 conflicts restore "$(name_of changed)"
grep -q -- '--force' "$work/err" || wrong "the refusal: $(cat "$work/err")"
is "a file that was changed since" "$(cat "$mnt/changed")" theirs
ends 0 conflicts restore --force "$(name_of changed)"
is "a file that is overwritten" "$(cat "$mnt/changed")" XX23456789

# One that is gone comes back with its mode.
rm "$mnt/gone"
ends 0 conflicts restore "$(name_of gone)"
is "a file that was gone" "$(cat "$mnt/gone")" XX23456789
is "its mode" "$(stat -c %a "$mnt/gone")" 640
is "conflicts that are left" "$(status_of conflicts)" 1,

ends 0 conflicts drop "$(conflicts list | cut -f 1)"
! grep -q '^conflicts:' "$mnt/.fs/status" || wrong "the status counts what was dropped"
is "conflicts in the end" "$(shown | wc -l | tr -d ' ')" 0
finish
