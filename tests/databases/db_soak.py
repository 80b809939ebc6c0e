"""Run SQLite and LMDB on three hosts under faults, and check that no confirmed commit is lost."""
import argparse
import hashlib
import importlib.util
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

if importlib.util.find_spec("lmdb") is None:
    sys.exit(f"db-soak: {sys.executable} has no module lmdb; install python3-lmdb, or set INTERPRETER")

from db_content import LARGE_SLOT_SIZE, SMALL_SLOT_SIZE
from db_engines import DATABASES
from db_fleet import Fleet
from db_records import EXIT_VIOLATION, HOSTS, Control, Ledger, Phase, Violation, replace_json
from harness.waiting import Wait

HERE = Path(__file__).resolve().parent
WORKERS_PER_HOST = 2  # for each database
PREPARE_S = 10  # the longest wait for open transactions before a fault
RECOVER_S = 90  # the longest wait for commits after a fault
DEAD_MUTEX_S = 25  # see Soak.restart_lmdb_waiters
EXPIRY_MARGIN_S = 2  # a lease can still expire while a repaired host reconnects


@dataclass(frozen=True)
class Fault:
    seconds: tuple[float, float]  # the range of its duration
    start: str = ""  # commands of contrib/fleet
    repair: str = ""
    loses_locks: bool = False  # the host's lease may end, and its locks with it


# A lease lasts 10 s, and starts again after an election.
FAULTS = {
    "kill-daemon": Fault((0.5, 4), "kill {host}", "start {host}", loses_locks=True),
    "kill-process": Fault((0.5, 2)),
    "cut": Fault((1.5, 4), "isolate {host}", "heal"),
    "long-cut": Fault((15, 20), "isolate {host}", "heal", loses_locks=True),
    "pause": Fault((1.5, 4), "freeze {host}", "thaw {host}"),
    "long-pause": Fault((15, 20), "freeze {host}", "thaw {host}", loses_locks=True),
    "none": Fault((5, 5)),
}


@dataclass
class Worker:
    database: str
    host: str
    name: str
    log: Path
    process: "subprocess.Popen[bytes]"

    def last_line(self) -> str:
        return (self.log.read_text(errors="replace").splitlines() or ["its log is empty"])[-1]

    def describe_exit(self) -> str:
        status = self.process.returncode
        if status == EXIT_VIOLATION:
            return f"{self.name}: {self.last_line()}"
        how = f"was ended by {signal.Signals(-status).name}" if status < 0 else f"ended with status {status}"
        return f"{self.name} {how}; its last line: {self.last_line()}"


class Progress:
    """The counts of all verified work with one program, tool and set of options."""

    def __init__(self, options: argparse.Namespace) -> None:
        settings = options.seed, options.databases, options.faults, options.pause_ms, options.connections
        digest = hashlib.sha256(repr(settings).encode())
        for path in (options.program, *sorted(HERE.glob("*.py"))):
            digest.update(path.read_bytes())
        self.subject = digest.hexdigest()
        self.path: Path = options.state
        self.counts: Counter[str] = Counter()
        with suppress(FileNotFoundError, ValueError):
            self.counts.update(json.loads(self.path.read_text()).get(self.subject, {}))

    def save(self) -> None:
        replace_json(self.path, {self.subject: self.counts})

    def summary(self, faults: list[str]) -> str:
        counts = self.counts
        return (f"{counts['seconds']} s, {counts['commits']} confirmed commits, {counts['errors']} errors, "
                f"{counts['excused']} wrong reads under lost locks, {counts['restarts']} restarts after a crash or "
                f"hang, {counts['interrupted']} transactions open at a fault; faults: "
                + ", ".join(f"{counts[kind]} {kind}" for kind in faults))


