"""Plays every kind of change, in the order of a seed, on the hosts that check.sh has started."""
import argparse
import random
import sys
import time
from pathlib import Path

from .changes import KINDS, Changes
from .content import Generator
from .events import Events
from .hosts import Stuck
from .programs import PROGRAMS
from .signs import MODELS
from .world import World
from .writers import Timing


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--concordfs", required=True)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--rounds", type=int, required=True, help="how often to play each change")
    parser.add_argument("--programs", action="store_true", help="use BIND, make, nginx and Apache")
    parser.add_argument("--only", nargs="+", choices=KINDS, help="play only these changes")
    timings = {timing.name.lower(): timing for timing in Timing}
    parser.add_argument("--events", nargs="+", choices=timings, help="play the writers of writers.py instead")
    options = parser.parse_args()

    print(f"seed {options.seed}")
    chance = random.Random(options.seed)
    # An empty file is no zone. The dates of HTTP count seconds, and the times of a disk kernel ticks.
    generator = Generator(chance, allows_empty=not options.programs)
    world = World(options.concordfs, options.work, tick_s=1.05 if options.programs else 0.025)
    changes = Changes(world, chance, generator)
    kinds = [] if options.events else options.only or list(KINDS)
    try:
        world.start(generator.following({}), () if options.events else PROGRAMS if options.programs else MODELS)
        if options.events:
            Events(world, [timings[name] for name in dict.fromkeys(options.events)]).play()
        for _ in range(options.rounds):
            for kind in chance.sample(kinds, len(kinds)):
                began = time.monotonic()
                changes.play(kind)
                print(f"--- {kind}: {time.monotonic() - began:.1f} s")
        world.stop()
    except Stuck as error:
        print(f"wrong: {error}")
        return 1
    world.judge.finish(is_complete=kinds == list(KINDS))
    return 1 if world.judge.failures else 0


sys.exit(main())
