#!/usr/bin/env python3
"""usage: change_costs.py MOUNT COUNT [FILE..]

Makes COUNT small changes of each kind to each FILE of the table below, and prints their average
cost in bytes of log and of quota, and in log entries. Fails if an append costs more than 16 KiB or
more than one entry, or if a file does not have what was written.
"""
import os
import random
import sqlite3
import sys
from typing import Callable

import shared_maps

KIB, MIB, GIB = 2**10, 2**20, 2**30
APPEND_COST_MAX = 16 * KIB
ENTRIES_MAX = 1.1  # a member writes a few entries of its own
PAGE = 4 * KIB
chance = random.Random(1)


def fill(fd: int, size: int) -> None:
    block = chance.randbytes(min(size, MIB))
    for offset in range(0, size, MIB):
        os.write(fd, block[:size - offset])


def fragment(fd: int, size: int) -> None:
    """Fills a file, and then changes it in many places, so that its list of extents is long."""
    fill(fd, size)
    os.fsync(fd)
    for _ in range(size // (32 * KIB)):
        os.pwrite(fd, b"fragment", chance.randrange(size - 8))


def scatter(fd: int, size: int) -> None:
    """Makes a sparse file in which a few bytes alternate with holes."""
    for offset in range(0, size, 256 * KIB):
        os.pwrite(fd, b"island", offset)
    os.ftruncate(fd, size)


FILES = {
    "0": (fill, 0),
    "10kB": (fill, 10_000),
    "100kB": (fill, 100_000),
    "900kB": (fill, 900_000),
    "2MB": (fill, 2_000_000),
    "200MiB": (fill, 200 * MIB),
    "sparse-900kB": (os.ftruncate, 900_000),
    "sparse-8GiB": (os.ftruncate, 8 * GIB - MIB),
    "fragmented-16MiB": (fragment, 16 * MIB),
    "fragmented-200MiB": (fragment, 200 * MIB),
    "scattered-8GiB": (scatter, 8 * GIB - MIB),  # twice the extents of a full file of that size
}


def counters(mount: str) -> list[int]:
    with open(f"{mount}/.fs/status", encoding="utf-8") as status:
        fields = dict(line.partition(": ")[::2] for line in status)
    log, files, history, entries = (int(fields[name].split()[0])
                                    for name in ("log_bytes", "quota", "history_bytes", "entries"))
    return [log, files + history, entries]


def measure(mount: str, title: str, count: int, change: Callable[[int], object]) -> list[float]:
    before = counters(mount)
    for number in range(count):
        change(number)
    costs = [(now - old) / count for old, now in zip(before, counters(mount))]
    print(f"figure: {title:32} log {costs[0]:7.0f}  quota {costs[1]:7.0f}  entries {costs[2]:.2f}",
          flush=True)
    return costs


def write(path: str, flags: int, data: bytes, offset: int = 0) -> None:
    fd = os.open(path, os.O_WRONLY | flags)
    os.pwrite(fd, data, offset)
    os.close(fd)


def change_file(mount: str, name: str, count: int) -> bool:
    path = f"{mount}/{name}"
    make, size = FILES[name]
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    make(fd, size)
    os.close(fd)
    lines = [b"%099d\n" % number for number in range(count)]
    log, quota, entries = measure(mount, f"append, {name}", count,
                                  lambda number: write(path, os.O_APPEND, lines[number]))
    with open(path, "rb") as file:
        file.seek(size)
        is_complete = file.read() == b"".join(lines)
    if size >= PAGE:
        measure(mount, f"overwrite 4 KiB, {name}", count // 4,
                lambda _: write(path, 0, chance.randbytes(PAGE),
                                chance.randrange(size // PAGE) * PAGE))
    os.unlink(path)
    return is_complete and max(log, quota) <= APPEND_COST_MAX and entries <= ENTRIES_MAX


def commit_rows(mount: str, journal: str, count: int) -> bool:
    database = sqlite3.connect(f"{mount}/{journal}.db", isolation_level=None)
    database.execute("create table t (v blob)")
    database.execute("begin")
    database.executemany("insert into t values (randomblob(100))", [()] * 8000)
    database.execute("commit")
    database.execute(f"pragma journal_mode = {journal}")
    log, quota, _ = measure(mount, f"SQLite commit, 900kB, {journal}", count,
                            lambda _: database.execute("insert into t values (randomblob(100))"))
    is_sound = database.execute("pragma integrity_check").fetchall() == [("ok",)]
    database.close()
    # A commit writes several pages, and its journal too.
    return is_sound and max(log, quota) <= 4 * APPEND_COST_MAX


def main() -> None:
    mount, count = sys.argv[1], int(sys.argv[2])
    failed = [name for name in sys.argv[3:] or FILES if not change_file(mount, name, count)]
    journals = ["delete", "wal"] if shared_maps.are_possible(mount) else ["delete"]
    failed += [mode for mode in journals if not commit_rows(mount, mode, count // 4)]
    if failed:
        sys.exit(f"too expensive, or wrong content: {', '.join(failed)}")


if __name__ == "__main__":
    main()
