#!/usr/bin/env python3
"""bench_values.py PROGRAM SOURCE: what large files cost the device, and other work.

Writes MIB (default 1024) of large files to one of two new mounts, and counts the bytes that reach
the device. Then both mounts save, read and snapshot-copy the source folders of SOURCE, in ROUNDS
alternating rounds. Fails if a bound is exceeded.

Needs root: the data folders are on a loop device, which nothing else writes to.
"""
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

MIB = 1 << 20
WRITES_MAX = 2.3
CPU_RATIO_MAX = 1.3
FILE_MIB_MAX = 256
FOLDERS = ("cluster", "contrib", "fs", "mvcc", "proto", "wal")


def run(*words: object) -> None:
    subprocess.run([str(word) for word in words], check=True, stdout=subprocess.DEVNULL)


def device_bytes(folder: Path) -> int:
    run("sync", "-f", folder)
    device = folder.stat().st_dev
    status = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    # The seventh field counts the sectors that were written.
    return int(status.read_text(encoding="ascii").split()[6]) * 512


def wait_until_quiet(folder: Path) -> int:
    """Returns the device's bytes once they have not changed for two seconds."""
    before, now = -MIB, device_bytes(folder)
    while now - before >= MIB:
        time.sleep(2)
        before, now = now, device_bytes(folder)
    return now


class Mount:
    def __init__(self, stack: ExitStack, work: Path, name: str) -> None:
        self.path = work / name
        self.path.mkdir()
        data = work / "disk" / name
        run(sys.argv[1], "mount", "--data", data, self.path)
        stack.callback(run, sys.argv[1], "umount", self.path)
        pid = int((data / "lock").read_text(encoding="ascii"))
        self.clock = ~pid << 3 | 2  # as clock_getcpuclockid

    def cpu_of(self, action: Callable[[Path], None]) -> float:
        before = time.clock_gettime(self.clock)
        action(self.path)
        return time.clock_gettime(self.clock) - before


def write_large(mount: Mount, disk: Path, memory: Path, total_mib: int) -> float:
    """Returns the device's bytes for each byte."""
    before = wait_until_quiet(disk)
    for start in range(0, total_mib, FILE_MIB_MAX):
        (memory / "large").write_bytes(os.urandom(min(FILE_MIB_MAX, total_mib - start) * MIB))
        run("cp", memory / "large", mount.path / f"large-{start}")
    (memory / "large").unlink()
    return (wait_until_quiet(disk) - before) / (total_mib * MIB)


def compare(plain: Mount, aged: Mount, memory: Path) -> bool:
    def save(path: Path) -> None:
        run("cp", "-r", memory / "tree", tempfile.mkdtemp(dir=path))

    def read(path: Path) -> None:
        for file in (path / "tree").rglob("*.*"):
            with file.open("rb") as stream:
                os.posix_fadvise(stream.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                stream.read()

    def copy_snapshot(path: Path) -> None:
        revision = (path / ".fs" / "revision").read_text(encoding="ascii").strip()
        run("cp", "-a", path / ".snapshot" / revision / "tree", memory / "copy")
        shutil.rmtree(memory / "copy")

    times: dict[Callable[[Path], None], list[tuple[float, float]]] = {
        save: [], read: [], copy_snapshot: []}
    for number in range(int(os.environ.get("ROUNDS", "7"))):
        for action, pairs in times.items():
            order = (aged, plain) if number % 2 else (plain, aged)
            cpu = {mount: mount.cpu_of(action) for mount in order}
            pairs.append((cpu[plain], cpu[aged]))
    ratios = []
    for action, pairs in times.items():
        ratios.append(statistics.median(large / small for small, large in pairs))
        without_ms, with_ms = (1000 * statistics.median(column) for column in zip(*pairs))
        print(f"{action.__name__:14} daemon's CPU {without_ms:5.0f} ms without, {with_ms:5.0f} ms "
              f"with large files; median ratio {ratios[-1]:.2f} (at most {CPU_RATIO_MAX})")
    return max(ratios) <= CPU_RATIO_MAX


def main(stack: ExitStack) -> bool:
    total_mib = int(os.environ.get("MIB", "1024"))
    work = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=os.environ.get("BENCH_DIR"))))
    memory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
    disk = work / "disk"
    disk.mkdir()
    run("truncate", "-s", f"{3 * total_mib + 2048}M", work / "image")
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", work / "image")
    run("mount", "-o", "loop", work / "image", disk)
    stack.callback(run, "umount", "-l", disk)
    for folder in FOLDERS:
        shutil.copytree(Path(sys.argv[2]) / folder, memory / "tree" / folder)
    plain, aged = Mount(stack, work, "plain"), Mount(stack, work, "aged")
    for mount in plain, aged:
        run("cp", "-r", memory / "tree", mount.path)
    writes = write_large(aged, disk, memory, total_mib)
    print(f"{total_mib} MiB of large files: {writes:.2f} bytes to the device for each byte "
          f"(at most {WRITES_MAX})", flush=True)
    return compare(plain, aged, memory) and writes <= WRITES_MAX


with ExitStack() as cleanup:
    sys.exit(0 if main(cleanup) else 1)
