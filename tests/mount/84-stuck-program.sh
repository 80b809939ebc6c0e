#!/bin/sh
# A program holds its memory lock while it waits for a mount, so a read of its /proc/PID/cmdline would wait too
# (proto/base/proc.h). Neither the daemon of that mount nor a command that looks for sync clients waits for it.
# shellcheck disable=SC2317
. "$(dirname "$0")/lib.sh"
need_command pgrep

# The mount will be stopped, so the sync clients have another member.
pick_port
"$program" serve --data "$work/source" --listen-client "127.0.0.1:$port" --open-clients 2>/dev/null
stop_all() {
    [ -z "$daemon" ] || kill_mount
    for name in client source; do "$program" stop --data "$work/$name" || :; done
    clean_up "$1"
}
trap 'stop_all $?' EXIT
"$program" put --data "$work/source" /app/file content >/dev/null
in_time() { timeout -s KILL "$WAIT_S" "$program" "$@"; }
sync_to() { in_time sync --endpoints "127.0.0.1:$port" -o prefix=/app/ "$@"; }
ends 0 sync_to --data "$work/client" "$work/followed"

threads_in() { cat "/proc/$1/task"/*/status | grep -c "^State:.$2"; } # PID STATES
is_stopped() { [ "$(threads_in "$1" '[^T]')" = 0 ]; }
are_blocked() { [ "$(threads_in "$stuck" D)" -ge "$1" ]; }
child_waits() { waits_for_mount "$(pgrep -P "$stuck")"; }

start_mount
echo content >"$mnt/mapped"
mkfifo "$work/steps" "$work/gate"
# A process that works in "/" would not be examined at all.
(cd "$work" && exec "$(compiled stuck)" "$mnt/mapped" <steps 1<>"$mnt/output" 2>&1) &
stuck=$!
exec 3>"$work/steps"
until_true "the program is ready" test -e "$work/ready"
kill -STOP "$daemon"
until_true "the daemon is stopped" is_stopped "$daemon"
: >"$work/gate"
until_true "the child waits in its close" child_waits
echo >&3
until_true "the page fault waits" are_blocked 2
echo >&3
until_true "mmap waits" are_blocked 3

say "commands beside it"
ends 0 sync_to --once --data "$work/once" "$work/copied"
ends 0 in_time status "$work/followed"
ends 0 in_time health "$work/followed"

say "the daemon gets the close of the child first, and the read of the page after it"
kill -CONT "$daemon"
until_true "the program ends" has_ended "$stuck"
ends 0 wait "$stuck"
is "its output" "$(cat "$mnt/output")" started
finish
