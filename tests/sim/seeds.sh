#!/bin/sh
# Some simulated runs, the same ones each time, and some of them twice; then some on LevelDB, of which a few are
# never the same. tests/sim.mk runs more.
simulate=$BUILDDIR/tests/sim/simulate
"$simulate" --seeds 40 --from 1 --no-shrink && "$simulate" --twice 5 --from 1 || exit 1
# A configuration entry is still queued when the core restores a newer snapshot.
"$simulate" --seeds 1 --from 978403132 --no-shrink || exit 1
# The log fails while several appends wait for space.
"$simulate" --seeds 1 --from 182469983 --no-shrink || exit 1
# The response to a repeated request was compacted, while the session and a later request of it live.
"$simulate" --seeds 1 --from 939331827 --no-shrink || exit 1
# A learner has moved, and the leader is a member that it has never heard of.
"$simulate" --seeds 1 --from 173672944 --no-shrink || exit 1
# After four failed elections, a leader hands over before the next tick, and the request for votes is lost.
"$simulate" --seeds 1 --from 961276300 --no-shrink || exit 1
# Members with slow disks have voted before their early campaign is due.
"$simulate" --seeds 1 --from 961277085 --no-shrink || exit 1
# A follower restarts, and the other one's confirmation of the leader's disk waits in a slow link.
"$simulate" --seeds 1 --from 98059905 --no-shrink || exit 1
# A follower with a large proposal on a slow link misses some heartbeats.
"$simulate" --seeds 1 --from 807041825 --no-shrink || exit 1
folder=$(mktemp -d "$BUILDDIR/tests/sim/leveldb-XXXXXX") || exit 1
trap 'rm -rf "$folder"' EXIT
"$simulate" --seeds 8 --from 1 --leveldb "$folder" --no-shrink &&
    "$simulate" --seeds 4 --leveldb "$folder" --no-shrink
