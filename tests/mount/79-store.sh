#!/bin/sh
# What mounts need from the store, on three hosts: link targets on a read-only mount, open files
# after a compaction, leases after a crash, and locks with a full quota.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
need_command flock
form
a=$(at a) b=$(at b) c=$(at c)

on() { # HOST COMMAND ARGUMENT..
    member=$(data_of "$1") command=$2
    shift 2
    "$program" "$command" --data "$member" "$@"
}

# shellcheck disable=SC2317
has_pieces() { [ "$(on a get --prefix --keys-only .concordfs/piece/ | grep -c .)" -eq "$1" ]; }

# Open files that another host removes or replaces. The large one exceeds the memory for copies.
head -c 40M /dev/urandom >"$work/large"
cp "$work/large" "$a/large"
echo old >"$a/small"
exec 7<"$b/large" 8<"$b/small"
rm "$a/large"
echo new >"$a/small"
on b compact "$(cat "$b/.fs/revision")" >/dev/null
cmp - "$work/large" <&7 || wrong "a removed file differs after a compaction"
is "a replaced file after a compaction" "$(cat <&8)" old
exec 7<&- 8<&-

# A restart frees the chunks of its own unfinished rewrite, and not those of another host.
echo old >"$a/of-b"
echo old >"$a/of-c"
head -c 2M /dev/urandom >"$work/part"
mkfifo "$work/to-b" "$work/to-c"
cat "$work/to-b" >"$b/of-b" &
writer_b=$!
cat "$work/to-c" 2>/dev/null >"$c/of-c" &
writer_c=$!
exec 7>"$work/to-b" 8>"$work/to-c"
cat "$work/part" >&7
cat "$work/part" >&8
# Each has written 2 MiB, which are 8 chunks.
until_true "both hosts upload" has_pieces 16
is "the leases that a client sees" "$(on a lease list)" "found 0 leases"
kill_hosts c
exec 8>&-
wait "$writer_c" || true
options="-o ro"
start c 7>&-
until_true "the restart frees its chunks" has_pieces 8
exec 7>&-
wait "$writer_b" || wrong "the other host's save has failed"
cmp "$a/of-b" "$work/part" || wrong "the other host's file differs"
is "the file that the killed host was rewriting" "$(cat "$a/of-c")" old

ln -s v1 "$a/current"
until_true "the read-only mount serves" test -L "$c/current"
is "a link on a read-only mount" "$(readlink "$c/current")" v1
on a put /current v2 >/dev/null
is "a link on a read-only mount after a put" "$(readlink "$c/current")" v2

# The quota is lowered to less than the files take, reserve included.
cp "$work/part" "$a/more"
on a put .concordfs/config/quota 1048576 >/dev/null
fails_with "no space" cp "$work/part" "$a/refused"
is "reading under a lock with a full quota" "$(flock -s "$b/small" cat "$b/small")" new
ends 1 flock "$a/small" flock -n "$b/small" true
ends 0 flock "$b/small" rm "$b/more"
finish
