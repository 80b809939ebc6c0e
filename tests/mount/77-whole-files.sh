#!/bin/sh
# Neither a refused change, a stop, a long rewrite nor an invisible caller publishes a part of a file.
# tests/writers has the ways in which programs write.
. "$(dirname "$0")/lib.sh"
need_command python3
check_coherence() { silent "$1" python3 "$SRCDIR/tests/mount/coherence.py" "$@"; }

# Starts a script that writes "first" to FILE, and "second" after end_writer.
start_writer() { # FILE
    rm -f "$work/half" "$work/go"
    mkfifo "$work/half" "$work/go"
    { env echo first; (env echo >"$work/half"); cat "$work/go"; env echo second; } >"$1" &
    writer=$!
    cat "$work/half" >"$work/out"
}
end_writer() {
    : >"$work/go"
    wait "$writer"
}

start_mount -o max_file_size=1M
echo "earlier run" >"$mnt/log"
start_writer "$mnt/log"

echo whole >"$mnt/old"
check_coherence refused "$mnt/old" "$mnt/new" 1048576
printf start >"$work/sparse"
truncate -s 2M "$work/sparse"
rm "$mnt/new"
for name in old new; do ends 1 cp "$work/sparse" "$mnt/$name"; done
is "a file after a refused sparse copy" "$(cat "$mnt/old")" whole
until_true "a refused sparse copy makes no file" test ! -e "$mnt/new"
check_coherence polled "$mnt/saved" "$mnt/old"

# Each script makes one version, with the content that it leaves on a local disk.
# shellcheck disable=SC2016
for script in 'echo start; echo fatal >/dev/stderr; echo end' 'sleep 30 & echo a; kill -9 $!'; do
    echo old >"$mnt/output"
    before=$(cat "$mnt/.fs/revision")
    for file in "$work/output" "$mnt/output"; do sh -c "$script" >"$file" 2>&1; done
    until_true "the output of $script" cmp "$work/output" "$mnt/output"
    is "the versions of $script" $(($(cat "$mnt/.fs/revision") - before)) 1
done

# sed reads the version before the rewrite, and replaces the file.
echo yesterday >"$mnt/report"
# shellcheck disable=SC2016
bash -c 'exec >"$1"; echo today; sed -i s/to/no/ "$1"; true' - "$mnt/report"
until_true "output that its own sed -i has replaced is a conflict" grep -rqx today "$mnt/.fs/conflicts"

# A service times out: its shell gets TERM, and its worker KILL.
echo old >"$mnt/output"
# shellcheck disable=SC2016
ends 143 bash -c 'exec >"$1"; echo half; sleep 30 & echo $! >"$2"; kill $$' - "$mnt/output" "$work/worker"
is "the output of a terminated command" "$(cat "$mnt/output")" old
kill -9 "$(cat "$work/worker")"
until_true "its conflict" grep -rq half "$mnt/.fs/conflicts"
is "the file after the end of its worker" "$(cat "$mnt/output")" old

# A PID file is saved while its service holds the lock.
# shellcheck disable=SC2016
for script in 'echo $$ >&9' 'echo $$ >"$0"'; do
    echo 1 >"$mnt/pid"
    is "the saved PID after $script" "$(sh -c 'exec 9>"$0"; flock 9; '"$script"'
        [ "$(cat "$1/.snapshot/$(cat "$1/.fs/revision")/pid")" = $$ ] && echo own' "$mnt/pid" "$mnt")" own
done

check_coherence synced "$mnt/young"

until_true "the log names a long rewrite" grep -q 'a long rewrite of "/log" by process' "$log"
holds "the status" "$(cat "$mnt/.fs/status")" 'rewrites: "/log" by process'
ends 0 "$program" status --data "$data"
holds "the status command" "$(cat "$work/out")" 'rewrites: "/log" by process'
is "a long rewrite" "$(cat "$mnt/log")" "earlier run"
sync "$mnt/log"
is "a long rewrite after sync" "$(cat "$mnt/log")" first
end_writer

check_coherence stopped "$mnt/old" "$program stop $data"
ends 0 wait "$daemon"
start_mount
is "a file whose rewrite was stopped" "$(cat "$mnt/old")" whole
is "its conflict" "$(cat "$mnt"/.fs/conflicts/*old)" half
stop_mount

# The daemon has a PID namespace of its own, so all callers are invisible.
: >"$log"
unshare --pid --kill-child --mount-proc "$program" mount -f --data "$data" "$mnt" >>"$log" 2>&1 &
daemon=$!
until_true "the mount serves" grep -q serving "$log"
file=/proc/$daemon/root$mnt/old
exec 3<"$file"
start_writer "$file"
# The name still shows the old version, "whole" and a newline.
is "size and content during an invisible rewrite" "$(stat -c %s "$file") $(cat "$file")" "6 whole"
end_writer
is "the size after it" "$(stat -c %s "$file")" 13
silent "a copy" cp "$file" "$file.copy"
is "the copy" "$(xargs <"$file.copy")" "first second"
is "an earlier reader" "$(stat -c %s - <&3) $(cat <&3)" "6 whole"
exec 3<&-
count_versions() { find "${file%/*}/.snapshot/@history/old/" -type f | wc -l; }
before=$(count_versions)
# shellcheck disable=SC2261
env echo both >"$file" 2>"$file"
is "both streams" "$(cat "$file") $(($(count_versions) - before))" "both 1"
# Python itself would hide EINTR.
is "failed saves beside a timer's signals" "$(python3 -c 'import ctypes, os, signal, sys
libc, failures = ctypes.CDLL(None), 0
signal.signal(signal.SIGALRM, lambda *_: None)
for _ in range(20):
    fd = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
    os.write(fd, bytes(100000))
    signal.setitimer(signal.ITIMER_REAL, 0.0002)
    failures += libc.close(fd) != 0
print(failures)' "$file")" 0
kill "$(pgrep -P "$daemon")"
wait "$daemon" || wrong "the daemon ended with status $?"
daemon=
finish
