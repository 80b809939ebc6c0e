"""Runs a writer on the local disk, then on a mount, and checks what the mounts show meanwhile."""

import contextlib
import itertools
import os
import time
from pathlib import Path
from typing import Callable, NamedTuple

from differ.program import HOSTS

from .difference import Content, Mismatch, expect
from .launch import Launch
from .orphans import Orphaned, Orphans, Overdue
from .program import CRASH_SIGNALS, Step, walk
from .readers import Readers
from .rules import KILLS, STRANGERS, saves_each_write
from .subject import SECOND, Subject, read_file

DISK_TIMEOUT = 60


class Reference(NamedTuple):
    """The content on the local disk at each event, and at the end."""

    events: list[tuple[str, int, bytes]]
    result: bytes


def run_on_disk(writer: Step, is_new: bool, folder: str) -> Reference:
    """Strangers take no part: they count as earlier than a rewrite."""
    path = Path(folder, f"file{writer.line}")
    if not is_new:
        path.write_bytes(b"old\n")
    events = []
    try:
        with contextlib.closing(Launch(writer, str(path), os.devnull, folder, DISK_TIMEOUT)) as run:
            for event, step in run.events():
                events.append((event, step.line, path.read_bytes()))
                for child in step.children if event == "pause" else ():
                    if child.op in KILLS:
                        run.kill(child)
            run.check_status()
    except Mismatch as error:
        raise RuntimeError(f'"{writer}" fails on the local disk: {error}') from None
    return Reference(events, path.read_bytes())


class Rewrite:
    """The writer of an existing file, whose output is private until its last user leaves."""

    def __init__(self, writer: Step, reference: Reference, readers: Readers,
                 note_step: Callable[[Step], None]) -> None:
        self.writer = writer
        self.host = writer.get("HOST")
        self.reference = reference
        self.readers = readers
        self.subject: Subject = readers.subject
        self.note_step = note_step
        self.used = {step.op for step in walk(writer.children)}
        self.old = self.subject.current or b""
        self.live = b""  # the content on the local disk
        self.strangers: set[str] = set()
        self.saves_early = saves_each_write(writer)
        self.is_first_writer = False  # of the child that crashes
        self.is_abandoned = False
        self.may_be_abandoned = False
        self.is_finished = False
        self.orphans = Orphans(writer, is_new=self.subject.current is None)
        self.started = time.monotonic()

    def visible(self, host: str) -> list[Content]:
        """Return what a reader on `host` may get now. An empty list allows everything."""
        if saves_each_write(self.writer):
            return []
        is_in_place = self.saves_early and "store" in self.used
        if is_in_place and not self.used.isdisjoint(("add", "reopen")):
            return []  # the close of the second open saves too
        if self.saves_early and self.subject.is_same_host(host, self.host):
            return [self.subject.current, self.live]
        return [self.subject.current]

    def look(self, host: str, style: str) -> None:
        if allowed := self.visible(host):
            self.subject.look("half", host, style, *allowed)

    def change(self, step: Step) -> None:
        self.subject.change(step.op, step.get("HOST"), step.data())
        self.strangers.add(step.op)

    def check_own_reading(self, launch: Launch) -> None:
        seen, sizes = launch.take("seen"), launch.take("sizes")
        allowed = self.visible(self.host)
        if sizes:
            named_size, own_size = map(int, sizes.split())
            self.subject.check_size("fstat of the writer", own_size, self.live)
            if allowed:
                self.subject.check_size("stat by the writer", named_size, *allowed)
        if seen is not None and allowed:
            expect("half", "a reader in the writer", seen, *allowed)

    def ends_second(self, step: Step) -> bool:
        """Tell whether a step of the controller could wait until the orphans' second is over."""
        if self.orphans.alone == Orphaned.NO or step.op in KILLS:
            return False
        if step.op in ("sleep", "poll"):
            return True
        hosts = [] if step.op in ("read", "fstat") else [step.get("HOST")]
        if step.op in ("open", "read", "fstat") and (host := self.readers.host_of(step)):
            hosts.append(host)
        return any(self.subject.is_same_host(host, self.host) for host in hosts)

    def kill(self, step: Step, launch: Launch) -> None:
        if step.words[0] in CRASH_SIGNALS:
            self.is_abandoned = self.orphans.alone == Orphaned.NO
            self.may_be_abandoned = self.orphans.alone == Orphaned.MAYBE
        elif step.words[0] == "INT" and self.writer.op == "shell":
            self.may_be_abandoned = self.subject.has_doubts
        launch.kill(step)

    def on_pause(self, pause: Step, launch: Launch) -> None:
        self.check_own_reading(launch)
        for step in itertools.filterfalse(self.ends_second, pause.children):
            self.note_step(step)
            if step.op == "look":
                self.look(step.get("HOST"), step.get("STYLE"))
            elif step.op in STRANGERS:
                self.change(step)
            elif step.op in KILLS:
                self.kill(step, launch)
            else:
                self.readers.perform(step)

    def on_saved(self, step: Step) -> None:
        """A rename or link need not save a rewrite that has no output yet."""
        subject = self.subject
        self.saves_early = True
        may_wait = not self.live and step.get("SAVE") in ("rename", "link")
        if not (may_wait and read_file(subject.path(self.host)) == subject.current):
            subject.note_save(self.live)
        subject.check_everywhere("content", self.host)

    def on_leaving(self) -> None:
        """The writer has closed the file. Its late jobs are users; an idle fork only by doubt."""
        if "late" in self.used:
            for host in self.subject.distinct(HOSTS):
                if not self.ends_second(Step("look", (host, "blocks"))):
                    self.look(host, "blocks")
        elif "idle" not in self.used:
            self.finish()
        elif self.live and self.writer.get("MODE") != "twice":
            if self.subject.has_doubts:
                self.subject.look("half", self.host, "blocks", *self.before_or_after())
            else:
                self.finish()

    def before_or_after(self) -> list[Content]:
        """Return what the writer's host may show when all is written, and perhaps saved."""
        return [self.subject.current, self.reference.result]

    def on_event(self, event: str, step: Step, launch: Launch) -> None:
        if event == "pause":
            self.on_pause(step, launch)
        elif event == "again":
            self.subject.note_save(step.data())
            self.strangers.add("put")
            self.subject.check_everywhere("content", self.host)
        elif event == "saved":
            self.on_saved(step)
        elif event == "crashing":
            self.is_first_writer = not self.live
        elif event == "crashed":
            self.is_abandoned = self.is_first_writer and self.live == self.reference.result
        else:
            self.on_leaving()

    def finish(self) -> None:
        """Check the result, once."""
        if self.is_finished:
            return
        self.is_finished = True
        subject = self.subject
        if self.may_be_abandoned:
            self.is_abandoned = read_file(subject.path(self.host)) != self.reference.result
        if self.is_abandoned:
            subject.check_everywhere("killed", self.host)
            if self.reference.result or (self.old and not self.strangers):
                subject.check_conflict(self.host)
            return
        if self.reference.result or not self.strangers:
            subject.note_save(self.reference.result)
        elif self.strangers == {"append"} and self.old:
            subject.note_save((subject.current or b"")[len(self.old):])
        subject.check_everywhere("content", self.host)

    def has_exact_history(self) -> bool:
        return not self.saves_early

    def run(self, folder: str) -> None:
        try:
            self.run_and_check(folder)
        except Mismatch as mismatch:
            if self.orphans.is_overdue() and mismatch.kind != "hang":
                raise Overdue(mismatch.kind, f"{mismatch} (after the orphans' second)") from None
            raise

    def run_and_check(self, folder: str) -> None:
        subject = self.subject
        path = subject.path(self.host)
        if not self.old and (self.saves_early or "save" in self.used):
            self.readers.finish_all()
        expected = iter(self.reference.events)
        with contextlib.closing(Launch(self.writer, path, path, folder, subject.timeout)) as launch:
            for event, step in launch.events():
                self.note_step(step)
                disk_event, disk_line, self.live = next(expected, ("end", 0, b""))
                if (event, step.line) != (disk_event, disk_line):
                    raise Mismatch("error", f'"{event}" instead of "{disk_event}" as on the disk')
                self.orphans.note_event(event, step, self.live)
                self.on_event(event, step, launch)
                self.orphans.note_resume()
            self.orphans.note_end()
            self.note_step(self.writer)
            launch.check_status()
        self.finish()
        if self.has_exact_history():
            subject.check_versions(bool(self.strangers and not self.reference.result))
        else:
            subject.take_versions()


