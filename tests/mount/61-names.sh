#!/bin/sh
# The program has exactly the names that tests/released/names promises. This starts a cluster that
# has every metric and some content for the reports; released_names.py collects the names.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command curl python3
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
pick_port
hosts_port=$port
options_of() { [ "$1" != a ] || echo "--listen-hosts 127.0.0.1:$hosts_port"; }
form

# On a busy machine an election can interrupt a request, so each is repeated.
prepare() { until_true "$*" "$program" "$@" --data "$(data_of a)"; }
prepare put /app/port 1
prepare put /app/port 2
prepare put /staged/port 1
prepare rollout set /staged
prepare rollout pause /staged -m why
prepare host invite web --prefix /app/
prepare host invite ci --prefix /app/ --publish --ttl 90d

python3 "$SRCDIR/tests/mount/released_names.py" "$program" "$SRCDIR" "$WAIT_S" \
    "$(data_of a)" "$(data_of b)" "$(data_of c)" >"$work/found" || die "cannot collect the names"
grep -v '^#' "$SRCDIR/tests/released/names" >"$work/listed"
silent "the list is sorted, and has each name once" sort -cu "$work/listed"

differs() { # MARK REMEDY, with the names in $work/difference
    is "$1 names" "$(wc -l <"$work/difference")" 0
    [ ! -s "$work/difference" ] || { sed "s/^/$1: /" "$work/difference" && echo "$2"; }
}
comm -23 "$work/listed" "$work/found" >"$work/difference"
differs lost "A lost name is a broken promise: restore it in the program, and keep it in the list.
If its code has only moved, adapt the tables of tests/mount/released_names.py."
comm -13 "$work/listed" "$work/found" >"$work/difference"
differs new "Add each new name to tests/released/names. Every later release must then keep it."
finish
