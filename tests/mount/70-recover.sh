#!/bin/sh
# A cluster with mounts is recovered, and an old host joins again: files keep their inode numbers, history and unsaved content.
# The survivor's data folder is on each kind of filesystem that this host can make, and loses its power.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
numbers() { (cd "$(at "$1")" && stat -c '%n %i' . serves by-a file link); }
comes_up() {
    start "$1"
    until_serves "$1" "$(now_ms)"
}
comes_back() {
    "$program" member invite --data "$(data_of a)" --replace b | "$program" rejoin --data "$(data_of b)" || keep_and_die "b does not rejoin"
    comes_up b
}
# A copy of the image has what has reached the device. One that was made during a write is no state of the device: repeat it.
cut_power() {
    counters=/sys/block/$(basename "$(findmnt -no SOURCE "$work/disk")")/stat counted=
    until [ "$counted" = "$(cat "$counters")" ]; do
        counted=$(cat "$counters")
        cp --sparse=always "$work/image" "$work/cut"
    done
    umount "$work/disk"
    mv "$work/cut" "$work/image"
    mount -o loop "$work/image" "$work/disk"
}
# Makes a the only member, and lets b join again. The arguments are a command that runs before a starts.
recover() {
    ends 0 "$program" recover --yes --data "$(data_of a)"
    "$@"
    comes_up a
    comes_back
    for host in a b; do
        is "the inode numbers on $host" "$(numbers $host)" "$before"
        is "the history on $host" "$(cat "$(at $host)/.snapshot/$old/file")" old
    done
    is "what b could not save" "$(cat "$(at b)"/.fs/conflicts/*)" unsaved
}

form
echo old >"$(at a)/file"
old=$(cat "$(at a)/.fs/revision")
ln "$(at a)/file" "$(at a)/link"
echo old >"$(at a)/other"
python3 -c "
import os, sys
mine = os.open(sys.argv[1], os.O_WRONLY)
os.write(mine, b'unsaved')
open(sys.argv[2], 'w').write('theirs')
os.close(mine)" "$(at b)/other" "$(at a)/other" 2>/dev/null && keep_and_die "there was no conflict"
before=$(numbers a)
kill_hosts a b c
recover true

mkdir "$work/disk"
# shellcheck disable=SC2154
trap 'status=$?; umount -l "$work/disk" 2>/dev/null || true; end $status' EXIT
kill_hosts a b
for kind in ext4 btrfs xfs; do
    mount_image "$kind" || continue
    rm -rf "$(data_of a)/reserve" "$(data_of a)/sock" "$(data_of b)"/aside-*
    mv "$(data_of a)" "$work/disk/data"
    ln -s "$work/disk/data" "$(data_of a)"
    sync -f "$work/disk"
    start b
    comes_up a
    echo "$kind" >"$(at a)/file"
    kill_hosts a b
    cut_power
    recover cut_power
    is "the last save on $kind" "$(cat "$(at b)/link")" "$kind"
    kill_hosts a b
    rm -f "$(data_of a)" "$work/disk/data/reserve"
    mv "$work/disk/data" "$(data_of a)"
    umount "$work/disk"
    figure "$kind: fine"
done
finish
