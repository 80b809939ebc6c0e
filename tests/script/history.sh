# shellcheck shell=bash
# What the tests of the history commands begin with: a member "a", mounted on $cfg, which is also
# the working directory. With OWN_MEMBER set, the test starts the member itself. It adds to lib.sh:
#
#   now                     prints the newest revision
#   changes ARGUMENT..      prints the changes of a log on one line, without the headings
#   on_terminal COMMAND..   runs it with a pseudo-terminal
#   json EXPRESSION         evaluates it in Python; "all" has the JSON lines of standard input
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh" || exit 1 # with no $work, the cleanup would unmount everything
need_fuse
export PATH=${program%/*}:$PATH TZ=UTC
unset NO_COLOR "${!CONCORDFS_@}"
umask 022

unmount_all() {
    local mount
    cd / || return
    for mount in $(awk -v below="$work/" 'index($5, below) == 1 { print $5 }' /proc/self/mountinfo |
        tac); do
        c umount -l "$mount" || umount -l "$mount"
    done
}
trap 'unmount_all; clean_up' EXIT

cfg=$work/cfg
mkdir "$cfg"
[ -n "${OWN_MEMBER-}" ] || c mount --name a --data "$(data a)" "$cfg" 2>/dev/null || exit 1
cd "$cfg" || exit 1

now() { c revision --data "$(data a)" now 2>/dev/null; }
changes() { c log "$@" 2>/dev/null | sed -n 's/^    //p' | tr -s ' ' | paste -sd ';'; }
on_terminal() { python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$@" </dev/null | tr -d '\r'; }
json() {
    python3 -c 'import json, sys
all = [json.loads(line) for line in sys.stdin.buffer]
print(eval(sys.argv[1]))' "$1"
}
