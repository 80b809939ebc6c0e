"""The members and hosts, as real processes, and their faults."""
import os
import re
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random

from harness import daemons
from harness.waiting import Wait

from .tally import Stop, Tally

TIMEOUT_S = 240
LEVEL_MIN = 9  # the first with erasures
TOP = "t"  # the folder of all files, and the prefix of the hosts
CLIENT_MOUNT, SYNC_CLIENT, ONCE_CLIENT, RESTORED = "mount", "sync", "once", "restored"
HOSTS = CLIENT_MOUNT, SYNC_CLIENT, ONCE_CLIENT

Result = subprocess.CompletedProcess[str]

soon = Wait(90, 0.2).holds


@dataclass
class Fault:
    member: str
    signal: signal.Signals
    timer: threading.Timer


class Cluster:
    def __init__(self, program: str, work: Path, is_lone: bool, random: Random, tally: Tally) -> None:
        self.program, self.work, self.random, self.tally = program, work, random, tally
        self.members = ["a"] if is_lone else ["a", "b", "c"]
        self.hosts = [] if is_lone else list(HOSTS)
        self.fault: Fault | None = None

    # ---- places ----

    def data(self, name: str) -> Path:
        return self.work / f"{name}.data"

    def folder(self, name: str) -> Path:
        """Returns the mount point, or the folder of a sync client."""
        return self.work / name

    def top(self, member: str) -> Path:
        return self.folder(member) / TOP

    def snapshot(self, member: str, revision: int) -> Path:
        return self.folder(member) / ".snapshot" / str(revision) / TOP

    def revision(self, member: str) -> int:
        (self.top(member) / "absent").exists()  # a lookup brings the mount up to date
        return int((self.folder(member) / ".fs/revision").read_text())

    # ---- commands ----

    def run(self, *arguments: object, text: bytes = b"") -> Result:
        """Runs concordfs, with text as its input. Latin-1 keeps every byte of the output."""
        words = [self.program, *map(str, arguments)]
        try:
            done = subprocess.run(words, input=text, capture_output=True, timeout=TIMEOUT_S, cwd="/", check=False)
        except subprocess.TimeoutExpired:
            self.tally.cell("command ends", False, *arguments)
            raise Stop from None
        return Result(words[1:], done.returncode, done.stdout.decode("latin-1"), done.stderr.decode("latin-1"))

    def must(self, *arguments: object) -> str:
        result = self.run(*arguments)
        self.tally.require("command works", result.returncode == 0, result)
        return result.stdout

    # ---- daemons ----

    def mount(self, name: str, *options: object) -> None:
        self.folder(name).mkdir(exist_ok=True)
        self.must("mount", "--data", self.data(name), "-o", "timeo=40s", *options, self.folder(name))

    def sync(self, name: str, *options: object) -> None:
        self.must("sync", "--data", self.data(name), *options, self.folder(name))

    def level(self) -> int:
        match = re.search(r"level: (\d+)", self.run("status", "--data", self.data("a")).stdout)
        return int(match[1]) if match else 0

    def start_members(self) -> None:
        ports = iter(daemons.pick_ports(2 * len(self.members)))
        founders = daemons.founders({name: f"127.0.0.1:{next(ports)}" for name in self.members})
        with ThreadPoolExecutor() as pool:  # each mount waits for a majority
            starts = [pool.submit(self.mount, name, "--name", name, "--cluster", founders,
                                  "--listen-hosts", f"127.0.0.1:{next(ports)}") for name in self.members]
        for start in starts:
            start.result()

    def start_hosts(self) -> None:
        invitation = self.work / "invitation"
        invitation.write_text(self.must("host", "invite", "web", "--prefix", f"/{TOP}/", "--uses", len(HOSTS),
                                        "--data", self.data("a")))
        self.mount(CLIENT_MOUNT, "--join", invitation, "--name", CLIENT_MOUNT)
        self.sync(SYNC_CLIENT, "--join", invitation, "--name", SYNC_CLIENT)
        self.sync(ONCE_CLIENT, "--once", "--join", invitation, "--name", ONCE_CLIENT)

    def start(self) -> None:
        if len(self.members) == 1:
            self.mount("a")
        else:
            self.start_members()
        self.tally.require("cluster starts", soon(lambda: self.level() >= LEVEL_MIN))
        self.top("a").mkdir()
        if self.hosts:
            self.start_hosts()

    def process_id(self, name: str) -> int | None:
        """Returns None unless the daemon of this data folder runs."""
        with suppress(OSError, ValueError):
            number = int((self.data(name) / "lock").read_text())
            if str(self.data(name)) in Path(f"/proc/{number}/cmdline").read_text():
                return number
        return None

    def send(self, name: str, number: signal.Signals) -> None:
        if process := self.process_id(name):
            os.kill(process, number)
        if number == signal.SIGKILL:
            soon(lambda: not self.process_id(name))

    def detach(self, name: str) -> None:
        subprocess.run(["umount", "--lazy", "--no-canonicalize", self.folder(name)], capture_output=True, check=False)

    def end(self) -> None:
        if self.fault:
            self.fault.timer.join()
        if self.process_id(CLIENT_MOUNT):  # it would restart after a kill
            self.run("umount", self.folder(CLIENT_MOUNT))
        for name in *self.hosts, RESTORED, *self.members:
            self.send(name, signal.SIGKILL)
            self.detach(name)

    # ---- faults ----

    def reachable(self) -> list[str]:
        return [name for name in self.members if not self.fault or name != self.fault.member]

    def start_fault(self, within_s: float, spared: str = "") -> None:
        """Kills or freezes a member at a random moment, unless the majority would be lost."""
        if len(self.members) == 1 or self.fault:
            return
        member = self.random.choice([name for name in self.members if name != spared])
        number = self.random.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGSTOP])
        self.tally.say("fault", member, number.name)
        self.tally.seen[f"faults: {number.name}"] += 1
        self.fault = Fault(member, number, threading.Timer(self.random.random() * within_s, self.send, (member, number)))
        self.fault.timer.start()

    def end_fault(self) -> None:
        if not self.fault:
            return
        member = self.fault.member
        self.fault.timer.join()
        self.tally.say("back", member)
        if self.fault.signal == signal.SIGSTOP:
            self.send(member, signal.SIGCONT)
        else:
            self.detach(member)
            if self.random.random() < 0.4:
                self.tally.seen["faults: rebuild"] += 1
                self.must("rebuild", "--data", self.data(member))  # it then fetches the whole store
            self.mount(member)
        is_back = soon(lambda: self.run("health", "--data", self.data(member)).returncode == 0)
        self.tally.require("member returns", is_back, member)
        self.fault = None
