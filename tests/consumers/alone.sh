#!/bin/sh
# A cluster of one member lets the kernel cache names, so it answers other requests than those of check.sh.
[ -n "${FULL-}" ] || set -- --only edit publish
MEMBERS=a exec "$(dirname "$0")/check.sh" "$@"
