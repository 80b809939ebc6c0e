"""Starts and ends the daemons of a test, and runs its commands."""
import os
import socket
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from .waiting import Error

LOG_LINE_COUNT = 20


def pick_ports(count: int) -> list[int]:
    """Returns free ports below the range that the kernel uses for outgoing connections."""
    ports: list[int] = []
    # The start depends on the process, so that parallel runs seldom try the same ports.
    for port in range(10000 + os.getpid() % 5000 * count, 32768):
        with socket.socket() as probe, suppress(OSError):
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(("127.0.0.1", port))
            ports.append(port)
        if len(ports) == count:
            return ports
    raise RuntimeError("no free ports on 127.0.0.1")


def founders(addresses: Mapping[str, str]) -> str:
    """Returns the value of --cluster, from the address of each member's name."""
    return ",".join(f"{name}={address}" for name, address in addresses.items())


def run(command: Sequence[object], seconds: float, error: Error, status: int | None = 0,
        text: str = "", **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs a command, such as one that starts a daemon in the background, with text as its input.

    Raises error if it takes longer than seconds, or has another exit status; None accepts any.
    The options are those of Popen.
    """
    words = [str(word) for word in command]
    try:
        result = subprocess.run(words, input=text, capture_output=True, errors="replace",
                                timeout=seconds, check=False, **options)
    except subprocess.TimeoutExpired:
        raise error(f"{' '.join(words)}: does not end within {seconds} s") from None
    if status not in (None, result.returncode):
        raise error(f"{' '.join(words)}: exit status {result.returncode}, wanted {status}\n"
                    f"{result.stdout}{result.stderr}")
    return result


class Daemon:
    """A child that runs in the foreground, and appends to log. The options are those of Popen."""

    def __init__(self, command: Sequence[object], log: Path, mount: Path | None = None,
                 **options: Any) -> None:
        self.log, self.mount = log, mount
        with open(log, "ab") as file:
            self.process = subprocess.Popen([str(word) for word in command], stdout=file,
                                            stderr=file, stdin=subprocess.DEVNULL, **options)

    def log_end(self) -> str:
        lines = self.log.read_text(errors="replace").splitlines(keepends=True)
        return "its log ends with:\n" + "".join(lines[-LOG_LINE_COUNT:])

    def describe_end(self) -> str:
        """Describes how the daemon has ended, or returns "" while it runs."""
        status = self.process.poll()
        return "" if status is None else f"ended with status {status}; {self.log_end()}"

    def end(self, seconds: float | None = None, is_clean: bool = False) -> None:
        """Kills or stops the daemon, removes its mount, and waits at most seconds for its exit."""
        (self.process.terminate if is_clean else self.process.kill)()
        if self.mount:
            # --force aborts the connection, which frees a daemon that waits for its own mount.
            subprocess.run(["umount", "--force", "--lazy", "--no-canonicalize", self.mount],
                           stderr=subprocess.DEVNULL, check=False)
        self.process.wait(seconds)


class Daemons(dict[str, Daemon]):
    """The daemons of a cluster, by name."""

    def find_ended(self) -> str:
        """Describes a daemon that has ended, or returns ""."""
        for name, daemon in self.items():
            if end := daemon.describe_end():
                return f'member "{name}" {end}'
        return ""

    def end(self) -> None:
        for daemon in self.values():
            daemon.end()
