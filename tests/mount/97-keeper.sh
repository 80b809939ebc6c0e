#!/bin/sh
# The keeper: what a crash costs, how a kept mount ends, and what happens when a restart fails.
# fs/restart/lost.h lists what a crash loses, and the errors that programs get for it. $daemon is the keeper, if there is
# one; the process id of the real daemon is in $data/lock.
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/restarts.sh
. "$(dirname "$0")/restarts.sh"
need_command python3

start_kept() {
    empty_log
    start_mount -o restart=on,restart_limit="${1:-100}"
    await_keeper
}
empty_log() { ! has_report "$log" || wrong "the daemon has failed: $(cat "$log")"; : >"$log"; }
# gives_up TEXT STATUS: a program that waits gets an error, and the mount can be made again.
gives_up() {
    fails_with "not connected\|connection abort" cat "$mnt/file"
    ends_with "$2" "after: $1"
    logged "$1"
    logged "gives errors until it is mounted again"
}
mounts_again() {
    start_kept
    is "the file and the restarts of a new mount" "$(cat "$mnt/file") $(field restarts)" "1 0"
}

say "a member that concordfs mount starts has no keeper"
start_mount
is "the default" "$(field restart) $(cat "$data/lock")" "off $daemon"
echo 1 >"$mnt/file"
stop_mount
fails_with "restart_limit" "$program" mount --data "$data" -o restart_limit=0 "$mnt"

start_kept
[ "$(field restart)" = on ] || { say "this kernel cannot resend requests" && finish; }
is "the keeper" "$(field keeper)" "$daemon"
[ "$(cat "$data/lock")" != "$daemon" ] || wrong "the lock names the keeper"

say "open files survive, but unsaved data gives errors and is not saved"
mkdir "$mnt/stage"
: >"$mnt/stage/temporary"
for name in read unsaved removed renamed; do echo "$name" >"$mnt/$name"; done
# At the crash, 4 and 7 have unsaved data, because their writer is still alive. 8 reads a deleted file whose data was
# never saved. These three are lost. 3, 5 and 6 have nothing unsaved, and must still work.
exec 3<"$mnt/read" 4>"$mnt/unsaved" 5<"$mnt/removed" 6>>"$mnt/renamed" 7>"$mnt/stage/temporary"
python3 -c 'import os, signal, sys
os.write(4, b"half"); os.write(7, b"half"); open(sys.argv[1], "w"); signal.pause()' "$work/written" &
writer=$!
until_true "the writes" test -e "$work/written"
rm "$mnt/removed"
mv "$mnt/renamed" "$mnt/new-name"
: >"$mnt/journal"
exec 8<"$mnt/journal"
exec 9>>"$mnt/journal"
rm "$mnt/journal"
echo scratch >&9
exec 9>&-
crash
fails_with "Input/output error" sh -c 'cat <&8'
fails_with "Stale file handle" cat "/proc/$$/fd/8"
exec 8<&-
is "files that are open for reading" "$(cat <&3) $(cat <&5)" "read removed"
echo more >&6
fails_with "Input/output error" sh -c 'env echo rest >&4'
kill "$writer"
exec 3<&- 4>&- 5<&- 6>&- 7>&-
is "the file whose rewrite was lost" "$(cat "$mnt/unsaved")" "unsaved"
is "a renamed file that is open for appending" "$(xargs <"$mnt/new-name")" "renamed more"
# A file that has lost data may be incomplete. Neither it nor its folder can be renamed until it is rewritten; an append
# does not count.
fails_with "Input/output error" mv "$mnt/stage" "$mnt/live"
echo tail >>"$mnt/stage/temporary"
fails_with "Input/output error" mv "$mnt/stage/temporary" "$mnt/file"
echo whole >"$mnt/stage/temporary"
silent "a rename after a rewrite" mv "$mnt/stage" "$mnt/live"
logged 'unsaved changes of "/unsaved" may be lost'
# A crash leaves a conflict without content, whose size is "-", for each such file.
lost_files() { concordfs conflicts | awk -F '\t' '$2 == "-" && $4 ~ /crashed/ { print $3 }' | sort | xargs; }
is "the conflicts of a crash" "$(lost_files)" "/stage/temporary /unsaved"
lost=$(cd "$mnt/.fs/conflicts" && echo *-unsaved)
fails_with "No data available" cp "$mnt/.fs/conflicts/$lost" "$mnt/unsaved"
fails_with "nothing to restore" concordfs conflicts restore --force "$lost"
fails_with "nothing to restore" concordfs conflicts restore --force "$lost" "$mnt/unsaved"
is "the file after attempts to restore it" "$(cat "$mnt/unsaved")" "unsaved"
is "the restarts" "$(field restarts)" 1
logged "after restart 1"
if optional curl; then
    curl -s --unix-socket "$data/sock" http://localhost/metrics | grep -qx 'concordfs_mount_restarts_total 1' ||
        wrong "the metrics do not count the restart"
fi

