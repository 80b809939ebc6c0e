#!/bin/sh
# A client mount through kills, power loss, a full disk, damage, compaction and a cluster that has gone back.
# shellcheck disable=SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
web=$work/web
put() { concordfs put "$@" >/dev/null; }
start_source

# Each revision gives two files the same value.
write_pairs() {
    i=$1
    while [ ! -e "$work/enough" ]; do
        i=$((i + 1))
        printf '\nput /app/a %s\nput /app/b %s\n\n\n' "$i" "$i" | concordfs txn >/dev/null
    done
}
# Round 1 only kills the client mount. Rounds 2 and 3 also drop data that it has not flushed (tests/lossy). It then
# starts without a network, and must show one whole revision that is no older than its last durable one.
lossy=$work/lossy
mkdir "$lossy"
for round in 1 2 3; do
    rm -rf "$work/enough" "$work/image"
    write_pairs "${round}0000" &
    writer=$!
    MOUNT_ENV=
    [ "$round" = 1 ] || {
        source_data=$data data=$lossy
        use_lossy_disk "$work/image"
        data=$source_data
    }
    mount_client "$web" --data "$lossy" --join "$invitation"
    MOUNT_ENV=
    until_true "a checkpoint" has_reached "$web" durable $(($(revision) + 5))
    durable=$(field "$web" durable)
    kill_client "$web"
    touch "$work/enough"
    wait "$writer"
    [ "$round" = 1 ] || "$BUILDDIR/tests/lossy/lossy-restore" crash --seed "$round" "$lossy" "$work/image" >"$work/out"
    ip link set lo down
    mount_client "$web" --data "$lossy"
    at=$(cat "$web/.fs/revision")
    [ "$at" -ge "$durable" ] || wrong "revision $at after a crash, but $durable was durable"
    is "the files of revision $at" "$(cat "$web/a" "$web/b")" "$(cat "$app/.snapshot/$at/a" "$app/.snapshot/$at/b")"
    ends 0 "$program" umount "$web"
    ip link set lo up
done

# Compaction while it is offline. Files that are open stay readable across the new seed.
mkdir "$work/disk"
mount -t tmpfs -o size=24m tmpfs "$work/disk"
own=$work/disk/data
head -c 3000000 /dev/urandom >"$work/large"
cp "$work/large" "$app/large"
echo old >"$app/small"
mount_client "$web" --data "$own" --join "$invitation"
ends 0 "$program" umount "$web"
echo new | tee "$app/large" >"$app/small"
rm "$app/b"
concordfs compact "$(revision)" >"$work/out"
ip link set lo down
mount_client "$web" --data "$own"
exec 3<"$web/large" 4<"$web/small"
ip link set lo up
caught_up "$web"
has_one_copy() { [ "$(find "$own" -name 'copy-*' | wc -l)" = 1 ]; }
until_true "the old copy is removed" has_one_copy
# The first copy, and the one after the compaction.
is "seeds" "$(grep -c 'fetched a new copy' "$own/log")" 2
same "$app" "$web"
silent "a large file that is open" cmp "$work/large" - <&3
is "a small file that is open" "$(cat <&4)" old
exec 3<&- 4<&-

# A full disk, also at boot.
fill() { cat /dev/zero >>"$work/disk/filler" 2>/dev/null || true; }
until_true "a checkpoint" has_reached "$web" durable "$(revision)"
fill
cp "$work/large" "$app/large"
has_alarm() { ! "$program" health "$web" >"$work/health" && grep -q "alarm: .*$1" "$work/health"; }
until_true "an alarm of the disk" has_alarm ""
is "a file on a full disk" "$(cat "$web/small")" new
for _ in 1 2; do
    ends 0 "$program" umount "$web"
    fill
    mount_client "$web" --data "$own"
    is "a file after a boot on a full disk" "$(cat "$web/small")" new
done
rm "$work/disk/filler"
caught_up "$web"
same "$app" "$web"
until_true "health" "$program" health "$web"

# A file that is too large for the disk leaves nothing behind.
head -c 30000000 /dev/urandom >"$app/huge"
until_true "an alarm of the file" has_alarm "no space for a file"
rm "$app/huge"
caught_up "$web"
until_true "health without that file" "$program" health "$web"

