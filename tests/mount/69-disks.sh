#!/bin/sh
# A part of a table or value file cannot be read. The data folder's disk runs full, on each kind of filesystem that this host can make.
. "$(dirname "$0")/lib.sh"
unset CONCORDFS_TEST_SMALL_SEGMENTS
need_command python3

fill_store() {
    for number in 1 2 3 4 5 6; do head -c 500000 /dev/urandom | tee "$work/$number" >"$mnt/$number"; done
    head -c 1200000 /dev/urandom | split -d -a 4 -b 1000 - "$work/small-"
    cp "$work"/small-* "$mnt"
    stop_mount
    table=$(find "$data" -name '*.ldb' -size +1M)
    values=$(find "$data" -name '*.val' -size +2M)
}

# btrfs has checksums, so a changed byte in its image is a sector that cannot be read.
serves_around_bad_sectors() {
    fill_store
    cp "$table" "$work/table"
    cp "$values" "$work/values"
    umount "$work/disk"
    damage "$work/table" "$work/small-0600"
    damage "$work/values" "$work/3"
    mount -o loop "$work/image" "$work/disk"
    start_mount
    fails_with "input/output error" cat "$mnt/small-0600"
    grep -q "\"$table\"; the rest is still readable" "$log" || wrong "the log does not name the table"
    silent "a file in the rest of the table" cmp "$work/small-1100" "$mnt/small-1100"
    fails_with "input/output error" cat "$mnt/3"
    grep -q "\"$values\"; the rest is still readable" "$log" || wrong "the log does not name the value file"
    silent "a file in the rest of the value file" cmp "$work/6" "$mnt/6"
    silent "a save" cp "$work/1" "$mnt/new"
}

# Finds the page of the file STORED that has the middle of CONTENT, and flips a bit in each copy of that page in the
# image.
damage() { # STORED CONTENT
    python3 -c "
import mmap, sys
stored, content = (open(path, 'rb').read() for path in sys.argv[2:])
page = stored.index(content[len(content) // 2:][:64]) // 4096 * 4096
with open(sys.argv[1], 'r+b') as file, mmap.mmap(file.fileno(), 0) as image:
    for at in range(0, len(image), 4096):
        if image[at:at + 64] == stored[page:page + 64]:
            image[at] ^= 1" "$work/image" "$1" "$2"
}

# Beyond the end of a mapped file, a read is a SIGBUS too. This also takes the filter and the index away.
start_mount
fill_store
start_mount
truncate -s 900K "$table"
fails_with "input/output error" cat "$mnt/small-1100"
grep -q "\"$table\"; the rest is still readable" "$log" || wrong "the log does not name the shortened table"
silent "a file in the rest of the shortened table" cmp "$work/small-0100" "$mnt/small-0100"
kill_mount

mkdir "$work/disk"
data=$work/disk/data
# shellcheck disable=SC2154
trap 'status=$?; umount -l "$work/disk" 2>/dev/null || true; clean_up $status' EXIT
for kind in ext4 btrfs xfs; do
    mount_image "$kind" || continue
    start_mount
    echo before >"$mnt/file"
    for segment in "$data"/wal/*.seg; do    # from here on a write to the log needs room
        cp --reflink=auto "$segment" "$data/wal/shared"
        mv "$data/wal/shared" "$work/disk/filler-log"
    done
    while fallocate -l 16M "$(mktemp "$work/disk/filler-XXXXXX")"; do :; done 2>/dev/null
    dd if=/dev/zero of="$work/disk/filler-rest" bs=4k 2>/dev/null || true
    sync -f "$work/disk"
    for number in 1 2 3; do cp "$work/1" "$mnt/$number" 2>/dev/null || true; done
    is "a file on full $kind" "$(cat "$mnt/file")" before
    rm "$work"/disk/filler-*
    until cp "$work/1" "$mnt/file" 2>/dev/null; do sleep 0.2; done
    kill_mount
    start_mount
    silent "a save after $kind was full" cmp "$work/1" "$mnt/file"
    [ "$kind" != btrfs ] || serves_around_bad_sectors
    stop_mount
    umount -l "$work/disk"
    figure "$kind: fine"
done
finish