class Creation(Rewrite):
    """The writer of a new file, which its host sees at once, and others after a pause."""

    note = b""  # that a stranger has appended
    note_offset = 0
    is_note_local = False

    def before_or_after(self) -> list[Content]:
        return [self.expected()]

    def has_paused(self) -> bool:
        return time.monotonic() - self.started > SECOND

    def visible(self, host: str) -> list[Content]:
        if self.strangers:
            return []
        if self.subject.is_same_host(host, self.host):
            return [self.live]
        return [] if self.saves_early or self.has_paused() else [None]

    def look(self, host: str, style: str) -> None:
        try:
            super().look(host, style)
        except Mismatch:
            if self.visible(host):  # otherwise the pause was reached during the look
                raise

    def change(self, step: Step) -> None:
        path = self.subject.path(step.get("HOST"))
        if not self.subject.wait_until(lambda: read_file(path) == self.live):
            expect("delayed", "a new file after a pause", read_file(path), self.live)
        super().change(step)
        self.note, self.note_offset = step.data(), len(self.live)
        self.is_note_local = self.subject.is_same_host(step.get("HOST"), self.host)

    def expected(self) -> bytes:
        """Later output overwrites a note of this host, as on a disk, and follows another host's."""
        before, after = (self.reference.result[:self.note_offset],
                         self.reference.result[self.note_offset:])
        if self.is_note_local:
            return before + after + self.note[len(after):]
        return before + self.note + after

    def check_own_reading(self, launch: Launch) -> None:
        if not self.strangers:
            super().check_own_reading(launch)

    def finish(self) -> None:
        if not self.is_finished:
            self.is_finished = True
            self.subject.note_save(self.expected())
            self.subject.check_everywhere("content", self.host)

    def has_exact_history(self) -> bool:
        return not (self.saves_early or self.strangers or self.has_paused())
