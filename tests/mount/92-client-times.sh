#!/bin/sh
# -o times=: a client mount with --on-change shows when each change has arrived, and others show the
# times of the cluster.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
hooked=$work/hooked checked=$work/checked plain=$work/plain
export work
start_source
applied() { ends 0 concordfs wait --timeout "${WAIT_S}s"; }
join() { mount_client "$work/$1" --data "$work/$1.data" --name "$@" 2>>"$log"; }
unmount() { ends 0 "$program" umount "$work/$1"; }
time_of() { stat -c %.9Y "$1" | tr -d .; }
list_times() { (cd "$1" && find . -printf '%p %T@ %C@\n' | sort); }
write_old() { echo "$2" >"$app/$1" && touch -d 2001-01-01 "$app/$1"; }

# Prints the names of a mount whose time is later than that of the local file $work/built.
list_newer() { (cd "$1" && find . -newer "$work/built" | sort | xargs); }
# The clock of local files may be a tick behind that of the arrivals.
build() { touch -d "@$(date +%s.%N)" "$work/built"; }
# arrives NAMES SCRIPT: the script, in the member's folder, gives exactly these names a later time.
arrives() {
    build
    (cd "$app" && eval "$2") >/dev/null 2>&1 || wrong "\"$2\" has failed"
    applied
    for host in "$hooked" "$checked"; do
        is "the later names in $host after \"$2\"" "$(list_newer "$host")" "$1"
    done
    same "$app" "$plain"
}

say "options"
mkdir "$work/none"
refused "times=arrival is for client mounts" mount --data "$work/member" -o times=arrival "$work/none"
[ ! -e "$work/member/identity" ] || wrong "a refused option has created a cluster"
refused "etcd stores no times" mount --endpoints 127.0.0.1:1 --data "$work/etcd" -o times=cluster "$work/none"
refused 'only for "concordfs mount"' sync --join "$invitation" -o times=arrival "$work/none"
refused "use arrival|cluster" mount -o times=now "$work/none"

mkdir "$app/dir" "$app/other"
for name in zone kept spare dir/file other/file; do write_old "$name" "$name"; done
head -c 3000000 /dev/urandom >"$app/large"
ln -s zone "$app/link"
good=$(revision)
build
join hooked --join "$invitation" --on-change 'echo >>"$work/runs"'
join checked --join "$invitation" --on-change true \
    --check 'cd "$CONCORDFS_CANDIDATE" && find . -newer "$work/built" | sort | xargs >"$work/candidate"'
join plain --join "$invitation"
applied
is "the times with --on-change" "$(field "$hooked" times)" arrival
is "the times without it" "$(field "$plain" times)" cluster
is "old names in a first copy" "$(find "$hooked" "$checked" ! -newer "$work/built")" ""
same "$app" "$plain"

say "changes"
arrives "./zone" 'write_old zone evil'
is "the later names for --check" "$(cat "$work/candidate")" ./zone
is "the time of a new descriptor" "$(stat -c '%y %z' - <"$hooked/zone")" "$(stat -c '%y %z' "$hooked/zone")"
[ "$(stat -c %.9Z "$hooked/zone" | tr -d .)" -ge "$(time_of "$hooked/zone")" ] || wrong "ctime is before mtime"
is "the time in a snapshot" "$(time_of "$hooked/.snapshot/$(revision)/zone")" "$(time_of "$app/zone")"
arrives "./zone" "\"\$program\" restore $good zone"
exec 3<"$hooked/zone"
loaded=$(time_of "$hooked/zone")
arrives ". ./zone" 'mv spare zone'
is "the time of an open file that was replaced" "$(time_of - <&3)" "$loaded"
exec 3<&-
arrives "./zone" 'touch -d 2000-01-01 zone'
arrives "./zone" 'chmod 600 zone'
arrives ". ./link" 'ln -s kept new && touch -h -d 2001-01-01 new && mv -T new link'
arrives ". ./moved ./moved/file" 'mv dir moved'
arrives "./moved" 'rm moved/file && touch -d 2001-01-01 moved'
arrives ". ./twin ./zone" 'ln zone twin'
arrives ". ./other ./other/twin ./zone" 'mv twin other'
arrives "./other/twin ./zone" 'write_old zone linked'
is "the time of a hard link" "$(time_of "$hooked/other/twin")" "$(time_of "$hooked/zone")"

say "what changes no file changes no time"
before=$(list_times "$hooked" && list_times "$checked") runs=$(wc -l <"$work/runs")
is_unchanged() {
    applied
    is "the times after $1" "$(list_times "$hooked" && list_times "$checked")" "$before"
    is "the runs of the hook after $1" "$(wc -l <"$work/runs")" "$runs"
}
restart() { for name in hooked checked; do unmount "$name" && join "$name"; done; }
restart
is_unchanged "a restart"
ends 0 "$program" upgrade "$hooked"
is_unchanged "an upgrade"
ends 0 concordfs compact --scrub --yes
restart # the kernel has cached the times
is_unchanged "a scrub"
kill_client "$hooked"
join hooked
is_unchanged "a kill"

say "a new copy brings only what has changed"
unmount hooked
unmount checked
write_old kept KEPT
mv "$app/other/twin" "$app/other/moved"
ends 0 concordfs compact --scrub --yes --ignore-absent
build
join hooked
join checked
applied
for host in "$hooked" "$checked"; do
    is "the later names in $host" "$(list_newer "$host")" "./kept ./other ./other/moved ./zone"
done

say "only an explicit value is remembered"
before=$(time_of "$hooked/zone")
shows() { # TIMES OPTION..
    wanted=$1
    shift
    unmount hooked
    join hooked "$@"
    is "the times with \"$*\"" "$(field "$hooked" times)" "$wanted"
    [ "$wanted" = arrival ] && time=$before || time=$(time_of "$app/zone")
    is "the time of a file with \"$*\"" "$(time_of "$hooked/zone")" "$time"
}
shows cluster --forget-commands
shows cluster
shows arrival -o times=arrival
shows arrival
shows cluster --on-change true -o times=cluster
shows cluster
shows arrival --join "$invitation"

say "a failed rollout"
unmount hooked
join hooked --probe '! grep -q bad "$CONCORDFS_MOUNT/kept" || { cp -p "$CONCORDFS_MOUNT/kept" "$work/loaded"; false; }' \
    --probe-grace 1s
applied
ends 0 "$program" rollout set "$app" --steps 100% --bake 1s
build
echo bad >"$app/kept"
has_returned() { grep -q bad "$work/loaded" && grep -q KEPT "$hooked/kept"; }
until_true "the host returns" has_returned
[ "$(time_of "$hooked/kept")" -gt "$(time_of "$work/loaded")" ] || wrong "the return has no later time"
is "the later names after the return" "$(list_newer "$hooked")" ./kept
finish
