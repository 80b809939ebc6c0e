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


def check_beside(name: str, plain: list[int]) -> None:
    """Connects read-only while the descriptors in plain are open, and then writes."""
    with closing(connect(name, "ro")) as reader:
        # On any filesystem, a later close would release the locks of the process.
        for descriptor in plain:
            os.close(descriptor)
        with closing(connect(name, "rw")) as writer:
            writer.execute("create table if not exists t (x)")
            writer.execute("begin immediate")
            reader.execute("select count(*) from t").fetchall()
            if write_elsewhere(name):
                print(name, "was written by another host under a lock")


def check_download(flags: int, reopens: bool) -> None:
    """A read-only connection begins while the process reads an old version as a plain file."""
    name = f"download-{flags}-{reopens}.db"
    assert write_elsewhere(name)
    downloads = [os.open(HERE / name, flags)]
    os.read(downloads[0], 4096)
    assert write_elsewhere(name)
    if reopens:
        downloads.append(os.open(HERE / name, flags))
    check_beside(name, downloads)


def check_text(past: str, emptier: Path, is_filled: bool) -> None:
    """The process holds a text version, as the follower of a log does. The file is emptied, and
    becomes a database after or before a read-only connection begins."""
    name = f"text-{past}-{emptier == HERE}-{is_filled}.db"
    (THERE / name).write_text("no database\n")
    texts = [os.open(HERE / name, os.O_RDONLY)]
    if past != "unread":
        os.read(texts[0], 4096)
    subprocess.run(["sh", "-c", ': >"$0"', emptier / name], check=True)
    if past in ("reopened", "appending"):
        texts.append(os.open(HERE / name, os.O_RDONLY if past == "reopened" else os.O_WRONLY | os.O_APPEND))
    assert not is_filled or write_elsewhere(name)
    check_beside(name, texts)


for arguments in itertools.product(("empty", "unused", "used"), ("ro", "rw")):
    check(*arguments)
for opening in itertools.product((os.O_RDONLY, os.O_RDONLY | os.O_NONBLOCK), (False, True)):
    check_download(*opening)
for emptying in itertools.product(("unread", "read", "reopened", "appending"), (HERE, THERE), (False, True)):
    check_text(*emptying)