say "commands wait for a restart"
kill -STOP "$daemon"
crash
"$program" mount --data "$data" "$mnt" 2>"$work/mounted" &
mounter=$!
"$program" get --data "$data" --print-value-only /file >"$work/got" &
getter=$!
sleep 0.3
kill -CONT "$daemon"
wait "$mounter" || wrong "mount during a restart: $(cat "$work/mounted")"
wait "$getter" || wrong "get during a restart"
is "the restarts and the mounts" "$(field restarts) $(grep -c " $mnt " /proc/self/mountinfo)" "2 1"
ends 1 "$program" mount --data "$data" "$mnt"
is "the conflicts after a crash without a loss" "$(lost_files)" "/stage/temporary /unsaved"
fails_with "No data available" cat "$mnt/.fs/conflicts/$lost"
concordfs conflicts | cut -f 1 | xargs "$program" conflicts --data "$data" drop

say "new files, appends and other links are not published in part"
mkdir "$mnt/next"
echo head >"$mnt/log"
: >"$mnt/linked"
ln "$mnt/linked" "$mnt/link"
python3 -c 'import os, signal, sys
os.chdir(sys.argv[1])
for name in "fresh", "next/b", "linked":
    os.write(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC), b"body")
os.write(os.open("live/temporary", os.O_RDWR), b"in place")
scratch = os.open("scratch", os.O_RDWR | os.O_CREAT)
os.write(scratch, b"never meant to be saved")
os.unlink("scratch")
os.write(os.open("log", os.O_WRONLY | os.O_APPEND), b"body")  # last, because an append is soon saved
os.kill(int(sys.argv[2]), signal.SIGKILL)' "$mnt" "$(cat "$data/lock")"
echo footer >>"$mnt/fresh"
echo footer >>"$mnt/log"
crash
# "scratch" was deleted, so it has no conflict. That of the file with two links may have either name.
is "the conflicts of all kinds of writes" "$(lost_files | sed 's/linked/link/')" "/fresh /link /live/temporary /log /next/b"
# The Python call is a rename with RENAME_EXCHANGE (2), which has the incomplete file as its target. -100 is AT_FDCWD.
for name in fresh next link log; do
    fails_with "Input/output error" mv "$mnt/$name" "$mnt/$name.done"
    fails_with "Input/output error" python3 -c 'import ctypes, os, sys
if ctypes.CDLL(None, use_errno=True).renameat2(-100, sys.argv[1].encode(), -100, sys.argv[2].encode(), 2):
    sys.exit(os.strerror(ctypes.get_errno()))' "$mnt/file" "$mnt/$name"
done
for name in fresh next/b link log; do
    echo whole >"$mnt/$name"
    silent "a rename after a rewrite of $name" mv "$mnt/${name%/b}" "$mnt/${name%/b}.done"
done

say "only a rewrite makes a file whole again, also for a slow writer"
mkdir "$mnt/before"
: >"$mnt/before/moved"
# In the long form, the writer keeps its lost files open for 62 s, which is longer than LOST_NAME_MS.
python3 -c 'import os, signal, sys, time
os.chdir(sys.argv[1])
files = [os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC) for name in ("before/moved", "touched")]
os.write(files[0], b"head")
os.rename("before", "after")
for file in files:
    os.write(file, b"body")
os.kill(int(sys.argv[2]), signal.SIGKILL)
time.sleep(int(sys.argv[3]))' "$mnt" "$(cat "$data/lock")" "$([ -n "${FULL-}" ] && echo 62 || echo 0)"
touch "$mnt/touched"
truncate -s 2 "$mnt/after/moved"
for name in touched after/moved; do
    fails_with "Input/output error" mv "$mnt/$name" "$mnt/published"
done

say "the close of a child saves the file if the parent has closed it"
echo old >"$mnt/handed"
# The close by echo must not save, because the forked child still has the file. The close by that child must have saved
# when it returns, because the daemon is killed next.
is "the file before and after that close" "$(python3 -c 'import os, signal, subprocess, sys
daemon, (reader, writer) = int(sys.argv[2]), os.pipe()
file = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
if not os.fork():
    os.read(reader, 1)
    subprocess.run(["echo", "new"], stdout=file, check=True)
    print(subprocess.check_output(["cat", sys.argv[1]], text=True).strip(), end=" ", flush=True)
    os.write(file, b"\n")
    os.close(file)
    os.kill(daemon, signal.SIGKILL)
    os._exit(0)
os.close(file)
os.write(writer, b"x")
os.wait()' "$mnt/handed" "$(cat "$data/lock")")$(cat "$mnt/handed")" "old new"

say "a lock on an emptied file survives, whether the file is new or not"
for round in new existing; do
    exec 9>"$mnt/job.lock"
    flock 9
    crash
    ends 1 flock -n "$mnt/job.lock" true
    silent "unlocking the $round file" flock -u 9
    exec 9>"$mnt/job.lock"
    flock 9
    ends 0 "$program" upgrade "$mnt"
    ends 1 flock -n "$mnt/job.lock" true
    silent "unlocking the $round file after an upgrade" flock -u 9
    exec 9>&-
done

