#!/bin/sh
# The kernel's size and pages beside other programs and other hosts, and when the daemon is stuck or killed.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
need_command python3
check_coherence() { silent "$1" python3 "$SRCDIR/tests/mount/coherence.py" "$@"; }
form
a=$(at a) b=$(at b) c=$(at c)

check_coherence scratch "$a/scratch"
check_coherence reopened "$a/reopened"
check_coherence bystander "$a/watched" "$b/watched"
check_coherence large_log "$a/log" "$b/log"

if has_shared_maps "$a"; then
    check_coherence mapped_rewrite "$a/mapped" "$work/copy"
    check_coherence mapped_twice "$a/twice"
    check_coherence earlier_reader "$a/earlier"
    check_coherence detached "$c/held" "printf new >$a/held; umount -l $c" "cat $a/held"

    MOUNT_ENV="STALL=$work/stall LD_PRELOAD=$BUILDDIR/tests/mount/stall.so ASAN_OPTIONS=verify_asan_link_order=0"
    start_mount -o timeo=1s
    check_coherence mapped_rewrite "$mnt/mapped" "$work/copy"
    check_coherence stuck_unlock "$mnt/stuck" "$work/stall.writes" "$daemon"
    ends 137 wait "$daemon"
    MOUNT_ENV=
fi
start_mount
check_coherence orphan "$mnt/db" "kill -9 $daemon; until $program mount --data $data $mnt 2>/dev/null; do sleep 0.1; done"
daemon=$(cat "$data/lock")
ends 0 "$program" umount "$mnt"
daemon=
finish
