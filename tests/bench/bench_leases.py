"""The measurements of bench_leases.sh: bench_leases.py FOLDER [WORKLOAD..]

Each workload runs in short rounds that alternate between the clusters. A ratio is the median of the
rounds' ratios to the last cluster. Exit status 1: a goal was missed against a baseline.
"""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

FILES = 300
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "7"))
REPEATS = 200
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
    """Waits until an exclusion has ended that a slow flush of an earlier round has caused."""
    deadline = time.monotonic() + 70
    while (mount / "serves").exists() and time.monotonic() < deadline:
        if "read lease: held" in (mount / ".fs/status").read_text():
            return
        time.sleep(0.05)
    sys.exit(f"{mount} gets no lease")


# Each workload returns the number of its operations.


def list_long(mount: Path) -> int:
    run("ls", "-l", mount / "list")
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


WORKLOADS: dict[str, tuple[Callable[[Path], int], int]] = {
    "ls-l": (list_long, 6),
    "cat": (cat, 6),
    "git-status": (git_status, 6),
    "echo": (echo, 2),
    "tar-x": (untar, 2),
}


def measure(cluster: Path, workload: Callable[[Path], int]) -> float:
    """Returns the microseconds of one operation."""
    mount = follower(cluster)
    if cluster.name == "lease":
        await_lease(mount)
    began = time.perf_counter()
    count = workload(mount)
    return (time.perf_counter() - began) / count * 1e6


def compare(clusters: list[Path], name: str) -> bool:
    """Prints the line of a workload. Returns whether leases meet its goal."""
    workload, goal = WORKLOADS[name]
    rounds = [[measure(cluster, workload) for cluster in clusters] for _ in range(ROUNDS)]
    columns = range(len(clusters))
    times = [statistics.median(one[i] for one in rounds) for i in columns]
    ratios = [statistics.median(one[-1] / one[i] for one in rounds) for i in columns]
    cells = "".join(f"{times[i]:11.0f} us {ratios[i]:5.1f} x" for i in columns)
    is_met = ratios[0] >= goal
    verdict = f"   goal {goal} x: {'met' if is_met else 'MISSED'}" if len(clusters) > 2 else ""
    print(f"{name:11}{cells}{verdict}", flush=True)
    return is_met or not verdict


def main() -> int:
    base, names = Path(sys.argv[1]), sys.argv[2:] or list(WORKLOADS)
    if not set(names) <= set(WORKLOADS):
        sys.exit(f"the workloads are: {' '.join(WORKLOADS)}")
    clusters = [base / name for name in ("lease", "strict", "baseline") if (base / name).exists()]
    make_sources(base)
    for cluster in clusters:
        populate(cluster)
    print(" " * 11 + "".join(f"{cluster.name:>22}" for cluster in clusters), flush=True)
    results = [compare(clusters, name) for name in names]
    print(*(line for line in (follower(clusters[0]) / ".fs/status").read_text().splitlines()
            if line.startswith(("lease_", "read_rounds"))), sep=", ")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
