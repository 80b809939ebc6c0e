#!/bin/sh
# A daemon in the background rotates its log while it runs. Its keeper and its successor follow.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/restarts.sh"

# Appends a line and over 1 MiB, so that the log is due for rotation.
fill() { { echo "$1"; seq 200000; } >>"$data/log"; }
says() { # word
    echo "$1" >"$mnt/word"
    until_true "the log has the word $1" grep -qs "said $1" "$data/log"
}
is_rotated() { # first line of the filling
    is "the filling in log.1" "$(grep filling "$data/log.1")" "$1"
    is "fillings in the log" "$(grep -c filling "$data/log")" 0
}

"$program" mount --data "$data" -o restart=on --on-change "echo said \$(cat '$mnt/word')" "$mnt"
says one
chgrp 4 "$data/log" && chmod 640 "$data/log"
fill "first filling"
says two
is_rotated "first filling"
is "the group and mode" "$(stat -c '%g %a' "$data/log")" "4 640"

crash
says three
is "the keeper's lines" "$(grep -c 'signal 9\|SIGKILL\|Killed' "$data/log")" 1
fill "second filling"
says four
is_rotated "second filling"

mv "$data/log" "$work/taken-by-logrotate"
says five
is "the mode of a new log" "$(stat -c %a "$data/log")" 600

ln -sf "$work/elsewhere" "$data/log"
fill "third filling"
says six
is "a link" "$(readlink "$data/log")" "$work/elsewhere"
"$program" umount "$mnt"
finish
