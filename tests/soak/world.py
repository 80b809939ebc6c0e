"""The folder and the shifted clock of a run, its commands, and its assertions."""
import mmap
import os
import subprocess
from pathlib import Path

from harness import daemons
from harness.waiting import Wait

DAY_S = 86400
PATIENCE_S = 120  # ends a run that hangs; no result depends on speed

Tree = dict[str, bytes]


class Failure(Exception):
    """An operation has failed, or has a wrong result."""


def expect(what: str, got: object, wanted: object) -> None:
    if got != wanted:
        raise Failure(f"{what}: got {got!r:.300}, wanted {wanted!r:.300}")


wait_until = Wait(PATIENCE_S, 0.25, Failure).until


def expect_tree(folder: Path, wanted: Tree) -> None:
    """Compares the files below folder, except the work folder of a sync client."""
    paths = {str(path.relative_to(folder)): path for path in folder.rglob("*")}
    got = {name: path.read_bytes() for name, path in paths.items()
           if not name.startswith(".concordfs") and path.is_file()}
    expect(f"files that differ in {folder}",
           sorted(name for name in {*got, *wanted} if got.get(name) != wanted.get(name)), [])


class World:
    def __init__(self, program: Path, clock_library: Path, folder: Path) -> None:
        self.program = program
        self.folder = folder
        (folder / "clock").write_bytes(bytes(8))
        with open(folder / "clock", "r+b") as file:
            self._shift_s = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
        asan_options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        self._environment = {**os.environ, "HOME": str(folder), "LD_PRELOAD": str(clock_library),
                             "SOAK_CLOCK": str(folder / "clock"), "ASAN_OPTIONS": asan_options}

    @property
    def day(self) -> float:
        return self._shift_s[0] / DAY_S

    def pass_days(self, days: float) -> None:
        """Steps all clocks. No operation may be running, because it would time out."""
        self._shift_s[0] += round(days * DAY_S)

    def attempt(self, *command: object, status: int | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a command with the shifted clock. Without status, any exit status is accepted."""
        return daemons.run(command, 2 * PATIENCE_S, Failure, status, env=self._environment, cwd=self.folder)

    def run(self, *command: object, status: int = 0) -> str:
        return self.attempt(*command, status=status).stdout

    def concordfs(self, *arguments: object, status: int = 0) -> str:
        return self.run(self.program, *arguments, status=status)


class Daemon:
    """A member, client mount or sync client. command is "mount" or "sync"."""

    def __init__(self, world: World, name: str, command: str, *options: object) -> None:
        self.world = world
        self.name = name
        self.command = command
        self.options = options
        self.data = world.folder / "data" / name
        self.files = world.folder / "files" / name
        self.data.parent.mkdir(exist_ok=True)
        self.files.mkdir(parents=True)

    @property
    def pid(self) -> int:
        return int((self.data / "lock").read_text())

    def start(self, *options: object) -> None:
        self.world.concordfs(self.command, "--data", self.data, "--name", self.name, "-o",
                             f"timeo={PATIENCE_S}s", *self.options, *options, self.files)

    def stop(self) -> None:
        self.world.concordfs("umount" if self.command == "mount" else "stop", self.files)
