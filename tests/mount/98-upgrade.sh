#!/bin/sh
# concordfs upgrade: with and without a keeper, on an old kernel, and when it cannot be done.
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/restarts.sh
. "$(dirname "$0")/restarts.sh"
need_command python3
next=$work/next-concordfs
cp "$program" "$next"
runs_next() { [ "$(readlink "/proc/$1/exe")" = "$next" ]; }

# An open file, a lock, and requests that wait for that lock and for the stream, all go on.
upgrade_in_use() {
    echo 1 >"$mnt/file"
    exec 3<"$mnt/file" 4<"$mnt/.fs/watch"
    flock 3
    flock "$mnt/file" echo locked >"$work/locked" 3<&- &
    locker=$!
    grep -m 1 . <&4 >"$work/event" 3<&- &
    watcher=$!
    until_true "both wait" waits_for_mount "$locker"
    before=$(cat "$data/lock")
    ends 0 "$next" upgrade "$mnt"
    is "the process and the upgrades" "$(cat "$data/lock") $(field upgrades)" "$before 1"
    runs_next "$before" || wrong "the daemon runs the old program"
    until_true "the keeper runs the new program" runs_next "$daemon"
    # The second word is empty, because the other program still waits for the lock.
    is "the open file, and the lock" "$(cat <&3) $(cat "$work/locked")" "1 "
    exec 3<&- 4<&-
    echo 2 >"$mnt/file"
    { wait "$locker" && wait "$watcher"; } || wrong "a request that waited has failed"
    grep -q '"path":"file"' "$work/event" || wrong "the stream has: $(cat "$work/event")"
}

say "with a keeper, whose next daemon is the new program too"
start_mount -o restart=on
await_keeper
upgrade_in_use
if [ "$(field restart)" = on ]; then
    crash
    is "restarts and upgrades" "$(field restarts) $(field upgrades)" "1 1"
    runs_next "$(cat "$data/lock")" || wrong "the old program was restarted"
fi

say "deleted files that are open"
ends 0 python3 -B "$SRCDIR/tests/mount/deleted.py" "$next" "$mnt"
is "what they leave" "$(ls "$mnt")$(ls "$mnt/.fs/conflicts")$(find "$data" -name open-files)" file

say "a lock still spares a rewrite that began before it"
is "the file after the unlock" "$(python3 -c 'import fcntl, os, subprocess, sys
program, mnt, data = sys.argv[1:]
file = os.open(mnt + "/earlier", os.O_WRONLY | os.O_CREAT)
os.write(file, b"old"); os.fsync(file)
lock = os.open(mnt + "/file", os.O_RDONLY)
fcntl.flock(lock, fcntl.LOCK_EX)
subprocess.run([program, "upgrade", mnt], check=True, stdout=sys.stderr)
os.write(file, b"half")
fcntl.flock(lock, fcntl.LOCK_UN)
subprocess.run([program, "get", "--print-value-only", "--data", data, "/earlier"])' "$program" "$mnt" "$data")" old
stop_mount

say "without a keeper"
start_mount
upgrade_in_use

say "unsaved data"
python3 -c 'import os, sys
file = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
os.write(file, b"first "); open(sys.argv[2], "w"); open(sys.argv[3]).read()
os.write(file, b"second"); os.close(file)' "$mnt/file" "$work/written" "$(mkfifo "$work/fifo" && echo "$work/fifo")" &
writer=$!
until_true "the write" test -e "$work/written"
"$program" upgrade "$mnt" 2>"$work/err" &
upgrader=$!
for count in 1 2 3; do echo "$count" >"$mnt/other"; done
! wait "$upgrader" || wrong "it was upgraded with unsaved data"
grep -q "process $writer (python.*) has unsaved data in \"/file\"" "$work/err" || wrong "upgrade: $(cat "$work/err")"
: >"$work/fifo"
wait "$writer" || wrong "the writer has failed"
is "the file and the upgrades" "$(cat "$mnt/file") $(field upgrades)" "first second 1"

