# shellcheck shell=bash
# The fixture of tests with several members on loopback. It adds to tests/lib.sh, and is sourced first:
#
#     . "$(dirname "$0")/lib.sh"
#
# It gives the test a folder of its own, $work, where each member has the folder $(data NAME), and takes it and
# the members away at the end; KEEP=1 leaves the folder. Nothing here counts on how long anything takes, but on
# it happening within WAIT_S.
#
#   pick_ports NAME..       ${at[NAME]} is an address that nobody listens on
#   serve NAME OPTION..     a member in the background;  c COMMAND..  the program
#   join_at NAME MEMBER OPTION..  likewise, at ${at[NAME]}, with an invitation from MEMBER
#   on_a, on_member COMMAND..  the program, with the data folder of member a
#   pid_of, voters, leader NAME;  log_has, status_has, get_is, first_is  conditions for until_true
#   fails STATUS TEXT COMMAND..  the program ends with that status, and prints the text
#   killed NAME..           kill -9; they are gone when it returns
#   all_stop NAME..         stops them in order, and finishes the test
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
need_program
make_work "${0##*/}"
export HOME=$work

c() { "$program" "$@"; }
data() { echo "$work/$1"; }
on_a() { c "$@" --data "$(data a)"; }
on_member() { on_a "$@"; }
pid_of() { cat "$work/$1/lock" 2>/dev/null; }
kill_all() {
    local lock pid
    for lock in "$work"/*/lock; do
        pid=$(cat "$lock" 2>/dev/null) || continue
        # A daemon that has unlocked its folder is exiting, and a sanitizer may be about to report.
        ! flock -sn "$lock" true || continue
        # Ours alone: the process whose folder this is.
        grep -qs concordfs "/proc/$pid/comm" && grep -qzs "$work" "/proc/$pid/cmdline" && kill -9 "$pid"
    done
}
clean_up() { # [STATUS]
    kill_all
    end_work "$@"
}
trap 'clean_up $?' EXIT

declare -A at=()
pick_ports() {
    local name port
    for name in "$@"; do
        pick_port
        at[$name]=127.0.0.1:$port
    done
}

serve() { # name, options: in the background
    local name=$1
    shift
    c serve --data "$(data "$name")" --name "$name" "$@"
}
join_at() { # NAME MEMBER OPTION..
    c member invite --data "$(data "$2")" | serve "$1" --listen "${at[$1]}" --join - "${@:3}"
}
voters() { c member list --data "$work/$1" | grep -c ' voter'; }
leader() { c member list --data "$work/$1" | awk '/ leader/ { print $2 }'; }
log_has() { grep -qs -- "$2" "$work/$1/log"; }
get_is() { [ "$(c get --print-value-only --data "$work/$1" "$2")" = "$3" ]; }
killed() { # names
    local name pid
    for name in "$@"; do
        pid=$(pid_of "$name")
        kill -9 "$pid" || wrong "$name does not run"
        until_true "$name is gone" has_ended "$pid"
    done
}
fails() {
    local wanted=$1 part=$2 out
    shift 2
    out=$(c "$@" 2>&1)
    is "the exit status of $*" "$?" "$wanted"
    holds "$*" "$out" "$part"
}
status_has() { c status "$work/$1" | grep -- "$2"; }
first_is() { [ "$(voters "$1")" = "$2" ]; }
all_stop() {
    local name
    for name in "$@"; do
        c stop --data "$(data $name)" || wrong "$name does not stop"
    done
    finish
}
