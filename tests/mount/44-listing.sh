#!/bin/sh
# A listing of many names, while others come and go: every name that stayed is listed exactly once, and
# the daemon's memory does not grow with their number.
. "$(dirname "$0")/lib.sh"
count=2500
[ -z "$FULL" ] || count=100000
need_command python3
start_mount
mkdir "$mnt/many" "$mnt/late"
is "files that changed during a listing" "$(python3 "$SRCDIR/tests/mount/late_listing.py" "$mnt/late")" '0 0o400 False False'
"$(compiled listing)" "$mnt/many" "$count" >"$work/out" 2>&1 || wrong "$(tail -n 5 "$work/out")"
is "names by ls" "$(ls -f "$mnt/many" | grep -c '^stays-[0-9]*$')" "$count"
is "names by find" "$(find "$mnt/many" | grep '/stays-[0-9]*$' | sort -u | wc -l)" "$count"

most=4096
# ThreadSanitizer keeps four bytes about each one that is used, AddressSanitizer what was freed.
! has_tsan || most=$((5 * most))
! grep -q __asan_init "$program" || most=$((256 * 1024))
# Until it does nothing of its own: what a start found in the log becomes tables by and by.
cpu() { awk '{ print $14 + $15 }' "/proc/$daemon/stat"; }
settle() {
    until before=$(cpu) && sleep 0.5 && [ "$before" = "$(cpu)" ]; do :; done
}
# The most that was resident while a command ran, above what was before it. KiB.
resident() { awk -v word="$1:" '$1 == word { print $2; found = 1 } END { exit !found }' "/proc/$daemon/status"; }
grows() { # TEXT COMMAND..
    about=$1
    shift
    settle
    echo 5 >"/proc/$daemon/clear_refs"
    start=$(resident VmRSS)
    "$@" >"$work/names"
    is "names by $1, $about" "$(grep -c '^stays-[0-9]*$' "$work/names")" "$count"
    grown=$(($(resident VmHWM) - start))
    figure "$1 of $count names, $about: the daemon grew by $grown KiB (from $start)"
    [ "$grown" -lt "$most" ] || wrong "$1 of $count names, $about: the daemon grew by $grown KiB"
}
grows "by the one who made them" ls "$mnt/many"
grows "again" ls -f "$mnt/many"
kill_mount
start_mount
grows "after a kill" ls "$mnt/many"
stop_mount
start_mount
grows "after a restart" ls "$mnt/many"
rm -r "$mnt/many"
[ ! -e "$mnt/many" ] || wrong "rm -r"
finish
