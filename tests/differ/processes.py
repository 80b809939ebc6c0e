"""Starts workers, exchanges messages with them, and keeps idle ones for later programs.

A fork of Python costs as much as twenty steps, so a worker that has closed everything is reused.
The child of a worker is not: a mount treats relatives differently, so only a program may make them.
"""

import contextlib
import marshal
import os
import resource
import select
import signal
import socket

from .worker import MESSAGE_SIZE_MAX, Worker, checked, libc, reap_children

HANG = "error: no response"
PR_SET_CHILD_SUBREAPER = 36
KILL_SECONDS = 2
IDLE_COUNT_MAX = 8


def prepare_process() -> None:
    """Adopt the children of workers that exit, and turn off core dumps after SIGBUS."""
    checked(libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def make_channel() -> tuple[socket.socket, socket.socket]:
    return socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)


class Remote:
    """The controller's end of a worker."""

    def __init__(self, pid: int, channel: socket.socket, is_reusable: bool) -> None:
        self.pid = pid
        self.is_reusable = is_reusable
        self.pidfd = os.pidfd_open(pid)
        self.channel = channel

    def send(self, folder: str, op: str, arguments: tuple[str | int, ...]) -> None:
        with contextlib.suppress(BrokenPipeError):  # receive() reports how the worker ended
            self.channel.send(marshal.dumps((folder, op, arguments)))

    def receive(self, timeout: float) -> str:
        """Return the response, how the worker has ended, or HANG if neither happens in time."""
        if not select.select([self.channel], [], [], timeout)[0]:
            return HANG
        with contextlib.suppress(ConnectionResetError):
            if result := self.channel.recv(MESSAGE_SIZE_MAX):
                return result.decode()
        return self.describe_end() if self.await_end(timeout) else HANG

    def await_end(self, timeout: float) -> bool:
        return bool(select.select([self.pidfd], [], [], timeout)[0])

    def describe_end(self) -> str:
        """Read the status of the zombie, which may be the child of another worker."""
        with open(f"/proc/{self.pid}/stat", "rb") as stat:
            code = os.waitstatus_to_exitcode(int(stat.read().split()[-1]))
        if code < 0:
            return "error " + signal.Signals(-code).name
        return f"error: exit status {code}" if code else "ok"

    def fork(self, timeout: float) -> "Remote | str":
        """Return the child of the worker, or the description of an error."""
        ours, theirs = make_channel()
        with theirs:
            self.send("", "fork", ())
            socket.send_fds(self.channel, [b"channel"], [theirs.fileno()])
        result = self.receive(timeout)
        if result.isdigit():
            return Remote(int(result), ours, is_reusable=False)
        ours.close()
        return result


idle: list[Remote] = []


def take_worker() -> Remote:
    if idle:
        return idle.pop()
    ours, theirs = make_channel()
    with theirs:
        pid = os.fork()
        if pid == 0:
            # A worker must not keep the channels of other workers open.
            os.closerange(3, theirs.fileno())
            os.closerange(theirs.fileno() + 1, os.sysconf("SC_OPEN_MAX"))
            Worker(theirs).serve()
    return Remote(pid, ours, is_reusable=True)


def end_workers(clean: list[Remote], others: list[Remote]) -> None:
    """Keep the workers that have nothing open, and kill the others."""
    idle.extend(clean)
    ending = others + idle[IDLE_COUNT_MAX:]
    del idle[IDLE_COUNT_MAX:]
    for remote in ending:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(remote.pidfd, signal.SIGKILL)
    for remote in ending:
        remote.await_end(KILL_SECONDS)
        remote.channel.close()
        os.close(remote.pidfd)
    reap_children()
