"""Runs a planned program in real processes, one step at a time."""

import contextlib
import marshal
import os
import resource
import select
import signal
import socket
import time
from typing import Iterator

from .model import Planned
from .program import HOSTS, Step
from .worker import MESSAGE_SIZE_MAX, Worker, checked, libc

HANG = "error: no response"
PR_SET_CHILD_SUBREAPER = 36
QUEUE_SECONDS = 0.005  # lets a waiting lock reach its queue; no result depends on it
KILL_SECONDS = 2


def prepare_process() -> None:
    """Adopt the children of workers that exit, and turn off core dumps after SIGBUS."""
    checked(libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def is_failure(result: str) -> bool:
    return result.startswith("error")


def describe_end(pid: int) -> str:
    """Read the status of a zombie, which may be the child of another worker."""
    with open(f"/proc/{pid}/stat", "rb") as stat:
        code = os.waitstatus_to_exitcode(int(stat.read().split()[-1]))
    if code < 0:
        return "error " + signal.Signals(-code).name
    return f"error: exit status {code}" if code else "ok"


class Controller:
    """Owns the workers of one run. `folders` has the program's folder as each host sees it."""

    def __init__(self, planned: list[Planned], folders: list[str], timeout: float) -> None:
        self.planned = planned
        self.folders = dict(zip(HOSTS, folders))
        self.timeout = timeout
        self.channels: dict[str, socket.socket] = {}
        self.worker_channels: dict[str, socket.socket] = {}
        self.workers: dict[str, tuple[int, int]] = {}  # pid and pidfd, by process number
        for number in {"0", *(each.step.process[1:] for each in planned)}:
            pair = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            self.channels[number], self.worker_channels[number] = pair

    def close(self) -> None:
        for _, pidfd in self.workers.values():
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(pidfd, signal.SIGKILL)
        for pid, pidfd in self.workers.values():  # parents come before their children
            select.select([pidfd], [], [], KILL_SECONDS)
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, os.WNOHANG)
            os.close(pidfd)
        for channel in (*self.channels.values(), *self.worker_channels.values()):
            channel.close()

    def add_worker(self, number: str, pid: int) -> None:
        self.workers[number] = (pid, os.pidfd_open(pid))

    def start_worker(self, number: str) -> None:
        pid = os.fork()
        if pid == 0:
            for channel in self.channels.values():
                channel.close()
            Worker(self.worker_channels, number).serve()
        self.add_worker(number, pid)

    def send(self, step: Step) -> None:
        number = step.process[1:]
        if number not in self.workers:
            self.start_worker(number)
        message = (self.folders[step.process[0]], step.op, step.words + step.numbers)
        self.channels[number].send(marshal.dumps(message))

    def receive(self, process: str, timeout: float) -> str:
        channel = self.channels[process[1:]]
        pid, pidfd = self.workers[process[1:]]
        ready = select.select([channel.fileno(), pidfd], [], [], timeout)[0]
        if channel.fileno() in ready:
            return channel.recv(MESSAGE_SIZE_MAX).decode()
        return describe_end(pid) if ready else HANG

    def perform(self, planned: Planned) -> str:
        step = planned.step
        self.send(step)
        if planned.waits:
            time.sleep(QUEUE_SECONDS)
            result = self.receive(step.process, 0)
            return "waits" if result == HANG else result
        result = self.receive(step.process, self.timeout)
        if is_failure(result) and not planned.error:
            return result
        if step.op == "fork":
            self.add_worker(step.words[0][1:], int(result))
            return "ok"
        if planned.wakes and (woken := self.receive(planned.wakes, self.timeout)) != "ok":
            return f"{woken} in the waiting lock of {planned.wakes}"
        return result if planned.is_compared else "ok"

    def results(self) -> Iterator[str]:
        """Make the folder, then yield the result of each step."""
        made = self.perform(Planned(Step("a0", "mkdir")))
        for planned in self.planned:
            yield self.perform(planned) if made == "ok" else f"{made} in mkdir"