say "the close of a process with many descriptors still saves"
python3 -c 'import os, subprocess, sys
spare = [os.dup(0) for _ in range(100)]
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(file, b"first "); os.fsync(file)
subprocess.run([sys.argv[2], "upgrade", sys.argv[3]], check=True, stdout=subprocess.DEVNULL)
idle = subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[file])  # delays the RELEASE
revision = lambda: [line for line in open(sys.argv[3] + "/.fs/status") if line.startswith("revision")]
os.write(file, b"second"); before = revision(); os.close(file)
assert revision() != before
idle.communicate()' "$mnt/many" "$program" "$mnt" || wrong "the close has not saved"

say "a program that cannot serve the mount"
cp "$program" "$mnt/program"
fails_with "the program is on the mount" "$mnt/program" upgrade "$mnt"

say "commands take turns"
for _ in 1 2 3; do "$program" upgrade "$mnt" >/dev/null & echo $!; done >"$work/commands"
while read -r command; do wait "$command" || wrong "one of three upgrades"; done <"$work/commands"
# These three, and the two that have succeeded since this mount was started.
is "the upgrades" "$(field upgrades)" 5

say "the new program sees that it could not start"
cp "$data/identity" "$work/identity"
echo x >>"$data/identity"
fails_with "cannot take over: .*identity.* is damaged" "$program" upgrade "$mnt"
cp "$work/identity" "$data/identity"
is "the upgrades" "$(field upgrades)" 5

say "the new daemon cannot start"
mv "$data/store/CURRENT" "$work/CURRENT"
fails_with "must be made again" "$program" upgrade "$mnt"
ends_with 1 "after a failed start"
fails_with "not connected" cat "$mnt/file"
logged "gives errors until it is mounted again"
mv "$work/CURRENT" "$data/store/CURRENT"

say "a certificate that no longer works"
if optional openssl; then
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout "$work/key" -out "$work/cert" 2>/dev/null
    pick_port
    start_mount --listen-client "127.0.0.1:$port" --cert "$work/cert" --key "$work/key"
    mv "$work/key" "$work/moved"
    fails_with "cannot take over: --cert" "$program" upgrade "$mnt"
    mv "$work/moved" "$work/key"
    ends 0 "$program" upgrade "$mnt"
    stop_mount
fi

say "SIGTERM during an upgrade unmounts"
# The delays aim at different moments of the upgrade.
for delay in 0.01 0.015 0.02 0.025 0.03 0.04; do
    for restart in on off; do
        start_mount -o "restart=$restart"
        "$program" upgrade "$data" >/dev/null 2>&1 &
        upgrader=$!
        sleep "$delay"
        kill "$daemon"
        ends_with 0 "after SIGTERM at $delay s"
        wait "$upgrader" || true
        ! is_mounted || die "it is still mounted"
    done
done

# The kernel gives a signal to any thread that does not block it.
say "SIGTERM unmounts, whichever thread receives it"
signal_thread() { # INDEX; fails if there are fewer such threads
    python3 -c 'import ctypes, os, re, signal, sys
process, index = map(int, sys.argv[1:])
def accepts(thread):
    status = open(f"/proc/{process}/task/{thread}/status").read()
    return not int(re.search(r"SigBlk:\s*(\w+)", status)[1], 16) >> (signal.SIGTERM - 1) & 1
threads = sorted(filter(accepts, map(int, os.listdir(f"/proc/{process}/task"))))
sys.exit(index >= len(threads) or ctypes.CDLL(None).tgkill(process, threads[index], signal.SIGTERM))' "$daemon" "$1"
}
index=0
while start_mount -o restart=off && signal_thread "$index"; do
    until_true "the daemon ends after a signal to thread $index" has_ended "$daemon" || kill "$daemon"
    ends_with 0 "after a signal to thread $index"
    index=$((index + 1))
done
stop_mount
[ "$index" -gt 0 ] || wrong "no thread accepts SIGTERM"

if [ "$(id -u)" = 0 ]; then
    say "only a bind mount is left"
    start_mount
    mkdir "$work/bind"
    mount --bind "$mnt" "$work/bind"
    umount "$mnt"
    ends 0 "$program" upgrade "$work/bind"
    umount "$work/bind"
    ends_with 0 "after the last unmount"
fi

say "a member without a mount"
"$program" serve --data "$data"
fails_with "restart it instead" "$program" upgrade "$data"
"$program" stop "$data"
finish
