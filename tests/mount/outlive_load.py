"""Runs the programs of outlive.py, each in a process."""

from __future__ import annotations

import multiprocessing
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

PATIENCE_S = 60
PROCESSES = multiprocessing.get_context("fork")


def wait_until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < deadline, f"in vain: {what}"
        time.sleep(0.01)


class Loads:
    """A load is a function that takes this object, repeats rounds(), and then checks its result."""

    def __init__(self, mount: Path, source: Path, may_fail: bool) -> None:
        self.mount, self.source = mount, source
        self.may_fail = may_fail  # changes do, with EIO or ETIMEDOUT
        self.longest_pause: Any = PROCESSES.Value("d", 0)
        self.is_over = PROCESSES.Event()
        self.running: list[tuple[multiprocessing.process.BaseProcess, Any]] = []
        self.done: Any = None  # rounds of the load of this process

    def start(self, load: Callable[..., None], *arguments: object) -> None:
        self.done = PROCESSES.RawValue("q", 0)
        process = PROCESSES.Process(target=load, name=load.__name__, args=(self, *arguments))
        process.start()
        self.running.append((process, self.done))

    def rounds(self, rest_s: float = 0.005) -> Iterator[int]:
        parent = os.getppid()
        while not self.is_over.is_set() and os.getppid() == parent:
            yield self.done.value + 1
            self.done.value += 1
            time.sleep(rest_s)

    def wait_for_progress(self) -> None:
        for process, done in self.running:
            goal = done.value + 2
            wait_until(
                f"{process.name} goes on", lambda: done.value >= goal or not process.is_alive()
            )

    def finish(self) -> int:
        """Returns the number of loads that have failed."""
        self.is_over.set()
        deadline = time.monotonic() + PATIENCE_S + 10
        failures = 0
        for process, _ in self.running:
            process.join(max(0, deadline - time.monotonic()))
            if process.exitcode != 0:
                print(f"wrong: {process.name} has the status {process.exitcode}")
                process.kill()
                failures += 1
        return failures
