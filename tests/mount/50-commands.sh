#!/bin/sh
# Commands and files are one key space: what one changes the other sees at once, and history, metadata
# and the system range are the same for both.
. "$(dirname "$0")/lib.sh"
start_mount

# A put is seen by the next read and stat, though the kernel remembers names and sizes for a second.
echo first >"$mnt/file"
for round in 1 2 3 4 5 6 7 8 9 10; do
    is "size in round $round" "$(wc -c <"$mnt/file" | tr -d ' ')" "$((round + 5))"
    printf 'round%*s' "$((round + 2))" . | concordfs put /file >"$work/out"
    is "stat after put $round" "$(stat -c %s "$mnt/file")" "$((round + 7))"
    printf 'round%*s' "$((round + 1))" . >"$mnt/file"
done
[ ! -e "$mnt/new" ] || wrong "new is there already"
concordfs put /new 1 >"$work/out"
is "a name that was missing a moment ago" "$(cat "$mnt/new")" 1
concordfs del /new >"$work/out"
[ ! -e "$mnt/new" ] || wrong "a deleted key is still a file"

# A path in the mount is not a key, and the message names the key of that file.
suggests() { # KEY STATUS COMMAND..
    meant=$1 wanted=$2
    shift 2
    ends "$wanted" concordfs "$@"
    holds "the warning of $*" "$(cat "$work/err")" "did you mean \"$meant\"?"
}
suggests /file 3 get "$mnt/file"
suggests /app/ 3 get --prefix "$mnt/app/"
suggests / 3 ls "$mnt"
suggests /file 3 del "$mnt/file"
suggests /app/f 1 put "$mnt/app/f" 1
ends 3 concordfs get "$mnt/app/f"
mkdir -p "$mnt$mnt"
suggests /app/f 0 put "$mnt/app/f" 1
is "the output of put, and its key" "$(cat "$work/out") $(cat "$mnt$mnt/app/f")" "OK 1"
mkdir "$work/site" && echo 1 >"$work/site/f"
suggests /site 0 publish "$work/site" "$mnt/site"
ends 0 concordfs get "$mnt/app/f"
is "warnings of a key that exists" "$(cat "$work/err")" ""
ends 0 concordfs put "${mnt}2/f" 1
is "warnings of a longer name" "$(cat "$work/err")" ""
rm -r "${mnt:?}/$(echo "$mnt" | cut -d/ -f2)"

# What a write in place could not save, because somebody else saved meanwhile, is kept for its owner.
echo 0123456789 >"$mnt/lost"
mkfifo "$work/pipe"
dd bs=2 conv=notrunc of="$mnt/lost" <"$work/pipe" 2>"$work/err" &
writer=$!
exec 3>"$work/pipe"
until [ "$(readlink "/proc/$writer/fd/1")" = "$mnt/lost" ]; do sleep 0.1; done
concordfs put /lost theirs >"$work/out"
printf XX >&3
exec 3>&-
ends 1 wait "$writer"                   # its write says ESTALE
is "the file that was saved meanwhile" "$(cat "$mnt/lost")" theirs
is "what is kept of the writes that were refused" "$(ls "$mnt/.fs/conflicts" | grep -c -- '-lost$')" 1
is "the content that was refused" "$(cat "$mnt/.fs/conflicts/"*-lost)" XX23456789
is "its mode" "$(stat -c %a "$mnt/.fs/conflicts/"*-lost)" 400
grep -q 'conflicts: 1' "$mnt/.fs/status" || wrong "the status does not tell"

