#!/bin/sh
# Neither a refused write nor a stop publishes a part of a file.
. "$(dirname "$0")/lib.sh"
need_command python3
holds() { silent "$1" python3 "$SRCDIR/tests/mount/coherence.py" "$@"; }

start_mount -o max_file_size=1M
echo whole >"$mnt/old"
holds refused "$mnt/old" "$mnt/new" 1048576

holds stopped "$mnt/old" "$program stop $data"
ends 0 wait "$daemon"
start_mount
is whole "$(cat "$mnt/old")" "a file whose rewrite was stopped"
is half "$(cat "$mnt"/.fs/conflicts/*old)" "its conflict"
finish
