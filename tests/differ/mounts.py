"""Starts and stops the members: one alone, and three on loopback, each with a mount."""

import contextlib
import os
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from harness.daemons import Daemon, Daemons, founders, pick_ports
from harness.waiting import Wait

from .program import HOSTS
from .rights import ROOT, give_to_user, prepare_daemon, user_prefix

LAYOUTS = {"one": ["one"] * len(HOSTS), "three": list(HOSTS)}
START_SECONDS = 60
EXIT_SECONDS = 0.1  # the mount of a dying daemon fails before its status is available


class Places(NamedTuple):
    """The folder on the local disk, and for each layout the mount of each host."""

    disk: str
    layouts: dict[str, list[str]]
    timeout: float
    rights: str
    command: list[str]  # starts a further daemon with these rights, for a mount below `disk`
    has_shared_maps: bool


def socket_of(mount: str) -> str:
    return mount + ".data/sock"


def daemon_of(mount: str) -> int:
    """Return the process id of a mount's daemon, in the caller's PID namespace."""
    with socket.socket(socket.AF_UNIX) as member:
        member.connect(socket_of(mount))
        return member.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED)


class Members:
    """Daemons whose data and mounts are in `folder`."""

    def __init__(self, folder: str, log_folder: str, rights: str) -> None:
        self.folder = folder
        self.log_folder = log_folder
        self.rights = rights
        self.daemons = Daemons()

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def make_folder(self, name: str) -> str:
        os.mkdir(self.path(name))
        give_to_user(self.rights, self.path(name))
        return self.path(name)

    def start_layouts(self, layouts: list[str], command: list[str]) -> dict[str, list[str]]:
        """Return the mounts of each layout, once they serve."""
        if "one" in layouts:
            self.start_member("one", command)
        if "three" in layouts:
            ports = zip(HOSTS, pick_ports(len(HOSTS)))
            cluster = founders({host: f"127.0.0.1:{port}" for host, port in ports})
            for host in HOSTS:
                self.start_member(host, [*command, "--name", host, "--cluster", cluster])
        self.await_service()
        return {layout: [self.path(name) for name in LAYOUTS[layout]] for layout in layouts}

    def await_service(self) -> None:
        for _ in Wait(START_SECONDS, 0.05).tries():
            if not (problem := self.find_problem(START_SECONDS)):
                return
            if self.daemons.find_ended():
                break
        raise RuntimeError(problem)

    def start_member(self, name: str, command: list[str]) -> None:
        mount, log = Path(self.make_folder(name)), Path(self.log_folder, name + ".log")
        log.unlink(missing_ok=True)
        self.daemons[name] = Daemon([*command, "--data", f"{mount}.data", mount], log, mount,
                                    env={**os.environ, "CONCORDFS_TEST_VALIDATE": "yes"},
                                    start_new_session=True)

    def serves(self, name: str, timeout: float) -> bool:
        script = 'test -f "$1/.fs/revision" && echo >"$1/serves-$2"'
        command = [*user_prefix(self.rights), "sh", "-c", script, "-", self.path(name), name]
        probe = subprocess.Popen(command, stderr=subprocess.DEVNULL)
        try:
            return probe.wait(timeout) == 0
        except subprocess.TimeoutExpired:
            probe.kill()
            return False

    def find_problem(self, timeout: float) -> str:
        """Describe a member that has ended or does not serve, or return ""."""
        if ended := self.daemons.find_ended():
            return ended
        for name, daemon in self.daemons.items():
            if not self.serves(name, timeout):
                time.sleep(EXIT_SECONDS)
                return self.daemons.find_ended() or f'member "{name}" does not serve; {daemon.log_end()}'
        return ""

    def close(self) -> None:
        self.daemons.end()


class Mounts(Members):
    """Members in a temporary folder, with all that their rights need."""

    def __init__(self, program: str, options: str, log_folder: str, rights: str = ROOT) -> None:
        super().__init__(tempfile.mkdtemp(prefix="concordfs-differ-"), log_folder, rights)
        self.program = program
        self.options = ["-o", options] if options else []
        self.cleanup = contextlib.ExitStack()

    def start(self, layouts: list[str], timeout: float) -> Places:
        give_to_user(self.rights, self.folder)
        daemon = prepare_daemon(self.rights, self.program, self.folder, self.cleanup)
        command = [*daemon, "mount", "-f", *self.options]
        mounts = self.start_layouts(layouts, command)
        return Places(self.make_folder("disk"), mounts, timeout, self.rights, command,
                      self.has_shared_maps(mounts[layouts[0]][0]))

    def has_shared_maps(self, mount: str) -> bool:
        # The mount's user may be unable to read the source folder.
        script = (Path(__file__).parents[1] / "mount/shared_maps.py").read_text()
        probe = subprocess.run([*user_prefix(self.rights), "python3", "-c", script, mount],
                               env={"PATH": os.defpath}, stdout=subprocess.PIPE, check=False)
        if probe.returncode:
            raise RuntimeError("the probe for shared mappings has failed")
        return probe.stdout == b"yes\n"

    def close(self) -> None:
        super().close()
        self.cleanup.close()
        shutil.rmtree(self.folder, ignore_errors=True)
