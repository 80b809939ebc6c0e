#!/bin/sh
# "make bench-growth" runs every command of the program.
. "$(dirname "$0")/../mount/lib.sh"
"$program" help all | sed -n 's/^  \([a-z][a-z]*\)  .*/\1/p' >"$work/commands"
succeeds "the list of commands" grep -x publish "$work/commands"
while read -r command; do
    succeeds "a row for $command" grep -qE "[$]P $command\\>|\"P\"], \"$command\"" "$SRCDIR"/tests/growth/*.py
done <"$work/commands"
succeeds "the groups load" python3 -B -m growth --help
finish
