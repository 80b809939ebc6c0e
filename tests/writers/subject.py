"""The file of a program on the mounts, and the versions that it must have."""

import mmap
import os
from pathlib import Path
from typing import Callable, Container, Iterable

from differ.program import HOSTS
from harness.waiting import Wait

from .difference import Content, Mismatch, describe, expect
from .sight import Sight
from .store import Version, read_version, read_versions

BLOCK_SIZE = 16384
POLL_SECONDS = 0.02
LAG_SECONDS = 0.3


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


def revision_of(version: Path) -> int:
    return int(version.name.rpartition("_r")[2])


class Subject:
    def __init__(self, mounts: list[str], name: str, timeout: float, sight: Sight,
                 note_delay: Callable[[Mismatch], None]) -> None:
        self.mounts = dict(zip(HOSTS, mounts))
        self.name = name
        self.names = [name]  # and those of its hard links
        self.timeout = timeout
        self.sight = sight
        self.note_delay = note_delay
        self.spare_count = 0  # of descriptors that its writers have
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

    def others(self, *hosts: str) -> list[str]:
        """Return the hosts that share no mount with `hosts`."""
        return [other for other in self.distinct(HOSTS)
                if not any(self.is_same_host(other, host) for host in hosts)]

    def may_confuse_sizes(self, first: str, second: str) -> bool:
        """Tell whether fstat may take a descriptor on one host for a descriptor on the other."""
        return self.sight == Sight.BLIND and self.is_same_host(first, second)

    def note_outage(self, host: str) -> None:
        """Direct all further checks of `host` to another one."""
        self.mounts[host] = self.mounts[self.others(host)[0]]

    def note_save(self, content: bytes) -> None:
        self.current = content
        self.unchecked.append(content)

    def change(self, op: str, host: str, data: bytes, *busy_hosts: str) -> None:
        """Perform "put", "grow" or "append". The file is being written on `busy_hosts`."""
        content = data if op == "put" else (self.current or b"") + data
        with open(self.path(host), "ab" if op == "append" else "wb", buffering=0) as file:
            file.write(data if op == "append" else content)
        self.note_save(content)
        for other in self.others(host, *busy_hosts)[:1]:
            self.check_host("content", other)

    def look(self, kind: str, host: str, style: str, *allowed: Content) -> None:
        if style == "stat" and None not in allowed:
            self.check_size(f"stat on {host}", os.stat(self.path(host)).st_size, *allowed)
        expect(kind, f"host {host}", read_file(self.path(host), style), *allowed)

    def check_size(self, what: str, size: int, *allowed: Content) -> None:
        sizes = [len(each or b"") for each in allowed]
        if size not in sizes:
            raise Mismatch("size", f"{what}: expected {sizes[0]}; got {size}")

    def await_late_save(self, host: str) -> None:
        """A lookup on the writing host waits for the save. Only a documented limit allows this."""
        read_file(self.path(host))

    def check_host(self, kind: str, host: str) -> None:
        """If the host only lags, the program continues, because worse may follow."""
        got = read_file(self.path(host))
        try:
            expect(kind, f"host {host}", got, self.current)
        except Mismatch as mismatch:
            if not self.wait_until(lambda: read_file(self.path(host)) == self.current, LAG_SECONDS):
                raise
            self.note_delay(mismatch)

    def check_everywhere(self, kind: str, writing_host: str) -> None:
        """Compare each host with the last save. The writing one is last: it hides a late save."""
        for host in (*self.others(writing_host), writing_host):
            self.check_host(kind, host)

    def version(self, revision: int = 0) -> Version:
        return read_version(self.mounts[HOSTS[0]], self.names, revision)

    def versions_after(self, revision: int) -> list[Version]:
        return read_versions(self.mounts[HOSTS[0]], self.names, revision)

    def check_finished(self) -> None:
        """In doubt, the mark is removed after the last close has returned."""
        seconds = 0 if self.sight == Sight.FULL else self.timeout
        if not self.wait_until(lambda: not self.version().is_marked, seconds):
            raise Mismatch("mark", "the file stays unfinished after its writer has ended")

    def version_paths(self) -> list[Path]:
        folder = Path(self.mounts[HOSTS[0]], ".snapshot/@history", self.name)
        return sorted(folder.iterdir(), key=revision_of)

    def history(self) -> list[bytes]:
        return [path.read_bytes() for path in self.version_paths()]

    def take_versions(self) -> list[Path]:
        """Return the versions since the last call."""
        paths = self.version_paths()[self.checked_count:]
        self.checked_count += len(paths)
        self.unchecked = []
        return paths

    def has_stayed_marked(self, entry: Path, following: Path | None) -> bool:
        """Tell whether an entry of the history was marked for as long as it was current."""
        if not following:
            return self.version().is_marked
        replacement = self.version(revision_of(following)).revision
        if replacement <= revision_of(entry):
            raise Mismatch("versions", f"the history lists revision {replacement} twice")
        return self.version(replacement - 1).is_marked

    def check_versions(self, drafts: Container[bytes], may_have_drafts: bool,
                       may_finish_drafts: bool, may_repeat_last: bool = False) -> None:
        """Check that the history has the noted saves, with at most marked `drafts` between them.

        With `may_have_drafts` false, it has no drafts at all. `may_finish_drafts` also accepts
        unmarked ones, and `may_repeat_last` a second copy of the last save.
        """
        wanted, paths = self.unchecked, self.take_versions()
        got = [path.read_bytes() for path in paths]
        if may_repeat_last and got == wanted + wanted[-1:]:
            return
        text = f"expected versions of {[*map(len, wanted)]} bytes; the history has " \
               f"{[*map(len, got)]}"
        missing = list(wanted)
        for content, path, following in reversed([*zip(got, paths, [*paths[1:], None])]):
            if missing[-1:] == [content]:
                missing.pop()
            elif not (may_have_drafts and content and content in drafts):
                is_half = content in drafts and content not in wanted
                raise Mismatch("half" if is_half else "versions", text)
            elif not (self.has_stayed_marked(path, following) or may_finish_drafts):
                raise Mismatch("mark", f"{describe(content)} is not marked: {text}")
        if missing:
            raise Mismatch("versions", text)

    def wait_until(self, condition: Callable[[], bool], seconds: float | None = None) -> bool:
        return Wait(self.timeout if seconds is None else seconds, POLL_SECONDS).holds(condition)

    def conflicts(self, host: str) -> frozenset[str]:
        folder = os.path.join(self.mounts[host], ".fs/conflicts")
        return frozenset(name for name in os.listdir(folder) if self.name in name)

    def check_conflict(self, host: str, earlier: frozenset[str] = frozenset()) -> None:
        if not self.wait_until(lambda: bool(self.conflicts(host) - earlier)):
            raise Mismatch("conflict", f".fs/conflicts on {host} does not name the file")
