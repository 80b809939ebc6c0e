"""The addresses of a cell, and the columns of the matrix."""
from dataclasses import dataclass

NAME = "kv.test"

# The router selects a host by the last byte of an IPv4 address, and drops all IPv6.
NEAR = "10.79.0.1"
FAR_ALL = tuple(f"10.79.{number}.2" for number in range(6))
FAR = FAR_ALL[0]
REFUSING = "10.79.0.3"
SILENT_ALL = "10.79.0.9", "10.79.0.10", "10.79.0.11"
SILENT = SILENT_ALL[0]
SILENT_V6 = "2001:db8:1::9", "2001:db8:1::10", "2001:db8:1::11"
NEAR_V6 = "2001:db8:1::1"

# These do not pass the router.
BALANCER = "10.80.0.1"  # accepts and closes, as haproxy without a backend
LAN_NEAR, LAN_FAR = "2001:db8:2::1", "2001:db8:2::2"

CLIENT_PORT, PEER_PORT, HOSTS_PORT = 2379, 2380, 2382


@dataclass(frozen=True)
class Condition:
    addresses: tuple[str, ...] = (FAR,)  # of NAME, in the order of the resolver
    round_trip_ms: int = 2
    lookup_s: float = 0
    name_missing_s: float = 0  # counted from the first query
    has_dead_name_server: bool = False
    has_ipv6_route: bool = False
    ipv6_block: str = ""  # the type of a route that refuses all IPv6
    udp_block: str = ""  # the action of a rule for UDP over IPv4, except to this host's own addresses, such as its name server
    has_temporary_address: bool = False
    has_balancer_endpoint: bool = False
    loses_syn: bool = False

    @property
    def near_address(self) -> str:
        """Returns the address at which the far host can reach the near one for good."""
        return f"[{LAN_NEAR}]" if self.has_temporary_address else NEAR


CONDITIONS = {
    "control": Condition(),
    "dead_name_server": Condition(has_dead_name_server=True),
    "short_lookup_far": Condition(lookup_s=0.8, round_trip_ms=200),
    "lookup_2s": Condition(lookup_s=2),
    "lookup_4s": Condition(lookup_s=4),
    "late_name": Condition(name_missing_s=5),
    "first_silent": Condition((SILENT, FAR)),
    "first_silent_far": Condition((SILENT, FAR), round_trip_ms=200),
    "first_refusing": Condition((REFUSING, FAR)),
    "second_balancer": Condition((FAR, BALANCER), round_trip_ms=300),
    "ipv6_no_route": Condition((FAR, SILENT_V6[0])),
    "ipv6_dropped": Condition((SILENT_V6[0], FAR), has_ipv6_route=True),
    "ipv6_temporary": Condition((LAN_FAR,), has_temporary_address=True),
    "six_ipv6_dropped": Condition(SILENT_V6 + FAR_ALL[:3], has_ipv6_route=True),
    "six_far": Condition(FAR_ALL[:3] + SILENT_V6, round_trip_ms=200),
    "six_ipv4_far": Condition(FAR_ALL, round_trip_ms=200),
    "syn_lost": Condition(loses_syn=True),
    "balancer_endpoint": Condition(has_balancer_endpoint=True),
}
