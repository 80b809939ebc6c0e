#!/bin/bash
# A null pointer in the program for x86-64: the mount survives, and the commands of recovery.md give the file and line.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
isolate
ulimit -c 0
cd "$work" || exit 1
tar --strip-components=1 -xf "$release"/*-x86_64.tar.gz
cp "$release"/*-x86_64.debug.xz .
program=$work/usr/local/bin/concordfs

# The function now begins with "mov 0, %eax". In this program, the address of an instruction is also its offset in the file.
xz -dc ./*.debug.xz >symbols
address=0x$(nm symbols | awk '$3 == "op_symlink" { print $1 }')
printf '\x8b\x04\x25\0\0\0\0' | dd of="$program" bs=1 seek=$((address)) conv=notrunc status=none

mkdir mnt
ends 0 "$program" mount --data "$work/data" -o restart=on mnt
echo 8080 >mnt/port
exec 3<mnt/port
fails_with 'timed out' ln -s port mnt/link
is "an open file after the crash" "$(cat <&3)" 8080
exec 3<&-
holds "the status" "$(cat mnt/.fs/status)" 'restarts: 1'
ends 0 "$program" umount mnt
grep -A 2 'crashed with' data/log
holds "the log" "$(cat data/log)" "version $VERSION crashed with SIGSEGV"

# shellcheck disable=SC2016
commands=$(sed -n '/^## Report a crash/,/^## Loss/p' "$SRCDIR/contrib/doc/recovery.md" | sed -n '/^```sh/,/^```$/{/^```/!p}')
ends 0 sh -ec "${commands///var\/lib\/concordfs/data}"
cat out
IFS=': ' read -r function _ file line _ <out
is "the function" "$function" op_symlink
holds "the source at $file:$line" "$(sed -n "$((line - 2)),${line}p" "$BUILDDIR/release-build/source/$file")" 'op_symlink('
holds "its callers" "$(cat out)" '_start at '
finish
