#!/bin/sh
# A disk that is smaller than twice the quota: the oldest history gives way, and writes go on.
# shellcheck disable=SC2317 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
trap 'status=$?; set +e; "$program" umount "$mnt" 2>/dev/null; umount -l "$data" 2>/dev/null; clean_up "$status"' EXIT

mkdir -p "$data"
mount -t tmpfs -o size=520m,mode=700 tmpfs "$data" || skip "no tmpfs can be mounted"
start_mount
"$program" config set quota 400M --force --data "$mnt" >/dev/null
echo first >"$mnt/conf"
first=$(revision)
echo second >"$mnt/conf"

# Nobody frees space. A writer that is faster than the deletion is refused until that has caught up.
saves() { { echo "$1" && cat "$work/content"; } >"$work/version" && cp "$work/version" "$mnt/file"; }
head -c 2M /dev/urandom >"$work/content"
for i in $(seq 300); do
    until_true "save $i" saves "$i" || break
done
silent "the last version" cmp "$work/version" "$mnt/file"
is "the other file" "$(cat "$mnt/conf")" second
silent "the reason" grep -q '^history: .*shortened: disk nearly full' "$mnt/.fs/status"
fails_with "no such file" cat "$mnt/.snapshot/$first/conf"
is "conflicts" "$(ls "$mnt/.fs/conflicts")" ""
finish
