"""Runs the programs of outlive.py, each in a process."""

from __future__ import annotations

import multiprocessing
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from harness.waiting import Wait

PATIENCE_S = 60
UNLIMITED = 1 << 62
PROCESSES = multiprocessing.get_context("fork")

wait_until = Wait(PATIENCE_S, 0.01).until


class Loads:
    """A load is a function that takes this object, repeats rounds(), and then checks its result."""

    def __init__(self, mount: Path, source: Path, may_fail: bool) -> None:
        self.mount, self.source = mount, source
        self.may_fail = may_fail  # changes may fail with EIO or ETIMEDOUT
        self.longest_pause: Any = PROCESSES.Value("d", 0)
        self.is_over = PROCESSES.Event()
        self.running: list[tuple[multiprocessing.process.BaseProcess, Any, Any]] = []
        # Two shared counters for each load, which its process inherits from start().
        self.done: Any = None  # the rounds that it has finished
        self.limit: Any = None  # it pauses after this many

    def start(self, load: Callable[..., None], *arguments: object) -> None:
        self.done = PROCESSES.RawValue("q", 0)
        self.limit = PROCESSES.RawValue("q", UNLIMITED)
        process = PROCESSES.Process(target=load, name=load.__name__, args=(self, *arguments))
        process.start()
        self.running.append((process, self.done, self.limit))

    def rounds(self, rest_s: float = 0.005) -> Iterator[int]:
        """Yields the number of each round, from 1, until the test or its process has ended."""
        parent = os.getppid()
        while not self.is_over.is_set() and os.getppid() == parent:
            if self.done.value < self.limit.value:
                yield self.done.value + 1
                self.done.value += 1
            time.sleep(rest_s)

    def wait_for_progress(self) -> None:
        """Waits for two more rounds of each load. Meanwhile, those that have done them pause."""
        for _, done, limit in self.running:
            limit.value = done.value + 2
        for process, done, limit in self.running:
            wait_until(
                f"{process.name} goes on",
                lambda: done.value >= limit.value or not process.is_alive(),
            )
        for _, _, limit in self.running:
            limit.value = UNLIMITED

    def finish(self) -> int:
        """Returns the number of loads that have failed."""
        self.is_over.set()
        deadline = time.monotonic() + PATIENCE_S + 10
        failures = 0
        for process, _, _ in self.running:
            process.join(max(0, deadline - time.monotonic()))
            if process.exitcode != 0:
                print(f"wrong: {process.name} has the status {process.exitcode}")
                process.kill()
                failures += 1
        return failures
