#!/bin/sh
# Watchers of only some events, beside links, slow writers and daemons that lag. The quick part plays one timing.
set -- lag
[ -z "${FULL-}" ] || set -- prompt lag late interrupted
exec "$(dirname "$0")/check.sh" --events "$@"
