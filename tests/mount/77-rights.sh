#!/bin/sh
# What /proc refuses or cuts off is unknown, not absent. tests/writers runs more programs without these rights.
# shellcheck disable=SC2016
. "$(dirname "$0")/lib.sh"
need_command python3
need_command setpriv

# Prints the size of each stored version of a file, oldest first.
sizes() { stat -c %s "$mnt/.snapshot/@history/$1"/* | xargs; }

# A rewrite is discarded if its writer dies of KILL or SEGV, and saved after TERM. The writer has 2,000 groups, which
# make its /proc/PID/status very long.
check_signals() { # PREFIX
    for signal in KILL SEGV TERM; do
        file=$mnt/$1$signal
        echo old >"$file"
        chown 33 "$file"
        setpriv --reuid 33 --regid 33 --groups "$(seq -s, 1400000001 1400002000)" \
            sh -c 'ulimit -c 0; { echo half; kill -$1 $$; } >"$0"' "$file" $signal || true
    done 2>"$work/err"
    is "$1: files after KILL, SEGV and TERM" "$(cat "$mnt/$1KILL" "$mnt/$1SEGV" "$mnt/$1TERM" | xargs)" "old old half"
}

# A child that outlives its shell still has the file open. Later commands must see the new content all the same.
check_leftovers() { # FILE
    echo old >"$mnt/$1"
    # With a pipe as its output, the access modes do not show that the shell has closed the file.
    is "$1: the commands after a leftover child" "$(sh -c '
        sh -c "sleep 600 2>&- & echo \$! >$1; echo new" >"$0"
        sleep 0; sed -i s/new/edited/ "$0"; echo more >>"$0"; cat "$0"' "$mnt/$1" "$work/pid" | xargs)" "edited more"
    kill -9 "$(cat "$work/pid")"
}

# The late output of one leftover child conflicts with a later rewrite. Another one is killed just before its own child
# closes the file, so no search finds that child. It has written nothing, and must get no error.
check_silent_child() { # FILE
    echo old >"$mnt/$1"
    gates=$work/gates-$1
    mkdir "$gates"
    mkfifo "$gates/write" "$gates/start" "$gates/end"
    # Python closes the descriptors that this test has inherited. Without ptrace, a write-only one may be the file.
    (cd "$gates" && python3 -c 'import subprocess, sys; subprocess.run(sys.argv[1], shell=True)' 'echo new
        { read -r go <write; echo late; } 2>&- & echo $! >writer
        { read -r go <start; cat end; :; } 2<>errors & echo $! >parent' >"$mnt/$1")
    until_true "$1: the save beside leftovers" grep -qx new "$mnt/$1"
    echo newer >"$mnt/$1"
    echo >"$gates/write"
    until_true "$1: the end of the late writer" has_ended "$(cat "$gates/writer")"
    echo >"$gates/start"
    exec 3>"$gates/end"
    parent=$(cat "$gates/parent")
    child=$(pgrep -P "$parent")
    kill -STOP "$daemon"
    kill -KILL "$parent"
    until_true "$1: the close of the parent" waits_for_mount "$parent"
    exec 3>&-
    until_true "$1: the close of the child" waits_for_mount "$child"
    kill -CONT "$daemon"
    until_true "$1: the end of the child" has_ended "$child"
    is "$1: the file, and the errors of the child" "$(cat "$mnt/$1" "$gates/errors")" newer
}

chmod 755 "$work"
start_mount
is "the status with all rights" "$(grep -c '^callers' "$mnt/.fs/status")" 0
check_signals full
check_leftovers full
check_silent_child full

echo old >"$mnt/jobs"
# Only the oldest of very many children has the file. It writes once the others have ended.
bash -c 'mkfifo "$1"; { echo a; { read -r <"$1"; echo b; } &
    for _ in $(seq 520); do sleep 600 >/dev/null & idle+=" $!"; done; } >"$0"
    kill $idle; wait $idle; echo >"$1"; wait' "$mnt/jobs" "$work/fifo" 2>"$work/err"
# "old", and then both lines in one version.
is "the versions beside many children" "$(sizes jobs)" "4 4"
fails_with 'unhealthy: .*/proc is not mounted' \
    unshare -m sh -c 'mount -t tmpfs none /proc && exec "$0" health "$1"' "$program" "$mnt"
stop_mount

start_limited() { # OPTION..
    setpriv --bounding-set=-sys_ptrace "$program" mount -f --data "$data" "$@" "$mnt" >>"$log" 2>&1 &
    daemon=$!
    until_true "the mount without CAP_SYS_PTRACE" test -e "$mnt/.fs/status"
}
start_limited
holds "the status" "$(grep '^callers' "$mnt/.fs/status")" CAP_SYS_PTRACE
check_signals limited
check_leftovers limited
check_silent_child limited

echo old >"$mnt/conf"
is "a reader during a rewrite" "$(sh -c '{ echo a; env echo b; (cat "$0" >&3); echo c; } 3>&1 >"$0"' "$mnt/conf")" old
is "the rewrite" "$(xargs <"$mnt/conf")" "a b c"
is "its versions" "$(sizes conf)" "4 6"

# The shell closes a duplicate for the inner redirection, which may as well be the last close.
sh -c '{ echo d; echo other >"$0.other"; env echo e; } >"$0"' "$mnt/conf" 2>"$work/err"
is "the versions of a group with a redirection" "$(sizes conf)" "4 6 2 4"
ends 0 "$program" undo "$mnt"
is "its undo" "$(cat "$mnt/conf" "$mnt/conf.other" | xargs)" "a b c other"

# More versions than one page of a listing has. The chmod shifts the pairs of revisions against the pages.
for number in $(seq 70); do echo "$number" >"$mnt/count"; done 2>"$work/err"
chmod 600 "$mnt/count"
# 70 saves and the chmod.
is "the versions of echo" "$(sizes count | wc -w)" 71
for unit in --revisions --commands; do
    is "the entries of log $unit" "$("$program" log $unit "$mnt/count" | grep -c '^revision')" 71
done
# Without CAP_SYS_PTRACE, this echo makes two revisions: a save that marks the file as unfinished, and the removal of
# that mark (fs/open/mark.h). An undo must take both back, whichever is named.
for named in none first second; do
    first=$(($(revision) + 1))
    echo wrong 2>"$work/err" >"$mnt/count"
    is "the revisions of echo" "$(cat "$mnt/count") $(revision)" "wrong $((first + 1))"
    case $named in none) set -- ;; first) set -- $first ;; second) set -- $((first + 1)) ;; esac
    ends 0 "$program" undo "$@" -- "$mnt/count"
    is "undo with the revision $named" "$(cat "$mnt/count")" 70
