"""usage: python3 -m consumers.sqlcipher HERE THERE WORK

A process writes to an encrypted database in HERE, and also has an idle read-only connection, whose version
another host has replaced or emptied in THERE. That host must wait for the transaction, and every commit must stay.

SQLite shares the locks of its connections by inode number. If it saw two numbers, unlocking or closing one
connection would release the locks of the other. SQLCipher differs from SQLite in what a mount could recognize:
the file has no magic number, and setting the key reads its salt without a lock.
"""
import ctypes
import ctypes.util
import itertools
import subprocess
import sys
from pathlib import Path

from .hosts import TIMEOUT_S

OPEN_READONLY, OPEN_READWRITE = 1, 2
KEY = f"pragma key = \"x'{'5a' * 32}'\";"  # a raw key skips the slow derivation

# Python's module is linked to plain SQLite, and the shell of SQLCipher 3 has only one connection.
LIBRARY = ctypes.CDLL(ctypes.util.find_library("sqlcipher"))
LIBRARY.sqlite3_errmsg.restype = ctypes.c_char_p


class Failed(Exception):
    """A statement has failed."""


class Connection:
    def __init__(self, path: Path, flags: int) -> None:
        self.handle = ctypes.c_void_p()
        self._check(LIBRARY.sqlite3_open_v2(bytes(path), ctypes.byref(self.handle), flags, None))
        self.execute(KEY)

    def _check(self, status: int) -> None:
        if status:
            raise Failed(LIBRARY.sqlite3_errmsg(self.handle).decode())

    def execute(self, sql: str) -> None:
        self._check(LIBRARY.sqlite3_exec(self.handle, sql.encode(), None, None, None))

    def close(self) -> None:
        self._check(LIBRARY.sqlite3_close(self.handle))


def run_shell(path: Path, sql: str) -> list[str]:
    command = "sqlcipher", "-init", "/dev/null", "-batch", "-bail", str(path), KEY + sql
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S)
    if result.returncode:
        raise Failed(result.stderr.strip())
    return [line for line in result.stdout.splitlines() if line != "ok"]  # SQLCipher 4 confirms the key


def play(here: Path, there: Path, idle_past: str, change: str, ending: str) -> list[str]:
    """Returns what went wrong."""
    faults = []
    run_shell(there, "create table t (x)")
    saved = there.read_bytes()
    if saved.startswith(b"SQLite"):
        return ["the database is not encrypted"]
    idle = Connection(here, OPEN_READONLY)
    if idle_past == "used":
        idle.execute("select * from t")
    if change == "emptied":
        there.write_bytes(b"")
    else:
        run_shell(there, "insert into t values ('before')")
    committed = ["before"]

    # The idle connection has the real inode number, so only one that is opened now could get another.
    late = Connection(here, OPEN_READONLY)
    if change == "emptied":  # the connections remember the salt, so the same database comes back
        there.write_bytes(saved)
        run_shell(there, "insert into t values ('before')")
        late.execute(KEY)  # it has found no salt in the empty file
    writer = Connection(here, OPEN_READWRITE)
    writer.execute("begin immediate")
    for reader in late, idle:
        reader.execute("select * from t")
        if ending == "closed":
            reader.close()

    # The shell has no busy timeout, so it reports the lock that it would have to wait for.
    try:
        run_shell(there, "insert into t values ('intruder')")
        committed.append("intruder")
        faults.append("the other host wrote inside the transaction")
    except Failed as error:
        if "database is locked" not in str(error):
            faults.append(f"the other host got: {error}")
    try:
        writer.execute("insert into t values ('writer'); commit")
        committed.append("writer")
    except Failed as error:
        faults.append(f"the writer got: {error}")
    for connection in (writer,) if ending == "closed" else (writer, late, idle):
        connection.close()

    run_shell(there, "insert into t values ('after')")
    committed.append("after")
    for host, path in ("this host", here), ("the other host", there):
        if (stored := run_shell(path, "select x from t order by rowid")) != committed:
            faults.append(f"committed {committed}, but {host} has {stored}")
    return faults


def main() -> int:
    here, there = map(Path, sys.argv[1:3])
    failures = 0
    for case in itertools.product(("unused", "used"), ("written", "emptied"), ("open", "closed")):
        name = f"{'-'.join(case)}.db"
        try:
            faults = play(here / name, there / name, *case)
        except Failed as error:
            faults = [str(error)]
        print(f"wrong: {name}: {'; '.join(faults)}" if faults else f"--- {name}: the other host had to wait")
        failures += bool(faults)
    return 1 if failures else 0


sys.exit(main())