# A damaged copy is fetched again.
ends 0 "$program" umount "$web"
for file in "$own"/copy-?/MANIFEST-*; do head -c 300 /dev/urandom >"$file"; done
mount_client "$web" --data "$own"
same "$app" "$web"

ends 0 "$program" umount "$web"
for file in "$own"/copy-?/*.ldb; do
    head -c 64 /dev/urandom | dd of="$file" bs=1 seek=$(($(stat -c %s "$file") / 2)) conv=notrunc 2>/dev/null
done
mount_client "$web" --data "$own"
until_true "a copy with a damaged block is replaced" diff -r "$app" "$web"

until_true "a checkpoint" has_reached "$web" durable "$(revision)"
ends 0 "$program" umount "$web"
truncate -s 1000 "$own"/copy-?/*.val
mount_client "$web" --data "$own"
until_true "a copy with a damaged value file is replaced" diff -r "$app" "$web"

# The space of replaced files returns when their history ends.
mount_client "$work/roomy" --data "$work/roomy-data" --join "$invitation"
ends 0 "$program" umount "$web"
for _ in 1 2 3 4 5 6 7 8; do
    head -c 16M /dev/urandom >"$app/large"
    caught_up "$work/roomy"
done
is_collected() { [ "$(du -sm "$work/roomy-data" | cut -f 1)" -lt 120 ]; }
until_true "value files are collected" is_collected
same "$app" "$work/roomy"
ends 0 "$program" umount "$work/roomy"
cp "$work/large" "$app/large"
concordfs compact "$(revision)" >"$work/out"
mount_client "$web" --data "$own"
caught_up "$web"

# The cluster goes back, and reaches the same revision with other contents.
stop_mount
cp -a "$data" "$work/earlier"
start_source
put /app/small first
first=$(revision)
put /app/only-first 1
caught_up "$web"
is "before the cluster goes back" "$(cat "$web/small" "$web/.snapshot/$first/small")" firstfirst
exec 3<"$web/small"
stop_mount
rm -r "$data"
mv "$work/earlier" "$data"
ip link set lo down
start_source 3<&-
put /app/small other
is "the revision of the other value" "$(revision)" "$first"
ip link set lo up
until_true "an alarm of the source" has_alarm "adopt"
is "the copy stays" "$(cat "$web/small")" first
ends 0 "$program" host adopt "$web"
until_true "health after adoption" "$program" health "$web"
is "the adopted revision" "$(cat "$web/.fs/revision")" "$first"
is "an adopted file" "$(cat "$web/small" "$web/.snapshot/$first/small")" otherother
is "a file that was open" "$(cat <&3)" first
exec 3<&-
same "$app" "$web"

# It goes back again, and its history no longer has the copy's revision.
stop_mount
cp -a "$data" "$work/earlier"
start_source
put /app/small newest
caught_up "$web"
ends 0 "$program" umount "$web"
stop_mount
rm -r "$data"
mv "$work/earlier" "$data"
start_source
for i in 1 2 3 4; do put /elsewhere "$i"; done
concordfs compact "$(revision)" >"$work/out"
mount_client "$web" --data "$own"
until_true "an alarm of the older seed" has_alarm "adopt"
is "the copy stays after a compaction" "$(cat "$web/small")" newest

# Not even adoption changes the prefix of a mount.
ends 0 "$program" umount "$web"
ends 1 "$program" host invite other --prefix "$mnt/other/" --data "$mnt"
holds "the refusal of a path as a prefix" "$(cat "$work/err")" 'did you mean "/other/"?'
ends 0 "$program" host invite other --prefix /other/ --data "$mnt"
grep -q 'no file is below "/other/"' "$work/err" || wrong "no warning of an empty prefix"
cp "$work/out" "$work/other.inv"
mount_client "$web" --data "$own" --join "$work/other.inv"
ends 0 "$program" host adopt "$web"
until_true "an alarm of the prefix" has_alarm 'offers "/other/"'
is "the copy stays with another prefix" "$(cat "$web/small")" newest
ends 0 "$program" umount "$web"
finish
