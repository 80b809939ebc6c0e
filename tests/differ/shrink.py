"""Reduces a program to a few steps that are still proper and still differ."""

import time
from typing import Callable, Iterable, Iterator

from .command import D, P
from .compare import Difference, compare
from .model import PAGE_SIZE, is_proper
from .mounts import Places
from .processes import HANG
from .program import LOCK_OPS, Step

SECONDS_MAX = 90
HANG_SECONDS = 2  # the limit of a step while a hang is shrunk, so that many candidates fit


def without_steps(steps: list[Step], size: int) -> Iterator[list[Step]]:
    """Remove each run of `size` steps in turn, from the end of the program."""
    for end in range(len(steps), 0, -size):
        yield steps[:max(0, end - size)] + steps[end:]


def without_object(steps: list[Step]) -> Iterator[list[Step]]:
    """Remove a process, descriptor, map or name, with all steps that mention it."""
    words = (word for step in steps for word in (step.process, *step.words) if word[-1].isdigit())
    for word in dict.fromkeys(words):
        yield [step for step in steps if word not in (step.process, *step.words)]


def without_pair(steps: list[Step]) -> Iterator[list[Step]]:
    """Remove two steps, such as a lock and its unlock."""
    for second in range(len(steps)):
        for first in range(second):
            if steps[first].op in LOCK_OPS or steps[second].op in LOCK_OPS:
                yield steps[:first] + steps[first + 1:second] + steps[second + 1:]


def merged(steps: list[Step]) -> Iterator[list[Step]]:
    """Remove a fork, dup or link, and use the original in place of the copy."""
    for removed in steps:
        if removed.op in ("fork", "dup", "link"):
            old, new = {"fork": (removed.process, removed.words[0]), "dup": removed.words[::-1],
                        "link": removed.words}[removed.op]
            yield [step._replace(process=old if step.process == new else step.process,
                                 words=tuple(old if word == new else word for word in step.words))
                   for step in steps if step is not removed]


def simpler_forms(step: Step) -> Iterator[Step]:
    """Yield the step without one of its open flags, or with one smaller number."""
    if step.op == "open":
        flags = step.words[2].split(",")
        for flag in flags[1:]:
            rest = ",".join(each for each in flags if each != flag)
            yield step._replace(words=(*step.words[:2], rest))
    for index, number in enumerate(step.numbers):
        for smaller in (0, 1, 10, PAGE_SIZE):
            if smaller < number:
                numbers = (*step.numbers[:index], smaller, *step.numbers[index + 1:])
                yield step._replace(numbers=numbers)


def simplified(steps: list[Step]) -> Iterator[list[Step]]:
    for index in reversed(range(len(steps))):
        for step in simpler_forms(steps[index]):
            yield [*steps[:index], step, *steps[index + 1:]]


def candidates(steps: list[Step], position: int) -> Iterator[list[Step]]:
    """Yield smaller programs, the boldest cuts first. `position` is the step that differs."""
    yield steps[:position + 1]
    yield from without_object(steps)
    for size in (16, 8, 4, 2, 1):
        yield from without_steps(steps, size)
    yield from merged(steps)
    yield from without_pair(steps)
    yield from simplified(steps)


def narrow(places: Places, layout: str, is_hang: bool) -> Places:
    """Return the places for the many runs of a program that differs in `layout`."""
    return places._replace(layouts={layout: places.layouts[layout]},
                           timeout=min(HANG_SECONDS, places.timeout) if is_hang else places.timeout)


def minimize(program: P, difference: D, smaller: Callable[[P, D], Iterable[P]],
             test: Callable[[P], D | None]) -> tuple[P, D]:
    """Return the smallest program found within SECONDS_MAX, and its difference.

    The first candidate of `smaller` for which `test` finds a difference replaces the program, and
    the search begins again from it.
    """
    deadline = time.monotonic() + SECONDS_MAX
    tried = {repr(program)}
    while True:
        for candidate in smaller(program, difference):
            if time.monotonic() > deadline:
                return program, difference
            if repr(candidate) in tried:
                continue
            tried.add(repr(candidate))
            if found := test(candidate):
                program, difference = candidate, found
                break
        else:
            return program, difference


def shrink(steps: list[Step], difference: Difference,
           places: Places) -> tuple[list[Step], Difference]:
    places = narrow(places, difference.layout, HANG in difference.got)
    return minimize(steps, difference, lambda each, found: candidates(each, found.position),
                    lambda each: compare(each, places) if is_proper(each) else None)
