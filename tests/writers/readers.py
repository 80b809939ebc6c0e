"""Descriptors that stay open for reading while the file changes."""

import os
import time

from .difference import Mismatch, describe, expect
from .orphans import SECOND
from .program import Step
from .subject import Subject, read_to_end

SLEEP_SECONDS = 1.15


class Reader:
    def __init__(self, subject: Subject, host: str) -> None:
        self.subject = subject
        self.host = host
        self.fd = os.open(subject.path(host), os.O_RDONLY)
        self.begin()

    def begin(self) -> None:
        self.opened = self.subject.current or b""
        self.data = b""
        self.sizes: set[int] = set()
        self.first_at_end: float | None = None
        self.is_emptied = False

    def note_request(self) -> None:
        if self.first_at_end is None and len(self.data) >= len(self.opened):
            self.first_at_end = time.monotonic()

    def note_data(self, data: bytes) -> None:
        """A reader that gets more of its version has not followed the file."""
        self.data += data
        self.is_emptied &= not data

    def read(self, size: int) -> None:
        self.note_request()
        self.note_data(os.read(self.fd, size))

    def fstat(self) -> int:
        """After requests at the end that are a second apart, the size may be 0, and from then on
        that of the new version."""
        self.note_request()
        size = os.fstat(self.fd).st_size
        follows = self.first_at_end is not None and time.monotonic() - self.first_at_end >= SECOND
        self.is_emptied |= follows and size == 0
        if not (self.is_emptied and size in (0, 1, len(self.subject.current or b""))):
            self.sizes.add(size)
        return size

    def check(self) -> None:
        """Read the rest. Everything must fit the opened version, or versions that extend it."""
        started = time.monotonic()
        self.note_data(read_to_end(self.fd))
        self.first_at_end = self.first_at_end or started
        if self.data == self.opened and self.sizes <= {len(self.opened)}:
            return
        versions = [each for each in self.subject.history() if each.startswith(self.opened)]
        expect("mixed", f"reader on {self.host}", self.data, self.opened, *versions)
        if wrong := self.sizes - {len(each) for each in versions if self.data.startswith(each)}:
            raise Mismatch("size", f"reader on {self.host}: fstat says {min(wrong)}; "
                           f"got {describe(self.data)}")

    def has_caught_up(self) -> bool:
        """Follow the file like tail: once the size has been 0, read again from the start."""
        self.check()
        if self.data == self.subject.current:
            return True
        if (self.fstat() > 0 and not self.is_emptied) or not self.data:
            return False
        self.check()
        os.lseek(self.fd, 0, os.SEEK_SET)
        self.begin()
        self.check()
        return True

    def poll(self) -> None:
        if not self.subject.wait_until(self.has_caught_up):
            expect("follower", f"polling on {self.host}", self.data, self.subject.current)


class Readers:
    def __init__(self, subject: Subject) -> None:
        self.subject = subject
        self.open: dict[str, Reader] = {}

    def confusable_with(self, name: str) -> list[str]:
        return [other for other, reader in self.open.items() if other != name
                and self.subject.may_confuse_sizes(reader.host, self.open[name].host)]

    def versions_on(self, host: str) -> list[bytes]:
        return [reader.opened for reader in self.open.values()
                if self.subject.is_same_host(reader.host, host)]

    def perform(self, step: Step) -> None:
        """Steps of a reader that is not open do nothing."""
        if step.op == "sleep":
            time.sleep(SLEEP_SECONDS)
            return
        name = step.get("READER")
        if step.op == "open":
            self.finish(name)
            self.open[name] = Reader(self.subject, step.get("HOST"))
        elif name in self.open and step.op == "read":
            self.open[name].read(step.number("SIZE"))
        elif name in self.open and step.op == "fstat":
            if not self.confusable_with(name):
                self.open[name].fstat()
        elif name in self.open:
            for other in self.confusable_with(name):
                self.finish(other)
            self.open[name].poll()

    def host_of(self, step: Step) -> str | None:
        """Return the host of the open reader that `step` names."""
        reader = self.open.get(step.get("READER"))
        return reader.host if reader else None

    def finish(self, name: str) -> None:
        if reader := self.open.pop(name, None):
            reader.check()
            os.close(reader.fd)

    def finish_on(self, host: str) -> None:
        """End the readers that would see changes in place on `host`."""
        for name, reader in list(self.open.items()):
            if self.subject.is_same_host(reader.host, host):
                self.finish(name)

    def finish_all(self) -> None:
        for name in list(self.open):
            self.finish(name)
