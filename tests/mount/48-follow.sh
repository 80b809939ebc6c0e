#!/bin/sh
# Programs that follow a log see its new lines on the host that writes it and on another one, also when
# logrotate copies and truncates it.
. "$(dirname "$0")/lib.sh"
need_command tail
. "$(dirname "$0")/three.sh"
form
log_file=$(at a)/log readers=

follow() { # NAME COMMAND..: on both hosts
    name=$1
    shift
    for host in a b; do
        "$@" "$(at "$host")/log" >"$work/$name.$host" 2>/dev/null &
        readers="$readers $!"
    done
    names="${names-} $name.a $name.b"
}
wait_for() { # LINE
    for name in $names; do
        until_true "$name prints $1" grep -qx "$1" "$work/$name" || exit 1
    done
}

echo first >"$log_file"
follow tail-f tail -f
follow tail-F tail -F
if optional busybox; then
    follow busybox-f busybox tail -f
    follow busybox-F busybox tail -F
fi
wait_for first
for line in second third; do
    echo "$line" >>"$log_file"
    wait_for "$line"
done
# A reader follows a truncation only if it has waited at the end of the file for a second.
sleep 2
cp "$log_file" "$log_file.1"
: >"$log_file"
sleep 2
for line in fourth fifth; do
    echo "$line" >>"$log_file"
    wait_for "$line"
done
# A rewrite that is longer than the old content is read from its beginning.
sleep 2
echo "a line that is longer than the log" >"$log_file"
wait_for "a line that is longer than the log"
# shellcheck disable=SC2086
kill $readers
for name in $names; do
    is "$name" "$(tr '\n' ' ' <"$work/$name")" "first second third fourth fifth a line that is longer than the log "
done
finish
