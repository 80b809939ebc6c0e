"""Runs a writer on the local disk, and records each content that the file has there."""

import contextlib
import itertools
import os
from pathlib import Path
from typing import NamedTuple

from .difference import Mismatch
from .launch import Launch
from .program import Program, Step, walk
from .rules import KILLS, OUTPUT, ops, variant

DISK_TIMEOUT = 60
CHANGES = OUTPUT | ops("warn store pipe capture late")


def is_between(content: bytes, before: bytes, after: bytes) -> bool:
    """Tell whether `content` occurs while sequential writes turn `before` into `after`."""
    if len(content) > len(before):
        return after.startswith(content)
    written = len(os.path.commonprefix([content, after]))
    return content == after or content == after[:written] + before[written:]


class Drafts:
    """The contents that the local disk has had since the truncation, given those after each step.

    They include a step's partial output, because a pipe may divide it anywhere.
    """

    def __init__(self, *states: bytes) -> None:
        self.states = (b"", *states)
        self.last = self.states[-1]

    def __contains__(self, content: object) -> bool:
        return content in self.states or isinstance(content, bytes) and any(
            is_between(content, *pair) for pair in itertools.pairwise(self.states))


class Reference(NamedTuple):
    """The drafts up to each event, and up to the end."""

    events: list[tuple[str, int, Drafts]]
    drafts: Drafts

    @property
    def result(self) -> bytes:
        return self.drafts.last


def traced(steps: Program) -> Program:
    """Add a report after each step that may change the file, except within pipes and captures."""
    result: list[Step] = []
    for step in steps:
        is_piped = step.op in ("pipe", "capture")
        result.append(step if is_piped else step._replace(children=traced(step.children)))
        if step.op in CHANGES:
            result.append(Step("trace", line=step.line))
    return tuple(result)


def resized(content: bytes, step: Step) -> bytes:
    """Return the content after "truncate" or "store" has set the size, and before it writes."""
    size = step.number("SIZE")
    if step.op == "store":
        size = max(len(content), step.number("OFFSET") + size)
    return content[:size].ljust(size, b"\0")


def only_appends(writer: Step) -> bool:
    overwriting = ops("add pwrite store truncate reopen")
    return variant(writer) != "twice" and all(step.op not in overwriting
                                              for step in walk(writer.children))


def run_on_disk(writer: Step, is_new: bool, folder: str) -> Reference:
    """Strangers take no part: they count as earlier than a rewrite."""
    path = Path(folder, f"file{writer.line}")
    if not is_new:
        path.write_bytes(b"old\n")
    if not only_appends(writer):
        writer = writer._replace(children=traced(writer.children))
    events, states = [], [b""]
    try:
        launch = Launch(writer, {"F": str(path), "G": os.devnull}, folder, DISK_TIMEOUT)
        with contextlib.closing(launch):
            for event, step in launch.events():
                if step.op in ("truncate", "store"):
                    states.append(resized(states[-1], step))
                states.append(path.read_bytes())
                if event != "trace":
                    events.append((event, step.line, Drafts(*states)))
                for child in step.children if event == "pause" else ():
                    if child.op in KILLS:
                        launch.kill(child)
            launch.check_status()
    except Mismatch as error:
        raise RuntimeError(f'"{writer}" fails on the local disk: {error}') from None
    return Reference(events, Drafts(*states, path.read_bytes()))
