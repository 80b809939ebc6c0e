"""The objects of the model: files, open files, maps and processes. No content is kept."""

from dataclasses import dataclass, field
from typing import NamedTuple

from .locks import INFINITY, Lock, LockTable


@dataclass(eq=False)
class File:
    creator_host: str
    size: int = 0
    # Other hosts can open the file without O_CREAT.
    is_announced: bool = True
    # Another host has created it too, and finds out only when it saves, locks or looks it up.
    is_created_twice: bool = False
    # It was changed under an exclusive lock that is still held, so the change may be unsaved.
    is_changed: bool = False
    locks: LockTable = field(default_factory=LockTable)
    opens: list["OpenFile"] = field(default_factory=list)
    # The open files whose O_TRUNC came before a lock. While there are any, only they show the file
    # as a local disk does.
    truncators: list["OpenFile"] = field(default_factory=list)


@dataclass(eq=False)
class OpenFile:
    """An open file description, shared by dup, fork and mmap."""

    file: File
    flags: list[str]
    opener: "Process"
    position: int = 0

    def can_read(self) -> bool:
        return "wronly" not in self.flags

    def can_write(self) -> bool:
        return "rdonly" not in self.flags


class Map(NamedTuple):
    opened: OpenFile
    start: int
    end: int


@dataclass(eq=False)
class Process:
    name: str
    fds: dict[str, OpenFile] = field(default_factory=dict)
    maps: dict[str, Map] = field(default_factory=dict)

    @property
    def host(self) -> str:
        return self.name[0]

    def opens(self) -> list[OpenFile]:
        return [*self.fds.values(), *(each.opened for each in self.maps.values())]

    def owners(self) -> list[object]:
        """Return the owners of its locks: itself for POSIX locks, and its open files for others."""
        return [self, *self.opens()]

    def holds(self, file: File, exclusive: bool, start: int = 0, end: int = INFINITY) -> bool:
        return file.locks.covers(self.owners(), exclusive, start, end)


class Request(NamedTuple):
    """A lock that a process requests through an open file."""

    process: Process
    opened: OpenFile
    lock: Lock
