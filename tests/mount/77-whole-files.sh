#!/bin/sh
# Neither a refused write nor a stop publishes a part of a file.
. "$(dirname "$0")/lib.sh"
need_command python3
check_coherence() { silent "$1" python3 "$SRCDIR/tests/mount/coherence.py" "$@"; }

start_mount -o max_file_size=1M
echo whole >"$mnt/old"
check_coherence refused "$mnt/old" "$mnt/new" 1048576

check_coherence stopped "$mnt/old" "$program stop $data"
ends 0 wait "$daemon"
start_mount
is "a file whose rewrite was stopped" "$(cat "$mnt/old")" whole
is "its conflict" "$(cat "$mnt"/.fs/conflicts/*old)" half
finish
