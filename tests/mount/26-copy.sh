#!/bin/sh
# The README's backup with cp, and .fs/now, with each mode of reading.
# shellcheck disable=SC2317 # functions are called through ends and until_true
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
need_command faketime busybox

options_of() {
    case $1 in
    a) echo "-o timeo=2s,reads=strict" ;;
    b) echo "-o timeo=2s,reads=lease" ;;
    c) echo "-o timeo=2s,reads=local" ;;
    esac
}
# Runs the README's own line, with the mount of HOST in place of /mnt/cfg.
back_up() { # HOST [WRAPPER..]
    line=$(sed -n "/^a\\$ cp .*fs.now/{s/^a. //; s,/mnt/cfg,$(at "$1"),; p}" "$SRCDIR/README.md")
    shift
    HOME=$work/home "$@" sh -c "${line:?}"
}
copied() { cat "$work"/home/*/"$1" | xargs; }
clear_copies() { rm -r "${work:?}"/home/*; }
save() { echo "$2" >"$(at "$1")/latest"; }
mkdir "$work/home"
form

say "each run makes a copy of its own, even of the same revision"
save a one
for host in a a b c; do ends 0 back_up $host; done
is "the copies" "$(copied latest)" "one one one one"
for copy in "$work"/home/*; do silent "a whole copy" diff -r "$(at a)" "$copy"; done
is "the path, read with sendfile" "$(busybox cat "$(at c)/.fs/now")" "$(at c)/.snapshot/$(cat "$(at c)/.fs/revision")"
clear_copies

say "the revision is resolved once"
path=$(cat "$(at b)/.fs/now")
save a two
is "the file after a change" "$(cat "$path/latest")" one

# HOST is stopped during a save, and continues just as its backup begins. The copy must have that
# save.
copies_while_behind() { # HOST WRITER [WRAPPER..]
    reader=$1 writer=$2 text=$(now_ms)
    shift 2
    kill -STOP "$(pid_of "$reader")"
    until_true "a save without $reader" save "$writer" "$text"
    back_up "$reader" "$@" &
    kill -CONT "$(pid_of "$reader")"
    ends 0 wait $!
    is "the copy on $reader" "$(copied latest)" "$text"
    clear_copies
}
say "a member that lags"
copies_while_behind a b
copies_while_behind b a
for offset in +1d -1d; do
    restart_with_clock $offset
    copies_while_behind c a faketime -f $offset
done

say "no quorum"
# For 0.4 s, a read lease still proves that nothing was saved, and a backup may rightly succeed. So
# wait until the quorum has been lost for at least a second.
has_no_quorum() { grep '^quorum: lost [1-9]' "$(at "$1")/.fs/status"; }
for alone in a b c; do
    until_serves $alone "$(now_ms)"
    others=$(for host in $hosts; do [ "$host" = $alone ] || pid_of "$host"; done)
    echo "$others" | xargs kill -STOP
    until_true "$alone is cut off" has_no_quorum $alone
    fails_with "timed out" back_up $alone
    is "copies on $alone" "$(ls -A "$work/home")" ""
    ends 0 ls -l "$(at $alone)/.fs"
    echo "$others" | xargs kill -CONT
done
finish
