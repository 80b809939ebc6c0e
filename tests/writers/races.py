"""Runs writers and readers at the same time, and accepts every order of their steps."""

import contextlib
import functools
import os
import shlex
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable

from .difference import Mismatch, describe, expect
from .launch import ENVIRONMENT
from .program import Step, make_data
from .subject import POLL_SECONDS, Subject, read_file, read_to_end

READ_SECONDS = 0.003
READ_COUNT_MAX = 40
SHELLS = ("dash", "bash")


def pieces(step: Step) -> list[bytes]:
    """Return the versions of a rewriter, or the lines of an appender. None begins with another."""
    tags = [f"{step.line}.{turn}" for turn in range(step.number("COUNT"))]
    if step.op == "rewriter":
        return [f"<{tag}>".encode() + make_data(tag, step.number("SIZE") + 7 * (turn % 3))
                for turn, tag in enumerate(tags)]
    return [f"<{tag}>{'x' * step.number('WIDTH')}\n".encode() for tag in tags]


class Race:
    """Rewriters and readers ("watchers") of one file, each driven by a thread.

    Every read must return a whole version, and the history must have each version once. Shells
    start before the threads, so that they inherit no descriptor of the file.
    """

    def __init__(self, race: Step, subject: Subject, folder: str) -> None:
        self.subject = subject
        self.folder = folder
        self.writers = [step for step in race.children if step.op in ("rewriter", "appender")]
        self.watchers = [step for step in race.children if step not in self.writers]
        self.old = subject.current or b""
        self.written = [pieces(step) for step in self.writers]
        self.is_over = threading.Event()
        self.cleanup = contextlib.ExitStack()

    def start(self, command: list[str], output: int) -> "subprocess.Popen[bytes]":
        child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output,
                                 stderr=subprocess.DEVNULL, env=ENVIRONMENT)
        self.cleanup.enter_context(child)
        self.cleanup.callback(child.kill)
        return child

    def shell_command(self, step: Step, turn: int, data: bytes) -> str:
        """Return the command for one piece. A rewrite has two parts, from printf and from cat."""
        path = shlex.quote(self.subject.path(step.get("HOST")))
        if step.op == "appender":
            return f"echo '{data.decode().strip()}' >>{path}"
        source = Path(self.folder, f"piece{step.line}.{turn}")
        source.write_bytes(data[1:])
        return f"{{ printf '<'; cat {shlex.quote(str(source))}; }} >{path}"

    def prepare_writer(self, step: Step) -> Callable[[], None]:
        if step.get("ACTOR") not in SHELLS:
            return functools.partial(self.write, step)
        commands = [self.shell_command(step, *each) for each in enumerate(pieces(step))]
        child = self.start([step.get("ACTOR"), "-ec", "; ".join(["read go", *commands])],
                           subprocess.DEVNULL)

        def run() -> None:
            child.communicate(b"\n")
            if child.returncode:
                raise Mismatch("error", f'"{step}": exit status {child.returncode}')
            self.check_arrival(step, pieces(step)[-1])

        return run

    def write(self, step: Step) -> None:
        """A "held" appender keeps its descriptor, and a "held" rewriter waits in the middle."""
        path = self.subject.path(step.get("HOST"))
        is_held = step.get("ACTOR") == "held"
        if step.op == "appender":
            groups = [pieces(step)] if is_held else [[line] for line in pieces(step)]
        else:
            groups = [[data[:5], data[5:]] for data in pieces(step)]
        for group in groups:
            with open(path, "ab" if step.op == "appender" else "wb", buffering=0) as file:
                for data in group:
                    file.write(data)
                    time.sleep(READ_SECONDS if is_held else 0)
            self.check_arrival(step, group[-1] if step.op == "appender" else b"".join(group))

    def is_outdated(self, content: bytes, step: Step, piece: bytes) -> bool:
        """Tell whether `content` is certainly older than the save of `piece`."""
        own = self.written[self.writers.index(step)]
        return content in (self.old, *own[:own.index(piece)])

    def arrival_hosts(self, writer: Step) -> list[str]:
        """Return one host with another mount, on which saves are checked; none with one member."""
        return self.subject.others(writer.get("HOST"))[:1]

    def check_arrival(self, step: Step, piece: bytes) -> None:
        for host in self.arrival_hosts(step):
            got = read_file(self.subject.path(host))
            if self.is_outdated(got or b"", step, piece):
                self.subject.note_delay(
                    Mismatch("delayed", f'"{step}" has returned; host {host} has {describe(got)}'))

    def prepare_watcher(self, step: Step) -> Callable[[], None]:
        versions = [self.old, *(data for each in self.written for data in each)]
        busy = [other.get("HOST") for other in self.writers + self.watchers if other != step]
        busy += [host for writer in self.writers for host in self.arrival_hosts(writer)]
        # In a PID namespace, fstat may give the size of another descriptor on the same host. The
        # reader then reads to the end instead (README.md, exception 13).
        is_confused = any(self.subject.may_confuse_sizes(step.get("HOST"), host) for host in busy)
        style = "blocks" if is_confused else step.get("STYLE")

        def watch() -> None:
            for _ in range(READ_COUNT_MAX):
                got = read_file(self.subject.path(step.get("HOST")), style)
                if got not in versions:
                    raise Mismatch("mixed", f'"{step}": {describe(got)} is no version')
                if self.is_over.wait(READ_SECONDS):
                    break

        return watch

    def check_result(self) -> None:
        subject = self.subject
        wanted = [*subject.unchecked, *(data for each in self.written for data in each)]
        got = [path.read_bytes() for path in subject.take_versions()]
        if Counter(got) != Counter(wanted):
            raise Mismatch("versions", f"expected versions of {sorted(map(len, wanted))} bytes; "
                           f"the history has {sorted(map(len, got))}")
        for each in self.written:
            if [data for data in got if data in each] != each:
                raise Mismatch("versions", "the versions of one writer are out of order")
        subject.current = got[-1] if got else subject.current
        subject.check_everywhere("content", "a")
        if self.writers:
            subject.check_finished()

    def run(self) -> None:
        with self.cleanup, ThreadPoolExecutor(len(self.writers + self.watchers) or 1) as pool:
            watchers = [self.prepare_watcher(step) for step in self.watchers]
            writers = [self.prepare_writer(step) for step in self.writers]
            watching = [pool.submit(watcher) for watcher in watchers]
            try:
                for future in [pool.submit(writer) for writer in writers]:
                    future.result()
                self.check_result()
            finally:
                self.is_over.set()
            for future in watching:
                future.result()


