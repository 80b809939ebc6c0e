"""Measures how long a request on a follower takes when the leader has just been killed.

Each side has three members with default settings, and the sides take turns. A trial sends SIGKILL
to the leader, begins one request at once, and ends with its success. Then the member is restarted.

  save   opens, writes and closes a file; etcd: a put
  read   opens and reads a file; etcd: a linearizable range
  lock   flock of an open file; etcd: a txn that creates a key

A mount repeats its requests by itself. etcd would wait for seconds for one that it has forwarded to
the dead leader, so its client starts again every 50 ms. Needs root. ETCD names the program of etcd;
the default is the one in the PATH, if any. BENCH_DIR chooses the disk.
"""

import argparse
import base64
import fcntl
import http.client
import json
import os
import random
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import Any

from harness.daemons import Daemon, Daemons, founders
from three_mounts import HOSTS, TIMEOUT_S, Cluster, isolate, program_path, wait_until, work_folder

WORKLOADS = ("save", "read", "lock")
CONTENT = b"x" * 256
SETTLE_S = 1.0  # after a restart, for all connections to return
ETCD_PEER_PORT, ETCD_CLIENT_PORT = 7200, 7300  # plus the number of the host
ETCD_REPEAT_S = 0.05

Request = Callable[[], object]


class Mounts(Cluster):
    """Our side. Etcd has the same methods, so that run_trial can use either."""

    @contextmanager
    def prepared(self, host: int, workload: str) -> Iterator[Request]:
        # Only the yielded function is timed.
        path = self.mount(host) / "file"
        path.write_bytes(CONTENT)
        if workload == "lock":
            with path.open() as file:
                yield lambda: fcntl.flock(file, fcntl.LOCK_EX)
        elif workload == "read":
            yield path.read_bytes
        else:
            yield lambda: path.write_bytes(CONTENT.upper())


class Etcd:
    def __init__(self, program: str, work: Path) -> None:
        self.program, self.work = program, work
        self.members = Daemons()

    def start(self, host: int) -> None:
        self.work.mkdir(exist_ok=True)
        name = f"m{host}"
        peers = {f"m{peer}": f"http://127.0.0.1:{ETCD_PEER_PORT + peer}" for peer in HOSTS}
        clients = f"http://127.0.0.1:{ETCD_CLIENT_PORT + host}"
        self.members[name] = Daemon(
            [self.program, "--name", name, "--data-dir", self.work / f"d{host}",
             "--listen-peer-urls", peers[name], "--initial-advertise-peer-urls", peers[name],
             "--listen-client-urls", clients, "--advertise-client-urls", clients,
             "--initial-cluster", founders(peers), "--log-level", "error"], self.work / f"log{host}")

    def call(self, host: int, method: str, body: object, timeout_s: float = 1) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", ETCD_CLIENT_PORT + host, timeout_s)
        try:
            connection.request("POST", f"/v3/{method}", json.dumps(body))
            response = connection.getresponse()
            if response.status != 200:
                raise OSError(f"{method}: {response.read()!r}")
            return json.load(response)
        finally:
            connection.close()

    def repeat(self, host: int, method: str, body: object) -> None:
        """Sends the request again every ETCD_REPEAT_S, until it succeeds."""
        for _ in range(int(TIMEOUT_S / ETCD_REPEAT_S)):
            began = time.monotonic()
            with suppress(OSError):
                self.call(host, method, body, ETCD_REPEAT_S)
                return
            time.sleep(max(0, began + ETCD_REPEAT_S - time.monotonic()))
        raise TimeoutError(f"etcd does not answer {method}")

    def serves(self, host: int) -> bool:
        return "header" in self.call(host, "kv/range", {"key": encode(b"file")})

    def leads(self, host: int) -> bool:
        status = self.call(host, "maintenance/status", {})
        return bool(status.get("leader") == status["header"]["member_id"])

    @contextmanager
    def prepared(self, host: int, workload: str) -> Iterator[Request]:
        put = {"key": encode(b"file"), "value": encode(CONTENT)}
        lock = {"key": encode(random.randbytes(8))}
        self.repeat(host, "kv/put", put)
        method, body = {
            "save": ("kv/put", put),
            "read": ("kv/range", {"key": put["key"]}),
            "lock": ("kv/txn", {"compare": [{**lock, "target": "CREATE", "createRevision": 0}],
                                "success": [{"requestPut": lock}]}),
        }[workload]
        yield lambda: self.repeat(host, method, body)

    @contextmanager
    def running(self) -> Iterator[None]:
        try:
            for host in HOSTS:
                self.start(host)
            yield
        finally:
            self.members.end()


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def run_trial(side: Mounts | Etcd, workload: str) -> float:
    """Returns the time in ms from the kill to the response."""
    wait_until("all members serve", lambda: all(map(side.serves, HOSTS)))
    time.sleep(SETTLE_S)
    leader = next(filter(side.leads, HOSTS))
    follower = random.choice([host for host in HOSTS if host != leader])
    daemon = side.members[f"m{leader}"]
    with side.prepared(follower, workload) as request:
        began = time.monotonic()
        daemon.process.kill()
        request()
        elapsed_s = time.monotonic() - began
    daemon.end()
    side.start(leader)
    return elapsed_s * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=program_path)
    parser.add_argument("baseline", type=program_path, nargs="?", help="another build")
    parser.add_argument("--kills", type=int, default=15, help="for each side and workload")
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=WORKLOADS)
    options = parser.parse_args()
    isolate()
    with ExitStack() as cleanup:
        work = Path(cleanup.enter_context(work_folder()))
        sides: dict[str, Mounts | Etcd] = {"ours": Mounts(options.program, work / "ours")}
        if options.baseline:
            sides["baseline"] = Mounts(options.baseline, work / "baseline", "127.0.0.2")
        if etcd := os.getenv("ETCD") or shutil.which("etcd"):
            sides["etcd"] = Etcd(etcd, work / "etcd")
            print(subprocess.check_output([etcd, "--version"], text=True).splitlines()[0])
        for side in sides.values():
            cleanup.enter_context(side.running())
        print(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}, {options.kills} kills each")
        print("workload side      median ms  least   most  ours/side", flush=True)
        for workload in options.workloads:
            rounds = [{name: run_trial(side, workload) for name, side in sides.items()}
                      for _ in range(options.kills)]
            ours = median(times["ours"] for times in rounds)
            for name in sides:
                ms = [times[name] for times in rounds]
                print(f"{workload:8} {name:9} {median(ms):9.0f} {min(ms):6.0f} {max(ms):6.0f}",
                      f"{ours / median(ms):10.3f}", flush=True)


if __name__ == "__main__":
    main()
