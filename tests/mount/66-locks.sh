#!/bin/sh
# Locks hold across three hosts: for scripts, for SQLite, and against a second host on a database with shared memory.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
need_command python3
need_command sqlite3
turns=10 rows=3
[ -z "$FULL" ] || turns=50 rows=115
form
a=$(at a) b=$(at b) c=$(at c)
locker() { python3 "$SRCDIR/tests/mount/locker.py" "$@"; }
await() { for job in $jobs; do wait "$job" || wrong "$1"; done; }

# Each host makes the lock file, and the counter is another file.
echo 0 >"$a/count"
jobs=
for host in $hosts; do
    # shellcheck disable=SC2016
    (cd "$(at "$host")" && for _ in $(seq "$turns"); do flock lock sh -c 'echo $(($(cat count) + 1)) >count'; done) &
    jobs="$jobs $!"
done
await "flock has failed"
is "the count under flock" "$(cat "$b/count")" $((turns * 3))

jobs=
for host in $hosts; do
    locker count "$(at "$host")/count" "$turns" lockf >"$work/$host.turns" &
    jobs="$jobs $!"
done
await "lockf has failed"
is "the count under POSIX locks" "$(cat "$c/count")" $((turns * 6))

# A shared lock on host a admits other shared locks, but no exclusive one, under any name of the
# file.
exec 7<"$a/lock"
flock -s 7
ln "$b/lock" "$b/link"
ends 0 flock -sn "$b/lock" true
ends 1 flock -n "$c/link" true
ends 1 flock -w 0.2 "$c/lock" true
exec 7<&-
ends 0 flock "$c/lock" true

# Each host locks one byte, and then waits for the other's. The deadlock must be reported.
locker cross "$a/count" 1 2 "$work" >"$work/crossed" &
jobs=$!
other=$(locker cross "$b/count" 2 1 "$work")
await "a deadlock is not survived"
is "two hosts that wait for each other" "$(echo "$other" | cat - "$work/crossed" | grep . | sort -u)" deadlock

# inserts DATABASE: each host inserts, and $work/told gets a line for each row that was confirmed.
inserts() {
    jobs=
    : >"$work/told"
    for host in $hosts $hosts; do
        for _ in $(seq "$rows"); do
            ! sqlite3 -cmd '.timeout 60000' "$(at "$host")/$1" 'insert into t values (randomblob(30000))' 2>/dev/null ||
                echo "$host" >>"$work/told"
        done &
        jobs="$jobs $!"
    done
    await "sqlite3 has failed"
    is "the rows of $1" "$(sqlite3 "$c/$1" 'pragma integrity_check; select count(*) from t' | xargs)" "ok $(wc -l <"$work/told")"
    figure "$1: rows of the hosts: $(sort "$work/told" | uniq -c | xargs)"
}
sqlite3 "$a/journal.db" 'create table t (x)'
inserts journal.db
is "the confirmed rows with a journal" "$(wc -l <"$work/told")" $((rows * 6))

# Only one host at a time can use WAL mode. Inserts may therefore fail, but no confirmed one may be
# lost.
if has_shared_maps "$a"; then
    sqlite3 "$a/wal.db" 'pragma journal_mode=wal; create table t (x)' >/dev/null
    sqlite3 "$a/wal.db" 'select * from t' ".system sqlite3 $b/wal.db 'insert into t values (1)' || echo refused" >"$work/out" 2>&1
    grep -q refused "$work/out" || wrong "a second host has opened a database in WAL mode"
    inserts wal.db
else
    # The FAQ describes this trap, and the way back.
    is "the change to WAL mode" "$(sqlite3 "$a/journal.db" 'pragma journal_mode=wal')" wal
    fails_with "disk I/O error" sqlite3 "$a/journal.db" 'select count(*) from t'
    ends 0 sqlite3 "$a/journal.db" 'pragma locking_mode=exclusive; pragma journal_mode=delete'
    is "the rows after the way back" "$(sqlite3 "$b/journal.db" 'select count(*) from t')" $((rows * 6))
fi
is "saves on an old version" "$(grep -h 'was changed meanwhile' "$work"/?/log)" ""
finish
