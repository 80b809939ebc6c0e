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

# Waits until the member NAME, which the old program has just founded, can be upgraded in place. That program hands over
# the level from a copy of its status, which it renews after 50 ms.
await_old_level() { # NAME
    until_true "$1 has left level 0" status_has "$1" "^level: $old_level"
    sleep 0.1
}
