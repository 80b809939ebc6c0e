"""The hosts that check.sh has started, each with the processes of its consumers."""
import multiprocessing
import os
import select
import tempfile
from collections.abc import Sequence
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

from .content import Files
from .signs import Consumer, Scanner

Served = dict[type[Consumer], Files]

TIMEOUT_S = 120


class Stuck(Exception):
    """The test cannot continue."""


def run_consumer(kind: type[Consumer], folder: Path, work: Path, connection: Connection) -> None:
    """Calls each method whose name it receives, and sends the result. "close" is the last."""
    scratch = Path(tempfile.mkdtemp(prefix=kind.__name__, dir=work))
    consumer = kind(folder, scratch)
    sources = [connection.fileno()] + ([] if consumer.events is None else [consumer.events])
    method = ""
    while method != "close":
        if connection.fileno() in select.select(sources, [], [], consumer.period_s)[0]:
            method = connection.recv()
            connection.send(getattr(consumer, method)())
        else:
            consumer.work()


class Service:
    """A consumer in a process of its own, because a mount can show each process something else."""

    def __init__(self, kind: type[Consumer], folder: Path, work: Path) -> None:
        self.kind, self.folder, self.work = kind, folder, work
        self._start()

    def _start(self) -> None:
        self.connection, other = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(
            target=run_consumer, args=(self.kind, self.folder, self.work, other), daemon=True
        )
        self.process.start()
        other.close()

    def receive(self) -> Any:
        if not self.connection.poll(TIMEOUT_S):
            raise Stuck(f"{self.kind.__name__} on {self.folder} does not respond")
        return self.connection.recv()

    def call(self, method: str) -> Any:
        self.connection.send(method)
        return self.receive()

    def stop(self) -> None:
        self.call("close")
        self.process.join()
        self.connection.close()

    def restart(self) -> None:
        """Makes the consumer load all files anew."""
        self.stop()
        self._start()
        self.call("reload")


class Hook:
    """The other end of a host's --on-change, which reports its start and then waits for its exit status."""

    def __init__(self, mount: Path) -> None:
        self.statuses = self._open_fifo(f"{mount}.status")
        self.starts = self._open_fifo(f"{mount}.start")
        self.has_started = False

    @staticmethod
    def _open_fifo(path: str) -> int:
        os.mkfifo(path)
        return os.open(path, os.O_RDWR)

    def is_running(self) -> bool:
        if not self.has_started and select.select([self.starts], [], [], 0)[0]:
            os.read(self.starts, 1)
            self.has_started = True
        return self.has_started

    def end(self, status: int = 0) -> None:
        if self.has_started:
            self.has_started = False
            os.write(self.statuses, b"%d\n" % status)


class Host:
    def __init__(
        self, name: str, folder: Path, hook: Hook | None, kinds: Sequence[type[Consumer]], work: Path
    ) -> None:
        self.name, self.folder, self.hook = name, folder, hook
        self.services = {kind: Service(kind, folder, work) for kind in kinds}
        self.scanner = Service(Scanner, folder, work)

    def reload(self) -> Served:
        for service in self.services.values():
            service.connection.send("reload")
        return {kind: service.receive() for kind, service in self.services.items()}

    def restart_outdated(self, served: Served, files: Files) -> None:
        """Keeps a missed change from affecting the verdict on the next one."""
        for kind, contents in served.items():
            if any(content != kind.view(files[name]) for name, content in contents.items()):
                self.services[kind].restart()

    def stop(self) -> None:
        for service in *self.services.values(), self.scanner:
            service.stop()
