"""Compares generated programs, or those in FILEs, on the local disk and on mounts."""

import argparse
import contextlib
import multiprocessing
import os
import signal
import sys
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from pathlib import Path
from typing import Callable, Iterator

from .compare import Difference, Places, compare, format_report
from .controller import is_failure
from .generate import FEATURES, generate
from .model import Improper, plan
from .mounts import LAYOUTS, Mounts
from .processes import prepare_process
from .program import Step, parse
from .progress import Progress
from .shrink import shrink

# Members are replaced after this many programs, which bounds the history on the disk.
ROUND_SIZE = 500
SUMMARY_WIDTH = 200

Source = int | str  # a seed or a file
Outcome = tuple[list[Step], Difference | None]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/differ/run", description=__doc__)
    add = parser.add_argument
    add("files", nargs="*", metavar="FILE", help="replay these programs")
    add("--programs", type=int, default=5000, metavar="N", help="number of programs (5000)")
    add("--seed", type=int, metavar="N", help="seed of the first program (random)")
    add("--without", nargs="*", default=[], choices=FEATURES, help="features not to generate")
    add("--layouts", nargs="+", default=list(LAYOUTS), choices=LAYOUTS, help="mounts to compare")
    add("--shrink", type=int, metavar="N", help="differences to shrink (3; for files 0)")
    add("--jobs", type=int, default=6, metavar="N", help="programs that run at once (6)")
    add("--timeout", type=float, default=20, metavar="SECONDS", help="limit of one step (20)")
    add("--concordfs", default=os.environ.get("CONCORDFS") or "./concordfs", metavar="PATH",
        help="the program to test ($CONCORDFS or ./concordfs)")
    add("--mount-options", default="", metavar="LIST", help="for example debug")
    add("--output", default="fs-differ.out", metavar="FOLDER",
        help="for differing programs, logs and the progress (fs-differ.out)")
    add("--print", action="store_true", help="print the program of --seed, and run nothing")
    options = parser.parse_args()
    if options.jobs < 1 or options.programs < 1 or options.timeout <= 0:
        parser.error("--jobs, --programs and --timeout must be positive")
    if options.print and options.seed is None:
        parser.error("--print needs --seed")
    if options.shrink is None:
        options.shrink = 0 if options.files else 3
    return options


def load(source: Source, without: list[str]) -> list[Step]:
    if isinstance(source, int):
        return generate(source, without)
    try:
        steps = parse(Path(source).read_text())
        plan(steps)
    except (ValueError, Improper) as error:
        raise RuntimeError(f"{source}: {error}") from None
    return steps


def check(source: Source, without: list[str], places: Places) -> Outcome:
    steps = load(source, without)
    try:
        return steps, compare(steps, places)
    except RuntimeError as error:
        raise RuntimeError(f"{source}: {error}") from None


class Run:
    def __init__(self, options: argparse.Namespace, record: Callable[[Source, bool], None]) -> None:
        self.options = options
        self.record = record
        self.shrinks_left: int = options.shrink

    def report(self, source: Source, steps: list[Step], difference: Difference,
               is_shrunk: bool) -> None:
        suffix = ".shrunk.txt" if is_shrunk else ".txt"
        path = Path(self.options.output, Path(str(source)).stem + suffix)
        text = format_report(steps, difference)
        if not (isinstance(source, str) and path.exists() and path.samefile(source)):
            path.write_text(text)
        print(f"\n# {path}\n{text}" if is_shrunk
              else f"{source}: {difference.summary()}"[:SUMMARY_WIDTH])

    def run_round(self, sources: list[Source], mounts: Mounts, places: Places,
                  pool: ProcessPoolExecutor) -> None:
        """Take programs from `sources` until the round is over or a member has failed."""
        running: dict[Future[Outcome], tuple[Source, bool]] = {}
        left = ROUND_SIZE
        while running or (sources and left):
            while sources and left and len(running) < self.options.jobs:
                source = sources.pop(0)
                running[pool.submit(check, source, self.options.without, places)] = (source, False)
                left -= 1
            future = wait(running, return_when=FIRST_COMPLETED).done.pop()
            source, is_shrunk = running.pop(future)
            steps, difference = future.result()
            if not is_shrunk:
                self.record(source, difference is not None)
            if not difference:
                continue
            self.report(source, steps, difference, is_shrunk)
            if is_failure(difference.got) and (problem := mounts.find_problem(places.timeout)):
                others = [other for other, is_shrunk in running.values() if not is_shrunk]
                print(f"{problem}\nalso running, and to be repeated with new members: {others}")
                sources[:0] = others
                return
            if not is_shrunk and self.shrinks_left > 0:
                self.shrinks_left -= 1
                running[pool.submit(shrink, steps, difference, places)] = (source, True)

    @contextlib.contextmanager
    def start(self) -> Iterator[tuple[Mounts, Places, ProcessPoolExecutor]]:
        options = self.options
        mounts = Mounts(os.path.abspath(options.concordfs), options.mount_options, options.output)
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
            with self.start() as started:
                self.run_round(sources, *started)
            if sources:
                print(f"{len(sources)} programs left")


def replay(options: argparse.Namespace) -> list[bool]:
    outcomes: list[bool] = []
    for path in options.files:
        load(path, [])
    Run(options, lambda _, differs: outcomes.append(differs)).run(list(options.files))
    return outcomes


def search(options: argparse.Namespace) -> list[bool]:
    binary = os.stat(options.concordfs)
    settings = (binary.st_ino, binary.st_mtime_ns, options.programs, options.without,
                options.layouts, options.mount_options)
    progress = Progress(os.path.join(options.output, "progress"), repr(settings), options.seed)
    seeds = range(progress.first_seed, progress.first_seed + options.programs)
    print(f"seeds {seeds[0]} to {seeds[-1]}, {len(progress.differs)} already done")
    run = Run(options, lambda seed, differs: progress.record(int(seed), differs))
    run.run([seed for seed in seeds if seed not in progress.differs])
    progress.finish()
    return list(progress.differs.values())


def main() -> int:
    options = parse_options()
    if options.print:
        print(*generate(options.seed, options.without), sep="\n")
        return 0
    sys.stdout = open(sys.stdout.fileno(), "w", buffering=1, closefd=False)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        os.makedirs(options.output, exist_ok=True)
        outcomes = replay(options) if options.files else search(options)
    except (OSError, RuntimeError) as error:
        print(f"fs-differ: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("fs-differ: interrupted; the same command continues", file=sys.stderr)
        return 130
    print(f"{len(outcomes)} programs, {sum(outcomes)} differences")
    return 1 if any(outcomes) else 0


if __name__ == "__main__":
    sys.exit(main())
