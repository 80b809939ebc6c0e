"""Crosses writers, hosts, lag and models of watchers. No watcher may do worse on a mount than on the local disk."""
import os
import select
import signal
import subprocess
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path

from harness.waiting import Wait

from .hosts import TIMEOUT_S, Host, Service, Stuck
from .judge import Miss
from .masks import MARKS, MODELS, EachFileWatch, Fault, Heard, Listener
from .world import World, poll, run
from .writers import CASES, NEW, OLD, PRELUDE, Case, Timing

Process = subprocess.Popen[bytes]

PAUSE_S = 1.5  # a new file is published when its writer has paused for a second


def find_family(pid: int) -> list[int]:
    children = subprocess.run(("pgrep", "-P", str(pid)), capture_output=True, check=False).stdout.split()
    return [pid] + [member for child in children for member in find_family(int(child))]


def finish(processes: Sequence[Process]) -> None:
    for process in processes:
        _, errors = process.communicate(b"\n", TIMEOUT_S)
        if process.returncode:
            raise Stuck(f"{process.args!r}: {errors.decode()}")


def describe(story: Sequence[Heard], new: bytes) -> str:
    contents = {OLD: "old", new: "new", None: "missing"}
    return ", ".join(f"{x.event.name} ({contents.get(x.content, 'half')})" for x in story) or "nothing"


class Events:
    def __init__(self, world: World, timings: Collection[Timing]) -> None:
        self.world = world
        self.timings = timings
        self.cases = [case for case in CASES if case.timing in timings]
        # The kernel itself reports what programs do on the writer's host, and what a sync client does.
        self.hosts = [host for host in world.hosts if host.name not in ("writer", "sync")]
        self.roots = world.local, world.folder
        self.inputs = world.work / "inputs"
        self.marks = 0

    # --- writers ---

    def _start(self, command: str, case: Case, root: Path) -> Process:
        source = self.inputs / root.name / case.folder
        source.mkdir(parents=True, exist_ok=True)
        return subprocess.Popen(
            ("sh", "-ec", PRELUDE + command, "-", self.inputs, source, self.world.program),
            cwd=root / case.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
        )

    def _start_writers(self, case: Case) -> list[Process]:
        commands = case.writer.on_disk or case.writer.command, case.writer.command
        return [self._start(command, case, root) for command, root in zip(commands, self.roots)]

    def _set_up(self) -> None:
        self.inputs.mkdir()
        for name, content in ("old", OLD), ("new", NEW), ("f", NEW):
            (self.inputs / name).write_bytes(content)
        run("tar", "-C", self.inputs, "-cf", self.inputs / "new.tar", "f")
        for root in self.roots:
            for folder in MARKS, "versions/old.d", "versions/new.d", *(case.folder for case in CASES):
                (root / folder).mkdir(parents=True)
            for name, content in ("old", OLD), ("new", NEW), ("old.d/f", OLD), ("new.d/f", NEW):
                (root / "versions" / name).write_bytes(content)
        for case in CASES:
            finish([self._start(case.writer.setup, case, root) for root in self.roots])

    def _begin(self, timing: Timing) -> list[Process]:
        """Runs each writer to its end or its pause, and returns those that pause."""
        paused: list[Process] = []
        for case in self.cases:
            if case.timing is timing and case.writer.pauses:
                paused += self._start_writers(case)
            elif case.timing is timing:
                finish(self._start_writers(case))
        for process in paused:
            if not select.select([process.stdout], [], [], TIMEOUT_S)[0]:
                raise Stuck(f"{process.args!r} does not pause")
        time.sleep(PAUSE_S)
        return paused

    # --- hosts ---

    @contextmanager
    def _stopped(self) -> Iterator[None]:
        files = [self.world.work / ("b/pid" if host.name == "member" else f"{host.name}.pid") for host in self.hosts]
        pids = [pid for file in files for pid in find_family(int(file.read_text()))]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        # On a busy machine, the host with --check would catch up in several steps, and so take some renames for
        # deletions. Its check rejects the states that have this folder.
        (self.world.folder / "incomplete").mkdir()
        yield
        (self.world.folder / "incomplete").rmdir()
        for pid in pids:
            os.kill(pid, signal.SIGCONT)

    def _await_events(self, hosts: Sequence[Host]) -> None:
        self.marks += 1
        for root in self.roots:
            (root / MARKS / str(self.marks)).mkdir()
        for host in self.world.reference, *hosts:
            for _ in poll(f"the events on {host.name}"):
                if host.services[Listener].call("get_last_mark") == str(self.marks):
                    break
                self.world.end_running_hooks()

    def _play(self, timing: Timing) -> None:
        # A host with --check gets no change while a file is unfinished.
        unheld = [host for host in self.hosts if host.name != "plain-client"]
        if timing is Timing.LATE:
            with self._stopped():
                finish(self._begin(timing))
        elif timing is Timing.LAG:
            with self._stopped():
                paused = self._begin(timing)
            self._await_events(unheld)
            finish(paused)
        else:
            paused = self._begin(timing)
            self._await_events(unheld)
            with self._stopped() if timing is Timing.INTERRUPTED else nullcontext():
                finish(paused)
        self.world.settle()
        self._await_events(self.hosts)

    # --- verdicts ---

    def _find_left_behind(self, host: Host) -> list[Case]:
        """Returns the cases whose new content a watcher of the file gets only on the disk. It may be late."""
        on_disk = self.world.reference.services[EachFileWatch].call("reload")
        cases = [case for case in self.cases if on_disk[case.path] == case.writer.new]
        for _ in Wait(self.world.patience_s, 0.05).tries():
            if not cases:
                break
            loaded = host.services[EachFileWatch].call("reload")
            cases = [case for case in cases if loaded[case.path] != case.writer.new]
        return cases

    def _compare(self, host: Host, on_disk: dict[Case, list[Heard]]) -> Iterator[Miss]:
        stories = host.services[Listener].call("take_stories")
        left_behind = self._find_left_behind(host)
        for case in self.cases:
            story, new = stories.get(case, []), case.writer.new
            if (host.folder / case.path).read_bytes() != new:
                raise Stuck(f"{case.writer.name}: {host.name} lacks the new content")
            faults = {x.name: x.faults(story, new) & ~x.possible_faults(on_disk[case], new) for x in MODELS}
            faults["the file"] = Fault.OLD if case in left_behind else Fault(0)
            self.world.judge.noticed[Listener.sign] += len(faults)
            for model, fault in faults.items():
                if fault:
                    yield Miss(case.writer.name, host.name, case.timing, model, fault, describe(story, new))

    def play(self) -> None:
        world = self.world
        # Then a goes on while b is stopped.
        world.command("member", "--data", world.folder.parent, "transfer", "a")
        world.command("member", "--data", world.folder.parent, "demote", "b")
        self._set_up()
        world.settle()
        for host in world.reference, *self.hosts:
            host.services = {kind: Service(kind, host.folder, world.work) for kind in (Listener, EachFileWatch)}
            host.reload()
        self._await_events(self.hosts)
        for host in world.reference, *self.hosts:
            host.services[Listener].call("take_stories")
        for timing in self.timings:
            self._play(timing)
        on_disk = world.reference.services[Listener].call("take_stories")
        misses = [miss for host in self.hosts for miss in self._compare(host, on_disk)]
        world.judge.record_misses(misses, is_complete=Timing.LAG in self.timings)
