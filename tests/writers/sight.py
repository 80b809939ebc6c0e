"""The limits of daemons that /proc does not show the descriptors of writers. See README.md."""

import enum
import itertools

from differ.rights import NO_PTRACE, PID_NAMESPACE

from .orphans import lines_beside_orphans
from .program import Program, Step, walk, without_mapped_writes, without_ops
from .rules import KILLS, STRANGERS, ops, variant

DUPLICATING_FORMS = ("fd3", "moved", "both", "twice")


class Sight(enum.Enum):
    """What a daemon sees of the writers in /proc."""

    FULL = enum.auto()
    REFUSED = enum.auto()  # it shows the processes, but not their files
    BLIND = enum.auto()  # it shows none of them: the daemon has its own PID namespace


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


def doubtful_lines(sight: Sight, writer: Step) -> set[int]:
    """Return the lines at which a writer may count as gone, so that the orphans' second runs."""
    return lines_beside_orphans(writer) if sight == Sight.REFUSED else set()


def without_waits(steps: Program, lines: set[int]) -> Program:
    """Remove the steps at `lines` that would end the orphans' second, or wait for its end."""
    def waits(step: Step) -> bool:
        return step.op in KILLS | ops("add again reopen") or str(step) == "pause reading"

    return tuple(step._replace(children=without_waits(step.children, lines))
                 for step in steps if not (step.line in lines and waits(step)))


def with_one_open(steps: Program) -> Program:
    def convert(step: Step) -> Step:
        single = "both" if step.op == "shell" else "rdwr"
        return step._replace(op="dup" if step.op == "reopen" else step.op,
                             words=tuple(single if word == "twice" else word
                                         for word in step.words),
                             children=with_one_open(step.children))

    return tuple(map(convert, steps))


def may_get_other_size(writer: Step, program: Program) -> bool:
    """Tell whether the fstat before a map may describe a reader or another rewrite."""
    has_reader = any(step.op == "open" for step in walk(program))
    has_stranger = any(step.op in STRANGERS | ops("again") for step in walk(writer.children))
    return writer.op == "process" and (has_reader or has_stranger)


def adapt(program: Program, sight: Sight) -> Program:
    """Leave out the steps whose result a limit leaves open."""
    if sight == Sight.BLIND:
        program = with_one_open(without_ops(program, ops("add")))
        return tuple(without_mapped_writes(step) if may_get_other_size(step, program) else step
                     for step in program)
    return without_waits(program, {line for step in program
                                   for line in doubtful_lines(sight, step)})
