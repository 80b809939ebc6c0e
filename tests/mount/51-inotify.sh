#!/bin/sh
# What another host changes is heard by who watches here: the events that a local change would give, once.
# A command through the member's socket is such a change: the mount does not know it from another host's.
. "$(dirname "$0")/lib.sh"
start_mount

member=$mnt # the mount names the member
concordfs() {
    command=$1
    shift
    "$program" "$command" --data "$member" "$@" >"$work/out"
}
heard=$work/heard
watcher=
watch() { # PATH..
    rm -f "$heard" "$work/ready"
    : >"$heard"
    (cd "$mnt" && exec "$(compiled inotify)" "$heard" "$work/ready" "$@") &
    watcher=$!
    until [ -e "$work/ready" ]; do
        kill -0 "$watcher" || die "nobody watches"
        sleep 0.01
    done
}
# Every event has been heard once a later one was: the last line is about this name.
hears() { # ABOUT, then the lines on standard input
    cat >"$work/wanted"
    concordfs put /dir/end 1
    until_true "$1: the last event" grep -q 'dir/end ' "$heard"
    grep -v 'dir/end ' "$heard" >"$work/got" || true
    diff "$work/wanted" "$work/got" >"$work/diff" || wrong "$1: $(cat "$work/diff")"
    kill "$watcher"
    wait "$watcher" 2>/dev/null || true
    concordfs del /dir/end
}

mkdir "$mnt/dir"
echo old >"$mnt/dir/file"

watch dir ./dir/file
concordfs put /dir/file new
hears "a content that changed" <<'END'
dir/file open
./dir/file open
dir/file modify
./dir/file modify
dir/file close_write
./dir/file close_write
END
is "the content after it was heard" "$(cat "$mnt/dir/file")" new

# Names nobody here has ever looked at, and one that has a directory of its own.
watch dir
concordfs put /dir/fresh 1
concordfs put /dir/empty ''
concordfs put /dir/deep/er 1
concordfs put /dir/deep/est 1
concordfs del /dir/fresh
concordfs del /dir/deep/er
concordfs del /dir/deep/est
hears "names that came and went" <<'END'
dir/fresh create
dir/fresh open
dir/fresh modify
dir/fresh close_write
dir/empty create
dir/empty open
dir/empty close_write
dir/deep create dir
dir/fresh delete
dir/deep delete dir
END
[ ! -e "$mnt/dir/fresh" ] || wrong "fresh is there again"
[ ! -e "$mnt/dir/deep" ] || wrong "deep is there again"
[ -e "$mnt/dir/empty" ] || wrong "empty is gone"

# Whoever watches a directory need not have looked at what is in it.
elsewhere() { "$(compiled elsewhere)" "$mnt" "$@" || wrong "elsewhere: $*"; }
concordfs put /unseen/file old
concordfs put /unseen/other old
watch dir unseen
concordfs put /unseen/file new
elsewhere chmod /unseen/other 600
hears "changes of files that nobody here has looked at" <<'END'
unseen/file open
unseen/file modify
unseen/file close_write
unseen/other attrib
END
is "the mode of a file that was not looked at" "$(stat -c %a "$mnt/unseen/other")" 600

# Other things than files; and records.
watch dir ./dir/file
elsewhere mkdir /dir/folder
elsewhere fifo /dir/pipe
elsewhere symlink /dir/link target
elsewhere chmod /dir/file 640
elsewhere mkdir /dir/folder
elsewhere rmdir /dir/folder
hears "other things than files" <<'END'
dir/folder create dir
dir/pipe create
dir/link create
dir/file attrib
./dir/file attrib
dir/folder attrib dir
dir/folder delete dir
END
is "the mode that was heard of" "$(stat -c %a "$mnt/dir/file")" 640
is "the link that was heard of" "$(readlink "$mnt/dir/link")" target
[ -p "$mnt/dir/pipe" ] || wrong "no pipe"
[ ! -e "$mnt/dir/folder" ] || wrong "the folder is there again"
chmod 644 "$mnt/dir/file"

# Renames are renames, of files known here and of others, over others, between directories, of folders.
mkdir "$mnt/away"
concordfs put /dir/a 1
concordfs put /dir/b 2
concordfs put /dir/tree/x 3
cat "$mnt/dir/a" >"$work/out"
watch dir away
elsewhere rename /dir/a /dir/c
elsewhere rename /dir/b /dir/c
elsewhere rename /dir/c /away/c
elsewhere rename /dir/tree /dir/wood
elsewhere exchange /away/c /dir/file
hears "renames" <<'END'
dir/a moved_from
dir/c moved_to
dir/b moved_from
dir/c moved_to
dir/c moved_from
away/c moved_to
dir/tree moved_from dir
dir/wood moved_to dir
away/c moved_from
dir/file moved_to
dir/file moved_from
away/c moved_to
END
is "the file after the exchange" "$(cat "$mnt/dir/file")" 2
is "the other after the exchange" "$(cat "$mnt/away/c")" new
is "a file of the folder that moved" "$(cat "$mnt/dir/wood/x")" 3
is "the names of away" "$(ls "$mnt/away")" "c"
for name in a b c tree; do [ ! -e "$mnt/dir/$name" ] || wrong "$name is still there"; done

