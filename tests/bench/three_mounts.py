"""Three members with a mount each, in a network namespace of their own, for benchmarks."""

import ctypes
import multiprocessing
import os
import queue
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from harness.daemons import Daemon, Daemons, founders
from harness.waiting import Wait

HOSTS = (1, 2, 3)
TIMEOUT_S = 300  # of each command and each wait
PEER_PORT, PROXIED_PORT = 7000, 7100  # plus the number of the host
FORKING = multiprocessing.get_context("fork")


def isolate() -> None:
    """Starts this program again in its own network and mount namespaces."""
    if not os.getenv("BENCH_IS_ISOLATED"):
        os.environ["BENCH_IS_ISOLATED"] = "yes"
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, "-B", *sys.argv])
    shell("ip link set lo up")
    with suppress(PermissionError):  # real-time priority keeps other programs out of the times
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))


def program_path(argument: str) -> str:
    if not (path := shutil.which(argument)):
        sys.exit(f"'{argument}' is not a program")
    return os.path.realpath(path)


def work_folder() -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory(prefix="concordfs-bench-", dir=os.getenv("BENCH_DIR"))


def shell(command: str, environment: Mapping[str, object] | None = None) -> str:
    added = {name: str(value) for name, value in (environment or {}).items()}
    return subprocess.check_output(
        ["bash", "-ec", command], stdin=subprocess.DEVNULL, text=True, timeout=TIMEOUT_S,
        cwd="/", env={**os.environ, "LC_ALL": "C", **added})


def wait_until(what: str, condition: Callable[[], object]) -> None:
    """Waits until condition returns true without an OSError."""
    for _ in Wait(TIMEOUT_S, 0.05, SystemExit).poll(what):
        with suppress(OSError):
            if condition():
                return


def forward(source: socket.socket, target: socket.socket, delay_s: ctypes.c_double) -> None:
    """Copies source to target, each part delay_s after its arrival.

    The delays overlap, so the link has a latency, but no limit on its rate.
    """
    parts: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

    def deliver() -> None:
        with suppress(OSError):
            while (part := parts.get())[1]:
                time.sleep(max(0, part[0] - time.monotonic()))
                target.sendall(part[1])
        for end in source, target:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    threading.Thread(target=deliver, daemon=True).start()
    with suppress(OSError):
        while data := source.recv(1 << 16):
            parts.put((time.monotonic() + delay_s.value, data))
    parts.put((0, b""))


def proxy(listener: socket.socket, port: int, delay_s: ctypes.c_double) -> None:
    while True:
        near = listener.accept()[0]
        try:
            far = socket.create_connection(("127.0.0.1", port))
        except OSError:
            near.close()
            continue
        for one, other in (near, far), (far, near):
            one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=forward, args=(one, other, delay_s), daemon=True).start()


class Cluster:
    """Members m1 to m3. Clusters that run at the same time need different addresses."""

    def __init__(self, program: str, work: Path, address: str = "127.0.0.1",
                 reads: str = "strict", has_proxy: bool = False) -> None:
        self.program, self.work, self.address = program, work, address
        self.reads, self.has_proxy = reads, has_proxy
        self.members = Daemons()
        self.delay_s = FORKING.RawValue(ctypes.c_double, 0)  # one way; the proxies share it

    def set_round_trip(self, ms: float) -> None:
        self.delay_s.value = ms / 2000

    def mount(self, host: int) -> Path:
        return self.work / f"m{host}"

    def data(self, host: int) -> Path:
        return self.work / f"d{host}"

    def start(self, host: int) -> None:
        self.mount(host).mkdir(parents=True, exist_ok=True)
        peers = {f"m{peer}": f"{self.address}:{PEER_PORT + peer}" for peer in HOSTS}
        command = [self.program, "mount", "-f", "-o", f"restart=off,reads={self.reads}",
                   "--name", f"m{host}", "--data", str(self.data(host)),
                   "--cluster", founders(peers)]
        # The proxy has the address that the peers know, and forwards to the real one.
        if self.has_proxy:
            command += ["--listen", f"127.0.0.1:{PROXIED_PORT + host}",
                        "--advertise", peers[f"m{host}"]]
        self.members[f"m{host}"] = Daemon([*command, self.mount(host)], self.work / f"log{host}",
                                          self.mount(host))

    def serves(self, host: int) -> bool:
        return (self.mount(host) / ".fs/revision").read_text() != ""

    def leads(self, host: int) -> bool:
        status = (self.mount(host) / ".fs/status").read_text()
        return re.search(r"^leader: .*this member", status, re.M) is not None

    def metrics(self, host: int) -> str:
        with socket.socket(socket.AF_UNIX) as member:
            member.settimeout(TIMEOUT_S)
            member.connect(str(self.data(host) / "sock"))
            member.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            return member.makefile(errors="replace").read()

    def start_proxy(self, host: int, cleanup: ExitStack) -> None:
        with socket.create_server((self.address, PEER_PORT + host)) as listener:
            process = FORKING.Process(
                target=proxy, args=(listener, PROXIED_PORT + host, self.delay_s), daemon=True)
            process.start()
        cleanup.callback(process.join)
        cleanup.callback(process.kill)

    @contextmanager
    def running(self) -> Iterator[None]:
        with ExitStack() as cleanup:
            cleanup.callback(self.members.end)
            for host in HOSTS:
                if self.has_proxy:
                    self.start_proxy(host, cleanup)
                self.start(host)
            wait_until("all members serve", lambda: all(map(self.serves, HOSTS)))
            yield
