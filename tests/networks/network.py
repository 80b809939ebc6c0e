"""The links between the hosts of a cell.

    near host --- tests/slow/router --- far host, with the server
     |                  |
    balancer       idle host, which refuses every connection
"""
import fcntl
import os
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

from .conditions import (BALANCER, CLIENT_PORT, FAR, FAR_ALL, HOSTS_PORT, LAN_FAR, LAN_NEAR, NEAR, NEAR_V6, PEER_PORT,
                         REFUSING, Condition)
from .hosts import Host, OtherHost, Wrong, until_right

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
SYN = 2


def is_syn(packet: bytes) -> bool:
    """Tests for TCP's first packet, in IPv4 without options."""
    return packet[0] == 0x45 and packet[9] == socket.IPPROTO_TCP and packet[33] == SYN


def close_after_syn(device: int) -> None:
    while not is_syn(os.read(device, 2048)):
        pass
    os.close(device)


def attach(host: Host, device: str, *addresses: str) -> None:
    host.ip("link set lo up", f"link set {device} up", *(f"address add {address}/16 dev {device}" for address in addresses))


def check_temporary_address() -> None:
    if not subprocess.check_output("ip -6 address show dev lan temporary -tentative".split()):
        raise Wrong("the kernel makes no temporary address")


class Network:
    def __init__(self, router: str, near: Host, far: OtherHost) -> None:
        self.near, self.far, self.idle = near, far, OtherHost(near.program)
        self.balanced_s: list[float] = []  # when the balancer has accepted connections
        self.router = subprocess.Popen([router, "3"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        assert self.router.stdout and self.router.stdout.readline(), "the router does not start"
        near.ip(f"link set link2 netns {far.pid}", f"link set link3 netns {self.idle.pid}")
        attach(near, "link1", NEAR)
        attach(far, "link2", *FAR_ALL)
        attach(self.idle, "link3", REFUSING)

    def apply(self, condition: Condition) -> None:
        assert self.router.stdin
        self.router.stdin.write(f"0 0 {condition.round_trip_ms}\n".encode())
        if condition.has_ipv6_route:
            self.near.ip(f"address add {NEAR_V6}/64 dev link1 nodad")
        if condition.ipv6_block:
            self.near.ip(f"route add {condition.ipv6_block} ::/0")
        if condition.udp_block:
            self.near.ip(f"rule add ipproto udp {condition.udp_block}")
        if condition.has_temporary_address:
            self.add_ipv6_lan()
        if condition.has_balancer_endpoint or BALANCER in condition.addresses:
            self.start_balancer()
        if condition.loses_syn:
            self.lose_next_syn()

    def add_ipv6_lan(self) -> None:
        self.near.ip(f"link add lan type veth peer name lan netns {self.far.pid}")
        Path("/proc/sys/net/ipv6/conf/lan/use_tempaddr").write_text("2")
        Path("/proc/sys/net/ipv6/conf/lan/accept_dad").write_text("0")
        self.far.ip("link set lan up", f"address add {LAN_FAR}/64 dev lan nodad")
        self.near.ip("link set lan up", f"address add {LAN_NEAR}/64 dev lan mngtmpaddr nodad")
        until_right(check_temporary_address)

    def start_balancer(self) -> None:
        self.near.ip(f"address add {BALANCER}/32 dev lo")
        for port in CLIENT_PORT, PEER_PORT, HOSTS_PORT:
            threading.Thread(target=self.balance, args=[socket.create_server((BALANCER, port))], daemon=True).start()

    def balance(self, listener: socket.socket) -> None:
        while True:
            with listener.accept()[0]:
                self.balanced_s.append(time.monotonic())

    def lose_next_syn(self) -> None:
        """Routes the far host into a device that vanishes, with that route, after the first SYN."""
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"sink", IFF_TUN | IFF_NO_PI))
        self.near.ip("link set sink up", f"route add {FAR}/32 dev sink src {NEAR}")
        threading.Thread(target=close_after_syn, args=[device], daemon=True).start()
