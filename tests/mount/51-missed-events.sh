#!/bin/sh
# A member that catches up by a copy of another's store reports a replaced file as renamed into
# place and created, and not as deleted.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
heard=$work/heard watcher=
trap 'status=$?; [ -z "$watcher" ] || kill "$watcher"; end $status' EXIT

form
until_true "a leads" "$program" member --data "$(at a)" transfer a
mkdir "$(at a)/app"
for name in replaced kept; do echo old >"$(at a)/app/$name"; done
is "the files on c" "$(cat "$(at c)"/app/* | xargs)" "old old"
(cd "$(at c)" && exec "$(compiled inotify)" "$heard" "$work/ready" app ./app/replaced) &
watcher=$!
until_true "the watches" test -e "$work/ready"
echo first >"$(at a)/app/first"
until_true "the first event" grep -q 'app/first close_write' "$heard"

kill -STOP "$(pid_of c)"
# Otherwise the change would wait for c in the buffers of its connection.
head -c 20000000 /dev/urandom >"$(at a)/filler"
rm "$(at a)/filler"
sed -i s/old/new/ "$(at a)/app/replaced"
# The command fails because it cannot reach c, but the other two have dropped their logs.
ends 1 "$program" compact --data "$(at a)" --scrub --yes
kill -CONT "$(pid_of c)"
until_true "c receives a store" test -f "$(data_of c)/current"
until_true "the event of the replaced file" grep -q 'app/replaced close_write' "$heard"
until_true "the event of the other file" grep -q 'app/kept attrib' "$heard"
is "the events of the folder" "$(sed -n 's|^app/replaced ||p' "$heard" | xargs)" "moved_to create open modify close_write"
holds "the events of the file" "$(cat "$heard")" "./app/replaced delete_self"
is "the names on c" "$(cd "$(at c)/app" && echo .c* *)" ".c* first kept replaced"
is "the content on c" "$(cat "$(at c)/app/replaced")" new
finish
