#!/usr/bin/env python3
"""usage: cut_listing.py HERE THERE

Lists folders below HERE, while another host changes them below THERE, which is the same folder.
Prints each listing that ends with success although it lacks names, or fails without a reason.
"""
import ctypes
import errno
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from harness.waiting import FOREVER, Wait

HERE, THERE = Path(sys.argv[1]), Path(sys.argv[2])
LONG = {f"old{number:03}" for number in range(600)}  # more than two chunks
SHORT, NEW = {"old1", "old2"}, {"new"}
STALE = {"ESTALE"}
AT_FDCWD, RENAME_EXCHANGE = -100, 2


def make(folder: Path, names: set[str]) -> None:
    folder.mkdir(parents=True)
    for name in names:
        os.mkfifo(folder / name)


def revision(folder: Path) -> int:
    mount = next(path for path in (folder, *folder.parents) if path.is_mount())
    return int((mount / ".fs/revision").read_text())


def settle() -> None:
    """Waits until this host has all changes, without looking at a folder."""
    Wait(FOREVER, 0.01).until("the changes arrive", lambda: revision(HERE) >= revision(THERE))


def exchange(top: Path) -> None:
    if ctypes.CDLL(None).renameat2(AT_FDCWD, bytes(top / "next"), AT_FDCWD, bytes(top / "current"),
                                   RENAME_EXCHANGE):
        raise OSError("renameat2")


def rename(top: Path) -> None:
    (top / "current").rename(top / "previous")


def rename_in_burst(top: Path) -> None:
    """A host with --check takes both revisions in one jump."""
    rename(top)
    os.mkfifo(top / "other")


def remove(top: Path) -> None:
    shutil.rmtree(top / "current")
    (top / "other").mkdir()


def finish(names: Iterator[str]) -> set[str]:
    try:
        return set(names)
    except OSError as error:
        return {errno.errorcode[error.errno or 0]}


def list_folder(fd: int) -> Iterator[str]:
    with os.scandir(os.open(".", os.O_RDONLY, dir_fd=fd)) as entries:
        yield from (entry.name for entry in entries)


def check(change: Callable[[Path], None], path: str, names: set[str], continued: list[set[str]],
          repeated: list[set[str]]) -> None:
    """continued and repeated are the right results of an open listing, and of a later one."""
    top = f"{change.__name__}-{path.replace('/', '-')}-{len(names)}"
    make(THERE / top / path, names)
    make(THERE / top / "next", NEW)
    settle()
    fd = os.open(HERE / top / path, os.O_RDONLY)
    listing = list_folder(fd)
    first = {next(listing)}
    change(THERE / top)
    settle()
    rest = finish(listing)
    if continued and (rest if rest == STALE else first | rest) not in continued:
        print(f"{top}: an open listing ends with {len(rest)} names, such as {sorted(rest)[:2]}")
    if rest == STALE and not continued:
        print(f"{top}: an open listing fails")
    for turn in "first", "second":
        if (found := finish(list_folder(fd))) not in repeated:
            print(f"{top}: the {turn} listing has {len(found)} names, such as {sorted(found)[:2]}")
    os.close(fd)


check(exchange, "current", LONG, [LONG, STALE], [LONG, NEW, STALE])
check(exchange, "current/below", LONG, [LONG, STALE], [LONG, STALE])
check(exchange, "current", SHORT, [SHORT], [SHORT, NEW, STALE])
check(rename, "current", LONG, [LONG, STALE], [LONG, STALE])
check(rename, "current", SHORT, [SHORT], [SHORT, STALE])
check(rename_in_burst, "current", LONG, [LONG, STALE], [LONG, STALE])
check(remove, "current", LONG, [], [set()])
