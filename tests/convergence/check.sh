#!/bin/sh
# usage: tests/convergence/check.sh [--steps N] [--passed FOLDER] [SEED..]
#
# Plays a few fixed seeds, or the given ones. See README.md.
# shellcheck source-path=SCRIPTDIR
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null ||
    IS_APART=yes exec "$(dirname "$0")/../isolate" --network sh "$0" "$@"
. "$(dirname "$0")/../lib.sh"
need_root
need_program
need_command python3
[ -n "${IS_APART-}" ] || skip "no namespaces can be made"
make_work convergence
trap remove_work EXIT

[ $# -gt 0 ] || set -- --steps 18 1 2 3
HOME=$work WAIT_S=$WAIT_S python3 -Bu -m convergence --concordfs "$program" --work "$work" "$@"
