#!/bin/sh
# Hundreds of file operations give the same results, errors and attributes as on ext4: alone, while another process has each file
# open for reading, and while it has an older version open. The rows that differ are listed here, with their reasons.
. "$(dirname "$0")/lib.sh"
need_command python3
chmod 755 "$work"
mkdir "$work/ext4"
modes="alone reader older"

# A line that begins with # gives the reason for the next rows. The others have the modes in which a row of operations.py
# differs, a colon, and that row: the user and the statements. With "after", only what the bystander then reads is meant.
cat >"$work/known" <<'END'
# RENAME_WHITEOUT, O_TMPFILE and FALLOC_FL_COLLAPSE_RANGE are not supported. The second row has no file to hold.
alone reader older: 0 rename2('file', 'second', 4)
alone: 0 close(open('empty', O_TMPFILE + O_RDWR))
alone reader older: 0 allocate(open('large', O_RDWR), 8, 0, 4096)
reader: after 0 allocate(open('large', O_RDWR), 8, 0, 4096)
# FALLOC_FL_KEEP_SIZE reserves no space, so it leaves the modification time as it is.
alone reader older: 0 f = open('file', O_RDWR); allocate(f, 1, 0, 2000000)
alone reader older: 0 f = open('large', O_RDWR); allocate(f, 1, 0, 2000000)
# O_TRUNC begins a rewrite, so the bystander keeps the version that it has opened. On ext4, it finds the file empty.
reader: after 0 close(open('file', O_WRONLY + O_TRUNC))
reader: after 0 close(open('symlink', O_WRONLY + O_TRUNC))
END

# The modes run at once, because they mostly wait for the disk. This is a script, since ext4 may need another mount namespace.
cat >"$work/play" <<'END'
folder=$1 output=$2 jobs= status=0
shift 2
for mode; do
    mkdir "$folder/$mode"
    python3 "$SRCDIR/tests/mount/operations.py" "$folder/$mode" "$mode" >"$output.$mode" &
    jobs="$jobs $!"
done
for job in $jobs; do wait "$job" || status=1; done
exit "$status"
END
# shellcheck disable=SC2086
if [ "$(findmnt -no FSTYPE -T "$work")" = ext4 ]; then
    sh "$work/play" "$work/ext4" "$work/theirs" $modes
else
    mkfs.ext4 -q -b 4096 "$work/image" 1G
    # shellcheck disable=SC2016
    unshare -m sh -c 'mount -o loop "$1/image" "$1/ext4" && sh "$1/play" "$1/ext4" "$1/theirs" $2' - "$work" "$modes"
fi
start_mount -o allow_other
# shellcheck disable=SC2086
sh "$work/play" "$mnt" "$work/ours" $modes

# Without shared mappings, each row that makes one on ext4 must fail with ENODEV. These rows are then left out of the comparison.
if ! has_shared_maps "$mnt"; then
    maps='mmap[.]MAP_SHARED\|mmap[.]mmap(f, 0)'
    results() { grep "^[0-9].*\($maps\)" "$work/$1" | cut -f 2; }
    for mode in $modes; do
        is "$mode: shared mappings" "$(results "ours.$mode")" "$(results "theirs.$mode" | sed '/^EACCES$/!s/.*/ENODEV/')"
        sed -i "/$maps/d" "$work/ours.$mode" "$work/theirs.$mode"
    done
fi

count() { sed -n "s/^# $1 \([0-9]*\) .*/\1/p" "$work/$2"; } # held|kept OUTPUT

for mode in $modes; do
    ! grep 'broken row' "$work/theirs.$mode" || wrong "$mode: rows of the table do not run"
    diff "$work/theirs.$mode" "$work/ours.$mode" | sed -n '/^[<>] [^#]/p' >"$work/diff"
    cut -f 1 "$work/diff" | cut -c 3- | sort -u >"$work/found"
    sed -n "s/^[a-z ]*${mode}[a-z ]*: //p" "$work/known" | sort >"$work/listed"
    comm -23 "$work/found" "$work/listed" >"$work/new"
    grep -Ff "$work/new" "$work/diff" || true
    is "$mode: rows that differ from ext4, and are not listed" "$(cat "$work/new")" ""
    is "$mode: listed rows that no longer differ" "$(comm -13 "$work/found" "$work/listed")" ""
    figure "$mode: $(grep -c '^[0-9]' "$work/ours.$mode") operations, $(wc -l <"$work/found") differences from ext4"
done

held=$(count held theirs.reader)
[ "$held" -gt 0 ] || wrong "the bystander has held no file"
for output in ours.reader theirs.older ours.older; do
    is "the files that the bystander has held in $output" "$(count held "$output")" "$held"
done
# This difference is in every row: an open file stays at its version, whatever happens to later ones.
is "the older versions that the bystander has kept on ext4" "$(count kept theirs.older)" 0
is "the older versions that it has kept on the mount" "$(count kept ours.older)" "$held"
figure "the bystander has held $held files in each mode"
finish
