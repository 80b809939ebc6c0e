"""Runs a program on the local disk and on mounts, and reports the first result that differs."""

import os
import queue
import shutil
import threading
import uuid
from functools import partial
from typing import Callable, Iterator, NamedTuple

from differ.mounts import Places
from differ.processes import HANG
from differ.program import HOSTS
from harness.waiting import Wait
from differ.shrink import minimize, narrow

from .player import Player
from .program import Step


class Difference(NamedTuple):
    layout: str
    position: int
    expected: str
    got: str

    def summary(self) -> str:
        return f"{self.layout}: step {self.position + 1}: expected {self.expected}; got {self.got}"

    def is_failure(self) -> bool:
        return self.got.startswith("error")


class Expected(NamedTuple):
    result: str
    changed: frozenset[str] = frozenset()  # during a listing, which may have or lack these names
    may_be_stale: bool = False  # another host has given a folder another parent

    def comparable(self, result: str) -> str:
        return " ".join(word for word in result.split() if word not in self.changed)


def changes_parent(player: Player, step: Step) -> bool:
    """Tell whether step, which has succeeded, has moved a folder into another one."""
    if step.op != "rename":
        return False
    moved = player.stat(step.host, step.words[1])
    old, new = (player.locate(step.host, os.path.dirname(path)) for path in step.words)
    return moved.startswith("d") and not os.path.samestat(*(os.stat(rest, dir_fd=base)
                                                            for base, rest in (old, new)))


def run_on_disk(steps: list[Step], top: str) -> list[Expected]:
    player = Player([top] * len(HOSTS))
    first: dict[tuple[str, str], set[str]] = {}  # of each open folder, as its listing began
    changed: dict[tuple[str, str], frozenset[str]] = {}
    movers: set[str] = set()
    results = []
    try:
        for step in steps:
            subject = step.host, step.words[0]
            was_read = subject in player.folders and bool(player.folders[subject].names)
            result = player.play(step)
            if result == "ok" and (step.op == "open" or step.op == "rewind" and was_read):
                first[subject], changed[subject] = set(player.list(*subject).split()), frozenset()
            for each in player.folders:
                changed[each] |= first[each] ^ set(player.list(*each).split())
            is_listing = step.op == "rest" and subject in changed
            results.append(Expected(result, changed[subject] if is_listing else frozenset(),
                                    bool(movers - {step.host})))
            if result == "ok" and changes_parent(player, step):
                movers.add(step.host)
        return results
    finally:
        player.finish()
        shutil.rmtree(top)


def repeat_if_stale(call: Callable[[], str], seconds: float) -> str:
    """Repeat call while the kernel refuses to move a folder; see "What is excused" in README.md."""
    for _ in Wait(seconds, 0.01).tries():
        if (result := call()) != "error ESTALE":
            break
    return result


def run_on_mounts(steps: list[Step], reference: list[Expected], tops: list[str],
                  timeout: float) -> list[str]:
    """Return the results up to the first call that hangs. Its thread is left behind."""
    results: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def play() -> None:
        try:
            player = Player(tops)
            try:
                for step, expected in zip(steps, reference):
                    is_excused = expected.may_be_stale and tops[0] != tops[1]
                    results.put(repeat_if_stale(partial(player.play, step),
                                                timeout / 2 * is_excused))
            finally:
                player.finish()
        except OSError as error:
            results.put(f"error: {error}")
        results.put(None)

    threading.Thread(target=play, daemon=True).start()
    found = []
    try:
        while (result := results.get(timeout=timeout)) is not None:
            found.append(result)
    except queue.Empty:
        found.append(HANG)
    return found


def compare(steps: list[Step], places: Places) -> Difference | None:
    name = uuid.uuid4().hex[:12]
    reference = run_on_disk(steps, os.path.join(places.disk, name))
    for layout, mounts in places.layouts.items():
        tops = [os.path.join(mount, name) for mount in mounts]
        results = run_on_mounts(steps, reference, tops, places.timeout)
        for position, (expected, got) in enumerate(zip(reference, results)):
            if expected.comparable(got) != expected.comparable(expected.result):
                return Difference(layout, position, expected.result, got)
    return None


def candidates(steps: list[Step], difference: Difference) -> Iterator[list[Step]]:
    """Yield smaller programs. Any list of steps is a program: the disk gives the same errors."""
    yield steps[:difference.position + 1]
    for size in (8, 2, 1):
        for end in range(len(steps), 0, -size):
            yield steps[:max(0, end - size)] + steps[end:]


def shrink(steps: list[Step], difference: Difference,
           places: Places) -> tuple[list[Step], Difference]:
    places = narrow(places, difference.layout, difference.got == HANG)
    return minimize(steps, difference, candidates, lambda each: compare(each, places))


def format_report(steps: list[Step], difference: Difference | None) -> str:
    """Return the program in its text form, with the difference in comments."""
    lines = [str(step) for step in steps]
    if difference:
        after = difference.position + 1
        lines[after:after] = [f"#   disk: {difference.expected}",
                              f"#   {difference.layout}: {difference.got}"]
    return "\n".join(lines) + "\n"
