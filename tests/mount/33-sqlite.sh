#!/bin/sh
# Four programs that keep an SQLite database open and four that open it for each row insert at the same time, while the
# daemon is killed and mounted again: every committed row is there, and the database is sound.
. "$(dirname "$0")/lib.sh"
rows=25 kills=2
[ "${FULL-}" != 1 ] || rows=500 kills=20
query() { # SQL: prints each row as a line
    python3 -c 'import sqlite3, sys
for row in sqlite3.connect(sys.argv[1], timeout=60).execute(sys.argv[2]): print(*row)' "$mnt/test.db" "$1"
}

start_mount
python3 -c 'import sqlite3, sys
sqlite3.connect(sys.argv[1]).execute("create table t (writer integer, number integer)")' "$mnt/test.db" ||
    die "the database cannot be made"
writers=
for writer in 1 2 3 4 5 6 7 8; do
    kind=long
    [ $writer -le 4 ] || kind=short
    python3 "$SRCDIR/tests/mount/sqlite.py" "$mnt/test.db" $writer $rows $kind >"$work/rows-$writer" &
    writers="$writers $!"
done
for _ in $(seq $kills); do
    sleep 1
    kill_mount
    start_mount
done
# shellcheck disable=SC2086
wait $writers

is "the integrity check" "$(query 'pragma integrity_check')" ok
query 'select distinct writer, number from t' | sort >"$work/found"
for writer in 1 2 3 4 5 6 7 8; do
    is "the rows that writer $writer has committed" "$(wc -l <"$work/rows-$writer")" $rows
    sed "s/^/$writer /" "$work/rows-$writer" >>"$work/all"
done
sort "$work/all" >"$work/committed"
silent "rows that were committed and are lost" comm -13 "$work/found" "$work/committed"
finish
