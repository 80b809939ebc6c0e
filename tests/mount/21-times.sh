#!/bin/sh
# .snapshot has a name for each time, and lists the latest changes of its folder.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv python3
chmod 755 "$work"
plain() { setpriv --reuid 1000 --regid 1000 --clear-groups "$@"; }
names() { find "$1" -mindepth 1 -maxdepth 1 -printf '%f\n' | sort; }

start_mount -o allow_other
before=$(date +%s.%N)
mkdir "$mnt/d"
cd "$mnt/d"
echo first >f
between=$(date +%s.%N)
is "a time after the newest revision" "$(cat ".snapshot/@$between/f")" first
echo second >f
second=$(revision)
for name in "@$between" "$(date -u -d "@$between" +%FT%T.%N)" "$(date -u -d "@$between" +%FT%T.%NZ)" \
    "$(TZ=EAST-5:30 date -d "@$between" +%FT%T.%N%:z)"; do
    is "the file at $name" "$(plain cat ".snapshot/$name/f")" first
done
for name in "@$before" 2001-01-01 2200-01-01 2026-02-30 yesterday .git; do
    fails_with 'no such file' ls ".snapshot/$name"
done
is "the revision after looking" "$(revision)" "$second"

# The kernel does not remember that a future time was absent.
soon=$(date -d '+0.5 seconds' +%s.%N)
[ ! -e ".snapshot/@$soon" ] || say "the time had passed already"
sleep 0.6
is "a time that has come" "$(cat ".snapshot/@$soon/f")" second

for count in $(seq 25); do
    echo "$count" >f
    echo "$count" >../elsewhere
done
# The listing has the last 20 changes of this folder, and none of those elsewhere. If a full hour
# passes during the test, it has one more name.
names .snapshot >"$work/names"
case $(wc -l <"$work/names") in 20 | 21) ;; *) wrong "listed: $(cat "$work/names")" ;; esac
is "the listed changes, in order" "$(while read -r name; do plain cat ".snapshot/$name/f"; done <"$work/names" |
    uniq | tail -n 19)" "$(seq 7 25)"
ends 0 plain ls -l .snapshot
is "folders in ls -l" "$(grep -c '^drwxr-xr-x' "$work/out")" "$(wc -l <"$work/names")"
last=$(tail -n 1 "$work/names")
is "cd to a completed name" "$(cd .snapshot && cd "${last%_r*}"*"${last#*_r}" && cat f)" 25

# List with a buffer of 56 bytes, which holds one entry, whose name begins at byte 19. No name may
# be missing or repeated, and a rewind must show a new change.
python3 - "$(wc -l <"$work/names")" <<'END' || wrong "getdents with a small buffer"
import ctypes, os, sys
folder = os.open(".snapshot", os.O_RDONLY)
def count():
    os.lseek(folder, 0, os.SEEK_SET)
    buffer, names = ctypes.create_string_buffer(56), []
    while ctypes.CDLL(None).getdents64(folder, buffer, ctypes.c_size_t(56)) > 0:
        names.append(buffer.raw[19:].split(b"\0")[0])
    return sorted(name for name in names if name[:1] != b".")
first = count()
assert len(first) >= int(sys.argv[1]) and len(set(first)) == len(first), first
os.mkdir("new")
assert count()[-1] > first[-1]
END

chmod 711 .
fails_with 'permission denied' plain ls .snapshot
chmod 700 .
cd "$mnt"
fails_with 'permission denied' plain cat ".snapshot/@$between/d/f"

# A compaction must also remove a name that the kernel has in its cache.
is "before the compaction" "$(cat "d/.snapshot/@$between/f")" first
concordfs compact "$second" >/dev/null
fails_with 'no such file' cat "d/.snapshot/@$between/f"
is "a time after the compaction" "$(cat "d/.snapshot/@$soon/f")" second
finish