# Events have the right type although this host has never seen the names, or has seen another type there.
elsewhere mkdir /kinds/was-folder
concordfs put /kinds/was-file 1
stat "$mnt/kinds/was-folder" "$mnt/kinds/was-file" >"$work/out"
elsewhere rmdir /kinds/was-folder
concordfs del /kinds/was-file
concordfs put /kinds/was-folder 1
elsewhere mkdir /kinds/was-file
concordfs put /kinds/file 1
elsewhere chmod /kinds/file 600
elsewhere fifo /kinds/pipe
elsewhere symlink /kinds/link target
for name in folder moved left; do elsewhere mkdir /kinds/$name; done
concordfs put /kinds/right 1
concordfs put /kinds/plain/file 1
watch dir kinds
for name in file link was-folder; do concordfs del /kinds/$name; done
elsewhere rmfifo /kinds/pipe
for name in folder was-file; do elsewhere rmdir /kinds/$name; done
elsewhere rename /kinds/moved /kinds/arrived
elsewhere rename /kinds/plain /kinds/simple
elsewhere exchange /kinds/left /kinds/right
hears "the types of unknown names" <<'END'
kinds/file delete
kinds/link delete
kinds/was-folder delete
kinds/pipe delete
kinds/folder delete dir
kinds/was-file delete dir
kinds/moved moved_from dir
kinds/arrived moved_to dir
kinds/plain moved_from dir
kinds/simple moved_to dir
kinds/left moved_from dir
kinds/right moved_to dir
kinds/right moved_from
kinds/left moved_to
END
[ -d "$mnt/kinds/right" ] || wrong "the folder did not arrive"
is "the file that was exchanged for a folder" "$(cat "$mnt/kinds/left")" 1

# touch opens the file, and programs wait for the end of that; not for the end of a chmod.
watch dir
elsewhere touch /dir/file 1000000000
elsewhere chmod /dir/file 644
hears "a file that was touched" <<'END'
dir/file open
dir/file attrib
dir/file close_write
dir/file attrib
END
is "the time that was heard of" "$(stat -c %Y "$mnt/dir/file")" 1000000000

# Who watches a file hears that another host replaced or removed it; there is nothing to hear after that. The notifier
# finds the name gone already, or with another file.
for name in replaced removed again; do echo 1 >"$mnt/dir/$name"; done
concordfs put /dir/next 2
watch ./dir/replaced ./dir/removed ./dir/again dir
elsewhere rename /dir/next /dir/replaced
concordfs del /dir/removed
concordfs del /dir/again
until_true "the removal is heard, and not taken for a replacement" grep -q '^dir/again delete$' "$heard"
concordfs put /dir/again ''
concordfs put /dir/replaced ''
hears "the end of a file" <<'END'
dir/next moved_from
dir/replaced moved_to
./dir/replaced attrib
./dir/replaced delete_self
./dir/removed attrib
./dir/removed delete_self
dir/removed delete
./dir/again attrib
./dir/again delete_self
dir/again delete
dir/again create
dir/again open
dir/again close_write
dir/replaced open
dir/replaced modify
dir/replaced close_write
END

# A folder is put in place of another one: who watches it hears what is saved in it from then on.
mkdir "$mnt/cur" "$mnt/next"
echo 1 >"$mnt/next/file"
watch next dir
elsewhere rename /cur /old
elsewhere rename /next /cur
stat "$mnt/cur" "$mnt/old" >"$work/out"
concordfs put /cur/file 2
hears "a folder that was swapped" <<'END'
next move_self
next/file open
next/file modify
next/file close_write
END

# A program is not opened for writing: somebody may want to run it.
cat >"$mnt/dir/run" <<'END'
#!/bin/sh
exit 0
END
chmod 755 "$mnt/dir/run"
watch dir
"$program" get --data "$mnt" --print-value-only /dir/run | "$program" put --data "$mnt" /dir/run >"$work/out"
hears "a program that changed" <<'END'
dir/run modify
END
"$mnt/dir/run" || wrong "it does not run"

# Our own changes are told by the kernel, once.
watch dir
echo mine >"$mnt/dir/own"
mv "$mnt/dir/own" "$mnt/dir/other"
rm "$mnt/dir/other"
hears "own changes" <<'END'
dir/own create
dir/own open
dir/own modify
dir/own close_write
dir/own moved_from
dir/other moved_to
dir/other delete
END

# Nobody watches: nothing is opened, and the mount stays as it was.
concordfs put /dir/unseen 1
is "what nobody watched" "$(cat "$mnt/dir/unseen")" 1

# Who is in a directory without a record keeps knowing where he is while names come below it.
concordfs put /plain/a 1
(cd "$mnt/plain" && concordfs put /plain/b 1 && readlink /proc/self/cwd >"$work/cwd")
is "the working directory" "$(cat "$work/cwd")" "$mnt/plain"

