"""Starts a writer, and follows it from one report to the next until all its processes are gone."""

import contextlib
import fcntl
import os
import select
import shutil
import signal
import tempfile
from pathlib import Path
from typing import Iterator

from .difference import Mismatch
from .process import REPORT_FD, RESUME_FD, fork, perform
from .program import Step, walk
from .shell import command_line, make_script

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGPIPE, signal.SIGCHLD)
ENVIRONMENT = {"PATH": os.defpath, "LC_ALL": "C"}
HIGH_FD = 20  # above all descriptors that a writer uses
ACCESS_MODES = (os.O_RDONLY, os.O_WRONLY, os.O_RDWR)


def raised(fd: int) -> int:
    """Move a descriptor to HIGH_FD or above, so that setting up a writer cannot overwrite it."""
    high = fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, HIGH_FD)
    os.close(fd)
    return high


def spare_modes(count: int) -> list[int]:
    """Return the access modes of the descriptors that a writer has, but does not use."""
    return [ACCESS_MODES[index % len(ACCESS_MODES)] for index in range(count)]


def spawn_shell(command: list[str], environment: dict[str, str], descriptors: dict[int, int],
                spare_count: int) -> int:
    """Start a process group. `descriptors` maps its numbers to ours, and applies in order."""
    copies = [(os.POSIX_SPAWN_DUP2, old, new) for new, old in descriptors.items()]
    spares = [(os.POSIX_SPAWN_OPEN, fd, os.devnull, mode, 0)
              for fd, mode in enumerate(spare_modes(spare_count), HIGH_FD)]
    return os.posix_spawnp(command[0], command, environment, file_actions=[*copies, *spares],
                           setpgroup=0, setsigdef=SIGNALS)


def write_data(writer: Step, scratch: Path) -> None:
    """Create the files that the steps of `writer` copy."""
    for step in walk(writer.children):
        if step.op in ("again", "spawn") or str(step).startswith(("out cat", "out dd")):
            (scratch / f"data{step.line}").write_bytes(step.data())


class Launch:
    """One run of a writer. The caller is a subreaper, and has no other children meanwhile.

    The writer sends a report, "EVENT LINE", on one pipe, and then waits for a line on another. Each
    "late" or "idle" job waits at a gate, a FIFO that events() writes to after the writer has ended.
    """

    def __init__(self, writer: Step, variables: dict[str, str], folder: str, timeout: float,
                 spare_count: int = 0) -> None:
        self.writer = writer
        self.spare_count = spare_count
        self.timeout = timeout
        self.steps = {step.line: step for step in walk((writer,)) if step.op != "trace"}
        self.scratch = Path(tempfile.mkdtemp(dir=folder))
        self.gates: dict[Step, int] = {}
        self.status = 0
        self.is_killed = False
        self.prepare_scratch()
        self.reports, their_reports = map(raised, os.pipe())
        their_resume, self.resume = map(raised, os.pipe())
        self.wakeup, self.waker = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        # With a handler, the end of a child writes to the wakeup pipe, so one select covers both.
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(self.waker)
        null = raised(os.open(os.devnull, os.O_RDWR))
        errors = raised(os.open(self.scratch / "errors", os.O_WRONLY | os.O_CREAT | os.O_APPEND))
        descriptors = {0: null, 1: null, 2: errors, REPORT_FD: their_reports,
                       RESUME_FD: their_resume}
        self.theirs = set(descriptors.values())
        environment = {**ENVIRONMENT, **variables, "T": str(self.scratch)}
        self.pid = self.start(descriptors, environment)

    def prepare_scratch(self) -> None:
        write_data(self.writer, self.scratch)
        for step in self.steps.values():
            if step.op in ("late", "idle"):
                os.mkfifo(self.scratch / f"gate{step.line}")
                self.gates[step] = os.open(self.scratch / f"gate{step.line}", os.O_RDWR)

    def start(self, descriptors: dict[int, int], environment: dict[str, str]) -> int:
        if self.writer.op == "shell":
            command = command_line(self.writer.get("SHELL"), make_script(self.writer))
            return spawn_shell(command, environment, descriptors, self.spare_count)

        def become_writer() -> None:
            os.setpgid(0, 0)
            signal.set_wakeup_fd(-1)
            for number in SIGNALS:
                signal.signal(number, signal.SIG_DFL)
            for new, old in descriptors.items():
                os.dup2(old, new)
            os.closerange(3, REPORT_FD)
            os.closerange(RESUME_FD + 1, os.sysconf("SC_OPEN_MAX"))
            for mode in spare_modes(self.spare_count):
                os.open(os.devnull, mode)
            perform(self.writer, environment)

        return fork(become_writer)

    def kill(self, step: Step) -> None:
        """Perform "kill" on all processes, or "orphan" on the opener, whose child continues."""
        self.is_killed = True
        number = signal.Signals["SIG" + step.words[0]]
        if step.op == "kill":
            os.killpg(self.pid, number)
        else:
            os.kill(self.pid, number)
            os.write(self.resume, b"\n")

    def await_exit(self) -> Iterator[tuple[str, Step]]:
        """Yield reports until a child has ended. Raise ChildProcessError if there is none."""
        while not (ended := os.waitpid(-1, os.WNOHANG))[0]:
            ready = select.select([self.reports, self.wakeup], [], [], self.timeout)[0]
            if not ready:
                raise Mismatch("hang", "the writer does not continue")
            if self.wakeup in ready:
                os.read(self.wakeup, 4096)
            if self.reports in ready:
                event, line = os.read(self.reports, 4096).decode().split()
                if self.is_killed and event in ("pause", "trace"):  # zsh may handle HUP late
                    continue
                yield event, self.steps[int(line)]
                if not self.is_killed:
                    os.write(self.resume, b"\n")
        if not self.is_killed:
            self.status = self.status or os.waitstatus_to_exitcode(ended[1])

    def events(self) -> Iterator[tuple[str, Step]]:
        """Yield each report while the writer waits, and "waiting" before each late job starts."""
        with contextlib.suppress(ChildProcessError):
            yield from self.await_exit()
            for job, gate in self.gates.items():
                if self.is_killed or self.status:
                    break
                yield "waiting", job
                os.write(gate, b"\n")
                yield from self.await_exit()
            while not self.status:
                yield from self.await_exit()

    def take(self, name: str) -> bytes | None:
        """Return and remove a file that the writer has left for the controller."""
        with contextlib.suppress(FileNotFoundError):
            data = (self.scratch / name).read_bytes()
            (self.scratch / name).unlink()
            return data
        return None

    def check_status(self) -> None:
        if self.status:
            errors = (self.take("errors") or b"").decode(errors="replace").splitlines()
            raise Mismatch("error", f"exit status {self.status}: {''.join(errors[-1:])}")

    def close(self) -> None:
        """Kill the processes that a difference may have left, and remove the scratch folder."""
        with contextlib.suppress(ChildProcessError, ProcessLookupError):
            os.waitpid(-1, os.WNOHANG)
            os.killpg(self.pid, signal.SIGKILL)
            while True:  # reap them, or the next run would take them for its own
                os.waitpid(-self.pid, 0)
        signal.set_wakeup_fd(-1)
        for fd in (self.reports, self.resume, self.wakeup, self.waker, *self.gates.values(),
                   *self.theirs):
            os.close(fd)
        shutil.rmtree(self.scratch, ignore_errors=True)
