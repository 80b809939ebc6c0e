"""The measurements of bench_leases.sh: bench_leases.py FOLDER [WORKLOAD..]

Each workload runs in short rounds that alternate between two clusters, which take turns to begin. A
line has their median times, and the median and the quartiles of the rounds' ratios. A second
line has the FUSE requests of an operation on all three mounts, including those that count them.
"""

import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from harness.waiting import Wait

FILES = 300
ROUNDS = max(int(os.environ.get("BENCH_ROUNDS", "41")), 2)
ROUNDS_OF_TAR = max(ROUNDS // 3, 2)
REPEATS = 50
IDLE_REQUESTS = 40  # above what reading the status of three mounts takes
IDENTITY = ["-c", "user.name=bench", "-c", "user.email=bench@localhost"]


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def make_sources(base: Path) -> None:
    """Makes a repository of FILES files in three folders, and an archive of these files."""
    tree = base / "repository"
    for number in range(FILES):
        file = tree / str(number // 100) / f"file-{number}"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"file {number}\n")
    run("tar", "-cf", base / "tree.tar", "-C", tree, ".")
    run("git", "-C", tree, "init", "-q", "--template=")
    run("git", "-C", tree, "add", ".")
    run("git", "-C", tree, *IDENTITY, "commit", "-qm", "bench")
    run("git", "-C", tree, "repack", "-adq")


def leads(mount: Path) -> bool:
    return " leader self" in (mount / ".fs/status").read_text()


def follower(cluster: Path) -> Path:
    return cluster / ("b" if leads(cluster / "a") else "a")


def populate(cluster: Path) -> None:
    """Writes through the leader, so that a slow flush excludes no follower from leases."""
    mount = next((cluster / host for host in "bc" if leads(cluster / host)), cluster / "a")
    run("cp", "-r", cluster.parent / "repository", mount)
    run("git", "-C", mount / "repository", "status")  # refreshes the index
    (mount / "list").mkdir()
    for number in range(FILES):
        (mount / "list" / f"file-{number}").write_text("x\n")


def await_lease(mount: Path) -> None:
    """Reads until the mount holds a read lease.

    After a slow flush in an earlier round, the leader may refuse it leases for up to 60 s.
    """
    for _ in Wait(70, 0.05).tries():
        if not (mount / "serves").exists():
            break
        if "read lease: held" in (mount / ".fs/status").read_text():
            return
    sys.exit(f"{mount} gets no lease")


# Each workload returns the number of its operations.


def list_long(mount: Path) -> int:
    run("ls", "-l", mount / "list")
    return 1


def list_long_here(mount: Path) -> int:
    subprocess.run(["ls", "-l"], check=True, stdout=subprocess.DEVNULL, cwd=mount / "list")
    return 1


def cat(mount: Path) -> int:
    path = str(mount / "serves")
    for _ in range(REPEATS):
        fd = os.open(path, os.O_RDONLY)
        os.fstat(fd)
        while os.read(fd, 65536):
            pass
        os.close(fd)
    return REPEATS


def git_status(mount: Path) -> int:
    run("git", "-C", mount / "repository", "status")
    return 1


def echo(mount: Path) -> int:
    path = str(mount / "saved")
    for _ in range(REPEATS):
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        os.write(fd, b"8080\n")
        os.close(fd)
    return REPEATS


def untar(mount: Path) -> int:
    folder = mount / f"tar-{time.monotonic_ns()}"
    folder.mkdir()
    run("tar", "-xf", mount.parent.parent / "tree.tar", "-C", folder)
    return FILES


WORKLOADS: dict[str, Callable[[Path], int]] = {
    "ls-l": list_long,
    "ls-l-here": list_long_here,
    "cat": cat,
    "git-status": git_status,
    "echo": echo,
    "tar-x": untar,
}


def count_requests(cluster: Path) -> int:
    """Returns the requests of all mounts, once their replays of inotify events have ended."""
    # Reading the status makes requests too, so the count never stands still.
    previous = -IDLE_REQUESTS
    while True:
        status = "".join((cluster / host / ".fs/status").read_text() for host in "abc")
        count = sum(map(int, re.findall(r"^requests: (\d+)", status, re.MULTILINE)))
        if count - previous < IDLE_REQUESTS:
            return count
        previous = count
        time.sleep(0.03)


def measure(cluster: Path, workload: Callable[[Path], int]) -> tuple[float, float]:
    """Returns the microseconds and the requests of one operation."""
    mount = follower(cluster)
    requests = count_requests(cluster)
    if cluster.name.endswith("lease"):
        await_lease(mount)
    began = time.perf_counter()
    count = workload(mount)
    elapsed = time.perf_counter() - began
    return elapsed / count * 1e6, (count_requests(cluster) - requests) / count


def choose_pairs(base: Path) -> list[tuple[str, str]]:
    """Returns the clusters to compare. A baseline may be too old for leases."""
    if not (base / "baseline-strict").exists():
        return [("lease", "strict")]
    leased = "baseline-lease" if (base / "baseline-lease").exists() else "baseline-strict"
    return [("lease", leased), ("strict", "baseline-strict")]


def compare(ours: Path, theirs: Path, name: str) -> None:
    """Prints the line of a workload on two clusters."""
    times: dict[Path, list[float]] = {ours: [], theirs: []}
    requests: dict[Path, list[float]] = {ours: [], theirs: []}
    for number in range(ROUNDS_OF_TAR if name == "tar-x" else ROUNDS):
        for cluster in (ours, theirs) if number % 2 else (theirs, ours):
            elapsed, count = measure(cluster, WORKLOADS[name])
            times[cluster].append(elapsed)
            requests[cluster].append(count)
    ratios = [their / our for our, their in zip(times[ours], times[theirs])]
    low, ratio, high = statistics.quantiles(ratios)
    cells = "".join(f"{cluster.name:>16} {statistics.median(one):7.0f} us"
                    for cluster, one in times.items())
    print(f"{name:10}{cells} {ratio:6.2f} x ({low:.2f} to {high:.2f})")
    print("  requests" + "   ".join(f"{statistics.median(one):24.1f}" for one in requests.values()),
          flush=True)


def main() -> int:
    base, names = Path(sys.argv[1]), sys.argv[2:] or list(WORKLOADS)
    if not set(names) <= set(WORKLOADS):
        sys.exit(f"the workloads are: {' '.join(WORKLOADS)}")
    pairs = choose_pairs(base)
    make_sources(base)
    if set(names) - {"cat", "echo", "tar-x"}:  # these need no tree
        for cluster in {cluster for pair in pairs for cluster in pair}:
            populate(base / cluster)
    for name in names:
        for ours, theirs in pairs:
            compare(base / ours, base / theirs, name)
    print(*(line for line in (follower(base / "lease") / ".fs/status").read_text().splitlines()
            if line.startswith(("lease_", "read_rounds"))), sep=", ")
    return 0


if __name__ == "__main__":
    sys.exit(main())
