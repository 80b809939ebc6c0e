#!/bin/sh
# A mounted backup equals the snapshot of its revision, has its history, and leaves the cluster and the host alone.
# shellcheck disable=SC2317  # until_true calls the conditions
. "$(dirname "$0")/lib.sh"
pick_port
start_mount --listen-hosts "127.0.0.1:$port"
old=$work/old backup=$work/backup
mkdir "$old" "$work/temporary"
export TMPDIR="$work/temporary"
trap 'status=$?; umount -l "$old" 2>/dev/null || true; clean_up $status' EXIT
is_clean() { [ -z "$(ls -A "$TMPDIR")" ]; }
serves() { [ -e "$old/.fs/revision" ]; }

mkdir -m 750 "$mnt/tree" "$mnt/tree/many"
echo first >"$mnt/tree/file"
first=$(revision)
mkdir "$mnt/tree/.snapshot/kept"
echo second >"$mnt/tree/file"
chown 12:34 "$mnt/tree/file"
ln "$mnt/tree/file" "$mnt/tree/hard"
ln -s file "$mnt/tree/link"
mkfifo "$mnt/fifo"
head -c 2500000 /dev/urandom >"$mnt/tree/large"
for i in $(seq 200); do echo "$i" >"$mnt/tree/many/$i"; done
ends 0 concordfs put outside 1
saved=$(revision)
ends 0 concordfs snapshot save "$backup"
ends 0 "$program" snapshot status --json "$backup"
holds "the counts" "$(cat "$work/out")" "\"files\":$(find "$mnt" ! -type d | wc -l),\"keys\":205}"
holds "the revision" "$(cat "$work/out")" "{\"revision\":$saved,"
sum=$(cksum <"$backup")

say "files and history"
ends 0 "$program" snapshot mount "$backup" "$old"
same "$mnt/tree" "$old/tree" "the mounted backup"
rm "$mnt/tree/file"
same "$mnt/.snapshot/$saved/tree" "$old/.snapshot/$saved/tree" "the snapshot of its revision"
same "$mnt/.snapshot/$first/tree" "$old/.snapshot/$first/tree" "an older revision"
is "its revision" "$(cat "$old/.fs/revision")" "$saved"
is "hard links" "$(stat -c %h.%i "$old/tree/hard")" "2.$(stat -c %i "$old/tree/file")"
is "a pin" "$(cat "$old/tree/.snapshot/kept/file")" first
is "a time after it" "$(sleep 1 && cat "$old/.snapshot/@$(date +%s)/tree/file")" second
ends 1 test -e "$old/.snapshot/2200-01-01"
holds "log" "$("$program" log -p "$old/tree/file")" +second
ends 0 "$program" diff "$first" "$saved" "$old/tree/file"
holds "diff" "$(cat "$work/out")" -first
cp -a "$old/tree/file" "$mnt/tree/file"
is "a file comes back" "$(stat -c %u "$mnt/tree/file") $(cat "$mnt/tree/file")" "12 second"

say "it is read-only and private, and no member"
fails_with read-only touch "$old/new"
fails_with read-only mkdir "$old/.snapshot/pin"
refused "mounted backup" restore "$first" "$old/tree/file"
refused "mounted backup" put --data "$old" /key value
refused "mounted backup" upgrade "$old"
holds "status" "$("$program" status --json "$old")" '"role":"backup"'
ends 1 grep -E " $old .*allow_other" /proc/self/mountinfo
ends 1 grep -r second "$TMPDIR"
holds "commands still find the member" "$(cd / && "$program" status)" "data: $data"
ends 0 "$program" umount "$old"
until_true "an unmount leaves nothing" is_clean
is "the file" "$(cksum <"$backup")" "$sum"

say "options, and a crash"
refused "no mount option \"listen\"" snapshot mount -o ro,listen=127.0.0.1:1 "$backup" "$old"
refused "no --data" snapshot mount --data "$data" "$backup" "$old"
"$program" snapshot mount -f -o prefix=/tree/ "$backup" "$old" 2>>"$log" &
reader=$!
until_true "it serves" serves
holds "log below a prefix" "$("$program" log -p "$old/file")" +second
for socket in $(find "/proc/$reader/fd" -lname 'socket:*' -printf '%l\n' | tr -cd '0-9\n'); do
    ends 0 grep -qw "$socket" /proc/net/unix
