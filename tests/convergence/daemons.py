"""The member and the sync clients, as real processes."""
import ctypes
import json
import os
import select
import subprocess
import threading
from pathlib import Path

from harness import daemons
from harness.waiting import Wait

from .author import VERDICT
from .tree import Wrong

TIMEOUT_S = int(os.environ.get("WAIT_S", "120"))
IN_CHANGES = 0x3CC  # IN_ATTRIB, IN_CLOSE_WRITE, IN_MOVE, IN_CREATE and IN_DELETE

poll = Wait(TIMEOUT_S, 0.05, Wrong, pause_max_s=0.5).poll  # each try starts a process


class Daemon:
    def __init__(self, program: str, work: Path, name: str) -> None:
        self.program, self.work, self.name = program, work, name
        self.data = work / f"{name}.data"
        self.process: daemons.Daemon | None = None

    def run(self, *arguments: str | Path, status: int | None = 0) -> subprocess.CompletedProcess[str]:
        return daemons.run((self.program, *arguments, "--data", self.data), 2 * TIMEOUT_S, Wrong, status)

    def spawn(self, *arguments: str | Path) -> None:
        command = self.program, *arguments, "--foreground", "--data", self.data
        self.process = daemons.Daemon(command, self.work / f"{self.name}.log")

    def check_alive(self) -> None:
        if self.process and (end := self.process.describe_end()):
            raise Wrong(f"{self.name} has {end}")

    def end(self, is_clean: bool = False) -> None:
        if self.process:
            self.process.end(TIMEOUT_S, is_clean)
        self.process = None


class Member(Daemon):
    def start(self) -> None:
        self.spawn("serve", "--listen-hosts", "127.0.0.1:2382")
        for _ in poll("the member starts"):
            self.check_alive()
            if self.run("host", "list", status=None).returncode == 0:
                return

    def hosts(self) -> dict[str, dict[str, object]]:
        return {host["name"]: host for host in json.loads(self.run("host", "list", "--json").stdout)["hosts"]}


class Client(Daemon):
    def __init__(self, program: str, work: Path, name: str) -> None:
        super().__init__(program, work, name)
        self.folder, self.reloads = work / name, work / f"{name}.reloads"
        self.folder.mkdir()
        self.is_starting = False
        hook = f"echo >>{self.reloads}; ! grep -s bad {self.folder / VERDICT}"
        self.arguments = "sync", "--join", str(work / "invitation"), "--name", name, "--on-change", hook, str(self.folder)

    def start(self) -> None:
        self.is_starting = True
        self.spawn(*self.arguments)

    def has_started(self) -> bool:
        """Until then, the member may list the result of an earlier process."""
        self.check_alive()
        if self.is_starting:
            self.is_starting = "up to date: yes" not in self.run("status", status=None).stdout
        return not self.is_starting

    def copies(self) -> set[str]:
        folders = "originals", "adopted", "edits", "deleted"
        return {copy.read_text() for folder in folders for copy in (self.data / "sync" / folder).glob("*")}


class Killer(threading.Thread):
    """Kills a client in the middle of its work: after so many changes in its folder and its records, or else at the end."""

    def __init__(self, client: Client, change_count: int, restarts: bool) -> None:
        super().__init__()
        self.client, self.change_count, self.restarts = client, change_count, restarts
        self.is_over = False
        libc = ctypes.CDLL(None, use_errno=True)
        self.events: int = libc.inotify_init1(os.O_CLOEXEC)
        if self.events < 0:
            raise OSError(ctypes.get_errno(), "inotify_init1")
        for folder in str(client.data / "sync"), *(name for name, _, _ in os.walk(client.folder)):
            libc.inotify_add_watch(self.events, os.fsencode(folder), IN_CHANGES)
        self.start()

    def run(self) -> None:
        while self.change_count > 0 and not self.is_over:
            if select.select([self.events], [], [], 0.02)[0]:
                self.change_count -= len(os.read(self.events, 4096)) // 32 or 1  # the size of most events
        self.client.end()
        os.close(self.events)
        if self.restarts:
            self.client.start()

    def finish(self) -> None:
        self.is_over = True
        self.join()
