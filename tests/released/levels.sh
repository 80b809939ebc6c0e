# shellcheck shell=sh disable=SC2034,SC2154
# Sourced by the upgrade tests, which set $old, $new and $work. Sets $old_level and $new_level to the highest feature
# level that each program knows, and $old_refusal to what the old program prints for a store of the new level.
known_level() { # PROGRAM
    "$1" serve --data "$work/level" && "$1" put --data "$work/level" /key value >/dev/null || return 1
    level=$("$1" status "$work/level" | sed -n 's/^level: //p')
    "$1" stop "$work/level"
    rm -rf "$work/level"
    echo "$level"
}
old_level=$(known_level "$old") && new_level=$(known_level "$new") || exit 1
old_refusal="the cluster uses level $new_level"
