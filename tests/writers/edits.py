"""Changes a file in place, while other hosts may change it too."""

import contextlib
import errno
import mmap
import os
from typing import Iterator

from .difference import Mismatch
from .process import store
from .program import Step
from .subject import Subject


def overwritten(content: bytes, offset: int, data: bytes) -> bytes:
    return content[:offset].ljust(offset, b"\0") + data + content[offset + len(data):]


class Edit:
    def __init__(self, edit: Step, subject: Subject) -> None:
        self.edit = edit
        self.host = edit.get("HOST")
        self.subject = subject
        self.old = subject.current or b""
        self.states = [self.old]  # the content on this host after each change
        self.writes: list[tuple[int, bytes]] = []
        self.strangers: set[str] = set()  # the kinds of saves that other hosts have made meanwhile
        self.is_stale = False  # a write or the close has failed with ESTALE

    @contextlib.contextmanager
    def noting_estale(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            if error.errno != errno.ESTALE:
                raise
            self.is_stale = True

    def write(self, fd: int, step: Step) -> None:
        live = self.states[-1]
        if step.op == "truncate":
            size = step.number("SIZE")
            os.ftruncate(fd, size)
            self.states.append(live[:size].ljust(size, b"\0"))
            return
        offset = len(live) if step.op == "extend" else step.number("OFFSET")
        self.writes.append((offset, step.data()))
        self.states.append(overwritten(live, offset, step.data()))
        if step.op == "store":
            store(fd, offset, step.data())
        else:
            os.pwrite(fd, step.data(), offset)

    def perform(self, fd: int, step: Step) -> None:
        if step.op == "look":
            is_local = self.subject.is_same_host(step.get("HOST"), self.host)
            # This host shows each change at once. Other hosts may still have any earlier state.
            allowed = self.states[-1:] if is_local else self.states
            self.subject.look("content", step.get("HOST"), step.get("STYLE"), *allowed)
        elif step.op not in ("put", "append"):
            with self.noting_estale():
                self.write(fd, step)
        elif not self.subject.is_same_host(step.get("HOST"), self.host):
            self.subject.change(step.op, step.get("HOST"), step.data(), self.host)
            self.strangers.add(step.op)

    def check_outcome(self) -> None:
        """Check ESTALE, which needs both a write of ours and a save of another host.

        It is required if that save has replaced the content. After a mere append, both results are
        right: the descriptor may have moved to the extended version, and is then not outdated.
        """
        must_succeed = not (self.strangers and self.writes)
        if self.is_stale and must_succeed:
            raise Mismatch("refused", "ESTALE for changes that can be merged")
        is_extended = (self.subject.current or b"").startswith(self.old)
        if self.writes and not self.is_stale and not is_extended:
            raise Mismatch("lost", "no ESTALE for changes to a version that was replaced")

    def run(self) -> None:
        subject = self.subject
        fd = os.open(subject.path(self.host), os.O_RDWR)
        for step in self.edit.children:
            self.perform(fd, step)
        with self.noting_estale():
            os.close(fd)
        self.check_outcome()
        # The file now has our content; or the stranger's after ESTALE; or that with our writes on
        # top.
        if not self.strangers:
            subject.current = self.states[-1]
        elif not self.is_stale:
            for offset, data in self.writes:
                subject.current = overwritten(subject.current or b"", offset, data)
        subject.check_everywhere("lost", self.host)
        subject.take_versions()


def edit_mapped(mapped: Step, subject: Subject) -> None:
    """Mix stores to the map of a saved rewrite with writes through other open files."""
    path = subject.path(mapped.get("HOST"))
    content = mapped.data()
    with open(path, "w+b", buffering=0) as file:
        file.write(content)
        os.fsync(file.fileno())
        view = mmap.mmap(file.fileno(), len(content))
    with view:
        for step in mapped.children:
            offset = step.number("OFFSET") % len(content)
            data = step.data()[:len(content) - offset]
            content = overwritten(content, offset, data)
            if step.op == "store":
                view[offset:offset + len(data)] = data
            else:
                with open(path, "r+b", buffering=0) as other:
                    os.pwrite(other.fileno(), data, offset)
        view.flush()
    subject.current = content
    subject.check_everywhere("lost", mapped.get("HOST"))
    subject.take_versions()
