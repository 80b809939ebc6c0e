#!/bin/sh
# .fs/watch: a line for each change, read by several at once, polled, waited for, resumed.
. "$(dirname "$0")/lib.sh"
start_mount

concordfs() { # the mount names the member
    command=$1
    shift
    "$program" "$command" --data "$mnt" "$@" >"$work/out"
}
lines_from() { # REVISION COUNT
    for _ in $(seq "$2"); do
        IFS= read -r line
        printf '%s\n' "$line"
    done <"$mnt/.fs/watch?rev=$1" >"$work/late"
}
plain() { sed 's/"time":"[^"]*",//' "$1"; }

ls "$mnt/.fs" | grep -qx watch || wrong ".fs/watch is not listed"
echo old >"$mnt/file"
before=$(revision)
cat "$mnt/.fs/watch" >"$work/one" &
one=$!
while IFS= read -r line; do printf '%s\n' "$line"; done <"$mnt/.fs/watch" >"$work/two" &
two=$!
"$(compiled polled)" "$mnt/.fs/watch" "$work/ready" 6 >"$work/three" &
three=$!
until [ -e "$work/ready" ]; do sleep 0.01; done
# The other two have opened it by the time that they hear of a change; what came before is not theirs.
until [ -s "$work/one" ] && [ -s "$work/two" ] && ! kill -0 "$three" 2>/dev/null; do
    echo probe >"$mnt/probe"
    sleep 0.01
done
wait "$three" || wrong "polling ended with $?"
rm "$mnt/probe"

first=$(($(revision) + 1))
echo new >"$mnt/file"
chmod 600 "$mnt/file"
mkdir "$mnt/folder"
mv "$mnt/file" "$mnt/folder/name"
concordfs put /folder/other 1
mv "$mnt/folder" "$mnt/moved"
rm -r "$mnt/moved"
last=$(revision)
cat >"$work/wanted" <<END
{"revision":$first,"kind":"modify","path":"file"}
{"revision":$((first + 1)),"kind":"attrib","path":"file"}
{"revision":$((first + 2)),"kind":"create","path":"folder","directory":true}
{"revision":$((first + 3)),"kind":"rename","path":"folder/name","from":"file"}
{"revision":$((first + 4)),"kind":"create","path":"folder/other"}
{"revision":$((first + 5)),"kind":"rename","path":"moved","from":"folder","directory":true}
END
for reader in one two; do
    until_true "$reader has the last revision" grep -q "\"revision\":$last," "$work/$reader"
    plain "$work/$reader" | sed -n "/\"revision\":$first,/,/\"path\":\"moved\"/p" >"$work/got"
    diff "$work/wanted" "$work/got" >"$work/diff" || wrong "$reader: $(cat "$work/diff")"
    is "what rm -r did, for $reader" "$(grep -c '"kind":"delete","path":"moved' "$work/$reader")" 3
done
if optional jq; then
    is "what jq reads" "$(jq -s "map(select(.path == \"file\" and .kind == \"modify\"))[-1].revision" "$work/one")" \
        "$first"
fi

# One who comes later goes on where another stopped; a signal ends who waits.
lines_from "$first" 6
plain "$work/late" >"$work/got"
diff "$work/wanted" "$work/got" >"$work/diff" || wrong "resumed: $(cat "$work/diff")"
kill "$one" "$two"
wait "$one" "$two" 2>/dev/null || true
status=0
timeout -s INT 0.2 cat "$mnt/.fs/watch" >"$work/out" || status=$?
is "the status of one who waits and is interrupted" "$status" 124

# What is forgotten is said to be.
concordfs compact "$last"
lines_from "$before" 1
is "what is lost" "$(cat "$work/late")" "{\"revision\":$before,\"kind\":\"lost\",\"resume\":$last}"

# It is no file to write.
fails_with 'read-only' sh -c "echo x >'$mnt/.fs/watch'"
fails_with 'no such file' cat "$mnt/.fs/watch?rev=0"

# It tells names of folders that are closed to others, so it is closed to them.
is "the mode" "$(stat -c %a "$mnt/.fs/watch")" 400
is "the mode of one that begins earlier" "$(stat -c %a "$mnt/.fs/watch?rev=1")" 400
stop_mount
chmod 755 "$work"
start_mount -o allow_other
if optional setpriv; then
    for name in watch 'watch?rev=1'; do
        fails_with 'permission denied' setpriv --reuid 1000 --regid 1000 --clear-groups cat "$mnt/.fs/$name"
    done
    is "the revision that everybody may read" "$(setpriv --reuid 1000 --regid 1000 --clear-groups cat "$mnt/.fs/revision")" \
        "$(revision)"
fi

# The mount ends although somebody reads.
cat "$mnt/.fs/watch" >"$work/one" 2>/dev/null &
one=$!
sleep 0.1
umount -l "$mnt"
"$program" stop --data "$data" >"$work/out" 2>&1 || wrong "stop: $(cat "$work/out")"
status=0
wait "$daemon" || status=$?
daemon=
is "the daemon's status" "$status" 0
wait "$one" 2>/dev/null || true
finish
