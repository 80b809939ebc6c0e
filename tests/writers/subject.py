"""The file of a program on the mounts, and the versions that it must have."""

import mmap
import os
import time
from pathlib import Path
from typing import Callable, Iterable

from differ.program import HOSTS

from .difference import Content, Mismatch, describe, expect

BLOCK_SIZE = 16384
POLL_SECONDS = 0.02
SECOND = 0.9  # a little less than the mount's delays of one second


def read_to_end(fd: int) -> bytes:
    return b"".join(iter(lambda: os.read(fd, BLOCK_SIZE), b""))


def read_mapped(fd: int, size: int) -> bytes:
    try:
        with mmap.mmap(fd, size, prot=mmap.PROT_READ) as view:
            return view[:]
    except ValueError:  # from the fstat that Python makes
        raise Mismatch("size", f"fstat says {size}, and then less") from None


def read_file(path: str, style: str = "blocks") -> Content:
    """Read to the end, or as many bytes as fstat says. Check that the size fits."""
    try:
        fd = os.open(path, os.O_RDONLY)
    except FileNotFoundError:
        return None
    try:
        if style in ("blocks", "stat"):
            return read_to_end(fd)
        size = os.fstat(fd).st_size
        if style == "map" and size:
            return read_mapped(fd, size)
        data = os.read(fd, size)
        if len(data) != size:
            raise Mismatch("size", f"fstat says {size}; got {describe(data)}")
        return data
    finally:
        os.close(fd)


class Subject:
    def __init__(self, mounts: list[str], name: str, timeout: float, has_doubts: bool) -> None:
        self.mounts = dict(zip(HOSTS, mounts))
        self.name = name
        self.timeout = timeout
        self.has_doubts = has_doubts  # the daemons cannot see which file a descriptor has
        self.current: Content = None  # the last save
        self.unchecked: list[bytes] = []  # the saves since the last look at the history
        self.checked_count = 0

    def path(self, host: str) -> str:
        return os.path.join(self.mounts[host], self.name)

    def is_same_host(self, first: str, second: str) -> bool:
        return self.mounts[first] == self.mounts[second]

    def distinct(self, hosts: Iterable[str]) -> Iterable[str]:
        """Return one of `hosts` for each mount."""
        return {self.mounts[host]: host for host in hosts}.values()

    def note_save(self, content: bytes) -> None:
        self.current = content
        self.unchecked.append(content)

    def change(self, op: str, host: str, data: bytes) -> None:
        """Perform "put", "grow" or "append"."""
        content = data if op == "put" else (self.current or b"") + data
        with open(self.path(host), "ab" if op == "append" else "wb", buffering=0) as file:
            file.write(data if op == "append" else content)
        self.note_save(content)
        self.await_late_save(host)

    def look(self, kind: str, host: str, style: str, *allowed: Content) -> None:
        if style == "stat" and None not in allowed:
            self.check_size(f"stat on {host}", os.stat(self.path(host)).st_size, *allowed)
        expect(kind, f"host {host}", read_file(self.path(host), style), *allowed)

    def check_size(self, what: str, size: int, *allowed: Content) -> None:
        sizes = [len(each or b"") for each in allowed]
        if size not in sizes:
            raise Mismatch("size", f"{what}: expected {sizes[0]}; got {size}")

    def await_late_save(self, host: str) -> None:
        """If a user has stayed by doubt, only a lookup on its host waits for the save."""
        if self.has_doubts:
            read_file(self.path(host))

    def check_everywhere(self, kind: str, writing_host: str) -> None:
        """Compare each host with the last save. A host that only lags is a kind of its own.

        The writing host waits for a late save, so it comes first only where that is excused.
        """
        hosts = sorted(HOSTS, key=lambda host: host == writing_host, reverse=self.has_doubts)
        for host in self.distinct(hosts):
            got = read_file(self.path(host))
            if got != self.current:
                time.sleep(5 * POLL_SECONDS)
                is_late = read_file(self.path(host)) == self.current
                expect("delayed" if is_late else kind, f"host {host}", got, self.current)

    def version_paths(self) -> list[Path]:
        folder = Path(self.mounts[HOSTS[0]], ".snapshot/@history", self.name)
        return sorted(folder.iterdir(), key=lambda path: int(path.name.rpartition("_r")[2]))

    def history(self) -> list[bytes]:
        return [path.read_bytes() for path in self.version_paths()]

    def take_versions(self) -> list[Path]:
        """Return the versions since the last call."""
        paths = self.version_paths()[self.checked_count:]
        self.checked_count += len(paths)
        self.unchecked = []
        return paths

    def check_versions(self, may_repeat_last: bool) -> None:
        wanted = self.unchecked
        got = [path.read_bytes() for path in self.take_versions()]
        if got != wanted and not (may_repeat_last and got == wanted + wanted[-1:]):
            raise Mismatch("versions", f"expected versions of {[*map(len, wanted)]} bytes; "
                           f"the history has {[*map(len, got)]}")

    def wait_until(self, condition: Callable[[], bool]) -> bool:
        deadline = time.monotonic() + self.timeout
        while not condition():
            if time.monotonic() > deadline:
                return False
            time.sleep(POLL_SECONDS)
        return True

    def conflicts(self, host: str) -> frozenset[str]:
        folder = os.path.join(self.mounts[host], ".fs/conflicts")
        return frozenset(name for name in os.listdir(folder) if self.name in name)

    def check_conflict(self, host: str, earlier: frozenset[str] = frozenset()) -> None:
        if not self.wait_until(lambda: bool(self.conflicts(host) - earlier)):
            raise Mismatch("conflict", f".fs/conflicts on {host} does not name the file")
