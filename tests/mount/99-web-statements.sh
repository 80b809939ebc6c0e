#!/bin/sh
# What the page of "concordfs web" states in Chromium, during and after incidents. tests/web/statements.py has the
# cases, and arguments select some of them.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command python3 chromium
pick_port
succeeds "the cases" python3 -B "$SRCDIR/tests/web/statements.py" "$program" "$work" "$port" "$@"
finish