# A file that is watched while somebody holds its old version: the watch is on a node of its own by then.
if [ "$(awk '/CapEff/ { print $2 }' /proc/self/status)" != 0 ]; then
    exec 9<"$mnt/dir/file"
    watch dir/file
    concordfs put /dir/file newer
    concordfs put /dir/file newest
    has_two_closes() { [ "$(grep -c close_write "$heard")" -ge 2 ]; }
    until_true "two close_write events" has_two_closes
    is "close_write of a node whose name has another one" "$(grep -c close_write "$heard")" 2
    exec 9<&-
    kill "$watcher"
    wait "$watcher" 2>/dev/null || true
fi

# Another mount lies on top of what is watched: nothing there is touched, be it named as what changed below.
outside=$work/outside
mkdir "$outside"
echo 1 >"$outside/a"
echo 2 >"$outside/c"
ls -l --time-style=full-iso "$outside" >"$work/outside.before"
concordfs put /covered/a 1
concordfs put /covered/c 1
ls "$mnt/covered" >"$work/out"
watch dir covered
mount --bind "$outside" "$mnt/covered"
concordfs put /covered/c 2
elsewhere rename /covered/a /covered/b
hears "changes below another mount" </dev/null
umount "$mnt/covered"
ls -l --time-style=full-iso "$outside" | diff "$work/outside.before" - >"$work/diff" ||
    wrong "a replay went outside: $(cat "$work/diff")"
is "the names below the other mount" "$(echo $(ls "$mnt/covered"))" "b c"
stop_mount

# A mount that nobody may change: changes come from elsewhere alone.
start_mount -o ro
echo 1 >"$work/made"
for command in "touch $mnt/dir/file" "sh -c 'echo x >$mnt/dir/file'" "sh -c 'echo x >$mnt/dir/none'" \
    "mkdir $mnt/dir/none" "rm $mnt/dir/file" "mv $mnt/dir/file $mnt/dir/none" "chmod 600 $mnt/dir/file" \
    "ln -s x $mnt/dir/none" "mkfifo $mnt/dir/none" "rmdir $mnt/away" "cp $work/made $mnt/dir/file"; do
    fails_with 'read-only' sh -c "$command"
done
watch dir
concordfs put /dir/file other
concordfs put /dir/late 1
elsewhere rename /dir/late /dir/later
hears "changes of others on a mount that is read-only" <<'END'
dir/file open
dir/file modify
dir/file close_write
dir/late create
dir/late open
dir/late modify
dir/late close_write
dir/late moved_from
dir/later moved_to
END
is "the content on a mount that is read-only" "$(cat "$mnt/dir/file")" other
concordfs del /dir/later
stop_mount

# A daemon in a PID namespace of its own cannot find our watches, whichever /proc it has.
! grep -q namespace "$log" || wrong "a warning about callers that are visible"
inside=$mnt
member=$data
for proc in --mount-proc --mount; do
    : >"$log"
    # LeakSanitizer needs the /proc of its own namespace to find the threads.
    [ "$proc" = --mount ] && leaks=0 || leaks=1
    ASAN_OPTIONS=detect_leaks=$leaks unshare --pid --kill-child "$proc" "$program" mount -f --data "$data" "$inside" >>"$log" 2>&1 &
    daemon=$!
    mnt=/proc/$daemon/root$inside
    until_true "the mount serves" grep -q serving "$log"
    [ "$proc" = --mount ] || ! grep -q namespace "$log" || wrong "a warning before any request"
    concordfs put /dir/box/in 1
    watch dir ./dir/file ./dir/box/in
    concordfs put /dir/file other
    concordfs put /dir/outside ''
    concordfs del /dir/outside
    concordfs del /dir/box/in
    hears "a watcher outside the namespace, with $proc" <<'END'
dir/file open
./dir/file open
dir/file modify
./dir/file modify
dir/file close_write
./dir/file close_write
dir/outside create
dir/outside open
dir/outside close_write
dir/outside delete
./dir/box/in attrib
./dir/box/in delete_self
dir/box delete dir
END
    is "warnings in the log" "$(grep -c 'PID namespace.*--pid=host' "$log")" 1
    grep -q '^callers: .*PID namespace' "$mnt/.fs/status" || wrong "no warning in .fs/status"
    concordfs status
    grep -q '^callers: .*PID namespace' "$work/out" || wrong "no warning in the status"
    kill "$(pgrep -P "$daemon")"
    wait "$daemon" || wrong "the daemon ended with status $?"
    daemon=
done
mnt=$inside
rm "$data/mount" # its process id is of the other namespace

# Not wanted.
start_mount -o inotify=off
watch dir ./dir/file
concordfs put /dir/file quiet
concordfs put /dir/quiet 1
is "the content" "$(cat "$mnt/dir/file")" quiet
rm "$mnt/dir/quiet"
until_true "the event of a local removal" grep -q 'dir/quiet delete' "$heard"
! grep -v 'dir/file open$\|dir/quiet delete$' "$heard" || wrong "heard although inotify=off"
kill "$watcher"
finish
