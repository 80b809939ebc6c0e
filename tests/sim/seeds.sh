#!/bin/sh
# Some simulated runs, the same ones each time, and some of them twice; then some on LevelDB, of which a few are
# never the same. tests/sim.mk runs more.
simulate=$BUILDDIR/tests/sim/simulate
seeds=4 twice=1 on_leveldb=1 fresh=1
[ -z "${FULL-}" ] || seeds=40 twice=5 on_leveldb=8 fresh=4
"$simulate" --seeds $seeds --from 1 --no-shrink && "$simulate" --twice $twice --from 1 || exit 1
folder=$(mktemp -d "$BUILDDIR/tests/sim/leveldb-XXXXXX") || exit 1
trap 'rm -rf "$folder"' EXIT
"$simulate" --seeds $on_leveldb --from 1 --leveldb "$folder" --no-shrink &&
    "$simulate" --seeds $fresh --leveldb "$folder" --no-shrink