done
cp "$backup" "$work/whole"
printf damaged | dd of="$backup" bs=1 seek=1500000 conv=notrunc status=none
fails_with "input/output" cmp "$old/large" "$mnt/tree/large"
kill -9 "$reader"
wait "$reader" || true
until_true "a crash leaves nothing" is_clean
ends 0 "$program" umount "$old"

say "a damaged backup is refused"
refused "--salvage" snapshot mount "$backup" "$old"
head -c -1 "$work/whole" >"$backup"
refused "cut off" snapshot mount "$backup" "$old"
refused "not a backup" snapshot mount "$mnt/tree/large" "$old"
refused "not a regular file" snapshot mount - "$old"
ends 1 serves
ends 0 is_clean

say "a salvage names each file that differs"
sums() { (cd "$1" && xargs cksum <"$work/files" 2>/dev/null | sort); }
(cd "$mnt" && find tree -type f) >"$work/files"
sums "$mnt" >"$work/sums"
# Mounts the damaged backup. Each file that is wrong must be named as not verified, and at most NAMED_MAX may be named;
# 999 allows all.
salvage() { # WHAT NAMED_MAX
    ends 0 "$program" snapshot mount --salvage "$backup" "$old"
    sed -n 's,^not verified: /,,p' "$work/err" >"$work/named"
    is "$1: wrong files that are not named" \
        "$(sums "$old" | comm -13 - "$work/sums" | cut -d ' ' -f 3 | grep -vxFf "$work/named")" ""
    silent "$1: few are named" test "$(wc -l <"$work/named")" -le "$2"
    is "$1: another file" "$(cat "$old/tree/many/50")" 50
    ends 0 ls "$old/tree/many"
    is "$1: ESTALE" "$(cat "$old"/tree/many/15? 2>&1 | grep -a Stale)" ""
    ends 0 "$program" umount "$old"
}
damage_at() { cp "$work/whole" "$backup" && printf damaged | dd of="$backup" bs=1 seek="$1" conv=notrunc status=none; }
offset_of() { grep -aboP "$1" "$work/whole" | head -n 1 | cut -d : -f 1; }
# The backup is mostly the content of tree/large, so this offset is in one of its chunks. The other places are found by
# the key of a row (mvcc/FORMAT).
damage_at 1500000 && salvage "a chunk" 1
damage_at $(($(offset_of k/tree/many/150) - 8)) && salvage "the sizes of a row" 60
damage_at $(($(offset_of 'd/tree/many/\x00\x00150') + 15)) && salvage "a name" 60
zero_sector_at() { cp "$work/whole" "$backup" && dd if=/dev/zero of="$backup" seek=$(($1 / 512)) count=1 conv=notrunc status=none; }
zero_sector_at 0 && salvage "the first sector" 999
zero_sector_at "$(offset_of mstate)" && salvage "the state" 999
zero_sector_at "$(offset_of k/tree/many/155)" && salvage "versions" 120
head -c 1500000 "$work/whole" >"$backup" && salvage "no end" 999

say "a destination inside the cluster"
mkdir "$mnt/web"
ends 0 concordfs host invite web --prefix /web/
ln -s "$mnt/web/new" "$work/link"
: >"$mnt/web/redirected"
before=$(revision) recorded=$(concordfs status --json | grep -o '"last_backup":[^,]*')
refused "would receive" snapshot save --data "$data" "$work/link"
refused "would receive" snapshot save --data "$data" --keep 1 "$mnt/web"
refused "would receive" snapshot save --data "$data" /dev/fd/7 7>>"$mnt/web/redirected"
is "the revision after the refusals" "$(revision)" "$before"
ends 0 concordfs snapshot save "$mnt/website"
holds "the warning" "$(cat "$work/err")" "does not count as a backup"
holds "the last backup" "$(concordfs status --json)" "$recorded"

say "a filesystem without unnamed files as the destination"
mkdir "$mnt/to"
for i in 1 2; do ends 0 concordfs snapshot save --keep 1 "$mnt/to"; done
is "its files" "$(find "$mnt/to" -mindepth 1 -printf '%f %m\n' | sed 's/.*-\(00000.\)-.* /\1 /')" "000002 600"
finish
