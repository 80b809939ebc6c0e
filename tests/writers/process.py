"""Performs a "process" step, in a fork of the controller. See shell.py for the conventions."""

import functools
import mmap
import os
import signal
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, NoReturn

from .program import Program, Step

REPORT_FD = 8
RESUME_FD = 9
FLAGS = {"wronly": os.O_WRONLY, "append": os.O_WRONLY | os.O_APPEND, "sync": os.O_RDWR | os.O_SYNC}


def run_and_exit(work: Callable[[], object]) -> NoReturn:
    try:
        work()
    except BaseException:
        os.write(2, traceback.format_exc().encode())
        os._exit(1)
    os._exit(0)


def fork(work: Callable[[], object]) -> int:
    return os.fork() or run_and_exit(work)


def await_success(pid: int) -> None:
    if status := os.waitpid(pid, 0)[1]:
        raise ChildProcessError(f"wait status {status}")


def in_thread(work: Callable[[], object]) -> None:
    with ThreadPoolExecutor(1) as pool:
        pool.submit(work).result()


def report(event: str, step: Step) -> None:
    """Tell the controller that `step` has reached `event`, and wait for its checks."""
    os.write(REPORT_FD, f"{event} {step.line}\n".encode())
    os.read(RESUME_FD, 1)


def store(fd: int, offset: int, data: bytes) -> None:
    """Write through a shared map, and extend the file first if it is too short."""
    end = offset + len(data)
    if os.fstat(fd).st_size < end:
        os.ftruncate(fd, end)
    with mmap.mmap(fd, end) as view:
        view[offset:end] = data


