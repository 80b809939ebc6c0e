#!/bin/sh
# A daemon is killed while its notifier replays a save for a watcher, and so waits for the daemon's own mount.
# shellcheck disable=SC2317 source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
STALL=$work/stall
rounds=2
[ -z "$FULL" ] || rounds=50

# A detached mount could not be aborted any more, and its daemon would keep the test from ending.
end() {
    umount -f "$mnt" 2>/dev/null || true
    clean_up "$1"
}
trap 'end $?' EXIT

watch_mount() {
    rm -f "$work/ready" "$work/events"
    "$(compiled inotify)" "$work/events" "$work/ready" "$mnt" &
    watcher=$!
    until_true "the watcher is ready" [ -e "$work/ready" ]
}
kill_daemon() {
    killed=$(cat "$data/lock") daemon=
    kill_with_keeper "$data"
    kill "$watcher"
}
# Kills the daemon while a request of its own notifier is open. stall.c withholds the answer once
# $STALL.answers exists, and then creates $STALL.answer.
kill_in_replay() { # KEY OPTION..
    key=$1
    shift
    MOUNT_ENV="STALL=$STALL LD_PRELOAD=$(compiled stall.so) ASAN_OPTIONS=verify_asan_link_order=0"
    start_mount "$@"
    MOUNT_ENV=
    echo old >"$mnt$key"
    watch_mount
    : >"$STALL.answers"
    "$program" put --data "$data" "$key" new >/dev/null 2>&1 &
    until_true "the replay waits" [ -e "$STALL.answer" ]
    kill_daemon
    rm "$STALL".*
}

say "without a keeper, the daemon ends by itself"
kill_in_replay /alone -o restart=off
until_true "the killed daemon ends" has_ended "$killed" || umount -f "$mnt" || true

say "a notifier that shares the descriptors keeps the keeper's lock, but the next start is not misled"
: >"$STALL.shares"
kill_in_replay /kept -o restart=on
"$program" mount --data "$data" "$mnt" || die "mounting again ended with status $?"
until_true "the killed daemon ends" has_ended "$killed"
is "the save" "$(cat "$mnt/kept")" new
"$program" umount "$mnt"

say "kills at any moment"
{
    echo
    seq -f 'put /remote%g value' 100
    echo
    echo
} >"$work/txn"
save_locally() { while echo value >"$mnt/local"; do :; done; }
save_remotely() { while "$program" txn --data "$data" <"$work/txn"; do :; done; }
has_events() { [ "$(grep -c 'remote.* close_write' "$work/events")" -ge 100 ]; }

hangs=0
for round in $(seq "$rounds"); do
    start_mount -o restart=off
    watch_mount
    save_locally 2>/dev/null &
    writer=$!
    save_remotely >/dev/null 2>&1 &
    client=$!
    until_true "saves are replayed" has_events
    kill_daemon
    if ! until_true "round $round: the killed daemon ends" has_ended "$killed"; then
        hangs=$((hangs + 1))
        umount -f "$mnt" || true
    fi
    until_true "round $round: the writer gets an error" has_ended "$writer"
    until_true "round $round: the client gets an error" has_ended "$client"
done
figure "$rounds kills, $hangs hang"
start_mount
finish
