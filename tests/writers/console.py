"""A shell that runs one command at a time, and the processes that its commands leave behind."""

import contextlib
import os
import re
import select
import shlex
import signal
import socket
from pathlib import Path

from .difference import Mismatch
from .launch import ENVIRONMENT, raised, spawn_shell
from .shell import LINGER_FD, WAKE_FD, interpreter


def make_pipe() -> tuple[int, int]:
    reading, writing = map(raised, os.pipe())
    return reading, writing


def make_channel(kind: str) -> tuple[int, int]:
    """A socket is open for reading and writing, like a terminal; a pipe only for one of them."""
    if kind == "pipe":
        return make_pipe()
    ours, theirs = (raised(end.detach()) for end in socket.socketpair())
    return ours, theirs


class Console:
    """A shell in a process group of its own. A leftover is a process that outlives its command.

    The caller must be a subreaper, so that leftovers become its children when their parents end.
    See shell.py for the descriptors and the files in `scratch`.
    """

    def __init__(self, shell: str, channel: str, scratch: Path, timeout: float,
                 spare_count: int) -> None:
        self.timeout = timeout
        self.scratch = scratch
        theirs = {}
        theirs[0], self.input = make_pipe()
        self.output, theirs[1] = make_channel(channel)
        theirs[LINGER_FD], linger = make_pipe()
        theirs[WAKE_FD], self.wake = make_pipe()
        self.gates = [linger, self.wake]  # leftovers wait until these pipes are closed
        self.pid = spawn_shell(interpreter(shell), {**ENVIRONMENT, "T": str(scratch)},
                               {**theirs, 2: 1}, spare_count)
        for fd in theirs.values():
            os.close(fd)

    def run(self, command: str, path: str) -> bytes:
        """Run `command` on the file `path`, and return what it has printed."""
        line = f'export F={shlex.quote(path)}; {command}; echo "<status $?>"\n'
        os.write(self.input, line.encode())
        text = b""
        while not (end := re.search(rb"<status (\d+)>\n", text)):
            if not select.select([self.output], [], [], self.timeout)[0]:
                raise Mismatch("hang", "the command does not end")
            if not (data := os.read(self.output, 1 << 16)):
                raise Mismatch("error", f"the shell has ended: {text[-200:]!r}")
            text += data
        if int(end[1]):
            raise Mismatch("error", f"the command has failed: {text[-200:]!r}")
        return text[:end.start()]

    def reap_leftovers(self, number: int = 0) -> list[int]:
        """Reap the leftovers that have exited, and return the others whose parents have ended.

        These get the signal `number`; 0 sends none.
        """
        path = Path("/proc/thread-self/children")
        while True:
            pids = [pid for pid in map(int, path.read_text().split())
                    if pid != self.pid and os.getpgid(pid) == self.pid]
            if not any(os.waitpid(pid, os.WNOHANG)[0] for pid in pids):
                break
        for pid in pids:
            os.kill(pid, number)
        return pids

    def wake_writer(self, script: str) -> int:
        """Make the leftover of "leave writer" run `script` and exit. Return its process id."""
        (self.scratch / "wake").write_text(script + "\n")
        os.write(self.wake, b"\n")
        return int((self.scratch / "writer").read_text())

    def release_leftovers(self) -> None:
        """Let them exit without output."""
        (self.scratch / "released").touch()
        while self.gates:
            os.close(self.gates.pop())

    def close(self) -> None:
        os.killpg(self.pid, signal.SIGKILL)
        with contextlib.suppress(ChildProcessError):
            while True:
                os.waitpid(-self.pid, 0)
        for fd in (self.input, self.output, *self.gates):
            os.close(fd)
