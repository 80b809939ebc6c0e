#!/bin/sh
# After an hour, a mount frees the nodes of snapshots, and of files that another client has deleted.
# Programs that use them do not notice. The second round imitates a kernel before 6.18.
# shellcheck disable=SC2317
. "$(dirname "$0")/lib.sh"
need_command inotifywait

has_fewer_nodes() { [ "$(status_of nodes)" -lt "$1" ]; }
has_heard() { grep -qx "$1" "$work/events"; }

mkdir -p "$work/source/many" "$work/source/few"
(cd "$work/source/many" && seq 1000 | xargs touch)
for name in $(seq 50); do echo "$name" >"$work/source/few/$name"; done
for name in entered listed watched bound covered; do
    mkdir "$work/source/$name"
    echo "$name" >"$work/source/$name/file"
done
export ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0"

round() { # FOLDER PRELOADED
    rm -f "$work/clock"
    truncate -s 8 "$work/clock"
    MOUNT_ENV="LD_PRELOAD=$BUILDDIR/tests/soak/libshifted_clock.so$2 SOAK_CLOCK=$work/clock" start_mount
    "$program" publish "$work/source" "$mnt/$1" >/dev/null
    snapshot=$mnt/.snapshot/$(revision)/$1
    ls -lR "$snapshot" >/dev/null
    cat "$mnt/$1"/few/* >/dev/null
    exec 3<"$mnt/$1/few/7" 4<"$snapshot/few/8" 5<"$snapshot/listed"
    concordfs del --prefix "/$1/few/" >/dev/null
    mount --bind "$snapshot/bound" "$mnt/$1/bound"
    mount --bind "$work/source/few" "$snapshot/covered"
    inotifywait -m -e delete -e delete_self -e open --format '%w%f %e' "$snapshot/watched" \
        "$mnt/$1/watched" "$mnt/$1/watched/file" >"$work/events" 2>"$work/watching" 3<&- 4<&- 5<&- &
    watcher=$!
    until_true "the watches are set" grep -q established "$work/watching"
    cd "$snapshot/entered"

    # Puts the clocks of the daemon ahead by more than an hour (tests/soak/shifted_clock.c).
    printf '\0\20' 1<>"$work/clock" # 4,096 seconds
    cat "$mnt/$1/entered/file" >/dev/null # or the daemon would take the kernel's names for expired
    concordfs del "/$1/watched/file" >/dev/null
    until_true "$1: the nodes are freed" has_fewer_nodes 40
    is "$1: the working directory" "$(env pwd -P) $(cat file)" "$snapshot/entered entered"
    is "$1: the deleted file that is open" "$(cat <&3)" 7
    is "$1: the open file of the snapshot" "$(readlink /proc/self/fd/4) $(cat <&4)" "$snapshot/few/8 8"
    is "$1: the open folder" "$(readlink /proc/self/fd/5) $(ls /proc/self/fd/5/)" "$snapshot/listed file"
    is "$1: the bind mount" "$(cd "$mnt/$1/bound" && env pwd -P) $(cat "$mnt/$1/bound/file")" "$mnt/$1/bound bound"
    is "$1: the mount in the snapshot" "$(cat "$snapshot/covered/9")" 9
    is "$1: another file of the snapshot" "$(cat "$snapshot/watched/file")" watched
    until_true "$1: the watch in the snapshot works" has_heard "$snapshot/watched/file OPEN"
    until_true "$1: the folder reports that change" has_heard "$mnt/$1/watched/file DELETE"
    until_true "$1: so does the file" has_heard "$mnt/$1/watched/file DELETE_SELF"

    kill "$watcher"
    wait "$watcher" || :
    exec 3<&- 4<&- 5<&-
    umount "$mnt/$1/bound" "$snapshot/covered"
    stop_mount
}

round current ""
round older ":$(compiled older.so)"
finish