# ls shows what the mount shows.
mkdir -p "$mnt/tree/empty" "$mnt/tree/full/deep"
mkfifo "$mnt/tree/fifo"
ln -s nowhere "$mnt/tree/link"
for name in a 'b c' 'd*' "$(printf 'e\303\251')" .hidden; do echo x >"$mnt/tree/$name"; done
echo y >"$mnt/tree/full/deep/file"
concordfs ls /tree | sed 's,/$,,' | sort >"$work/ours"
ls -A "$mnt/tree" | sort >"$work/theirs"
diff "$work/ours" "$work/theirs" >"$work/out" || wrong "ls differs: $(cat "$work/out")"
ends 0 concordfs ls /tree/empty
ends 3 concordfs ls /tree/missing

# Metadata lives and dies with its key, whoever deletes it.
echo mode >"$mnt/kept"
chmod 600 "$mnt/kept"
concordfs put /kept again >"$work/out"
is "the mode after a put" "$(stat -c %a "$mnt/kept")" 600
concordfs del /kept >"$work/out"
concordfs put /kept reborn >"$work/out"
is "the mode of a key that came again" "$(stat -c %a "$mnt/kept")" 644

# The past is the same past.
good=$(revision)
concordfs put /kept changed >"$work/out"
is "get --rev" "$(concordfs get --rev "$good" --print-value-only /kept)" reborn
is ".snapshot of the same revision" "$(cat "$mnt/.snapshot/$good/kept")" reborn
concordfs compact --physical "$(revision)" >"$work/out"
ends 1 concordfs get --rev "$good" /kept
[ ! -e "$mnt/.snapshot/$good/kept" ] || wrong "a compacted revision is still there"
is "the newest version after a compaction" "$(cat "$mnt/kept")" changed

# Everything is deleted but the system range: directories stay, and settings.
concordfs put .concordfs/config/max_file_size 1000B >"$work/out"
concordfs del --from-key '' >"$work/out"
is "keys after deleting all" "$(concordfs get --prefix '' --count-only)" 0
is "a setting" "$(concordfs get --print-value-only .concordfs/config/max_file_size)" 1000
[ -d "$mnt/tree/empty" ] || wrong "an empty directory went with the keys"
[ ! -e "$mnt/file" ] || wrong "a file stayed"
save_large() { dd if=/dev/zero of="$mnt/big" bs=2000 count=1 2>"$work/err"; }
settle() { # a mount looks at the settings once in a while: until the command ends with that status
    for _ in $(seq 100); do
        status=0
        save_large || status=1
        [ "$status" != "$1" ] || return 0
        sleep 0.1
    done
    return 1
}
settle 1 || wrong "a file above the setting was saved"
grep -q 'File too large' "$work/err" || wrong "it was refused with: $(cat "$work/err")"
ends 1 concordfs put .concordfs/config/max_file_size many
ends 1 concordfs put .concordfs/config/no_such_setting 1
concordfs del .concordfs/config/max_file_size >"$work/out"
settle 0 || wrong "the default did not come back"

# A large answer comes in pieces, and whole.
for i in 1 2 3 4 5 6 7 8; do head -c 900000 /dev/urandom >"$mnt/large$i"; done
for i in 1 2 3 4 5 6 7 8; do cat "$mnt/large$i" && echo; done >"$work/theirs"
concordfs get --prefix /large --print-value-only >"$work/got"
cmp "$work/got" "$work/theirs" || wrong "eight large values differ"
is "their count" "$(concordfs get --prefix /large --count-only)" 8

# Nobody else talks to the member.
if optional setpriv; then
    chmod 755 "$work" "$data"
    ends 1 setpriv --reuid 65534 --clear-groups "$program" get --data "$data" /kept
    grep -q 'another user' "$work/err" || wrong "another user was told: $(cat "$work/err")"
fi

# stop ends the mount as well, and returns when both are gone.
ends 0 "$program" stop "$mnt"
! is_mounted || wrong "stopped, and still mounted"
ends 1 "$program" status --data "$data"
ends 0 "$program" wal dump "$data"
wait "$daemon" || wrong "the daemon ended with $?"
daemon=
start_mount
is "keys after a stop" "$(concordfs get --prefix /large --count-only)" 8
stop_mount
finish
