"""The command line and the main loop of a generator. tests/writers and tests/folders use them too."""

import argparse
import contextlib
import multiprocessing
import os
import signal
import sys
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Generic, Iterator, Protocol, Sequence, TypeVar

from .mounts import LAYOUTS, Mounts, Places
from .processes import prepare_process
from .progress import Progress
from .rights import ROOT

DESCRIPTION = "Compares generated programs, or those in FILEs, on the local disk and on mounts."
SUMMARY_WIDTH = 200


class Finding(Protocol):
    def summary(self) -> str:
        """Describe the difference in one line."""

    def is_failure(self) -> bool:
        """Tell whether a call failed or hung, so that a member may be broken."""


Source = int | str  # a seed or a file
P = TypeVar("P")  # a program
D = TypeVar("D", bound=Finding)


@dataclass(frozen=True)
class Suite(Generic[P, D]):
    """A kind of programs. The functions are sent to other processes, so they must be global."""

    name: str
    features: Sequence[str]
    jobs: int
    round_size: int  # members are replaced after this many programs, which bounds their history
    generate: Callable[[int, list[str]], P]
    parse: Callable[[str], P]  # raises ValueError
    format: Callable[[P, D | None], str]
    compare: Callable[[P, Places], D | None]
    shrink: Callable[[P, D, Places], tuple[P, D]]
    without_maps: Callable[[P], P]  # for a kernel that allows no shared mappings
    rights: Sequence[str] = (ROOT,)

    def load(self, source: Source, without: list[str]) -> P:
        if isinstance(source, int):
            return self.generate(source, without)
        try:
            return self.parse(Path(source).read_text())
        except ValueError as error:
            raise RuntimeError(f"{source}: {error}") from None

    def check(self, source: Source, without: list[str], places: Places) -> tuple[P, D | None]:
        program = self.load(source, without)
        if not places.has_shared_maps:
            program = self.without_maps(program)
        try:
            return program, self.compare(program, places)
        except RuntimeError as error:
            raise RuntimeError(f"{source}: {error}") from None


class MemberEnded(Exception):
    """A daemon has died, which ends the run."""


def parse_options(suite: Suite[P, D]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog=f"tests/{suite.name}/run", description=DESCRIPTION)
    add = parser.add_argument
    add("files", nargs="*", metavar="FILE",
        help="replay these; with --seed, also generate programs")
    add("--programs", type=int, default=5000, metavar="N", help="number of programs (5000)")
    add("--seed", type=int, metavar="N", help="seed of the first program (random)")
    add("--without", nargs="*", default=[], choices=suite.features,
        help="features not to generate")
    add("--layouts", nargs="+", default=list(LAYOUTS), choices=LAYOUTS, help="mounts to compare")
    add("--rights", default=ROOT, choices=suite.rights, help="of the daemons (%(default)s)")
    add("--shrink", type=int, metavar="N", help="differences to shrink (3; for files 0)")
    add("--jobs", type=int, default=suite.jobs, metavar="N",
        help="programs that run at once (%(default)s)")
    add("--timeout", type=float, default=20, metavar="SECONDS", help="limit of one step (20)")
    add("--concordfs", default=os.environ.get("CONCORDFS") or "./concordfs", metavar="PATH",
        help="the program to test ($CONCORDFS or ./concordfs)")
    add("--mount-options", default="", metavar="LIST", help="for example debug")
    add("--output", metavar="FOLDER",
        help=f"for differing programs, logs and the progress (fs-{suite.name}[-RIGHTS].out)")
    add("--print", action="store_true", help="print the program of --seed, and run nothing")
    options = parser.parse_args()
    if options.jobs < 1 or options.programs < 1 or options.timeout <= 0:
        parser.error("--jobs, --programs and --timeout must be positive")
    if options.print and options.seed is None:
        parser.error("--print needs --seed")
    if options.shrink is None:
        options.shrink = 0 if options.files else 3
    if options.output is None:
        suffix = "" if options.rights == ROOT else "-" + options.rights
        options.output = f"fs-{suite.name}{suffix}.out"
    return options


