"""The hosts, names and network of one cell, and the steps that its rows share."""
import re
import time
from pathlib import Path

from .conditions import BALANCER, CLIENT_PORT, HOSTS_PORT, NAME, PEER_PORT, Condition
from .hosts import Failed, Host, OtherHost, Wrong, until_right
from .names import Names, name_far_host
from .network import Network

UNRESOLVED = re.compile("resolve|not known")
STARTS_MAX = 20  # each meets the balancer with a chance of a half or more


class World:
    """The network is perfect until begin() applies the condition."""

    def __init__(self, program: str, router: str, condition: Condition) -> None:
        self.condition = condition
        self.near = Host(program)
        self.near.ip("link set lo up")
        self.names = Names(self.near)
        self.far = OtherHost(program)
        name_far_host(self.far)
        self.network = Network(router, self.near, self.far)

    def begin(self) -> None:
        self.network.apply(self.condition)
        self.names.apply(self.condition)

    def endpoints(self, port: int = CLIENT_PORT) -> str:
        return f"{BALANCER}:{port},{NAME}:{port}" if self.condition.has_balancer_endpoint else f"{NAME}:{port}"

    def start_server(self) -> None:
        """Starts the member a on the far host. It also stands in for etcd."""
        self.far.run(f"serve --data a --name a --listen [::]:{PEER_PORT} --advertise {NAME}:{PEER_PORT} "
                     f"--listen-client [::]:{CLIENT_PORT} --open-clients --listen-hosts [::]:{HOSTS_PORT} "
                     f"--advertise-hosts {self.endpoints(HOSTS_PORT)}")
        self.save("one")

    def save(self, value: str) -> None:
        self.far.run(f"put --data a /app/conf {value}")

    def invite(self, command: str) -> None:
        Path("invitation").write_text(self.far.run(f"{command} --data a"))

    def start(self, line: str, undo: str = "") -> str:
        """Runs a command or a first start on the near host, and returns its output.

        Some begin with a random endpoint. They are undone and repeated until they have met the balancer."""
        output = self.run_once_named(line)
        for _ in range(STARTS_MAX if self.condition.has_balancer_endpoint else 0):
            if self.network.balanced_s:
                break
            if undo:
                self.near.run(undo)
            output = self.near.run(line)
        return output

    def run_once_named(self, line: str) -> str:
        """Runs line. While the name does not exist, it may fail if it reports that, and must work later."""
        try:
            return self.near.run(line)
        except Failed as failure:
            if not self.condition.name_missing_s or not UNRESOLVED.search(failure.output):
                raise
        time.sleep(self.names.missing_for_s())
        return self.near.run(line)

    def check_follows(self, path: str) -> None:
        self.save("two")
        until_right(lambda: check_file(path, "two"))


def check_equal(what: str, got: str, wanted: str) -> None:
    if got.strip() != wanted:
        raise Wrong(f'{what} is "{got.strip()}", not "{wanted}"')


def check_file(path: str, wanted: str) -> None:
    try:
        check_equal(path, Path(path).read_text(), wanted)
    except OSError as error:
        raise Wrong(str(error)) from None


def check_value(host: Host, data: str, wanted: str) -> None:
    check_equal(f"the value on {data}", host.run(f"get --data {data} --print-value-only /app/conf"), wanted)
