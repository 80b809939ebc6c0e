#!/bin/sh
# usage: tests/erasure/check.sh [OPTION..] SEED..
#
# Plays the given seeds; --help lists the options. See README.md.
# shellcheck source-path=SCRIPTDIR
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null ||
    IS_APART=yes exec "$(dirname "$0")/../isolate" --network sh "$0" "$@"
. "$(dirname "$0")/../lib.sh"
need_root
need_fuse
need_program
need_command python3
[ -n "${IS_APART-}" ] || skip "no namespaces can be made"
make_work erasure

HOME=$work LC_ALL=C python3 -Bu -m erasure --concordfs "$program" --work "$work" "$@"