class Run(Generic[P, D]):
    def __init__(self, suite: Suite[P, D], options: argparse.Namespace) -> None:
        self.suite = suite
        self.options = options
        self.shrinks_left: int = options.shrink
        self.progress: Progress | None = None
        self.differs: dict[Source, bool] = {}

    def record(self, source: Source, differs: bool) -> None:
        self.differs[source] = differs
        if self.progress:
            self.progress.record(int(source), differs)

    def report(self, source: Source, program: P, difference: D, is_shrunk: bool) -> None:
        suffix = ".shrunk.txt" if is_shrunk else ".txt"
        path = Path(self.options.output, Path(str(source)).stem + suffix)
        text = self.suite.format(program, difference)
        if not (isinstance(source, str) and path.exists() and path.samefile(source)):
            path.write_text(text)
        print(f"\n# {path}\n{text}" if is_shrunk
              else f"{source}: {difference.summary()}"[:SUMMARY_WIDTH])

    def run_round(self, sources: list[Source], mounts: Mounts, places: Places,
                  pool: ProcessPoolExecutor) -> None:
        """Take programs from `sources` until the round is over or a member has failed.

        A round is the life of one set of members. The pool checks programs and shrinks those that
        differ; `running` maps each job to its source, and to whether it is a shrink.
        """
        suite = self.suite
        running: dict[Future[tuple[P, D | None]], tuple[Source, bool]] = {}
        left = suite.round_size
        while running or (sources and left):
            while sources and left and len(running) < self.options.jobs:
                source = sources.pop(0)
                future = pool.submit(suite.check, source, self.options.without, places)
                running[future] = (source, False)
                left -= 1
            future = wait(running, return_when=FIRST_COMPLETED).done.pop()
            source, is_shrunk = running.pop(future)
            program, difference = future.result()
            problem = ""
            if difference:
                self.report(source, program, difference, is_shrunk)
            # Test the members after a call has failed, and after the last job of the round.
            if (difference and difference.is_failure()) or not (running or (sources and left)):
                problem = mounts.find_problem(places.timeout)
            if ended := mounts.daemons.find_ended():
                self.record(source, True)
                suspects = [source, *(other for other, _ in running.values())]
                raise MemberEnded(f"{ended}\nthe run ends; these programs were running: {suspects}")
            if not is_shrunk:
                self.record(source, bool(difference or problem))
            if problem:
                others = [other for other, is_shrunk in running.values() if not is_shrunk]
                print(f"{problem}\nalso running, and to be repeated with new members: {others}")
                sources[:0] = others
                return
            if difference and not is_shrunk and self.shrinks_left > 0:
                self.shrinks_left -= 1
                running[pool.submit(suite.shrink, program, difference, places)] = (source, True)

    @contextlib.contextmanager
    def start(self) -> Iterator[tuple[Mounts, Places, ProcessPoolExecutor]]:
        """Start fresh members and a pool of processes for one round."""
        options = self.options
        mounts = Mounts(os.path.abspath(options.concordfs), options.mount_options, options.output,
                        options.rights)
        pool = ProcessPoolExecutor(options.jobs, multiprocessing.get_context("fork"),
                                   prepare_process)
        try:
            yield mounts, mounts.start(options.layouts, options.timeout), pool
        finally:
            for child in multiprocessing.active_children():
                child.kill()
            mounts.close()
            pool.shutdown(cancel_futures=True)

    def run(self, sources: list[Source]) -> None:
        while sources:
            with self.start() as (mounts, places, pool):
                if not places.has_shared_maps:
                    print("this kernel has no shared mappings, so the programs run without them")
                self.run_round(sources, mounts, places, pool)
            if sources:
                print(f"{len(sources)} programs left")

    def replay(self) -> None:
        """Run the given files, and seeds if --seed is given. No progress is saved."""
        # Reject a malformed file before any member is started.
        for path in self.options.files:
            self.suite.load(path, [])
        first = self.options.seed
        seeds = () if first is None else range(first, first + self.options.programs)
        self.run([*self.options.files, *seeds])

    def search(self) -> None:
        """Run a range of seeds, without those that an interrupted run has finished."""
        options = self.options
        binary = os.stat(options.concordfs)
        settings = (binary.st_ino, binary.st_mtime_ns, options.programs, options.without,
                    options.layouts, options.mount_options, options.rights)
        progress = Progress(os.path.join(options.output, "progress"), repr(settings), options.seed)
        self.progress = progress
        self.differs.update(progress.differs.items())
        seeds = range(progress.first_seed, progress.first_seed + options.programs)
        print(f"seeds {seeds[0]} to {seeds[-1]}, {len(progress.differs)} already done")
        self.run([seed for seed in seeds if seed not in progress.differs])
        progress.finish()


def main(suite: Suite[P, D]) -> int:
    options = parse_options(suite)
    if options.print:
        print(suite.format(suite.generate(options.seed, options.without), None), end="")
        return 0
    sys.stdout = open(sys.stdout.fileno(), "w", buffering=1, closefd=False)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run = Run(suite, options)
    try:
        os.makedirs(options.output, exist_ok=True)
        if options.files:
            run.replay()
        else:
            run.search()
    except MemberEnded as error:
        print(error)
    except (OSError, RuntimeError) as error:
        print(f"fs-{suite.name}: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print(f"fs-{suite.name}: interrupted; the same command continues", file=sys.stderr)
        return 130
    count = sum(run.differs.values())
    print(f"{len(run.differs)} programs, {count} differences")
    return 1 if count else 0
