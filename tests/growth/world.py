"""One cluster with its hosts, and the measurement of work on it."""
import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from harness.waiting import Wait

Function = Callable[[], object]
Work = str | Function  # a string is a command for bash, in which $P is the program


class Failure(Exception):
    pass


@dataclass(frozen=True)
class Limit:
    ratio: float
    reason: str = ""  # why the row may exceed the ratio

    def known(self, reason: str) -> "Limit":
        return Limit(self.ratio, reason)


# Each is about halfway, by ratio, to the next power of ten.
FLAT = Limit(3)     # the work is the same at both sizes, and only its surroundings have grown
LINEAR = Limit(30)  # the work itself is ten times as large


@dataclass
class Sample:
    own_ms: float
    daemon_ms: dict[str, float]
    own_mib: float
    daemon_mib: float
    wait_ms: float

    @property
    def total_ms(self) -> float:
        return self.own_ms + sum(self.daemon_ms.values())


@dataclass
class Row:
    limit: Limit
    cost: float
    unit: str = "ms"
    sample: Sample | None = None
    peer: float | None = None  # the cost of another program, with which the row is compared


def slurp(path: str) -> str:
    with open(path) as file:
        return file.read()


def spit(path: str, text: str, mode: str = "w") -> None:
    with open(path, mode) as file:
        file.write(text)


def field(pid: int | str, file: str, name: str) -> int:
    lines = dict(line.split(":", 1) for line in slurp(f"/proc/{pid}/{file}").splitlines())
    return int(lines[name].split()[0])


def cpu_ms(pid: int) -> float:
    """Returns the CPU time of all threads of a process, including those that have ended."""
    return time.clock_gettime_ns(~pid << 3 | 2) / 1e6


def anonymous_peak_mib(pid: int) -> float:
    peak, files, shared = (field(pid, "status", name) for name in ("VmHWM", "RssFile", "RssShmem"))
    return (peak - files - shared) / 1024


def is_running(pid: int) -> bool:
    states = []
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):  # the thread has ended
            states.append(slurp(f"/proc/{pid}/task/{thread}/stat").rsplit(") ", 1)[1][0])
    return "R" in states


def fork(function: Function) -> int:
    pid = os.fork()
    if pid == 0:
        try:
            function()
            os._exit(0)
        except BaseException as error:
            print(repr(error), file=sys.stderr, flush=True)
            os._exit(1)
    return pid


def run(work: Work) -> tuple[float, float]:
    """Does work in a child. Returns its CPU time in ms, and its peak memory in MiB."""
    def child() -> None:
        os.dup2(os.open("/dev/null", os.O_RDWR), 0)
        os.dup2(0, 1)
        os.dup2(os.open("errors", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644), 2)
        if isinstance(work, str):
            os.execvp("bash", ["bash", "-ec", work])
        work()
    _, status, usage = os.wait4(fork(child), 0)
    if status:
        raise Failure(f"{work if isinstance(work, str) else 'a function'}: {slurp('errors')[-500:]}")
    return (usage.ru_utime + usage.ru_stime) * 1000, usage.ru_maxrss / 1024


def probe(pids: list[int], stop: int, result: int) -> None:
    """Reads a file until stop is readable, and writes its longest wait to result. A wait counts only
    while a daemon was computing, so a busy machine does not lengthen it much."""
    def queued_ms() -> float:
        return int(slurp("/proc/self/schedstat").split()[1]) / 1e6
    longest = 0.0
    while not select.select([stop], [], [], 0.02)[0]:
        used, queued, began = [cpu_ms(pid) for pid in pids], queued_ms(), time.monotonic()
        slurp("m/probe/file")
        took = (time.monotonic() - began) * 1000 - (queued_ms() - queued)
        longest = max(longest, min(took, max(cpu_ms(pid) - old for pid, old in zip(pids, used))))
    os.write(result, b"%f" % longest)


