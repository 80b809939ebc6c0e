"""The limits of daemons that /proc does not show the descriptors of writers. See README.md."""

import enum
import itertools

from differ.rights import NO_PTRACE, PID_NAMESPACE

from .program import Program, Step, walk, without_ops
from .rules import ops, variant

DUPLICATING_FORMS = ("fd3", "moved", "both", "twice")


class Sight(enum.Enum):
    FULL = enum.auto()
    REFUSED = enum.auto()  # it shows the processes, but not their files
    BLIND = enum.auto()


def sight_of(rights: str) -> Sight:
    return {NO_PTRACE: Sight.REFUSED, PID_NAMESPACE: Sight.BLIND}.get(rights, Sight.FULL)


def may_save_drafts(sight: Sight, writer: Step) -> bool:
    """A writer that only prints makes one version with any rights."""
    closes_between = writer.op != "command" and variant(writer) in DUPLICATING_FORMS
    only_prints = all(step.op in ("out", "write") for step in writer.children)
    return sight != Sight.FULL and (closes_between or not only_prints)


def starts_child(step: Step) -> bool:
    return step.op in ops("fork spawn nothing idle late crash") or str(step) == "pause external"


def runs_child_first(writer: Step) -> bool:
    silent = itertools.takewhile(lambda step: step.op not in ops("write pwrite truncate"),
                                 walk(writer.children))
    return writer.op == "process" and any(map(starts_child, silent))


def may_save_late(sight: Sight, writer: Step, output: bytes) -> bool:
    """Tell whether the save may come just after the last close has returned."""
    if sight == Sight.FULL:
        return False
    return not output or (sight == Sight.BLIND and runs_child_first(writer))


def with_one_open(steps: Program) -> Program:
    def convert(step: Step) -> Step:
        single = "both" if step.op == "shell" else "rdwr"
        return step._replace(op="dup" if step.op == "reopen" else step.op,
                             words=tuple(single if word == "twice" else word
                                         for word in step.words),
                             children=with_one_open(step.children))

    return tuple(map(convert, steps))


def adapt(program: Program, sight: Sight) -> Program:
    """A blind daemon takes a writer's second open for a stranger's, which other steps cover."""
    return with_one_open(without_ops(program, ops("add"))) if sight == Sight.BLIND else program
