#!/bin/sh
# The kernel's size and pages beside other programs and other hosts, and when the daemon is stuck or killed.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
need_command python3
holds() { silent "$1" python3 "$SRCDIR/tests/mount/coherence.py" "$@"; }
form
a=$(at a) b=$(at b) c=$(at c)

holds mapped_rewrite "$a/mapped" "$work/copy"
holds mapped_twice "$a/twice"
holds scratch "$a/scratch"
holds reopened "$a/reopened"
holds earlier_reader "$a/earlier"
holds bystander "$a/watched" "$b/watched"
holds large_log "$a/log" "$b/log"
holds detached "$c/held" "printf new >$a/held; umount -l $c" "cat $a/held"

MOUNT_ENV="STALL=$work/stall LD_PRELOAD=$BUILDDIR/tests/mount/stall.so ASAN_OPTIONS=verify_asan_link_order=0"
start_mount -o timeo=1s
holds mapped_rewrite "$mnt/mapped" "$work/copy"
holds stuck_unlock "$mnt/stuck" "$work/stall.writes" "$daemon"
ends 137 wait "$daemon"
MOUNT_ENV=
start_mount
holds orphan "$mnt/db" "kill -9 $daemon; until $program mount --data $data $mnt 2>/dev/null; do sleep 0.1; done"
daemon=$(cat "$data/lock")
ends 0 "$program" umount "$mnt"
daemon=
finish
