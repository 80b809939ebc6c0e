"""Plays seeds of changes, faults and erasures. check.sh gives it a network of its own."""
import argparse
import os
import shutil
import sys
import time
from collections import Counter
from pathlib import Path

from .play import Play, Settings
from .tally import Tally


def play_seed(program: str, work: Path, settings: Settings) -> Tally:
    work.mkdir()
    began = time.monotonic()
    with open(work / "trace", "w", buffering=1) as trace:
        tally = Tally(settings.seed, trace)
        Play(program, work, settings, tally).play()
    if not tally.wrong:
        shutil.rmtree(work)
    print(f"seed {settings.seed} ({settings.describe()}): {tally.seen['erasures']} erasures, "
          f"{tally.cells.total()} cells, {tally.wrong.total()} wrong, {time.monotonic() - began:.0f} s")
    return tally


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--concordfs", required=True)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--rounds", type=int, help="erasures in a seed; default: 16 with one member, 6 with three")
    parser.add_argument("--containing", type=float, default=0.5, metavar="SHARE",
                        help="the share of erasures that use --containing; default: 0.5")
    parser.add_argument("--small", action="store_true", help="write at most 1.2 MB at once")
    parser.add_argument("--passed", type=Path, help="a folder with a file for each seed that need not be played again")
    parser.add_argument("seeds", type=int, nargs="+")
    options = parser.parse_args()

    os.umask(0o022)
    failed = []
    coverage: Counter[str] = Counter()
    for seed in options.seeds:
        if options.passed and (options.passed / str(seed)).exists():
            continue
        is_lone = seed % 2 == 0
        settings = Settings(seed, round_count=options.rounds or (16 if is_lone else 6), is_lone=is_lone,
                            compacts=seed % 3 == 0, is_small=options.small, containing_share=options.containing)
        tally = play_seed(options.concordfs, options.work / str(seed), settings)
        coverage += tally.seen + Counter({f"cells: {kind}": count for kind, count in tally.cells.items()})
        if tally.wrong:
            failed.append(seed)
        elif options.passed:
            (options.passed / str(seed)).touch()
    print(*(f"{count:7} {case}" for case, count in sorted(coverage.items())), sep="\n")
    print(f"{len(options.seeds) - len(failed)} of {len(options.seeds)} seeds passed",
          *(["failed:", *failed] if failed else []))
    return 1 if failed else 0


sys.exit(main())