class Soak:
    def __init__(self, options: argparse.Namespace, progress: Progress, folder: Path) -> None:
        self.options = options
        self.progress = progress
        self.earlier = progress.counts.copy()
        self.counts: Counter[str] = Counter()  # of this run
        self.folder = folder
        self.fleet = Fleet(options.program, folder)
        # The number of earlier faults makes a continued run choose other faults than its first
        # part.
        self.rng = random.Random(f"{options.seed} {sum(self.earlier[kind] for kind in FAULTS)}")
        # About a quarter of the databases grow past 1 MiB: three of ten.
        self.large = self.rng.sample(options.databases, (len(options.databases) + 2) // 4)
        for name in ("ledgers", "logs", "waiting"):
            (folder / name).mkdir()
        self.ledgers = {name: Ledger(folder, name) for name in options.databases}
        self.control = Control()
        self.control.save(folder)
        self.workers: dict[str, Worker] = {}
        self.fault = FAULTS["none"]  # the current one, until all workers have committed again
        self.stage = "at the start"
        self.began = time.monotonic()

    def say(self, text: str) -> None:
        line = f"{time.strftime('%T')} {text}"
        print(line, flush=True)
        with (self.folder / "timeline").open("a") as timeline:
            print(line, file=timeline)

    def announce(self, phase: Phase) -> None:
        self.control.phase = phase
        self.control.save(self.folder)

    def start_worker(self, task: str, database: str, host: str, name: str) -> None:
        slot_size = LARGE_SLOT_SIZE if database in self.large else SMALL_SLOT_SIZE
        arguments = (task, self.folder, database, host, name, slot_size, self.options.pause_ms, self.options.connections,
                     f"{self.options.seed} {name} {self.control.repairs}")
        log = self.folder / "logs" / name
        with log.open("a") as file:
            process = subprocess.Popen([sys.executable, "-B", str(HERE / "db_worker.py"), *map(str, arguments)],
                                       stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True)
        self.workers[name] = Worker(database, host, name, log, process)

    def restart(self, worker: Worker) -> None:
        worker.process.kill()
        self.start_worker("work", worker.database, worker.host, worker.name)

    def may_crash(self, worker: Worker) -> bool:
        """Tell whether the current fault of the worker's host excuses the signal that ended it.

        A mapped page reports an error by SIGBUS. Under a lost lock it can also change while it is
        read, so then any signal is excused.
        """
        status = worker.process.returncode
        return (worker.host == self.control.target and bool(self.fault.start) and status < 0
                and (self.fault.loses_locks or status == -signal.SIGBUS))

    def supervise(self) -> None:
        """Read the ledgers, and handle workers that have ended. Raise Violation for a failure."""
        for name, ledger in self.ledgers.items():
            try:
                ledger.refresh()
            except Violation as violation:
                raise Violation(f"{name}: {violation}") from None
        for worker in list(self.workers.values()):
            status = worker.process.poll()
            if status == 0:
                del self.workers[worker.name]
            elif status is not None:
                if not self.may_crash(worker):
                    raise Violation(worker.describe_exit())
                self.say(f"  restarting: {worker.describe_exit()}")
                self.counts["restarts"] += 1
                self.restart(worker)

    def wait(self, seconds: float, is_done: Callable[[], bool] = lambda: False) -> bool:
        for _ in Wait(seconds, 0.1).tries():
            self.supervise()
            if is_done():
                return True
        return False

    def require(self, goal: str, pending: Callable[[], list[Worker]]) -> None:
        """Wait until `pending` returns no worker. `goal` completes "these workers did not"."""
        if not self.wait(RECOVER_S, lambda: not pending()):
            raise Violation(f"these workers did not {goal} within {RECOVER_S} s; their last lines:"
                            + "".join(f"\n  {worker.name}: {worker.last_line()}" for worker in pending()))

    def running(self) -> list[Worker]:
        return list(self.workers.values())

    def without_commit(self) -> list[Worker]:
        """Return the workers that have not checked their database and committed since the last repair."""
        return [worker for worker in self.running()
                if self.ledgers[worker.database].repairs.get(worker.name) != self.control.repairs]

    def waiting(self) -> list[Worker]:
        """Return the workers that keep a transaction open for the fault that is being prepared."""
        return [self.workers[name] for name in sorted(os.listdir(self.folder / "waiting"))]

    def run_on_each_database(self, task: str, host: str) -> None:
        for database in self.options.databases:
            self.start_worker(task, database, host, f"{database}.{host}.{task}")
        self.require(f"{task} their database", self.running)

    def restart_lmdb_waiters(self) -> None:
        """Restart LMDB workers that wait for a mutex in a page of a dead mount: nothing can wake them."""
        self.wait(DEAD_MUTEX_S, lambda: not self.without_commit())
        for worker in self.without_commit():
            if worker.host == self.control.target and DATABASES[worker.database].is_lmdb:
                with suppress(OSError):
                    if "futex" in Path(f"/proc/{worker.process.pid}/wchan").read_text():
                        self.say(f"  restarting: {worker.name} waits for a mutex")
                        self.counts["restarts"] += 1
                        self.restart(worker)

    def prepare_fault(self, host: str) -> list[Worker]:
        """Let `host` open a write transaction on each database. Return the workers that have one."""
        for path in (self.folder / "waiting").iterdir():
            path.unlink()
        self.control.target = host
        self.announce(Phase.PREPARING)
        self.wait(PREPARE_S, lambda: {worker.database for worker in self.waiting()} == set(self.ledgers))
        return self.waiting()

    def run_fault(self, kind: str) -> None:
        """Inject one fault, repair it, and wait until every worker has committed again."""
        fault, host = FAULTS[kind], self.rng.choice(HOSTS)
        seconds = self.rng.uniform(*fault.seconds)
        interrupted = self.prepare_fault(host) if kind != "none" else []
        what = "a period without faults" if kind == "none" else f"{kind} of {host} for {seconds:.1f} s"
        self.say(f"{self.progress.counts['seconds']} s: {what}, {len(interrupted)} transactions open")
        self.fault, self.stage = fault, f"during {what}"
        # Until the repair, any lock of this host may be lost.
        if fault.loses_locks:
            self.control.locks_lost_until[host] = float("inf")
        self.announce(Phase.STARTING)
        if fault.start:
            self.fleet.command(*fault.start.format(host=host).split())
        elif kind == "kill-process":
            time.sleep(self.rng.uniform(0, 0.2))  # some of the transactions are committing by then
            for worker in interrupted or [worker for worker in self.running() if worker.host == host]:
                self.restart(worker)
        self.announce(Phase.ACTIVE)
        self.wait(seconds)
        if fault.repair:
            self.fleet.command(*fault.repair.format(host=host).split())
        if fault.loses_locks:
            self.control.locks_lost_until[host] = time.monotonic() + EXPIRY_MARGIN_S
        self.control.repairs += 1
        self.announce(Phase.REPAIRED)
        self.stage = f"after {what}"
        if kind == "kill-daemon":
            self.restart_lmdb_waiters()
        self.require("commit", self.without_commit)
        self.fault = FAULTS["none"]
        self.counts.update({kind: 1, "interrupted": len(interrupted)})

    def update_progress(self) -> None:
        logs = "".join(path.read_text(errors="replace") for path in (self.folder / "logs").iterdir())
        self.progress.counts = self.earlier + self.counts + Counter(
            seconds=int(time.monotonic() - self.began), commits=logs.count(" committed: "),
            errors=logs.count(" failed: "), excused=logs.count(" excused: "))

    def rarest_fault(self) -> str:
        """Return the kind that has happened least often. The shuffle breaks ties."""
        kinds: list[str] = self.rng.sample(self.options.faults, len(self.options.faults))
        return min(kinds, key=lambda kind: self.progress.counts[kind])

    def run(self) -> None:
        self.say(f"seed {self.options.seed}, folder {self.folder}, large: {' '.join(self.large) or 'none'}")
        self.fleet.start()
        self.run_on_each_database("create", HOSTS[0])
        self.began = time.monotonic()
        for database in self.options.databases:
            for host in HOSTS:
                for number in range(WORKERS_PER_HOST):
                    self.start_worker("work", database, host, f"{database}.{host}.{number}")
        self.stage = "before the first fault"
        self.require("commit", self.without_commit)
        while not is_complete(self.options, self.progress):
            # A complete state is saved only below, after the final check has passed.
            self.progress.save()
            self.run_fault(self.rarest_fault())
            self.fleet.check_logs()
            self.fleet.compact()
            self.update_progress()
        self.stage = "in the final check"
        self.control.stop = True
        self.control.save(self.folder)
        self.require("stop", self.running)
        self.update_progress()
        for host in HOSTS:
            self.run_on_each_database("check", host)
        self.fleet.check_logs()
        self.progress.save()

    def kill_workers(self) -> None:
        for worker in self.running():
            worker.process.kill()


def is_complete(options: argparse.Namespace, progress: Progress) -> bool:
    return progress.counts["seconds"] >= options.minutes * 60 and all(progress.counts[kind] for kind in options.faults)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="db-soak", description=__doc__)
    parser.add_argument("--program", type=lambda text: Path(text).resolve(), required=True)
    parser.add_argument("--state", type=Path, required=True, help="the file from which an interrupted run continues")
    parser.add_argument("--minutes", type=float, default=15)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--pause-ms", type=int, default=2000, help="mean pause of a rollback journal worker")
    parser.add_argument("--connections", type=int, choices=range(1, 9), default=3, help="of each worker")
    parser.add_argument("--databases", nargs="+", choices=list(DATABASES), default=list(DATABASES))
    parser.add_argument("--faults", nargs="+", choices=list(FAULTS), default=[k for k in FAULTS if k != "none"])
    options = parser.parse_args()
    options.databases = list(dict.fromkeys(options.databases))
    if not options.minutes >= 0 or options.pause_ms < 0:
        parser.error("--minutes and --pause-ms must not be negative")
    if not options.program.is_file() or not os.access(options.program, os.X_OK):
        parser.error(f'"{options.program}" is not a program; build it, or set CONCORDFS')
    if os.geteuid() != 0:
        parser.error("must be root to create network namespaces")
    return options


def run_soak(options: argparse.Namespace, progress: Progress) -> str:
    """Run what remains of the soak, clean up, and return the result."""
    folder = Path(tempfile.mkdtemp(prefix="concordfs-db-soak-")).resolve()
    soak = Soak(options, progress, folder)
    result = "passed"
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        soak.run()
    except Violation as violation:
        result = "FAILED"
        progress.path.unlink(missing_ok=True)  # time before a failure must not count towards a pass
        soak.say(f"wrong, {soak.stage}: {violation}")
        soak.kill_workers()
        soak.update_progress()
        soak.fleet.keep_evidence()
        soak.say(f"kept: {folder}")
    except KeyboardInterrupt:
        result = "interrupted"
    finally:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        soak.kill_workers()
        soak.fleet.remove()
    if result != "FAILED":
        shutil.rmtree(folder)
    return result


def main() -> None:
    options = parse_options()
    progress = Progress(options)
    result = "passed earlier" if is_complete(options, progress) else run_soak(options, progress)
    print(f"db-soak {result}: seed {options.seed}, {len(options.databases)} databases, "
          f"{progress.summary(options.faults)}")
    sys.exit(0 if result.startswith("passed") else 1)


if __name__ == "__main__":
    main()