class Process:
    """The methods named do_OP perform a step with the descriptor `fd`."""

    def __init__(self, environment: dict[str, str], fd: int) -> None:
        self.environment = environment
        self.path = environment["F"]
        self.scratch = Path(environment["T"])
        self.fd = fd

    def run(self, steps: Program) -> None:
        for step in steps:
            getattr(self, "do_" + step.op)(step)

    def run_and_close(self, fd: int, steps: Program) -> None:
        other = Process(self.environment, fd)
        other.run(steps)
        os.close(other.fd)

    def spawn(self, command: list[str], has_output: bool) -> None:
        actions = [(os.POSIX_SPAWN_DUP2, self.fd, 1)] if has_output else []
        await_success(os.posix_spawnp(command[0], command, self.environment, file_actions=actions))

    def await_gate(self, step: Step) -> None:
        with open(self.scratch / f"gate{step.line}", "rb", buffering=0) as gate:
            gate.read(1)

    def do_write(self, step: Step) -> None:
        os.write(self.fd, step.data())

    def do_pwrite(self, step: Step) -> None:
        os.pwrite(self.fd, step.data(), step.number("OFFSET"))

    def do_store(self, step: Step) -> None:
        store(self.fd, step.number("OFFSET"), step.data())

    def do_truncate(self, step: Step) -> None:
        os.ftruncate(self.fd, step.number("SIZE"))
        os.pwrite(self.fd, step.data()[:4], 0)

    def do_spawn(self, step: Step) -> None:
        self.spawn(["cat", f"{self.scratch}/data{step.line}"], has_output=True)

    def do_nothing(self, step: Step) -> None:
        if step.get("BY") == "external":
            self.spawn(["true"], has_output=False)
        else:
            await_success(fork(lambda: None))

    def do_exec(self, step: Step) -> None:
        """Become printf with the file as its output. With LENGTH 0, the exec closes the file."""
        if length := step.number("LENGTH"):
            os.dup2(self.fd, 1)
            os.set_inheritable(1, True)  # dup2 does nothing if the file is there already
            os.execvp("printf", ["printf", f"{step.line}:%0{length}d", "0"])
        os.execvp("true", ["true"])

    def do_add(self, step: Step) -> None:
        def add() -> None:
            with open(self.path, "ab", buffering=0) as file:
                file.write(step.data())

        if step.get("BY") == "external":
            await_success(fork(add))
        else:
            add()

    def do_again(self, step: Step) -> None:
        in_thread(lambda: Path(self.environment["G"]).write_bytes(step.data()))
        report("again", step)

    def do_crash(self, step: Step) -> None:
        def crash() -> None:
            self.do_write(step)
            signal.raise_signal(signal.Signals["SIG" + step.get("CRASH")])

        report("crashing", step)
        os.waitpid(fork(crash), 0)
        report("crashed", step)

    def do_save(self, step: Step) -> None:
        if step.get("SAVE") == "link":
            os.link(self.path, f"{self.path}.{step.line}")
        elif step.get("SAVE") == "rename":
            os.rename(self.path, self.path + ".away")
            os.rename(self.path + ".away", self.path)
        elif step.get("SAVE") == "msync" and os.fstat(self.fd).st_size:
            with mmap.mmap(self.fd, 0) as view:
                view.flush()
        else:
            os.fsync(self.fd)
        report("saved", step)

    def read_back(self) -> None:
        named_size = os.stat(self.path).st_size
        with open(self.path, "rb", buffering=0) as file:
            (self.scratch / "seen").write_bytes(file.read(os.fstat(file.fileno()).st_size))
        (self.scratch / "sizes").write_text(f"{named_size} {os.fstat(self.fd).st_size}")

    def do_pause(self, step: Step) -> None:
        if step.get("PAUSE") == "reading":
            in_thread(self.read_back)
        if step.get("PAUSE") == "external":
            await_success(fork(lambda: report("pause", step)))
        else:
            report("pause", step)

    def do_trace(self, step: Step) -> None:
        report("trace", step)

    def do_move(self, _: Step) -> None:
        original, self.fd = self.fd, os.dup(self.fd)
        os.close(original)

    def do_dup(self, step: Step) -> None:
        self.run_and_close(os.dup(self.fd), step.children)

    def do_reopen(self, step: Step) -> None:
        self.run_and_close(os.open(self.path, os.O_RDWR), step.children)

    def do_thread(self, step: Step) -> None:
        in_thread(functools.partial(self.run, step.children))

    def do_fork(self, step: Step) -> None:
        await_success(fork(functools.partial(self.run, step.children)))

    def do_idle(self, step: Step) -> None:
        fork(lambda: self.await_gate(step))

    def do_late(self, step: Step) -> None:
        """Fork a job, and wait until it is a user of the rewrite (README.md, exception 1).

        It becomes one by having the file as descriptor 1, or with "hidden", by writing to it.
        """
        ready, signal_ready = os.pipe()

        def job() -> None:
            if step.get("LATE") == "hidden":
                os.write(self.fd, f"{step.line}:job\n".encode())
            else:
                os.dup2(self.fd, 1)
            os.write(signal_ready, b"\n")
            self.await_gate(step)
            self.run(step.children)

        fork(job)
        os.close(signal_ready)
        os.read(ready, 1)
        os.close(ready)


def perform(writer: Step, environment: dict[str, str]) -> None:
    """Open the file with O_TRUNC as MODE says, and run the steps of `writer`.

    With "stay", the writer closes the file and reports that; otherwise its exit closes it. Before
    an outage, $D names the daemon to kill.
    """
    mode = writer.get("MODE")
    flags = FLAGS.get(mode, os.O_RDWR) | os.O_CREAT | os.O_TRUNC
    process = Process(environment, os.open(environment["F"], flags, 0o644))
    second = os.open(environment["F"], flags, 0o644) if mode == "twice" else None
    if mode == "stdout":
        original, process.fd = process.fd, os.dup2(process.fd, 1)
        os.close(original)
    process.run(writer.children)
    if second is not None:
        os.write(second, b"second\n")
    if writer.get("END") == "stay":
        os.close(process.fd)
        if second is not None:
            os.close(second)
        if "D" in environment:
            os.kill(int(environment["D"]), signal.SIGKILL)
        report("closed", writer)
