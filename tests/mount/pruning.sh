#!/bin/sh
# After an hour, a mount frees the nodes of snapshots, and of files that another client has deleted.
# shellcheck disable=SC2317
. "$(dirname "$0")/lib.sh"

has_fewer_nodes() { [ "$(status_of nodes)" -lt "$1" ]; }
can_prune() { printf '6.18\n%s\n' "$(uname -r)" | sort -CV; }

truncate -s 8 "$work/clock"
export ASAN_OPTIONS="${ASAN_OPTIONS-}:verify_asan_link_order=0"
MOUNT_ENV="LD_PRELOAD=$BUILDDIR/tests/soak/libshifted_clock.so SOAK_CLOCK=$work/clock" start_mount
mkdir "$mnt/folder"
for name in $(seq 50); do echo "$name" >"$mnt/folder/$name"; done
snapshot=$mnt/.snapshot/$(revision)
cat "$snapshot"/folder/* >/dev/null
exec 3<"$mnt/folder/7" 4<"$snapshot/folder/8"
concordfs del --prefix /folder/ >/dev/null

# Puts the clocks of the daemon ahead by more than an hour (tests/soak/shifted_clock.c).
printf '\0\20' 1<>"$work/clock" # 4,096 seconds
concordfs put /key value >/dev/null
! can_prune || until_true "the nodes are freed" has_fewer_nodes 20
is "the deleted file that is open" "$(cat <&3)" 7
is "the open file of the snapshot" "$(cat <&4)" 8
is "another file of the snapshot" "$(cat "$snapshot/folder/9")" 9
exec 3<&- 4<&-
finish
