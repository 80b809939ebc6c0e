"""Plays seeds on a member and three sync clients. check.sh gives it a network of its own."""
import argparse
import os
import shutil
import sys
import time
from pathlib import Path

from .judge import COVERAGE
from .play import Play
from .tree import Wrong


def passes(program: str, work: Path, seed: int, step_count: int) -> bool:
    work.mkdir()
    play, began = Play(program, work, seed), time.monotonic()
    try:
        play.play(step_count)
    except Wrong as error:
        print(*play.story, sep="\n")
        for log in sorted(work.glob("*.log")):
            print(*(f"{log.stem}: {line}" for line in log.read_text().splitlines()[-8:]), sep="\n")
        print(*(f"wrong: seed {seed}: {line}" for line in str(error).splitlines()), sep="\n")
        return False
    finally:
        play.end()
    shutil.rmtree(work)
    print(f"seed {seed}: passed in {time.monotonic() - began:.1f} s")
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--concordfs", required=True)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--steps", type=int, default=30)
    parser.add_argument("--passed", type=Path, help="a folder with a file for each seed that need not be played again")
    parser.add_argument("seeds", type=int, nargs="+")
    options = parser.parse_args()

    os.umask(0o022)
    failed = []
    for seed in options.seeds:
        if options.passed and (options.passed / str(seed)).exists():
            continue
        if not passes(options.concordfs, options.work / str(seed), seed, options.steps):
            failed.append(seed)
        elif options.passed:
            (options.passed / str(seed)).touch()
    print(*(f"{count:7} {case}" for case, count in sorted(COVERAGE.items())), sep="\n")
    print(f"{len(options.seeds) - len(failed)} of {len(options.seeds)} seeds passed", *(["failed:", *failed] if failed else []))
    return 1 if failed else 0


sys.exit(main())
