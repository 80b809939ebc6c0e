# For tests of restarts and upgrades on $mnt. Sourced after lib.sh.
#
#   field NAME                 a value of the mount's status
#   table                      the path of the keeper's table of open files
#   await_keeper               waits until the start is complete; before that, a crash is final
#   crash                      kills the daemon, and returns when it has let go of its files
#   crash_and_fill_disk        the same, and $data/ballast fills the small disk at $data before the keeper reacts
#   logged TEXT                the log has that text in exactly one line
#   ends_with STATUS TEXT      the process that start_mount has started ends so
# shellcheck shell=sh disable=SC2154
trap 'status=$?; flock -n "$data/lock" true || kill_with_keeper "$data" 2>/dev/null; clean_up $status' EXIT

field() { sed -n "s/^$1: //p" "$mnt/.fs/status"; }
table() { find "/proc/$daemon/fd" -lname '/memfd:concordfs-table*'; }
keeper_has_mount() { [ -n "$(table)" ]; }
await_keeper() { [ "$(field restart)" != on ] || until_true "the keeper gets the mount" keeper_has_mount; }
has_no_files() { [ ! -e "/proc/$1/fd/1" ]; }
crash() {
    killed=$(cat "$data/lock")
    kill -9 "$killed"
    until_true "the daemon ends" has_no_files "$killed"
}
crash_and_fill_disk() {
    kill -STOP "$daemon"
    crash
    # A start would free the space of these files. The daemon can create them until its last thread has ended.
    until_true "all threads of the daemon end" has_ended "$killed"
    rm -f "$data/reserve" "$data/reserve.new" "$data"/wal/*.tmp
    cat /dev/zero >>"$data/ballast" 2>/dev/null || true
    kill -CONT "$daemon"
}
logged() { is "lines in the log with: $1" "$(grep -c -- "$1" "$log")" 1; }
ends_with() {
    status=0
    wait "$daemon" || status=$?
    daemon=
    is "the exit status $2" "$status" "$1"
}
