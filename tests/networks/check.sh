#!/bin/sh
# usage: tests/networks/check.sh [--jobs N] [--passed FOLDER] [all | ROW | CONDITION | ROW:CONDITION | SITUATION]..
#
# Plays the given cells, or a few that cover each rule for names and addresses. See README.md.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/../lib.sh"
need_root
need_fuse
need_program
need_command python3 ip nsenter
unshare --net --pid --fork --mount-proc true 2>/dev/null || skip "no namespaces can be made"
[ -c /dev/net/tun ] || skip "there is no /dev/net/tun"
[ -e /proc/net/if_inet6 ] || skip "the kernel has no IPv6"
router=$BUILDDIR/tests/slow/router
[ -x "$router" ] || die "there is no $router: run \"make slow-programs\" in the build folder"
make_work networks

# Other tests must not use up the program's own timeouts. A nice value may not be enough, because each daemon has its own session.
chrt --rr --pid 1 $$ 2>/dev/null || renice -n -10 -p $$ >/dev/null 2>&1

# The longest come first.
[ $# -gt 0 ] || set -- --jobs 22 \
    join:dead_name_server members_late_route member_restart:short_lookup_far publish:dead_name_server get:dead_name_server \
    sync_lookup_8s join_advertised etcd_mount:lookup_4s member_restart:first_silent_far sync_once:six_far \
    sync_blackhole sync_without_udp_v4 join:ipv6_dropped join:ipv6_temporary publish:first_silent get:first_silent \
    get_late_first get_head_start get_stopped_member sync_stopped_member join_unknown_name health_hanging_lookup

CONCORDFS_TEST_SMALL_SEGMENTS=yes WAIT_S=$WAIT_S PYTHONPATH=$(realpath "$SRCDIR/tests") python3 -Bu -m networks \
    --concordfs "$(realpath "$program")" --router "$(realpath "$router")" --work "$work" "$@"
