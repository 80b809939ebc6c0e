"""Reduces a program to a few steps that are still proper, and show the same kind of difference."""

from typing import Callable, Iterator

from differ.mounts import Places
from differ.shrink import minimize, narrow

from .compare import compare
from .difference import Difference
from .program import SYNTAX, WORDS, Program, Step, numbered, walk
from .rules import is_proper

RACE_ATTEMPTS = 4  # runs of a candidate whose difference depends on timing
LATE_KINDS = ("delayed", "durable")  # a late save races with the check

Change = Callable[[Step], Iterator[Program]]


def removed(_: Step) -> Iterator[Program]:
    yield ()


def unwrapped(step: Step) -> Iterator[Program]:
    if step.children:
        yield step.children


def simplified(step: Step) -> Iterator[Program]:
    """Yield the step with one simpler argument: the first word of its kind, or a smaller number."""
    for index, (kind, word) in enumerate(zip(SYNTAX[step.op].split(), step.words)):
        if kind in WORDS:
            values = [] if word == WORDS[kind][0] else [WORDS[kind][0]]
        else:
            numbers = {"OFFSET": (0,), "LENGTH": (0, 4), "SIZE": (4, 10, 4097)}.get(kind, (1, 2))
            values = [str(number) for number in numbers if number < int(word)]
        for value in values:
            yield (step._replace(words=(*step.words[:index], value, *step.words[index + 1:])),)


def changed(steps: Program, change: Change) -> Iterator[Program]:
    """Yield the programs in which one step is changed, outer steps first."""
    for index in reversed(range(len(steps))):
        for replacement in change(steps[index]):
            yield (*steps[:index], *replacement, *steps[index + 1:])
    for index, step in enumerate(steps):
        for children in changed(step.children, change):
            yield (*steps[:index], step._replace(children=children), *steps[index + 1:])


def candidates(program: Program, _: Difference) -> Iterator[Program]:
    for change in (removed, unwrapped, simplified):
        yield from filter(is_proper, map(numbered, changed(program, change)))


def shrink(program: Program, difference: Difference,
           places: Places) -> tuple[Program, Difference]:
    # An outage runs on members of its own, whose layout may not be among the places.
    if difference.layout in places.layouts:
        # These kinds usually show when a wait times out, so their timeout is shortened.
        is_slow = difference.kind in ("hang", "conflict", "follower", "mark")
        places = narrow(places, difference.layout, is_slow)

    def test(candidate: Program) -> Difference | None:
        is_race = any(step.op in ("race", "log") for step in walk(candidate))
        for _ in range(RACE_ATTEMPTS if is_race or difference.kind in LATE_KINDS else 1):
            found = compare(candidate, places)
            if found and found.kind == difference.kind:
                return found
        return None

    return minimize(program, difference, candidates, test)
