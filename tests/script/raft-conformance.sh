#!/bin/sh
# The raft core against the conversations of etcd-io/raft. They are data that stands beside this tree
# or where RAFT_TESTDATA says; without them there is nothing to compare with.
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
data=${RAFT_TESTDATA:-$SRCDIR/../shared/raft-testdata}
# Unlike a package, the data cannot be installed, so even CI may lack it.
if [ -z "${RAFT_TESTDATA-}" ] && [ ! -d "$data" ]; then
    CI=false
    skip "RAFT_TESTDATA does not name a checkout of etcd-io/raft; see tests/README.md"
fi
if [ -d "$data/testdata" ]; then
    set -- testdata quorum/testdata confchange/testdata
else
    set -- interaction quorum confchange
fi
unset REWRITE
count=0
status=0
for folder in "$@"; do
    for file in "$data/$folder"/*.txt; do
        [ -f "$file" ] || die "'$data/$folder' has no conversations: set RAFT_TESTDATA to the absolute path of a checkout of etcd-io/raft"
        count=$((count + 1))
        "$BUILDDIR/tests/script/raft-script" -c "$file" || status=1
    done
done
echo "raft-conformance: $count files, status $status"
exit $status