class Log(Race):
    """Appenders and followers."""

    def is_outdated(self, content: bytes, step: Step, piece: bytes) -> bool:
        return piece not in content

    def check_result(self) -> None:
        subject = self.subject
        content = subject.current = read_file(subject.path("a")) or b""
        expect("lost", "the start of the log", content[:len(self.old)], self.old)
        lines = content[len(self.old):].splitlines(keepends=True)
        for each in self.written:
            expect("lost", "the lines of one appender",
                   b"".join(line for line in lines if line in each), b"".join(each))
        if len(lines) != sum(map(len, self.written)):
            raise Mismatch("lost", f"the log has lines that nobody wrote: {describe(content)}")
        subject.check_everywhere("lost", "a")
        subject.take_versions()

    def follow(self, step: Step, read: Callable[[], bytes]) -> None:
        """Read the log while it grows. In the end, the bytes read must be exactly the log."""
        seen = b""
        while not self.is_over.wait(READ_SECONDS):
            seen += read()

        def is_complete() -> bool:
            nonlocal seen
            seen += read()
            content = self.subject.current or b""
            # Wrong bytes end the wait too, because more reads cannot correct them.
            return seen == content or not content.startswith(seen)

        self.subject.wait_until(is_complete)
        expect("follower", f'"{step}"', seen, self.subject.current)

    def prepare_watcher(self, step: Step) -> Callable[[], None]:
        path = self.subject.path(step.get("HOST"))
        if step.get("FOLLOW") != "tail" or self.subject.current is None:
            return functools.partial(self.follow, step, self.make_reader(path, step.get("FOLLOW")))
        output = self.start(["tail", "-c", "+1", "-s", str(POLL_SECONDS), "-f", path],
                            subprocess.PIPE).stdout
        assert output
        os.set_blocking(output.fileno(), False)
        return functools.partial(self.follow, step, lambda: output and output.read() or b"")

    def make_reader(self, path: str, style: str) -> Callable[[], bytes]:
        """Return a function that reads what is new. It opens the file once that exists."""
        fd = -1

        def read() -> bytes:
            nonlocal fd
            if fd < 0:
                try:
                    fd = os.open(path, os.O_RDONLY)
                except FileNotFoundError:
                    return b""
                self.cleanup.callback(os.close, fd)
            if style == "fstat":
                return os.read(fd, max(0, os.fstat(fd).st_size - os.lseek(fd, 0, os.SEEK_CUR)))
            return read_to_end(fd)

        return read
