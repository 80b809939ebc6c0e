#!/bin/sh
# Hundreds of file operations give the same results, errors and attributes as on ext4. The rows that differ are listed here, and
# in the manual with their reasons.
. "$(dirname "$0")/lib.sh"
need_command python3
chmod 755 "$work"
mkdir "$work/ext4"
table=$SRCDIR/tests/mount/operations.py
if [ "$(findmnt -no FSTYPE -T "$work")" = ext4 ]; then
    python3 "$table" "$work/ext4" >"$work/theirs"
else
    mkfs.ext4 -q -b 4096 "$work/image" 512M
    # shellcheck disable=SC2016
    unshare -m sh -c 'mount -o loop "$1/image" "$1/ext4" && python3 "$2" "$1/ext4"' - "$work" "$table" >"$work/theirs"
fi
start_mount -o allow_other
python3 "$table" "$mnt" >"$work/ours"

# Each line is a row of operations.py: the user, and the statements. In rename2, 4 is RENAME_WHITEOUT. In allocate, 8 is
# FALLOC_FL_COLLAPSE_RANGE and 1 FALLOC_FL_KEEP_SIZE.
cat >"$work/known" <<'END'
0 rename2('file', 'second', 4)
0 close(open('empty', O_TMPFILE + O_RDWR))
0 allocate(open('large', O_RDWR), 8, 0, 4096)
0 f = open('file', O_RDWR); allocate(f, 1, 0, 2000000)
0 f = open('large', O_RDWR); allocate(f, 1, 0, 2000000)
END
! grep 'broken row' "$work/theirs" || wrong "rows of the table do not run"
diff "$work/theirs" "$work/ours" | grep '^[<>]' >"$work/diff" || true
! grep -vFf "$work/known" "$work/diff" || wrong "these rows differ from ext4"
is "the rows that differ" "$(grep -c '^>' "$work/diff")" "$(wc -l <"$work/known")"
figure "$(wc -l <"$work/ours") operations, $(grep -c '^>' "$work/diff") differ from ext4"
finish
