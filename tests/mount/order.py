"""order.py WRITER READER ROUNDS: checks that a reader never goes back in the order of revisions.

The writer replaces the link "current", and then writes its number into "marker". Whoever has read
a number there must find at least that number through the link.
"""
import os
import sys

from harness.waiting import FOREVER, Wait


def read_number(path: str) -> int:
    with open(path, encoding="ascii") as file:
        return int(file.read())


def write_number(path: str, number: int) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT, 0o644)
    os.write(descriptor, b"%8d" % number)
    os.close(descriptor)


def release(top: str, number: int) -> None:
    write_number(f"{top}/release-{number}", number)
    os.symlink(f"release-{number}", f"{top}/next")
    os.rename(f"{top}/next", f"{top}/current")
    write_number(f"{top}/marker", number)


def follow(top: str, last: int) -> int:
    """Returns how often the link was older than the marker."""
    stale = marker = 0
    while marker < last:
        marker = read_number(f"{top}/marker")
        stale += read_number(f"{top}/current") < marker
    return stale


def main() -> int:
    writer, reader, rounds = sys.argv[1], sys.argv[2], int(sys.argv[3])
    release(writer, 0)
    marker = f"{reader}/marker"
    Wait(FOREVER, 0.01).until("the marker arrives", lambda: os.path.exists(marker) and os.path.getsize(marker))
    if os.fork() == 0:
        for number in range(1, rounds + 1):
            release(writer, number)
        os._exit(0)
    stale = follow(reader, rounds)
    if stale:
        print(f"{stale} reads followed an old link")
    return 1 if os.wait()[1] or stale else 0


sys.exit(main())
