#!/bin/sh
# While a member runs, the path of its data folder comes to lead to another member's folder: by a mount, a rename, or a
# symbolic link. The member goes on in its own folder, and touches nothing in the other.
. "$(dirname "$0")/lib.sh"
need_command python3
data=$work/data/top/member own=$work/own/member
# shellcheck disable=SC2154
trap 'status=$?; umount -l "$work/data/top" "$work/own" 2>/dev/null || true; clean_up $status' EXIT

# shellcheck disable=SC2317
by_mount() { mount --bind "$work/other" "$work/data/top"; }
# shellcheck disable=SC2317
by_rename() { mv "$work/data/top" "$work/moved" && mv "$work/other" "$work/data/top"; }
# shellcheck disable=SC2317
by_link() { ln -sfn "$work/other" "$work/data/top"; }
fingerprint() { (cd "$1" && find . -printf '%p %y %s %T@ %C@ %n\n' | sort); }
make_conflict() {
    python3 -c "
import os, subprocess, sys
mine = os.open(sys.argv[1], os.O_WRONLY)
os.write(mine, b'unsaved')
subprocess.run(sys.argv[2:], check=True)
os.close(mine)" "$mnt/file" "$program" put --data "$own" /file theirs >/dev/null 2>&1 || true
}

# The template is the data folder of another member. It gets a file named like a socket, which a
# confused member would delete at its stop.
mkdir "$work/own"
head -c 20000000 /dev/urandom >"$work/large" # more than LevelDB buffers
start_mount
echo other >"$mnt/file"
stop_mount
: >"$data/sock"
mv "$work/data/top" "$work/template"

for change in by_mount by_rename by_link; do
    rm -rf "$work/data/top" "$work/other" "$work/moved"
    cp -a "$work/template" "$work/other"
    if [ "$change" = by_link ]; then
        mkdir "$work/moved"
        ln -s "$work/moved" "$work/data/top"
    fi
    "$program" mount --data "$data" "$mnt" <&- >&- 2>>"$log" # the folder must not get a descriptor that the daemon replaces
    daemon=$(cat "$data/lock") resolved=$(realpath "$data")
    # After the change, the test still reaches the member's real folder as $own.
    mount --bind "$work/data/top" "$work/own"
    mount --make-private "$work/own"
    "$change"
    before=$(fingerprint "$data")

    echo old >"$mnt/file"
    silent "a large file, $change" cp "$work/large" "$mnt/large"
    make_conflict
    is "the folder in the status, $change" "$(status_of data)" "$data"
    "$program" status --data "$own" | grep -qxF "data: $resolved" || wrong "the status command does not name the folder, $change"
    ends 0 "$program" snapshot save --data "$own" "$work/backup"
    ends 0 "$program" stop --data "$own"
    is "the other folder, $change" "$(fingerprint "$data")" "$before"
    [ ! -e "$own/sock" ] || wrong "the member's socket stays, $change"
    # A route is the path /proc/self/fd/N by which the member reaches its folder.
    ! grep /proc/self "$own/log" || wrong "the log shows a route, $change"

    ends 0 "$program" mount --data "$own" "$mnt"
    daemon=$(cat "$own/lock")
    silent "the large file after a restart, $change" cmp "$work/large" "$mnt/large"
    is "the conflict, $change" "$(cat "$mnt"/.fs/conflicts/*)" unsaved
    ends 0 "$program" umount "$mnt"
    daemon=
    umount -l "$work/own"
    [ "$change" != by_mount ] || umount -l "$work/data/top"
done

# Commands that are given the mount point do not act on the member that is now at the path.
moved() {
    ends 1 concordfs "$@"
    grep -q "is no longer at" "$work/out" "$work/err" || wrong "$1 after a move: $(cat "$work/err")"
}
start_mount
mv "$data" "$work/renamed"
moved health
mkdir "$data"
moved conflicts
"$program" serve --data "$data" 2>>"$log"
ends 0 "$program" put --data "$data" /other 1
moved del --prefix /
moved snapshot save "$work/backup"
moved conflicts
moved stop
silent "umount beside the other member" "$program" umount "$mnt"
wait "$daemon"
daemon=
ends 0 "$program" get --data "$data" /other
ends 0 "$program" stop --data "$data"

# Messages of the log, the store and LevelDB name the folder as it was given.
for damage in wal store/CURRENT current; do
    rm -rf "$work/damaged"
    cp -a "$work/template/member" "$work/damaged"
    rm -rf "${work:?}/damaged/$damage"
    echo MANIFEST-999999 >"$work/damaged/$damage"
    ends 1 "$program" mount --data "$work/damaged" "$mnt"
    grep -q "$work/damaged/[cMsw]" "$work/err" || wrong "no file is named for $damage: $(cat "$work/err")"
    ! grep /proc/self "$work/err" || wrong "a route is shown for $damage"
done
finish
