"""SQLite and LMDB behind one interface: a transactional map from text keys to bytes."""
import importlib
import os
import random
import sqlite3
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

lmdb: Any = importlib.import_module("lmdb")  # it has no type annotations

ERRORS: tuple[type[Exception], ...] = (sqlite3.Error, lmdb.Error, OSError)


def is_corruption(error: Exception) -> bool:
    # The sqlite3 module raises the base class only for SQLITE_CORRUPT and SQLITE_NOTADB.
    return type(error) in (sqlite3.DatabaseError, lmdb.CorruptedError, lmdb.PageNotFoundError, lmdb.InvalidError)


def is_busy(error: Exception) -> bool:
    return isinstance(error, sqlite3.OperationalError) and str(error) == "database is locked"


class Connection(Protocol):
    def begin(self, write: bool) -> None: ...
    def get(self, key: str) -> bytes | None: ...
    def put(self, key: str, value: bytes) -> None: ...
    def commit(self) -> None: ...
    def rollback(self) -> None: ...
    def close(self) -> None: ...

    def damage(self) -> str | None:
        """Run the engine's integrity check inside a transaction, and return what it finds."""


@dataclass(frozen=True)
class Database:
    name: str
    mode: str  # a journal mode of SQLite, "lmdb-folder" or "lmdb-file"
    mmap_size: int = 0

    @property
    def is_lmdb(self) -> bool:
        return self.mode.startswith("lmdb")

    @property
    def is_single_host(self) -> bool:
        """Whether it uses shared memory, so that only one host at a time can have it open."""
        return self.is_lmdb or self.mode == "wal"

    def connect(self, mount: Path, count: int, rng: random.Random, create: bool = False) -> list[Connection]:
        """Open `count` connections. Only `create` makes the folder.

        During a remount, the bare mount point lacks that folder, so no database is created there.
        """
        folder = mount / self.name
        if create:
            folder.mkdir()
        if not self.is_lmdb:
            # If one fails to open, close the others: they would keep their locks until the garbage
            # collector runs.
            with ExitStack() as opened:
                connections: list[Connection] = [
                    opened.enter_context(closing(SqliteConnection(folder / "app.db", self, rng, create)))
                    for _ in range(count)]
                opened.pop_all()
            return connections
        has_folder = self.mode == "lmdb-folder"
        # A process may open an environment only once.
        environment = lmdb.open(str(folder if has_folder else folder / "cache.db"), subdir=has_folder,
                                create=False, map_size=64 << 20, max_spare_txns=0)
        environment.reader_check()  # frees the slots of killed readers
        return [LmdbConnection(environment) for _ in range(count)]


DATABASES = {database.name: database for database in (
    *(Database(mode + suffix, mode, mmap_size)
      for mode in ("delete", "truncate", "persist", "wal")
      for suffix, mmap_size in (("", 0), ("-mmap", 256 << 20))),
    Database("lmdb-folder", "lmdb-folder"),
    Database("lmdb-file", "lmdb-file"),
)}


class SqliteConnection:
    def __init__(self, path: Path, database: Database, rng: random.Random, create: bool) -> None:
        self._rng = rng
        self._sql = sqlite3.connect(f"{path.as_uri()}?mode={'rwc' if create else 'rw'}", uri=True,
                                    timeout=2, isolation_level=None)
        try:
            self._configure(database)
            if create:
                self._sql.execute("create table map (key text primary key, value blob)")
        except sqlite3.Error:
            self._sql.close()
            raise

    def _configure(self, database: Database) -> None:
        mode = self._sql.execute(f"pragma journal_mode = {database.mode}").fetchall()[0][0]
        if mode != database.mode:
            raise sqlite3.OperationalError(f"the journal mode is {mode} instead of {database.mode}")
        # With a small cache, pages are written before the commit. With a large one, stale pages stay in use.
        self._sql.executescript(f"""
            pragma synchronous = full;
            pragma mmap_size = {database.mmap_size};
            pragma cache_size = {self._rng.choice((5, 2000))};
            pragma wal_autocheckpoint = 40;""")

    def begin(self, write: bool) -> None:
        self._sql.execute("begin " + (self._rng.choice(("deferred", "immediate", "exclusive")) if write else ""))

    def get(self, key: str) -> bytes | None:
        rows = self._sql.execute("select cast(value as blob) from map where key = ?", (key,)).fetchall()
        value: bytes | None = rows[0][0] if rows else None
        return value

    def put(self, key: str, value: bytes) -> None:
        self._sql.execute("replace into map values (?, ?)", (key, value))

    def commit(self) -> None:
        self._sql.execute("commit")

    def rollback(self) -> None:
        self._sql.rollback()

    def close(self) -> None:
        self._sql.close()

    def damage(self) -> str | None:
        found = " ".join(row[0] for row in self._sql.execute("pragma integrity_check(3)").fetchall())
        return None if found == "ok" else " ".join(found.split())


class LmdbConnection:
    def __init__(self, environment: Any) -> None:
        self._environment = environment
        self._transaction: Any = None

    def begin(self, write: bool) -> None:
        self._transaction = self._environment.begin(write=write)

    def get(self, key: str) -> bytes | None:
        value: bytes | None = self._transaction.get(key.encode())
        return value

    def put(self, key: str, value: bytes) -> None:
        self._transaction.put(key.encode(), value)

    def commit(self) -> None:
        transaction, self._transaction = self._transaction, None
        transaction.commit()

    def rollback(self) -> None:
        transaction, self._transaction = self._transaction, None
        if transaction is not None:
            transaction.abort()

    def close(self) -> None:
        self._environment.close()

    def damage(self) -> str | None:
        keys = list(self._transaction.cursor().iternext(values=False))
        entries = self._transaction.stat(self._environment.open_db())["entries"]
        if len(keys) != entries:
            return f"the tree has {len(keys)} keys, and its header says {entries}"
        if keys != sorted(set(keys)):
            return "the keys are out of order"
        try:  # a compacting copy verifies that the used and the free pages add up
            with open(os.devnull, "wb") as sink:
                self._environment.copyfd(sink.fileno(), compact=True)
        except lmdb.IncompatibleError:
            return "the free list does not match the tree"
        return None
