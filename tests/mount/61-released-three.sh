#!/bin/sh
# Three killed members of an earlier release open whole, although their logs are unequal
# (tests/released/README.md). Two of them apply entries that the third has applied with that release,
# so this fails if an apply rule of an old feature level changes. Archives can be named as arguments.
# shellcheck disable=SC2317  # until_true calls the conditions
# The folders name fixed ports.
[ -n "${IS_APART-}" ] || IS_APART=yes exec "$(dirname "$0")/../isolate" --network sh "$0" "$@"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
. "$(dirname "$0")/../released/list.sh"
unset CONCORDFS_TEST_SMALL_SEGMENTS
need_command xz openssl
options="-o timeo=${WAIT_S}s"

level_of() { sed -n 's/^level: \([0-9]*\).*/\1/p' "$(at "$1")/.fs/status"; }
has_risen() { [ "$(level_of "$1")" -ge 8 ]; }
reads() { [ -f "$(at "$1")/.fs/revision" ] && cat "$(at "$1")/serves"; }

# A member ends if its hash differs from that of the others.
or_has_ended() { "$@" || has_ended "$(pid_of "$2")"; } # CONDITION HOST
await_all() { # CONDITION
    for host in $hosts; do
        until_true "$archive: $1 $host" or_has_ended "$1" "$host"
        ! has_ended "$(pid_of "$host")" || die "$archive: $host has ended: $(tail -n 1 "$work/$host/log")"
    done
}

compare() {
    for host in $hosts; do
        list_keys "$program" "$(data_of "$host")" "$(cat "$work/rev")" >"$work/keys" ||
            die "$archive: $host shows no keys"
        silent "$archive: keys that differ on $host" diff -a "$work/keys" "$work/keys.txt"
        (list "$(at "$host")") >"$work/now" || die "$archive: $host shows no files"
        silent "$archive: files that differ on $host" diff "$work/now" "$work/now.txt"
    done
}

check_archive() { # ARCHIVE
    archive=$(basename "$1" .tar.xz)
    tar -C "$work" -xf "$1"
    for host in $hosts; do
        mkdir -p "$(at "$host")"
        start "$host"
    done
    await_all reads
    compare
    if held=$("$program" get --data "$(at a)" --print-value-only .concordfs/pin/level 2>/dev/null); then
        for host in $hosts; do is "$archive: the held level on $host" "$(level_of "$host")" "$held"; done
        ends 0 "$program" del --data "$(at c)" .concordfs/pin/level
    fi
    await_all has_risen
    await_all serves
    for host in $hosts; do
        succeeds "$archive: $host stops" "$program" umount "$(at "$host")"
        succeeds "$archive: the daemon of $host" wait "$(pid_of "$host")"
        rm -r "$(data_of "$host")"
    done
}

[ $# -gt 0 ] || set -- "$SRCDIR"/tests/released/three/*.tar.xz
for file; do check_archive "$file"; done
finish
