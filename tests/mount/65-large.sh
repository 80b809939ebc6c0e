#!/bin/sh
# Large files on three hosts: history, links, clients, conflicts, backups, limits.
# shellcheck disable=SC2317  # until_true calls the conditions
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
form
a=$(at a) b=$(at b) c=$(at c)
at_c() { "$program" "$@" --data "$(data_of c)"; }
patch() { printf %s "$2" | dd of="$1" bs=1M oflag=seek_bytes seek="$3" conv=notrunc status=none; }

head -c 12345678 /dev/urandom >"$work/first"
cp "$work/first" "$work/second"
patch "$work/second" changed 5000000
mkdir "$a/folder"
cp "$work/first" "$a/folder/file"
first=$(cat "$a/.fs/revision")
ln "$b/folder/file" "$b/link"
patch "$c/link" changed 5000000
mv "$b/folder" "$b/moved"
silent "the changed file" cmp "$work/second" "$a/moved/file"
silent "its history" cmp "$work/first" "$c/.snapshot/$first/folder/file"
cp -a "$c/.snapshot/$(cat "$c/.fs/revision")" "$work/copy"
is "the links in a copy of a snapshot" "$(stat -c %h "$work/copy/link")" 2

# A client gets a large value if it asks for that one key. In a range it gets only a note with the
# size, unless the value has at most 1.5 MiB.
at_c get /link --print-value-only | head -c -1 | cmp - "$work/second" || wrong "the value by its name"
is "a range" "$(at_c get /moved/ --prefix --print-value-only)" "concordfs: large value of 12345678 bytes; get this key by its name"
head -c 1500000 "$work/first" >"$a/medium"
at_c get /medium --prefix --print-value-only | head -c -1 | cmp - "$a/medium" || wrong "a value of 1.5 MB in a range"

# Two hosts change it in place. Host a closes later, so its whole content becomes a conflict.
exec 7<>"$a/link"
(printf lost && patch "$b/link" won 0) >&7
exec 7>&-
patch "$work/second" lost 0
silent "the conflict" cmp "$work/second" "$a"/.fs/conflicts/*
is "the file after the conflict" "$(head -c 3 "$a/link")" won

# The quota is a tenth of the disk, in whole GiB, and at least 2.
quota=$(stat -f -c '%b %S' "$work" | awk '{ gib = int($1 * $2 / 10 / 2^30); printf "%.0f\n", (gib < 2 ? 2 : gib) * 2^30 }')
until_true "the default quota" grep "^quota: .* of $quota bytes" "$b/.fs/status"
# statfs shows less where the disk has less free space.
shows_quota() { [ "$(($(stat -f -c '%b * %S' "$b")))" = "$quota" ] || [ "$(($(stat -f -c '%a * %S' "$work")))" -lt "$quota" ]; }
until_true "statfs shows the default quota" shows_quota

truncate -s 1G "$a/sparse"
is "the largest file" "$(stat -c %s "$b/sparse")" 1073741824
ends 1 truncate -s +1 "$a/sparse"
ends 0 at_c put .concordfs/config/quota 30000000
sleep 0.2       # a mount keeps the settings for 50 ms
ends 1 dd if=/dev/zero of="$a/medium" bs=1M count=40
grep -q 'error writing.*No space' "$work/err" || wrong "the write above the quota: $(cat "$work/err")"
is "the file that was not replaced" "$(stat -c %s "$b/medium")" 1500000
# 3800 blocks of 4 KiB are 15.6 MB: nearly all that the files leave of the quota of 30 MB.
has_space() { [ "$(stat -f -c %a "$b")" -gt 3800 ]; }
until_true "the pieces of the refused file go" has_space
silent "a file that fits without history" cp "$work/first" "$b/again"

ends 0 at_c snapshot save "$work/backup"
ends 0 "$program" snapshot restore --data "$data" "$work/backup"
start_mount
silent "the restored file" cmp "$a/link" "$mnt/moved/file"
echo short >"$mnt/link"
is "the restored link" "$(cat "$mnt/moved/file")" short

# Shortening a large file must work even if the quota has no space for a copy of the rest.
head -c 3000000 /dev/urandom >"$work/long"
cp "$work/long" "$mnt/long"
sleep 0.2       # a mount keeps its figures for 50 ms
used=$(($(stat -f -c '(%b - %a) * %S' "$mnt")))
ends 0 "$program" put --data "$data" .concordfs/config/quota $((used + 100000))
sleep 0.2
ends 0 truncate -s 900000 "$mnt/long" "$work/long"
silent "the file that was truncated at a full quota" cmp "$work/long" "$mnt/long"
finish
