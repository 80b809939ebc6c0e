"""The files outside the mounts through which the soak and its workers communicate.

All times are those of time.monotonic(), which the processes of one machine share.
"""
import json
import os
from dataclasses import asdict, dataclass, field
from enum import IntEnum
from pathlib import Path

HOSTS = ("a", "b", "c")
EXIT_VIOLATION = 3  # of a worker; the last line of its log has the reason


class Violation(Exception):
    """The filesystem has broken a guarantee."""


def replace_json(path: Path, value: object) -> None:
    temporary = path.with_name(path.name + ".new")
    temporary.write_text(json.dumps(value))
    temporary.replace(path)


class Phase(IntEnum):
    """The progress of a fault."""

    PREPARING = 0  # the target's workers stop inside their next write transaction
    STARTING = 1
    ACTIVE = 2
    REPAIRED = 3


@dataclass
class Control:
    """What the soak announces to the workers."""

    repairs: int = 0  # when it changes, each worker checks its whole database
    target: str = ""
    phase: int = Phase.REPAIRED
    stop: bool = False
    # By host: locks that were taken before this time may have been lost.
    locks_lost_until: dict[str, float] = field(default_factory=dict)

    @staticmethod
    def load(folder: Path) -> "Control":
        return Control(**json.loads((folder / "control").read_text()))

    def save(self, folder: Path) -> None:
        replace_json(folder / "control", asdict(self))


class Ledger:
    """The confirmed commits of one database. Each is a line: NUMBER TOKEN WORKER REPAIRS."""

    def __init__(self, folder: Path, database: str) -> None:
        self._file = open(folder / "ledgers" / database, "a+b", buffering=0)
        self._offset = 0
        self.tokens: dict[int, str] = {}  # by commit number
        self.repairs: dict[str, int] = {}  # by worker: Control.repairs when its last commit began

    def append(self, number: int, token: str, worker: str, repairs: int) -> None:
        self._file.write(f"{number} {token} {worker} {repairs}\n".encode())

    def refresh(self) -> None:
        """Read the new lines. Raise Violation if two commits have the same number."""
        descriptor = self._file.fileno()
        data = os.pread(descriptor, os.fstat(descriptor).st_size - self._offset, self._offset)
        for line in data.split(b"\n")[:-1]:
            self._offset += len(line) + 1
            number, token, worker, repairs = line.decode().split()
            first = self.tokens.setdefault(int(number), token)
            if first != token:
                raise Violation(f"lost update: {first} and {token} were both confirmed as commit {number}")
            self.repairs[worker] = int(repairs)
