"""A command rewrites the file and leaves children behind. Checks the commands that follow it.

Each command also runs on the local disk, on the content that it should find on the mount.
"""

import contextlib
import os
import signal
import tempfile
import time
from pathlib import Path
from typing import Callable, NamedTuple

from .console import Console
from .difference import Mismatch, expect
from .launch import write_data
from .orphans import SECOND
from .program import Step, walk, without_ops
from .reference import Drafts
from .rules import ops
from .shell import sequence, session_command
from .sight import Sight, may_save_drafts
from .subject import Subject, read_file

LOOKS = ("cat", "stat")
REPLACEMENTS = ("sed", "mv")


class Outcome(NamedTuple):
    printed: bytes
    content: bytes


class Session:
    """The file exists. `pending` is the command's output for as long as its save may be due."""

    def __init__(self, session: Step, subject: Subject, folder: str,
                 note_step: Callable[[Step], None]) -> None:
        self.session = session
        self.host = session.get("HOST")
        self.shell = session.get("SHELL")
        self.subject = subject
        self.note_step = note_step
        self.scratch = Path(tempfile.mkdtemp(dir=folder))
        self.pending: bytes | None = None
        self.earliest_save = 0.0
        self.drafts = Drafts()
        self.may_save_drafts = may_save_drafts(subject.sight, session.children[0])
        self.is_superseded = False  # the file no longer continues the command's output
        self.is_replaced = False  # by another file
        self.is_unlinked = False  # by this host, so that later output need not be kept
        self.lost_output: bytes | None = None  # the last that could not be saved under its name
        self.was_slow = False  # a script has run for a second, perhaps beside orphans
        self.old_conflicts = subject.conflicts(self.host)
        write_data(session, self.scratch)
        os.mkfifo(self.scratch / "ready")
        self.cleanup = contextlib.ExitStack()
        self.cleanup.callback(os.close, os.open(self.scratch / "ready", os.O_RDWR))
        self.own = self.start(self.shell, subject.spare_count)
        self.stranger = self.start("dash", 0)

    def start(self, shell: str, spare_count: int) -> Console:
        console = Console(shell, self.session.get("CHANNEL"), self.scratch, self.subject.timeout,
                          spare_count)
        self.cleanup.callback(console.close)
        return console

    def on_disk(self, step: Step, content: bytes | None) -> Outcome:
        path = self.scratch / "file"
        path.write_bytes(content or b"")
        step = step._replace(children=without_ops(step.children, ops("leave")))
        try:
            printed = self.stranger.run(session_command(step, "dash"), str(path))
        except Mismatch as error:
            raise RuntimeError(f'"{step}" fails on the local disk: {error}') from None
        return Outcome(printed, path.read_bytes())

    def on_mount(self, step: Step, host: str) -> bytes:
        console = self.stranger if step.op == "other" else self.own
        return console.run(session_command(step, self.shell), self.subject.path(host))

    def may_be_saved(self) -> bool:
        return time.monotonic() > self.earliest_save

    def note_saved(self) -> None:
        if self.pending is not None:
            self.subject.note_save(self.pending)
            self.pending = None

    def await_save(self) -> None:
        """A lookup on the command's host waits for it."""
        self.note_saved()
        self.subject.look("content", self.host, "stat", self.subject.current)

    def poll_for_save(self, host: str) -> None:
        self.note_saved()
        subject = self.subject
        if not subject.wait_until(lambda: read_file(subject.path(host)) == subject.current):
            subject.look("delayed", host, "blocks", subject.current)

    def follow(self, step: Step, host: str) -> None:
        """Run a command that must find the output."""
        self.note_saved()
        action = step.get("ACTION")
        wanted = self.on_disk(step, self.subject.current)
        printed = self.on_mount(step, host)
        expect("size" if action == "stat" else "content", f'"{step}"', printed, wanted.printed)
        if action not in LOOKS:
            self.subject.note_save(wanted.content)
            self.subject.check_everywhere("content", host)
        self.is_superseded |= action in ("rewrite", *REPLACEMENTS)
        self.is_replaced |= action in REPLACEMENTS
        self.is_unlinked |= action in REPLACEMENTS and self.subject.is_same_host(host, self.host)

    def look_early(self, step: Step, host: str) -> None:
        printed = self.on_mount(step, host)
        contents = [self.subject.current, *([self.pending] if self.may_be_saved() else [])]
        expect("half", f'"{step}"', printed,
               *(self.on_disk(step, content).printed for content in contents))

    def change_early(self, step: Step, host: str, output: bytes) -> None:
        """Change the file on another host, while the save of `output` is still due.

        Normally the change comes first, and finds the old version. In a slow run the save may have
        come first, and the last two versions of the history tell which order it was.
        """
        subject, action = self.subject, step.get("ACTION")
        self.on_mount(step, host)
        is_overdue = self.may_be_saved()
        of_old = self.on_disk(step, subject.current).content
        if is_overdue:
            read_file(subject.path(self.host))
            first, last = subject.history()[-2:]
            if first == output:
                of_output = self.on_disk(step, output).content
                self.note_saved()
                subject.note_save(of_old if action == "sed" and last == of_old else of_output)
                self.is_superseded = action != "append"
                return
        subject.note_save(of_old)
        if action in REPLACEMENTS:
            self.pending = None
            self.is_superseded = True
            self.lost_output = output

    def do_command(self, step: Step) -> None:
        self.pending = self.on_disk(step, None).content
        self.drafts = Drafts(self.pending)
        self.earliest_save = time.monotonic() + SECOND
        expect("error", "the messages of the command", self.on_mount(step, self.host), b"")
        self.was_slow = self.may_be_saved()
        has_leftovers = any(each.op == "leave" for each in walk(step.children))
        if not has_leftovers or self.subject.sight != Sight.FULL:  # doubtful users delay nothing
            self.note_saved()
            self.subject.check_everywhere("content", self.host)

    def do_next(self, step: Step) -> None:
        self.follow(step, self.host)

    def do_other(self, step: Step) -> None:
        host, action = step.get("HOST"), step.get("ACTION")
        if self.pending is None or self.subject.is_same_host(host, self.host):
            self.follow(step, host)
        elif action in LOOKS:
            self.look_early(step, host)
        elif action == "rename":  # otherwise the version could belong to either name
            self.await_save()
            self.follow(step, host)
        else:
            self.change_early(step, host, self.pending)

    def do_await(self, step: Step) -> None:
        self.poll_for_save(step.get("HOST"))

    def do_wake(self, step: Step) -> None:
        self.await_save()
        started = time.monotonic()
        pid = self.own.wake_writer(sequence(step.children, "dash"))
        if not self.subject.wait_until(lambda: pid not in self.own.reap_leftovers()):
            raise Mismatch("hang", "the leftover that writes does not end")
        self.was_slow |= time.monotonic() - started > SECOND
        is_still_rewrite = self.subject.sight == Sight.BLIND  # the leftover is no orphan
        if self.is_replaced if is_still_rewrite else self.is_superseded:
            self.lost_output = self.on_disk(step, None).content
        else:
            start = self.drafts.last if is_still_rewrite else self.subject.current
            self.pending = self.on_disk(step, start).content
            self.drafts = Drafts(self.drafts.last, self.pending)
        if self.own.reap_leftovers() and self.subject.sight == Sight.FULL:
            self.await_save()
        self.note_saved()
        self.subject.check_everywhere("content", self.host)

    def do_dismiss(self, step: Step) -> None:
        self.dismiss(step.get("ENDING"))

    def dismiss(self, ending: str) -> None:
        number = 0 if ending == "exit" else signal.Signals["SIG" + ending]
        if not number:
            self.own.release_leftovers()
        if not self.subject.wait_until(lambda: not self.own.reap_leftovers(number)):
            raise Mismatch("hang", "the leftovers do not end")
        self.note_saved()
        self.subject.check_everywhere("content", self.host)

    def check_history(self) -> None:
        may_finish_drafts = self.was_slow and self.subject.sight == Sight.REFUSED
        self.subject.check_versions(self.drafts, self.may_save_drafts, may_finish_drafts)

    def is_under_other_name(self, output: bytes) -> bool:
        """As on a local disk, a file that was replaced still gets output through a hard link."""
        mount = self.subject.mounts[self.host]
        contents = (read_file(os.path.join(mount, name)) for name in self.subject.names[1:])
        return bool(output) and any(content and content.endswith(output) for content in contents)

    def check_conflicts(self) -> None:
        lost = self.lost_output
        if lost is not None and not self.is_unlinked and not self.is_under_other_name(lost):
            self.subject.check_conflict(self.host, self.old_conflicts)
        if lost is None and self.subject.conflicts(self.host) - self.old_conflicts:
            raise Mismatch("conflict", "a conflict, although all output was saved")

    def run(self) -> None:
        with self.cleanup:
            for step in self.session.children:
                self.note_step(step)
                getattr(self, "do_" + step.op)(step)
            self.note_step(self.session)
            self.dismiss("exit")
            self.subject.check_finished()
            self.check_history()
            self.check_conflicts()


class CreatingSession(Session):
    """The file is new: its host sees the output at once, and others after a pause."""

    def do_other(self, step: Step) -> None:
        host = step.get("HOST")
        if not self.subject.is_same_host(host, self.host):
            self.poll_for_save(host)
        self.follow(step, host)

    def check_history(self) -> None:
        self.subject.take_versions()
