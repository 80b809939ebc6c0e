#!/bin/sh
# A process with several connections to an SQLite database keeps its lock, although an idle one has
# a version that another host has replaced, or the process has read the file as a log before.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
need_command python3 sqlite3

form
silent "lost locks" python3 "$SRCDIR/tests/mount/connections.py" "$(at a)" "$(at b)"
finish
