"""Runs a planned program in real processes, one step at a time."""

from typing import Iterator

from .model import Planned
from .processes import HANG, Remote, end_workers, take_worker
from .program import HOSTS, Step

QUEUE_SECONDS = 0.005  # lets a waiting lock reach its queue; no result depends on it


def is_failure(result: str) -> bool:
    return result.startswith("error")


class Controller:
    """Owns the workers of one run. `folders` has the program's folder as each host sees it."""

    def __init__(self, planned: list[Planned], folders: list[str], timeout: float) -> None:
        self.planned = planned
        self.folders = dict(zip(HOSTS, folders))
        self.timeout = timeout
        self.workers: dict[str, Remote] = {}  # by process number
        self.clean: list[Remote] = []  # they have closed everything, and can be reused

    def close(self) -> None:
        end_workers(self.clean, list(self.workers.values()))

    def get_worker(self, process: str) -> Remote:
        """Return the worker of a process such as "a1". Process 0 has one worker for all hosts."""
        if process[1:] not in self.workers:
            self.workers[process[1:]] = take_worker()
        return self.workers[process[1:]]

    def fork(self, step: Step) -> str:
        child = self.get_worker(step.process).fork(self.timeout)
        if isinstance(child, str):
            return child
        self.workers[step.words[0][1:]] = child
        return "ok"

    def perform(self, planned: Planned) -> str:
        """Run one step, and return the text that is compared.

        A step that must block gives "waits". Its own response is read by the later step that frees
        the lock. A result that may differ from that of a local disk becomes "ok".
        """
        step = planned.step
        if step.op == "fork":
            return self.fork(step)
        worker = self.get_worker(step.process)
        worker.send(self.folders[step.process[0]], step.op, step.words + step.numbers)
        result = worker.receive(QUEUE_SECONDS if planned.waits else self.timeout)
        if planned.waits and result == HANG:
            return "waits"
        if is_failure(result) and not planned.error:
            return result
        if step.op == "close_all" and worker.is_reusable:
            self.clean.append(self.workers.pop(step.process[1:]))
        if planned.wakes:
            woken = self.get_worker(planned.wakes).receive(self.timeout)
            if woken != "ok":
                return f"{woken} in the waiting lock of {planned.wakes}"
        return result if planned.is_compared else "ok"

    def results(self) -> Iterator[str]:
        """Make the folder, then yield the result of each step."""
        made = self.perform(Planned(Step("a0", "mkdir")))
        for planned in self.planned:
            yield self.perform(planned) if made == "ok" else f"{made} in mkdir"
