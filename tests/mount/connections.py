"""usage: connections.py HERE THERE

Opens SQLite databases in the folder HERE with several connections in one process, while another
host changes them in THERE. Prints each case in which that process has lost its lock.

SQLite shares the locks of its connections by inode number. If it saw two numbers, closing or
unlocking one connection would release the locks of the other.
"""

import itertools
import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

HERE, THERE = map(Path, sys.argv[1:3])
WRITE = "create table if not exists t (x); insert into t values (randomblob(9000))"


def write_elsewhere(name: str) -> bool:
    return not subprocess.run(["sqlite3", THERE / name, WRITE], check=False,
                              stderr=subprocess.DEVNULL).returncode


def connect(name: str, mode: str) -> sqlite3.Connection:
    return sqlite3.connect(f"file:{HERE / name}?mode={mode}", uri=True, isolation_level=None)


def check(idle_past: str, mode: str) -> None:
    """An idle read-only connection has an old version, and is closed while another has a lock."""
    name = f"{idle_past}-{mode}.db"
    (THERE / name).touch()
    assert idle_past == "empty" or write_elsewhere(name)
    idle = connect(name, "ro")
    if idle_past == "used":
        idle.execute("select length(hex(x)) from t").fetchall()
    # The second write is no mere extension of an empty file.
    assert write_elsewhere(name) and write_elsewhere(name)
    with closing(connect(name, "ro")) as other, closing(connect(name, mode)) as locker:
        locker.execute("begin" if mode == "ro" else "begin immediate")
        locker.execute("select count(*) from t").fetchall()
        if mode == "rw":
            locker.execute("insert into t values (1)")
        for connection in (other, idle):
            connection.execute("select count(*) from t").fetchall()
            connection.close()
        if write_elsewhere(name):
            print(name, "was written by another host under a lock")
        locker.execute("commit")
        if locker.execute("pragma integrity_check").fetchall() != [("ok",)]:
            print(name, "is damaged")
    assert write_elsewhere(name)


def check_download(flags: int, reopens: bool) -> None:
    """A read-only connection begins while the process reads an old version as a plain file."""
    name = f"download-{flags}-{reopens}.db"
    assert write_elsewhere(name)
    downloads = [os.open(HERE / name, flags)]
    os.read(downloads[0], 4096)
    assert write_elsewhere(name)
    if reopens:
        downloads.append(os.open(HERE / name, flags))
    with closing(connect(name, "ro")) as reader:
        # On any filesystem, a later close would release the locks of the process.
        for download in downloads:
            os.close(download)
        with closing(connect(name, "rw")) as writer:
            writer.execute("begin immediate")
            reader.execute("select count(*) from t").fetchall()
            if write_elsewhere(name):
                print(name, "was written by another host under a lock")


for arguments in itertools.product(("empty", "unused", "used"), ("ro", "rw")):
    check(*arguments)
for opening in itertools.product((os.O_RDONLY, os.O_RDONLY | os.O_NONBLOCK), (False, True)):
    check_download(*opening)
