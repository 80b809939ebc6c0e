#!/bin/sh
# A program that keeps hundreds of files open with unsaved content in each: the daemon's memory stays small, the program
# is told by write(2) when it has used up its share, and others go on. What it leaves behind when it is terminated is saved,
# also when the mount ends at once.
. "$(dirname "$0")/lib.sh"
holder=
trap 'status=$?; [ -z "$holder" ] || kill "$holder"; umount -l "$data" 2>/dev/null; clean_up "$status"' EXIT
need_command python3
count=300
[ -z "$FULL" ] || count=1000
memory_kib() { awk '$1 == "RssAnon:" { print $2 }' "/proc/$daemon/status"; }
whole() { find "$mnt/many" -size 1048576c | wc -l; }

make_files() { # COUNT
    rm -rf "$mnt/many"
    mkdir "$mnt/many"
    for number in $(seq 0 $(($1 - 1))); do
        echo old >"$mnt/many/$number"
    done
}

hold() { # COUNT: a program has so many open, each of 1 MiB
    rm -f "$work/in" "$work/held"
    mkfifo "$work/in"
    python3 "$SRCDIR/tests/mount/hold.py" "$mnt/many" "$1" 1048576 <"$work/in" >"$work/held" &
    holder=$!
    exec 3>"$work/in"
    until [ -s "$work/held" ]; do
        kill -0 "$holder" || die "the program with open files has ended"
        sleep 0.1
    done
}

let_go() { # what it is to do: the files are saved by close, or left behind
    [ "$1" != save ] || echo save >&3
    [ "$1" = save ] || kill "$holder"
    exec 3>&-
    wait "$holder" 2>/dev/null || [ "$1" != save ] || wrong "the program with open files failed"
    holder=
}

others_go_on() {
    echo "$1" >"$work/small"
    silent "a small file" cp "$work/small" "$mnt/small"
    is "a small file" "$(cat "$mnt/small")" "$1"
    head -c 1000000 /dev/urandom >"$work/large"
    silent "a large file" cp "$work/large" "$mnt/large"
    silent "a large file" cmp "$work/large" "$mnt/large"
    silent "a database" python3 -c 'import sqlite3, sys
database = sqlite3.connect(sys.argv[1], timeout=60)
database.execute("create table if not exists t (number integer)")
database.executemany("insert into t values (?)", ((number,) for number in range(5000)))
database.commit()
assert database.execute("pragma integrity_check").fetchone() == ("ok",)' "$mnt/test.db"
}

# ---- all of it fits ----

start_mount
make_files "$count"
memory=$(memory_kib)
hold "$count"
is "files that are open and whole" "$(cat "$work/held")" "$count"
memory=$(($(memory_kib) - memory))
figure "$count MiB unsaved take $((memory / 1024)) MiB of memory"
# The limit is 128 MiB, far below the unsaved data. Sanitizers need more memory of their own.
has_tsan || grep -q __asan_init "$program" || [ "$memory" -lt 131072 ] || wrong "they take $memory KiB of memory"
is "files that are saved before they are closed" "$(whole)" 0
others_go_on one
let_go kill
stop_mount
start_mount
is "files that are saved after their program was terminated" "$(whole)" "$count"
is "files left in the data folder" "$(find "$data" -maxdepth 1 -name 'unsaved*' | wc -l)" 0
stop_mount

# ---- on a small disk, the program uses up its share of the space for unsaved data ----

rm -rf "$data"
mkdir "$data"
mount -t tmpfs -o size=800m,mode=700 tmpfs "$data" || skip "no tmpfs can be mounted"
start_mount
make_files 400
hold 400
read -r held error <"$work/held"
figure "$held of 400 MiB fit beside a small disk's log"
is "what a write beyond the share says" "${error-}" ENOSPC
[ "$held" -ge 32 ] || wrong "only $held files fit"
others_go_on two
is "lines about the program" "$(grep -c "process $holder (python3) has [0-9]* MiB in open files" "$log")" 1
let_go save
is "files that are saved after all" "$(tail -n 1 "$work/held")" "$held"
is "files that are whole" "$(whole)" "$held"
others_go_on three
finish