say "a listing goes on behind a name that was deleted"
mkdir "$mnt/many"
(cd "$mnt/many" && seq -f 'a-file-with-a-long-name-%g' 300 | xargs touch)
is "the names, and the different ones" "$(python3 -c 'import os, subprocess, sys
names = []
for entry in os.scandir(sys.argv[2] + "/many"):
    names.append(entry.name)
    if len(names) > 3:
        os.unlink(entry.path)
    if len(names) == 3:
        subprocess.run([sys.argv[1], "upgrade", sys.argv[2]], check=True, stdout=subprocess.DEVNULL)
print(len(names), len(set(names)))' "$program" "$mnt")" "300 300"

say "it ends as a mount without a keeper does"
stop_mount
for end in 'kill -TERM $daemon' 'kill -TERM $(cat "$data/lock")' '"$program" stop "$mnt"' 'umount "$mnt"' \
    'crash; kill -TERM $daemon'; do
    start_kept
    crash
    is "the restarts" "$(field restarts)" 1
    eval "$end"
    ends_with 0 "after $end"
    ! is_mounted || die "it is mounted after $end"
done

say "too many crashes"
start_kept 3
for count in 1 2; do
    crash
    is "the restarts" "$(field restarts)" "$count"
done
crash
gives_up "crash 3 within a minute" 137
mounts_again

say "the keeper is killed"
kill -9 "$daemon"
ends_with 137 "of the keeper"
until_true "the daemon notices it" grep "keeper has ended; a crash needs a remount" "$mnt/.fs/status"
logged "the keeper has ended"
ends 0 "$program" health "$mnt"
holds "health" "$(cat "$work/out")" "healthy: quorum: yes, alone; warning: the keeper has ended"

say "an upgrade starts another one"
exec 3<"$mnt/file"
ends 0 "$program" upgrade "$mnt"
is "health" "$("$program" health "$mnt")" "healthy: quorum: yes, alone"
daemon=$(field keeper)
await_keeper
crash
ends 0 cat <&3
exec 3<&-
[ "$(cat "/proc/$(cat "$data/lock")/oom_score_adj")" -gt "$(cat "/proc/$daemon/oom_score_adj")" ] ||
    wrong "the kernel would not kill the daemon before its keeper"

say "without a keeper, a crash is final"
kill -9 "$daemon"
daemon=
until_true "the daemon notices it" grep "keeper has ended" "$mnt/.fs/status"
echo 2 >"$mnt/other"
crash
fails_with "not connected\|connection abort" cat "$mnt/file"
mounts_again

say "the table is damaged"
dd if=/dev/zero of="$(table)" bs=16 count=1 conv=notrunc status=none
crash
gives_up "table of open files is damaged" 1
mounts_again

say "one record is damaged"
mkdir "$mnt/victim-folder" "$mnt/sound"
echo victim >"$mnt/victim-folder/name"
echo sound >"$mnt/sound/name"
exec 3<"$mnt/victim-folder" 4<"$mnt/sound"
kill -STOP "$(cat "$data/lock")"
python3 -c 'import mmap, sys
with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as table:
    while (at := table.find(b"victim-folder")) >= 0:
        table[at] = 0' "$(table)"
crash
fails_with "stale" cat /proc/self/fd/3/name
is "other folders, and paths" "$(cat /proc/self/fd/4/name) $(cat "$mnt/victim-folder/name")" "sound victim"
logged "a part of the table of open files is damaged"
exec 3<&- 4<&-
stop_mount

say "the new daemon cannot start"
start_kept
cp "$data/identity" "$work/identity"
echo x >>"$data/identity"
crash
gives_up "identity.* is damaged" 1
cp "$work/identity" "$data/identity"
mounts_again

if [ -n "$FULL" ]; then
    say "the new daemon hangs"
    rm "$data/identity"
    mkfifo "$data/identity"
    crash
    gives_up "no progress for 30 s" 1
    mv "$work/identity" "$data/identity"
    mounts_again
fi

say "the daemon is killed while its notifier waits for a request"
stop_mount
# stall.c holds back the invalidation for the deleted key ("note"), and then the response to a mkdir in the same folder.
# When the invalidation is released, it waits in the kernel (state D) for that mkdir.
STALL=$work/stall
MOUNT_ENV="STALL=$STALL LD_PRELOAD=$BUILDDIR/tests/mount/stall.so ASAN_OPTIONS=verify_asan_link_order=0" start_kept
echo 1 >"$mnt/sound/known"
: >"$STALL.notes"
"$program" del --data "$data" /sound/known >/dev/null 2>&1 &
until_true "a note" test -e "$STALL.note"
: >"$STALL.answers"
(cd "$mnt/sound" && exec mkdir new) 2>"$work/made" &
maker=$!
until_true "a response" test -e "$STALL.answer"
rm "$STALL.notes"
until_true "the notifier waits" sh -c 'grep -q "^State:.D" /proc/$0/task/*/status' "$(cat "$data/lock")"
crash
rm "$STALL.answers"
# The mkdir was committed, but its response was lost. So it times out, although the folder exists.
! wait "$maker" || wrong "mkdir has succeeded without a response"
grep -q "timed out" "$work/made" || wrong "mkdir: $(cat "$work/made")"
is "the folder" "$(cd "$mnt/sound" && echo *)" "name new"
finish
