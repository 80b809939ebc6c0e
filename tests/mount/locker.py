"""usage: locker.py count FILE TIMES flock|lockf     adds 1 to the number in FILE so many times, under a lock on it
       locker.py until FILE FOLDER NAME            the same with flock, until FOLDER/stop exists. Under the lock, it renames
                                                   FOLDER/hold to FOLDER/held-by-NAME, and saves when that is removed
       locker.py judge FILE LOG..                  checks what those have printed
       locker.py cross FILE MINE THEIRS FOLDER     locks one byte, waits for another program, and asks for that one's byte

count rewrites the file, and of two rewrites the last one wins: only the lock keeps a number from being given twice.
"""
import errno
import fcntl
import os
import sys
import time
from collections.abc import Callable

from harness.waiting import FOREVER, Wait


def add_one(path: str, kind: str, before_save: Callable[[], None]) -> None:
    with open(path, "r+b", buffering=0) as file:
        getattr(fcntl, kind)(file, fcntl.LOCK_EX)
        locked = time.monotonic()
        number = int(file.read(20)) + 1
        before_save()
        file.truncate(0)
        os.pwrite(file.fileno(), b"%d" % number, 0)
        saving = time.monotonic()
        os.fsync(file.fileno())
        print(number, locked, saving, flush=True)


def count(path: str, times: int, kind: str, before_save: Callable[[], None] = lambda: None) -> None:
    for _ in range(times):
        # A fault can fail any call, so a turn is repeated for at least two minutes.
        for tries_left in reversed(range(2400)):
            try:
                add_one(path, kind, before_save)
                break
            except OSError:
                if not tries_left:
                    raise
                time.sleep(0.05)


def count_until_stopped(path: str, folder: str, name: str) -> None:
    def hold_on_request() -> None:
        held = f"{folder}/held-by-{name}"
        try:
            os.rename(f"{folder}/hold", held)
        except FileNotFoundError:
            return
        Wait(FOREVER, 0.01).until("the test ends the hold", lambda: not os.path.exists(held))

    while not os.path.exists(f"{folder}/stop"):
        count(path, 1, "flock", hold_on_request)


def judge(path: str, logs: list[str]) -> None:
    """Each line of a log is a turn: the number that it saved, the time when it had the lock, and
    the time when it began to save. Turns must have different numbers, and must not overlap."""
    turns = sorted([float(word) for word in line.split()] for log in logs for line in open(log))
    for before, after in zip(turns, turns[1:]):
        if before[0] == after[0] or before[2] > after[1]:
            sys.exit(f"two holders: {before} and {after}")
    if int(open(path).read()) < turns[-1][0]:
        sys.exit("a confirmed number is lost")
    pause = max(after[1] - before[2] for before, after in zip(turns, turns[1:]))
    print(f"{len(turns)} locks, never two holders; longest time without one {pause:.1f} s")


def cross(path: str, mine: str, theirs: str, folder: str) -> None:
    with open(path, "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX, 1, int(mine))
        os.mkdir(f"{folder}/{mine}")
        Wait(FOREVER, 0.01).until("the other has its lock", lambda: os.path.exists(f"{folder}/{theirs}"))
        try:
            fcntl.lockf(file, fcntl.LOCK_EX, 1, int(theirs))
        except OSError as error:
            print("deadlock" if error.errno == errno.EDEADLK else error)


if sys.argv[1] == "count":
    count(sys.argv[2], int(sys.argv[3]), sys.argv[4])
elif sys.argv[1] == "until":
    count_until_stopped(*sys.argv[2:])
elif sys.argv[1] == "judge":
    judge(sys.argv[2], sys.argv[3:])
else:
    cross(*sys.argv[2:])