class World:
    """Commands run in a new folder. There, the daemon NAME has the folders NAME and NAME.data.
    The first member is m."""

    def __init__(self) -> None:
        self.folder = tempfile.mkdtemp(dir=os.environ["TMPDIR"])
        os.chmod(self.folder, 0o755)
        os.chdir(self.folder)
        self.rows: dict[str, Row] = {}
        self.holders: list[int] = []

    def __enter__(self) -> "World":
        return self

    def __exit__(self, *_: object) -> None:
        for pid in self.holders:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
        names = list(self.daemons())
        self.kill()
        for name in names:
            subprocess.run(["umount", "-l", name], capture_output=True)
        os.chdir("..")
        shutil.rmtree(self.folder, ignore_errors=True)

    def sh(self, command: str) -> None:
        run(command)

    def start(self, options: str = "") -> None:
        self.sh(f"mkdir m; $P mount --data m.data --name m {options} m\n"
                "$P config set --data m rename_keys 200000; mkdir m/probe; echo x >m/probe/file")

    def daemons(self) -> dict[str, int]:
        """Returns the process ids of those that run."""
        pids = {}
        for data in sorted(name for name in os.listdir() if name.endswith(".data")):
            with contextlib.suppress(OSError, ValueError, KeyError):
                pid = int(slurp(f"{data}/lock"))
                field(pid, "status", "VmHWM")  # a zombie lacks it
                pids[data.removesuffix(".data")] = pid
        return pids

    def kill(self) -> None:
        for pid in self.daemons().values():
            descriptor = os.pidfd_open(pid)
            os.kill(pid, signal.SIGKILL)
            select.select([descriptor], [], [])
            os.close(descriptor)

    def revision(self) -> int:
        return int(slurp("m/.fs/revision"))

    def settle(self) -> None:
        """Waits until no thread of a daemon has work."""
        quiet = 0
        for _ in Wait(30, 0.01).tries():
            quiet = 0 if any(map(is_running, self.daemons().values())) else quiet + 1
            if quiet == 3:
                return

    def sample(self, work: Callable[[], tuple[float, float]], probes: bool = True) -> Sample:
        """work returns its own cost, as run does. probes: the member m stays mounted meanwhile."""
        self.settle()
        pids = self.daemons()
        for pid in pids.values():
            spit(f"/proc/{pid}/clear_refs", "5")  # resets the peak
        stop, result = os.pipe(), os.pipe()
        prober = fork(lambda: probe(list(pids.values()), stop[0], result[1])) if probes else 0
        before = {pid: cpu_ms(pid) for pid in pids.values()}
        try:
            own_ms, own_mib = work()
        finally:
            os.write(stop[1], b".")
            has_probed = prober and os.waitpid(prober, 0)[1] == 0
        wait_ms = float(os.read(result[0], 64)) if has_probed else 0
        for descriptor in stop + result:
            os.close(descriptor)
        self.settle()
        pids = self.daemons()
        return Sample(own_ms, {name: cpu_ms(pid) - before.get(pid, 0) for name, pid in pids.items()}, own_mib,
                      max(map(anonymous_peak_mib, pids.values()), default=0), wait_ms)

    def note(self, name: str, limit: Limit, sample: Sample) -> None:
        assert name not in self.rows, name
        self.rows[name] = Row(limit, sample.total_ms, sample=sample)

    def row(self, name: str, limit: Limit, work: Work, times: int = 1, probes: bool = True) -> None:
        """Measures work together with all daemons. Of several times, the cheapest counts."""
        samples = [self.sample(lambda: run(work), probes) for _ in range(times)]
        self.note(name, limit, min(samples, key=lambda sample: sample.total_ms))

    def row_of_each(self, daemons: Mapping[str, str], name: str, limit: Limit, work: Work, times: int = 1) -> None:
        """Measures what work costs single daemons. daemons gives each of their names a title."""
        samples = [self.sample(lambda: run(work), False) for _ in range(times)]
        for daemon, title in daemons.items():
            self.rows[f"{title}: {name}"] = Row(limit, min(sample.daemon_ms[daemon] for sample in samples))

    def count(self, name: str, limit: Limit, amount: float, unit: str = "") -> None:
        self.rows[name] = Row(limit, amount, unit)

    def compare(self, name: str, peer: str, limit: Limit, command: str, times: int = 1) -> None:
        """Adds a row that compares the row name with a command of the program peer."""
        self.rows[f"{name} / {peer}"] = Row(limit, self.rows[name].cost,
                                            peer=min(run(command)[0] for _ in range(times)))

    def hold(self, name: str, limit: Limit, function: Function) -> None:
        """Measures function in a process that stays until release, with all that it has opened."""
        def work() -> tuple[float, float]:
            ready = os.pipe()

            def child() -> None:
                function()
                os.write(ready[1], b".")
                signal.pause()
            self.holders.append(fork(child))
            os.close(ready[1])
            if not os.read(ready[0], 1):
                raise Failure(f"{name} has failed")
            os.close(ready[0])
            return cpu_ms(self.holders[-1]), 0
        self.note(name, limit, self.sample(work))

    def release(self, name: str) -> None:
        def work() -> tuple[float, float]:
            pid = self.holders.pop()
            used = cpu_ms(pid)
            os.kill(pid, signal.SIGTERM)
            usage = os.wait4(pid, 0)[2]
            return (usage.ru_utime + usage.ru_stime) * 1000 - used, 0
        self.note(name, LINEAR, self.sample(work))
