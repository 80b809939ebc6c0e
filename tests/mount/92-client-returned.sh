#!/bin/sh
# A file is moved out of a client mount's folder and back while it is open. It then has its link
# again, a new watch hears its changes, and a bind mount of it follows them.
# A daemon that cannot read every process replays all changes, so the test has its own PIDs too.
# shellcheck disable=SC2016
[ -n "${IS_APART-}" ] || ! unshare -mnpf true 2>/dev/null ||
    IS_APART=yes exec unshare -mnpf --mount-proc --kill-child sh -c 'sh "$0"; exit' "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
need_command inotifywait
client=$work/client
# shellcheck disable=SC2317
has() { [ "$(xargs <"$1")" = "$2" ]; }

start_source
echo one >"$app/list"
mount_client "$client" --join "$invitation"
: >"$work/bound"
mount --bind "$client/list" "$work/bound"
exec 7<"$client/list"

# Nothing looks at the file while it is away. After that, it would return as another one.
mv "$app/list" "$mnt/away"
caught_up "$client"
mv "$mnt/away" "$app/list"
caught_up "$client"
is "the links of a new descriptor" "$(stat -c %h - <"$client/list")" 1

inotifywait -m -e modify,delete_self --format %e "$client/list" >"$work/events" 2>"$work/watching" 7<&- &
watcher=$!
until_true "the watch" grep -q established "$work/watching"
exec 7<&-
echo two >>"$app/list"
until_true "an event" test -s "$work/events"
until_true "the bind mount follows" has "$work/bound" "one two"
is "the events" "$(sort -u "$work/events" | xargs)" MODIFY
kill "$watcher"
umount "$work/bound"

say "a prefix that is narrower than the invitation's"
mkdir "$app/web" "$work/web" "$work/whole"
ends 0 "$program" mount --join "$invitation" --name whole -o prefix=/app/ "$work/whole"
note_client "$work/whole"
! grep warning "$work/err" || wrong "the invitation's own prefix causes a warning"
ends 0 "$program" mount --join "$invitation" --name web -o prefix=/app/web/ "$work/web"
note_client "$work/web"
! grep warning "$work/err" || wrong "a subfolder causes a warning"
mkdir "$app/proxy"
ends 0 "$program" rollout set "$app/web" --steps 1,100%
refused "an invitation for only that folder" rollout set "$app/proxy" --steps 1,100%
finish
