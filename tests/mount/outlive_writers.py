"""The loads of outlive.py that change files. Each checks its files on the other host."""

from __future__ import annotations

import contextlib
import errno
import os
import sqlite3
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import shared_maps
from outlive_load import Loads

PARTS = 4
SQLITE_FAILURES = ("I/O", "unable to open", "locking protocol")  # its words for EIO
# Any error of a lock on the shared memory. A lock that is stuck fails the check on the other host.
WAL_FAILURES = (*SQLITE_FAILURES, "database is locked")


def succeeds(loads: Loads, change: Callable[[], object]) -> bool:
    try:
        change()
    except OSError as error:
        if not loads.may_fail or error.errno not in (errno.EIO, errno.ETIMEDOUT):
            raise
        return False
    return True


def save(path: os.PathLike[str], flags: int, parts: list[bytes]) -> None:
    file = os.open(path, os.O_WRONLY | os.O_CREAT | flags)
    try:
        for part in parts:
            while part:
                part = part[os.write(file, part) :]
    finally:
        os.close(file)


def rewrite(loads: Loads, lines: int, renames: bool) -> None:
    """Each version repeats its number in lines of 10 bytes. On both hosts, the file must be one
    whole version, and no older than the last save that succeeded."""
    name = f"rewritten-{lines}-{renames}"

    def write(number: int) -> None:
        path = loads.mount / (f"{name}.new" if renames else name)
        save(path, os.O_TRUNC, [b"%09d\n" % number * lines] * PARTS)
        if renames:
            path.rename(loads.mount / name)

    write(0)
    acknowledged = 0
    for number in loads.rounds(0.01 if lines < 1000 else 0.3):
        if succeeds(loads, lambda: write(number)):
            acknowledged = number
        for place in (loads.source, loads.mount):
            found = (place / name).read_bytes()
            assert found and found == found[:10] * lines * PARTS, f"{place / name} is not whole"
            assert int(found[:9]) >= acknowledged, f"save {acknowledged} of {name} is lost"


def append(loads: Loads, keeps_open: bool) -> None:
    name, file, acknowledged = f"appended-{keeps_open}", -1, set()

    def write(number: int) -> None:
        nonlocal file
        if not keeps_open:
            return save(loads.mount / name, os.O_APPEND, [b"line %d\n" % number])
        if file < 0:
            file = os.open(loads.mount / name, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(file, b"line %d\n" % number)
        if loads.may_fail:
            os.fsync(file)

    for number in loads.rounds(0.01):
        if succeeds(loads, lambda: write(number)):
            acknowledged.add(number)
        elif file >= 0:
            succeeds(loads, lambda: os.close(file))
            file = -1
    if file >= 0:
        os.close(file)
    lines = (loads.source / name).read_text().splitlines(keepends=True)
    numbers = [int(line.removeprefix("line ")) for line in lines if line.endswith("\n")]
    assert len(numbers) == len(lines), "a part of a line is saved"
    assert numbers == sorted(set(numbers)), f"repeated: {Counter(numbers).most_common(2)}"
    assert acknowledged <= set(numbers), f"lost: {acknowledged - set(numbers)}"


def change_names(loads: Loads) -> None:
    """A call that is made twice fails with EEXIST or ENOENT."""
    (loads.mount / "names").mkdir()
    for number in loads.rounds(0.01):
        old, new = loads.mount / f"names/{number}", loads.mount / f"names/{number}.new"
        steps: list[tuple[Callable[[], object], list[str]]] = [
            (old.mkdir, [old.name]),
            (lambda: save(old / "file", os.O_EXCL, [b"x"]), [f"{old.name}/file"]),
            (lambda: os.link(old / "file", old / "link"), [f"{old.name}/link"]),
            (lambda: old.rename(new), [f"{new.name}/file", f"{new.name}/link"]),
            ((new / "file").unlink, [f"{new.name}/link"]),
            ((new / "link").unlink, [new.name]),
            (new.rmdir, []),
        ]
        for step, present in steps:
            if not succeeds(loads, step):
                break
            assert all((loads.source / "names" / name).exists() for name in present), present
        else:
            assert not (loads.source / "names" / new.name).exists()


def commit(loads: Loads, journal: str) -> None:
    path, acknowledged = loads.mount / f"{journal}.db", set()
    failures = WAL_FAILURES if journal == "wal" else SQLITE_FAILURES
    database: sqlite3.Connection | None = sqlite3.connect(path)
    assert database
    database.executescript(
        f"pragma journal_mode={journal}; create table pairs(number, text);"
        "create index by_number on pairs(number)"
    )
    for number in loads.rounds(0.01):
        try:
            database = database or sqlite3.connect(path)
            with database:
                database.executemany("insert into pairs values(?, ?)", [(number, "x" * 500)] * 2)
            acknowledged.add(number)
        except sqlite3.OperationalError as error:
            if not loads.may_fail or not any(word in str(error) for word in failures):
                raise
            if database:
                database.close()
            database = None
    if database:
        database.close()
    with contextlib.closing(sqlite3.connect(loads.source / path.name, timeout=30)) as database:
        assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
        counts = dict(database.execute("select number, count(*) from pairs group by number"))
    assert set(counts.values()) == {2}, "a transaction is there in part, or twice"
    assert acknowledged <= set(counts), f"lost: {acknowledged - set(counts)}"


def start(loads: Loads, root: Path) -> None:
    loads.start(rewrite, 10, False)
    loads.start(rewrite, 10, True)
    loads.start(rewrite, 50_000, False)
    loads.start(append, False)
    loads.start(append, True)
    loads.start(change_names)
    loads.start(commit, "delete")
    if shared_maps.are_possible(root):
        loads.start(commit, "wal")