done
is "warnings of a restore to the marked revision" "$("$program" restore "$first" "$mnt/count" 2>&1 | grep -c incomplete)" 0
is "its result" "$(cat "$mnt/count")" wrong
ln "$mnt/count" "$mnt/link"
echo linked 2>"$work/err" >"$mnt/count"
is "the versions of a hard link" "$(cat "$mnt/link") $(sizes link)" "linked 6 7"
printf 'a\nb\nc\n' >"$mnt/conf"

# During a rewrite, only the writer sees the new size.
is "the sizes of a reader, of the name and of the writer" "$(python3 -c 'import os, sys
reader = os.open(sys.argv[1], os.O_RDONLY)
with open(sys.argv[1], "wb", buffering=0) as writer:
    writer.write(b"new")
    print(os.fstat(reader).st_size, end=" ")
    os.close(reader)
    print(os.stat(sys.argv[1]).st_size, os.fstat(writer.fileno()).st_size)' "$mnt/conf")" "6 6 3"

# 8 is IN_CLOSE_WRITE.
silent "a watcher that the daemon cannot read gets an event" python3 -c 'import ctypes, select, subprocess, sys
libc = ctypes.CDLL(None)
events = libc.inotify_init()
assert libc.inotify_add_watch(events, sys.argv[1].encode(), 8) > 0
subprocess.check_output(sys.argv[2:])
assert select.select([events], [], [], 60)[0]' "$mnt" "$program" put --data "$data" /conf changed

# Neither a marked rewrite nor a restart that finds one runs the hook.
restart_with_hook() {
    stop_mount
    : >"$work/runs"
    start_limited --on-change "cat >>'$work/runs'"
    echo "$1" >"$mnt/other"
    until_true "the hook runs" grep -qx other "$work/runs"
    ends 0 concordfs wait --timeout "${WAIT_S}s"
}
restart_with_hook 1
ends 137 sh -c 'exec >"$0"; echo half; echo message >&2; kill -9 $$' "$mnt/conf"
restart_with_hook 2
is "a killed rewrite, and the paths of the hook" "$(cat "$mnt/conf") $(sort -u "$work/runs")" "half other"
finish
