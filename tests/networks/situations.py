"""Cells beside the matrix. Each has a condition of its own, and most expect an error."""
from collections.abc import Callable
from dataclasses import replace

from .conditions import (BALANCER, CONDITIONS, FAR, LAN_FAR, NEAR, PEER_PORT, REFUSING, SILENT, SILENT_ALL, SILENT_V6,
                         Condition)
from .hosts import WAIT_S, Failed, Wrong, until_right
from .rows import get, prepare, sync_once
from .world import World, check_value

HEALTH_LIMIT_S = 75  # half of a lookup that hangs
FAR_ROUND_TRIP_S = 0.4

# The cause is the refusal of the IPv4 address, not the silence of the IPv6 one.
STOPPED_MEMBER = Condition((SILENT_V6[0], REFUSING), has_ipv6_route=True)


def check_fails(world: World, line: str, part: str, limit_s: int = WAIT_S) -> None:
    try:
        world.near.run(line, limit_s)
    except Failed as failure:
        if failure.status < 0 or part not in failure.output:
            raise Wrong(f'no error with "{part}": {failure}') from None
    else:
        raise Wrong(f'"{line}" succeeds')


def join_unknown_name(world: World) -> None:
    world.start_server()
    world.invite("member invite")
    world.begin()
    check_fails(world, "serve --data b --name b --join invitation", "resolve")


def join_advertised(world: World) -> None:
    """The joiner reaches the member by IPv6, but is to be reached by IPv4."""
    prepare(world, "member invite")
    world.near.run(f"serve --data b --name b --join invitation --learner --advertise {NEAR}:{PEER_PORT}")
    until_right(lambda: check_value(world.near, "b", "one"))


def health_hanging_lookup(world: World) -> None:
    world.names.hang()
    check_fails(world, f"health --timeout 1s --endpoints {world.endpoints()}", "unhealthy", HEALTH_LIMIT_S)


def get_stopped_member(world: World) -> None:
    world.begin()
    check_fails(world, f"get --endpoints {world.endpoints()} /app/conf", "refused")


def sync_stopped_member(world: World) -> None:
    world.begin()
    check_fails(world, f"sync --once --data b --endpoints {world.endpoints()} -o prefix=/app/ folder", "refused")


def get_head_start(world: World) -> None:
    """A distant server at the first of four addresses has time to respond before a near balancer is tried.

    A race with a real server would depend on the load. Here load can only lengthen the measured time."""
    world.begin()
    check_fails(world, f"get --endpoints {world.endpoints()} /app/conf", "")
    asked_s, balanced_s = world.names.first_query_s, world.network.balanced_s
    assert asked_s, "the name was not looked up"
    if balanced_s and balanced_s[0] - asked_s < FAR_ROUND_TRIP_S:
        raise Wrong(f"the second address is tried after only {balanced_s[0] - asked_s:.3f} s")


def members_late_route(world: World) -> None:
    """At first, connect() fails at once."""
    cluster = f"--cluster a={FAR}:{PEER_PORT},b={NEAR}:{PEER_PORT}"
    world.near.ip(f"route add unreachable {FAR}")
    world.far.run(f"serve --data a --name a {cluster}")
    world.near.run(f"serve --data b --name b {cluster}")
    check_fails(world, "health --timeout 1s --data b", "unhealthy")
    world.near.ip(f"route delete unreachable {FAR}")
    until_right(lambda: world.near.run("put --data b /app/conf one"))


SITUATIONS: dict[str, tuple[Callable[[World], None], Condition]] = {
    "join_unknown_name": (join_unknown_name, Condition(addresses=())),
    "join_advertised": (join_advertised, Condition((LAN_FAR,), has_temporary_address=True)),
    "sync_lookup_8s": (sync_once, Condition(lookup_s=8)),
    "sync_blackhole": (sync_once, replace(CONDITIONS["six_far"], ipv6_block="blackhole")),
    "sync_prohibit": (sync_once, replace(CONDITIONS["six_far"], ipv6_block="prohibit")),
    "sync_without_udp": (sync_once, replace(CONDITIONS["first_refusing"], udp_block="unreachable")),
    "sync_without_udp_v4": (sync_once, replace(CONDITIONS["ipv6_dropped"], udp_block="prohibit")),
    "health_hanging_lookup": (health_hanging_lookup, Condition()),
    "get_stopped_member": (get_stopped_member, STOPPED_MEMBER),
    "sync_stopped_member": (sync_stopped_member, STOPPED_MEMBER),
    "get_late_first": (get, Condition((FAR, SILENT), loses_syn=True)),
    "get_head_start": (get_head_start, Condition((SILENT_ALL[0], BALANCER, *SILENT_ALL[1:]))),
    "members_late_route": (members_late_route, Condition()),
}
