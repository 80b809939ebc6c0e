"""Measures what the daemons use. A sample maps "SUBJECT MEASURE" to a number."""
import os
import re
from collections import Counter
from contextlib import closing, suppress
from pathlib import Path

from .api_load import Gateway
from .cluster import Cluster
from .fleet_load import FleetLoad
from .world import Daemon, expect

Sample = dict[str, int]

# Measured apart, so that large files do not hide the growth of small ones.
FILE_KINDS = {
    "log": r"/log(\.1)?$",
    "LOG": r"/LOG(\.old)?$",
    "MANIFEST": r"/MANIFEST-\d+$",
    "reserve": r"/reserve$",
    "tables": r"\.(ldb|log)$",
    "values": r"(\.val|/objects/\w+)$",
}


def read_status(pid: int) -> dict[str, int]:
    rows = (line.split() for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return {row[0].rstrip(":"): int(row[1]) for row in rows if row[1:] and row[1].isdigit()}


def measure_processes(daemon: Daemon) -> Counter[str]:
    """Includes the keeper of a mount. Mapped files are left out: the kernel reclaims them."""
    use: Counter[str] = Counter()
    keepers = [read_status(daemon.pid)["PPid"]] if daemon.command == "mount" else []
    for pid in daemon.pid, *keepers:
        status = read_status(pid)
        use["memory"] += 1024 * (status["RssAnon"] + status["RssShmem"] + status["VmSwap"])
        use["threads"] += status["Threads"]
        use["descriptors"] += len(os.listdir(f"/proc/{pid}/fd"))
    return use


def classify(path: str) -> str:
    return next((kind for kind, pattern in FILE_KINDS.items() if re.search(pattern, path)), "other")


def measure_disk(daemon: Daemon) -> Counter[str]:
    use: Counter[str] = Counter()
    for root in daemon.data, *([daemon.files] if daemon.command == "sync" else []):
        for folder, folders, names in os.walk(root):
            use["files"] += len(folders) + len(names)
            for path in (f"{folder}/{name}" for name in names):
                with suppress(FileNotFoundError):
                    use[classify(path)] += os.lstat(path).st_size
    return use


class Sampler:
    def __init__(self, cluster: Cluster, fleet: FleetLoad) -> None:
        self.cluster = cluster
        self.fleet = fleet
        self.pids = {daemon: daemon.pid for daemon in (*cluster.permanent, *fleet.permanent)}

    def take(self) -> Sample:
        uses = {daemon.name: measure_disk(daemon)
                for daemon in (*self.pids, self.cluster.rebooted, self.fleet.spare)}
        for daemon, pid in self.pids.items():
            # The keeper of a mount restarts a crashed daemon, which only its new pid reveals.
            expect(f"the process of {daemon.name}", daemon.pid, pid)
            uses[daemon.name] += measure_processes(daemon)
        uses["cluster"] = self._measure_cluster()
        return {f"{subject} {measure}": amount
                for subject, use in uses.items() for measure, amount in use.items()}

    def _measure_cluster(self) -> Counter[str]:
        with closing(Gateway(self.fleet.admin)) as gateway:
            lines = gateway.fetch("/metrics").read().decode().splitlines()
        metrics = dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
        invitations = self.fleet.admin.concordfs("host", "invitations").splitlines()
        return Counter(hosts=len(self.fleet.list_hosts()), invitations=len(invitations),
                       metrics=len(metrics), keys=int(metrics["etcd_debugging_mvcc_keys_total"]),
                       quota=int(metrics["etcd_mvcc_db_total_size_in_bytes"])
                       + int(metrics["concordfs_history_size_bytes"]))
