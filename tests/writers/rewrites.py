"""Runs a writer on a mount, and checks what the mounts show meanwhile."""

import contextlib
import itertools
import os
import signal
import time
from typing import Callable, Iterator

from differ.mounts import daemon_of
from differ.program import HOSTS

from .difference import Content, Inconclusive, Mismatch, describe, expect
from .launch import Launch
from .orphans import SECOND, Orphaned, Orphans
from .program import CRASH_SIGNALS, Step, walk
from .readers import Readers
from .reference import Drafts, Reference
from .rules import KILLS, STRANGERS, saves_each_write
from .sight import Sight, doubtful_lines, may_save_drafts, may_save_late
from .subject import Subject, read_file


class Rewrite:
    """The writer of an existing file, whose output is private until its last user leaves.

    The writer has already run on the local disk (`reference`). Here it runs again, and stops at the
    same events. At each, `drafts` becomes what the disk had up to there, and the mounts are
    checked. README.md defines users, strangers, drafts and orphans under "What is excused".
    """

    def __init__(self, writer: Step, reference: Reference, readers: Readers,
                 note_step: Callable[[Step], None], has_outage: bool) -> None:
        self.writer = writer
        self.host = writer.get("HOST")
        self.reference = reference
        self.readers = readers
        self.subject: Subject = readers.subject
        self.note_step = note_step
        self.used = {step.op for step in walk(writer.children)}
        self.old = self.subject.current or b""
        self.drafts = Drafts()  # so far
        self.may_save_drafts = may_save_drafts(self.subject.sight, writer)
        self.may_save_late = may_save_late(self.subject.sight, writer, reference.result)
        self.saved_drafts: list[bytes] = []
        self.seen_revision = 0  # up to which saved drafts were searched
        self.passed: list[Content] = []  # the drafts found at this pause, and what preceded
        # The daemon that an outage kills.
        self.victim = daemon_of(self.subject.mounts[self.host]) if has_outage else None
        self.strangers: set[str] = set()
        self.saves_early = saves_each_write(writer)
        self.is_first_writer = False  # nothing was written before the child that crashes
        self.is_abandoned = False  # a kill or crash must leave the old version
        self.may_be_abandoned = False
        self.is_finished = False
        self.orphans = Orphans(writer, is_new=self.subject.current is None)
        self.doubtful_lines = doubtful_lines(self.subject.sight, writer)
        self.started = time.monotonic()

    @property
    def live(self) -> bytes:
        """Return the content on the local disk."""
        return self.drafts.last

    def find_saved_drafts(self) -> bool:
        """Accept what closes in doubt have saved since the last call. Tell whether there is any."""
        if not (self.may_save_drafts and self.live):
            return False
        subject = self.subject
        versions = subject.versions_after(self.seen_revision)
        found = [each for each in versions
                 if each.is_marked and each.content and each.content in self.drafts]
        self.seen_revision = versions[-1].revision if versions else self.seen_revision
        self.saved_drafts += [each.content for each in found]
        if found and found[-1] == versions[-1]:
            self.passed += [subject.current, *(each.content for each in found)]
            subject.current = found[-1].content
        return bool(found)

    @contextlib.contextmanager
    def undisturbed(self) -> Iterator[None]:
        """A job that is just starting may close a descriptor while the writer waits."""
        try:
            yield
        finally:
            if "late" in self.used and not self.is_finished and self.find_saved_drafts():
                raise Inconclusive("half", "a draft was saved while the writer was waiting")

    def visible(self, host: str) -> list[Content]:
        """Return what a reader on `host` may get now. An empty list also allows each draft."""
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
        elif not self.strangers:
            got = read_file(self.subject.path(host))
            if got not in self.drafts:
                expect("content", f"host {host}", got, self.live, self.subject.current)

    def change(self, step: Step) -> None:
        self.subject.change(step.op, step.get("HOST"), step.data(), self.host)
        self.strangers.add(step.op)

    def check_own_reading(self, launch: Launch) -> None:
        seen, sizes = launch.take("seen"), launch.take("sizes")
        if allowed := self.visible(self.host):
            allowed += self.passed
        if sizes:
            named_size, own_size = map(int, sizes.split())
            is_confused = self.subject.may_confuse_sizes(self.host, self.host)
            opened = self.readers.versions_on(self.host)
            of_readers = [*allowed, self.old, *opened] if is_confused else []
            self.subject.check_size("fstat of the writer", own_size, self.live, *of_readers)
            if allowed:
                self.subject.check_size("stat by the writer", named_size, *allowed)
        if seen is not None and allowed:
            expect("half", "a reader in the writer", seen, *allowed)

    def has_paused(self) -> bool:
        return time.monotonic() - self.started > SECOND

    def may_finish_drafts(self) -> bool:
        return bool(self.doubtful_lines) and self.has_paused()

    def ends_second(self, step: Step) -> bool:
        """Tell whether a step of the controller could wait until the orphans' second is over."""
        may_be_running = self.orphans.alone != Orphaned.NO or step.line in self.doubtful_lines
        if not may_be_running or step.op in KILLS:
            return False
        if step.op in ("sleep", "poll"):
            return True
        hosts = [] if step.op in ("read", "fstat") else [step.get("HOST")]
        if step.op in ("open", "read", "fstat") and (host := self.readers.host_of(step)):
            hosts.append(host)
        return any(self.subject.is_same_host(host, self.host) for host in hosts)

    def kill(self, step: Step, launch: Launch) -> None:
        """Kill the writer. A crash signal abandons the rewrite, unless only orphans have it.

        A blind daemon saves a killed writer like any other. One that is refused may take a shell
        that raises INT again for killed (README.md, 11 and 12).
        """
        if step.words[0] in CRASH_SIGNALS and self.subject.sight != Sight.BLIND:
            self.is_abandoned = self.orphans.alone == Orphaned.NO
            self.may_be_abandoned = self.orphans.alone == Orphaned.MAYBE
        elif step.words[0] == "INT" and self.writer.op == "shell":
            self.may_be_abandoned = self.subject.sight == Sight.REFUSED
        launch.kill(step)

    def may_get_own_size(self, step: Step) -> bool:
        """Tell whether a reader's step may get the size of this rewrite."""
        host = self.readers.host_of(step) if step.op in ("fstat", "poll") else None
        return host is not None and self.subject.may_confuse_sizes(host, self.host)

    def perform(self, step: Step) -> None:
        if step.op == "look":
            self.look(step.get("HOST"), step.get("STYLE"))
        elif step.op in STRANGERS:
            self.change(step)
        elif not self.may_get_own_size(step):
            self.readers.perform(step)

    def on_pause(self, pause: Step, launch: Launch) -> None:
        self.passed = []
        self.find_saved_drafts()
        self.check_own_reading(launch)
        for step in itertools.filterfalse(self.ends_second, pause.children):
            self.note_step(step)
            if step.op in KILLS:
                self.kill(step, launch)
                continue
            with self.undisturbed():
                self.perform(step)

    def on_saved(self, step: Step) -> None:
        """A rename or link need not save a rewrite that has no output yet."""
        subject = self.subject
        self.saves_early = True
        if step.get("SAVE") == "link":
            subject.names.append(f"{subject.name}.{step.line}")
        may_wait = not self.live and step.get("SAVE") in ("rename", "link")
        if not (may_wait and read_file(subject.path(self.host)) == subject.current):
            subject.note_save(self.live)
        subject.check_everywhere("content", self.host)

    def on_leaving(self) -> None:
        """The writer has closed the file. Its late jobs are users, and an idle fork is none."""
        if "late" in self.used:
            self.find_saved_drafts()
            with self.undisturbed():
                for host in self.subject.distinct(HOSTS):
                    if not self.ends_second(Step("look", (host, "blocks"))):
                        self.look(host, "blocks")
        elif "idle" not in self.used or (self.live and not self.may_save_late):
            self.finish()

    def on_event(self, event: str, step: Step, launch: Launch) -> None:
        if event == "pause":
            self.on_pause(step, launch)
        elif event == "again":
            self.subject.note_save(step.data())
            self.strangers.add("put")
            self.find_saved_drafts()
            with self.undisturbed():
                self.subject.check_everywhere("content", self.host)
        elif event == "saved":
            self.on_saved(step)
        elif event == "crashing":
            self.is_first_writer = not self.live
        elif event == "crashed":
            self.is_abandoned = (self.is_first_writer and self.live == self.reference.result
                                 and self.subject.sight != Sight.BLIND)
        else:
            self.on_leaving()

    def is_result_saved(self) -> bool:
        version = self.subject.version()
        return version.content == self.reference.result and not version.is_marked

    def check_abandoned(self) -> None:
        self.find_saved_drafts()
        self.subject.check_everywhere("killed", self.host)
        has_changes = self.reference.result or (self.old and not self.strangers)
        if has_changes and self.reference.result not in self.saved_drafts:
            self.subject.check_conflict(self.host)

    def check_result(self) -> None:
        """Work out the expected content, and compare every host with it.

        A rewrite with output replaces what strangers have saved meanwhile. One without output
        leaves their saves; if they only appended, it removes the old content before their part.
        """
        subject, result = self.subject, self.reference.result
        if self.may_be_abandoned:
            subject.await_late_save(self.host)
            self.is_abandoned = not self.is_result_saved()
        if self.is_abandoned:
            self.check_abandoned()
            return
        is_overtaken = self.saved_drafts[-1:] == [result] and subject.current != result
        if is_overtaken and subject.version().content != result:
            pass  # as on a disk, the stranger has come after the last write
        elif result or not self.strangers:
            subject.note_save(result)
        elif self.strangers == {"append"} and self.old:
            subject.note_save((subject.current or b"")[len(self.old):])
        subject.check_everywhere("durable" if self.victim else "content", self.host)

    def finish(self) -> None:
        """Check the result, once, as soon as the writer has returned."""
        if self.is_finished:
            return
        self.is_finished = True
        if self.may_save_late:
            self.subject.await_late_save(self.host)
        if self.victim:
            with contextlib.suppress(ProcessLookupError):  # the writer has done it
                os.kill(self.victim, signal.SIGKILL)
            self.subject.note_outage(self.host)
        self.check_result()

    def check_history(self) -> None:
        subject = self.subject
        if not self.saves_early:
            may_repeat_last = bool(self.strangers and not self.reference.result)
            subject.check_versions(self.drafts, self.may_save_drafts, self.may_finish_drafts(),
                                   may_repeat_last)
            return
        saves = [self.old, *subject.unchecked]  # a link or rename may repeat the old content
        for path in subject.take_versions():
            if (content := path.read_bytes()) not in saves and content not in self.drafts:
                raise Mismatch("versions", f"the local disk never had {describe(content)}")

    def run(self, folder: str) -> None:
        try:
            self.run_and_check(folder)
            if self.orphans.is_overdue():  # they may have opened after that second
                self.readers.finish_all()
        except Mismatch as mismatch:
            if (self.orphans.is_overdue() or self.may_finish_drafts()) and mismatch.kind != "hang":
                text = f"{mismatch} (after the orphans' second)"
                raise Inconclusive(mismatch.kind, text) from None
            raise

    def run_and_check(self, folder: str) -> None:
        subject = self.subject
        path = subject.path(self.host)
        if self.victim or (not self.old and (self.saves_early or "save" in self.used)):
            self.readers.finish_all()
        expected = iter(self.reference.events)
        variables = {"F": path, "G": path}
        if self.victim and not self.may_save_late:
            variables["D"] = str(self.victim)
        launch = Launch(self.writer, variables, folder, subject.timeout, subject.spare_count)
        with contextlib.closing(launch):
            for event, step in launch.events():
                self.note_step(step)
                disk_event, disk_line, self.drafts = next(expected, ("end", 0, Drafts()))
                if (event, step.line) != (disk_event, disk_line):
                    raise Mismatch("error", f'"{event}" instead of "{disk_event}" as on the disk')
                self.orphans.note_event(event, step, self.live)
                self.on_event(event, step, launch)
                self.orphans.note_resume()
            self.orphans.note_end()
            self.note_step(self.writer)
            launch.check_status()
            self.drafts = self.reference.drafts
            self.finish()
        if not (self.is_abandoned or (self.victim and subject.sight != Sight.FULL)):
            subject.check_finished()
        self.check_history()


class Creation(Rewrite):
    """The writer of a new file, which its host sees at once, and others after a pause."""

    note = b""  # that a stranger has appended
    note_offset = 0
    is_note_local = False

    def visible(self, host: str) -> list[Content]:
        if self.strangers:
            return []
        if self.subject.is_same_host(host, self.host):
            return [self.live]
        return [] if self.saves_early or self.has_paused() else [self.subject.current]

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
        self.subject.current = self.live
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

    def find_saved_drafts(self) -> bool:
        """After a pause, they disturb no check."""
        return super().find_saved_drafts() and not self.has_paused()

    def check_result(self) -> None:
        self.is_abandoned = False
        self.subject.note_save(self.expected())
        self.subject.check_everywhere("durable" if self.victim else "content", self.host)

    def check_history(self) -> None:
        if self.strangers:
            self.subject.take_versions()
        else:
            self.saves_early |= self.has_paused()
            super().check_history()
