"""Runs commands on the hosts of a cell. The working directory is the cell's folder."""
import itertools
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

from harness.waiting import Wait

# Only a wrong cell waits so long, so load cannot use it up.
WAIT_S = int(os.environ.get("WAIT_S", "120"))
COMMAND_NUMBERS = itertools.count(1)


class Wrong(Exception):
    """The program has not done its job."""


class Failed(Wrong):
    """A command has exited with another status than 0."""

    def __init__(self, line: str, status: int, output: str) -> None:
        last_line = output.strip().split("\n")[-1]
        super().__init__(f'"{line}" exits with {status}: {last_line}')
        self.status, self.output = status, output


def until_right(check: Callable[[], object]) -> None:
    """Repeats check while it raises Wrong, for what a daemon does in the background."""
    for _ in Wait(WAIT_S, 0.5).tries():
        try:
            check()
            return
        except Wrong as wrong:
            last = wrong
    raise Wrong(f"still after {WAIT_S} s: {last}")


class Host:
    """The near host, in whose namespaces this process runs."""

    def __init__(self, program: str) -> None:
        self.program = program
        self.prefix: list[str] = []

    def ip(self, *lines: str) -> None:
        subprocess.run([*self.prefix, "ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)

    def mount(self, *arguments: str) -> None:
        subprocess.run([*self.prefix, "mount", *arguments], check=True)

    def run(self, line: str, limit_s: int = WAIT_S) -> str:
        """Runs the program with the words of line, and returns its standard output."""
        log = Path(f"command-{next(COMMAND_NUMBERS)}.log")
        out = log.with_suffix(".out")
        with open(out, "w") as stdout, open(log, "w") as stderr:  # a daemon could keep a pipe open
            try:
                command = *self.prefix, self.program, *line.split()
                status = subprocess.run(command, stdout=stdout, stderr=stderr, timeout=limit_s).returncode
            except subprocess.TimeoutExpired:
                raise Wrong(f'"{line}" does not end within {limit_s} s') from None
        if status:
            raise Failed(line, status, out.read_text() + log.read_text())
        return out.read_text()


class OtherHost(Host):
    """A host with its own network and mounts. It lasts as long as the cell's PID namespace."""

    def __init__(self, program: str) -> None:
        super().__init__(program)
        command = "unshare", "--net", "--mount", "sh", "-c", "echo && exec cat"
        self.holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout and self.holder.stdout.readline(), "cannot make a host"
        self.pid = self.holder.pid
        self.prefix = ["nsenter", f"--target={self.pid}", "--net", "--mount", "--wd"]
