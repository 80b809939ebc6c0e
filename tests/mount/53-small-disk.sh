#!/bin/sh
# A disk that is smaller than twice the quota: the oldest history gives way, and writes go on.
# shellcheck disable=SC2317 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
trap 'status=$?; set +e; "$program" umount "$mnt" 2>/dev/null; umount -l "$data" 2>/dev/null; clean_up "$status"' EXIT

mkdir -p "$data"
mount -t tmpfs -o size=1000m,mode=700 tmpfs "$data" || skip "no tmpfs can be mounted"
start_mount
"$program" config set quota 510M --force --data "$mnt" >/dev/null
echo first >"$mnt/conf"
first=$(revision)
echo second >"$mnt/conf"

# Nobody frees space. A busy host can delay the deletion, so each save may be tried twice.
saves() { cp "$1" "$2" 2>/dev/null || { sleep 7 && cp "$1" "$2"; }; }
head -c 4M /dev/urandom >"$work/version"
for i in $(seq 180); do
    echo "$i" 1<>"$work/version"
    silent "save $i" saves "$work/version" "$mnt/file"
done
mkdir "$work/app" "$mnt/app"
head -c 400M /dev/urandom >"$work/app/large"
previews() { "$program" publish --dry-run "$work/app" "$mnt/app"; }
succeeds "publish counts the history as space" previews
silent "a file that is larger than the free disk space" saves "$work/app/large" "$mnt/app/large"
silent "its content" cmp "$work/app/large" "$mnt/app/large"
head -c 400M /dev/urandom >"$work/app/large"
fails_with "and the disk has" previews
silent "the last version" cmp "$work/version" "$mnt/file"
is "the other file" "$(cat "$mnt/conf")" second
silent "the reason" grep -q '^history: .*shortened: disk nearly full' "$mnt/.fs/status"
fails_with "no such file" cat "$mnt/.snapshot/$first/conf"
is "conflicts" "$(ls "$mnt/.fs/conflicts")" ""
finish
