"""Tracks when only silent orphans may have a rewrite, so that their second is running.

A late job is meant to continue its rewrite within that second. session.py checks what comes after.
"""

import enum
import time

from .program import Step, walk
from .rules import variant

SECOND = 0.9  # a little less than the mount's delays of one second
COMPOUND_FORMS = ("group", "function", "loop", "both", "twice")


class Orphaned(enum.IntEnum):
    NO = 0
    MAYBE = 1
    YES = 2


def is_subprocess(step: Step) -> bool:
    return step.op in ("child", "fork") or str(step) in ("block subshell", "block job")


def is_left_by_child(job: Step, writer: Step) -> bool:
    return job in walk(tuple(filter(is_subprocess, walk(writer.children))))


def leaves_orphans(writer: Step) -> bool:
    """Tell whether the writer exits with the file, or closes it as its standard output."""
    if variant(writer) in ("subshell", "script", "exec", "stdout"):
        return True
    if writer.get("END") == "stay":
        return False
    last = writer.children[-1]
    if writer.op == "process":
        return str(last) != "exec 0"
    return variant(writer) == "fd3" or last.op == "exec"


def classify(job: Step, writer: Step) -> Orphaned:
    """Tell whether a late job is an orphan once the writer has closed the file."""
    if writer.op == "process" and job.get("LATE") == "hidden":
        return Orphaned.NO  # it has written
    if leaves_orphans(writer):
        return Orphaned.YES
    if writer.op == "shell" and writer.get("END") == "exit" and variant(writer) in COMPOUND_FORMS:
        return Orphaned.MAYBE  # for its last command, a shell need not fork or restore its output
    return Orphaned.YES if is_left_by_child(job, writer) else Orphaned.NO


def lines_beside_orphans(writer: Step) -> set[int]:
    """Return the lines that the writer or one of its jobs runs while another job is an orphan."""
    steps = list(walk(writer.children))
    jobs = tuple(step for step in steps if step.op == "late")
    in_jobs = {step.line for step in walk(jobs)}
    in_writer = {step.line for step in steps} - in_jobs
    lines = set()
    for job in jobs:
        if classify(job, writer) != Orphaned.NO:
            lines |= {line for line in in_jobs if line < job.line}
            if is_left_by_child(job, writer):
                lines |= {line for line in in_writer if line > job.line}
    return lines


class Orphans:
    """Follows one run of a writer. The "second" is the delay after which the mount saves a written
    rewrite that only orphans have (README.md, 7).
    """
    def __init__(self, writer: Step, is_new: bool) -> None:
        self.jobs = {step.line: classify(step, writer) for step in walk(writer.children)
                     if step.op == "late" and not is_new}
        self.alone = Orphaned.NO  # the rewrite is written, and only silent orphans have it
        self.content = b""
        self.resumed = time.monotonic()
        self.earliest_start = self.resumed  # of the second
        self.was_overdue = False

    def is_overdue(self) -> bool:
        """Tell whether a second may have ended, now or earlier."""
        elapsed = time.monotonic() - self.earliest_start
        return self.was_overdue or (self.alone != Orphaned.NO and elapsed > SECOND)

    def note_event(self, event: str, step: Step, content: bytes) -> None:
        """Jobs run in the order of their lines. `content` is that of the local disk."""
        self.was_overdue = self.is_overdue()
        if content != self.content:
            self.content, self.alone = content, Orphaned.NO
        if self.alone == Orphaned.NO:
            self.earliest_start = self.resumed
        if content and event in ("closed", "waiting"):
            remaining = [state for line, state in self.jobs.items() if line >= step.line]
            self.alone = min(remaining, default=Orphaned.NO)

    def note_end(self) -> None:
        self.was_overdue, self.alone = self.is_overdue(), Orphaned.NO

    def note_resume(self) -> None:
        self.resumed = time.monotonic()
