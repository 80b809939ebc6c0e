#!/bin/sh
# Each limit of the manual that a user can reach: up to it all works, one beyond is refused at once and said. The daemon
# has a limited memory meanwhile.
. "$(dirname "$0")/lib.sh"

# The helper leaves its clients to its exit.
limits() { ASAN_OPTIONS=detect_leaks=0 "$(compiled limits)" "$@" >"$work/limits" 2>&1 || wrong "$*: $(cat "$work/limits")"; }
# Runs limits.c, whose output must match the pattern WANTED.
gives() { # WANTED WHAT..: "limits WHAT.." ends with that word, or these
    wanted=$1
    shift
    limits "$@"
    grep -qiE "$wanted" "$work/limits" || wrong "$*: wanted \"$wanted\": $(cat "$work/limits")"
}
letters() { head -c "$1" /dev/zero | tr '\0' x; }

[ -n "$FULL" ] || unset CONCORDFS_TEST_VALIDATE # it would walk up to 65,536 handles for each request
start_mount -o timeo=50s # the largest requests take seconds with a sanitizer on a busy machine
grep -qE '__[at]san_init' "$program" || prlimit --pid "$daemon" --data=$((768 * 1024 * 1024))
cd "$mnt"

ends 1 env -C "$work" "$program" serve --data ''
grep -q 'folder is empty' "$work/err" || wrong "serve without a folder: $(cat "$work/err")"
ends 1 env -C "$work" "$program" mount --data '' "$mnt"

# ---- names, keys, links ----

echo 1 >"$(letters 255)"
fails_with 'too long' touch "$(letters 256)"
letters 16384 >"$work/key"
ends 0 concordfs put "$(cat "$work/key")" v
ends 0 concordfs del "$(cat "$work/key")"
ends 1 concordfs put "$(cat "$work/key")x" v
grep -q '16385.*16384' "$work/err" || wrong "a key that is too long: $(cat "$work/err")"
ln -s "$(letters 4095)" link
is 'a long link' "$(readlink link | tr -d '\n' | wc -c)" 4095
fails_with 'too long' ln -s "$(letters 4096)" longer

# ---- sizes ----

truncate -s 1G whole
fails_with 'too large' truncate -s $((1024 * 1024 * 1024 + 1)) whole
ends 0 concordfs put .concordfs/config/max_file_size 8589934592
ends 1 concordfs put .concordfs/config/max_file_size 8589934593
ends 0 concordfs put .concordfs/config/max_file_size 1048576
sleep 0.2       # a mount keeps the settings for 50 ms
letters 1048576 >whole
fails_with 'too large' sh -c 'head -c 1048577 /dev/zero >more'
ends 0 concordfs put /put - <whole
{ cat whole; echo; } >"$work/large"
ends 1 concordfs put /put - <"$work/large"
grep -q '1048577.*max_file_size.*1048576' "$work/err" || wrong "a value that is too large: $(cat "$work/err")"
ends 0 concordfs del .concordfs/config/max_file_size
# A request can have 1.5 MiB, or 1572864 bytes. The first value is 100 KiB below that, and the second one byte above.
letters 1470464 >"$work/largest"
ends 0 concordfs put /put - <"$work/largest"
letters 1572865 >"$work/largest"
ends 1 concordfs put /put - <"$work/largest"
rm -f whole more put

# ---- attributes ----

: >attributes
setfattr -n user.large -v "$(letters 65000)" attributes
fails_with 'no space' setfattr -n user.more -v "$(letters 1000)" attributes
setfattr -x user.large attributes
if [ -n "$FULL" ]; then # each call saves all attributes again
    # Each name takes 11 bytes of a list that can have 65536.
    gives 'no space' xattr "$mnt/attributes" 5957
    is 'attributes without a value' "$(tail -n 1 "$work/limits")" '5957 listed'
fi

# Each pair is SET:STORED. Times are 64-bit nanoseconds, which reach from 1677 to 2262.
for year in 1500:1677 2261:2261 2300:2262; do
    touch -d "${year%:*}-06-01" attributes
    is "a time in ${year%:*}" "$(date -r attributes +%Y)" "${year#*:}"
done

# ---- one transaction, one rename ----

gives '^ok' txn "$data" 128
is 'files of the largest transaction' "$(find txn -type f | wc -l)" 128
gives 'too many' txn "$data" 129
rm -r txn

gives '^ok' request "$data" 1572864
gives 'the request has .*1572864' request "$data" 1600000
# One rename can move 20,000 keys. Beyond that it fails with EXDEV, upon which mv would copy.
gives '^ok' fill "$data" 20001
gives 'cross-device' rename "$mnt/many" "$mnt/moved"
ends 0 concordfs del /many/0020000
gives '^ok' rename "$mnt/many" "$mnt/moved"
gives '^ok' rename "$mnt/moved" "$mnt/many"
# One request can delete 100,000 keys. The last argument of "delete" is the first key that stays.
gives '^ok' fill "$data" 100002
gives '100000' delete "$data" /many/0100001
is 'keys after a refused delete' "$(concordfs get --prefix /many/ --count-only)" 100002
gives '^ok' delete "$data" /many/0100000
is 'keys after the largest delete' "$(concordfs get --prefix /many/ --count-only)" 2

# ---- how many at once ----

: >file
gives 'too many open files in system' open "$mnt/file" 65536
gives 'no locks' locks "$mnt/file" 65536
# As in Linux, each lock takes time in proportion to those that its file has.
[ -z "$FULL" ] || gives 'no locks' lock "$mnt/file" 65536
gives '64 connections' connect "$data" 64

finish
