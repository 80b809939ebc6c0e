#!/bin/sh
# Holes are not counted or copied, on any kind of mount. A backup without history has no overwritten bytes.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
start_source
write_at() { printf %s "$3" | dd of="$1" bs=1M oflag=seek_bytes seek="$2" conv=notrunc status=none; }
ranges() { # FILE: prints where data and holes begin
    python3 - "$1" <<'END'
import errno, os, sys
file, at = os.open(sys.argv[1], os.O_RDONLY), 0
try:
    while True:
        for whence in os.SEEK_DATA, os.SEEK_HOLE:
            at = os.lseek(file, at, whence)
            print(at, end=" ")
except OSError as error:
    print(errno.errorcode[error.errno])
END
}
# Holes consist of whole blocks of 4096 bytes. The offsets are the bounds of the blocks that the three writes below
# touch.
assert_holes() {
    is "the data of $1" "$(ranges "$1")" "0 4096 4997120 5001216 8388608 8396800 ENXIO"
    [ "$(du -k "$1" | cut -f 1)" -le 16 ] || wrong "du counts the holes of $1: $(du -k "$1")"
    rm -f "$work/copy"
    cp "$1" "$work/copy"
    silent "the copy of $1" cmp "$work/sparse" "$work/copy"
    [ "$(du -k "$work/copy" | cut -f 1)" -le 1000 ] || wrong "cp has filled the holes of $1"
}

for file in "$work/sparse" "$app/sparse"; do
    truncate -s 20M "$file"
    write_at "$file" 0 start
    write_at "$file" 5000000 middle
    write_at "$file" $((8388608 + 4090)) "in two blocks"
done
cp "$work/sparse" "$app/copied"
mkdir "$app/.snapshot/kept"
mount_client "$work/web" --join "$invitation"
for file in "$app/sparse" "$app/copied" "$app/.snapshot/$(revision)/sparse" "$app/.snapshot/kept/sparse" \
    "$work/web/sparse"; do
    assert_holes "$file"
done

# What is not saved yet is no hole, also in a mapped page.
silent "data in a hole" env PYTHONPATH="$SRCDIR/tests/mount" python3 -B - "$app/copied" "$mnt" <<'END'
import mmap, os, shared_maps, sys
file = os.open(sys.argv[1], os.O_RDWR)
os.pwrite(file, b"x", 1 << 20)
assert os.lseek(file, 4096, os.SEEK_DATA) == 1 << 20
if shared_maps.are_possible(sys.argv[2]):
    pages = mmap.mmap(file, 0)
    pages[1 << 19] = 1
    assert os.lseek(file, 4096, os.SEEK_DATA) <= 1 << 19
END

# A small file shares its one value with its first chunk, and here also with a pin that needs all of it.
fill() { { head -c "$2" /dev/urandom && echo "$3" && head -c "$2" /dev/urandom; } >"$app/$1"; }
fill shared 10000 still-pinned
mkdir "$app/.snapshot/before"
fill small 10000 overwritten-small
fill large 1000000 overwritten-large
fill cut 1000000 overwritten-cut
write_at "$app/shared" 10000 ....................
write_at "$app/small" 10000 ....................
write_at "$app/large" 1000000 ....................
write_at "$app/large" 500 "stays, overwritten-twice"
write_at "$app/large" 506 ....................
truncate -s 999999 "$app/cut"
mkdir "$app/.snapshot/after"
for name in live before after; do
    from=$app/.snapshot/$name
    [ "$name" != live ] || from=$app
    cp -r "$from" "$work/$name"
done
ends 0 concordfs snapshot save --no-history "$work/backup"
is "overwritten bytes in the backup" "$(grep -ao 'overwritten-[a-z]*' "$work/backup")" ""
stop_mount
data=$work/restored
ends 0 "$program" snapshot restore --data "$data" "$work/backup"
start_mount
silent "the restored files" diff -r "$work/live" "$app"
for name in before after; do silent "the restored pin $name" diff -r "$work/$name" "$app/.snapshot/$name"; done
finish
