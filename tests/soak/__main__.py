"""Runs a cluster and its hosts through two years, and checks that nothing fails or grows."""
import argparse
import json
import shutil
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Iterator

from .api_load import ApiLoad
from .cluster import Cluster
from .fleet_load import FleetLoad
from .judge import MIB, judge, shows_trends
from .mount_load import MountLoad
from .samples import Sample, Sampler
from .world import World

ROUNDS_PER_MINUTE = 4
DAYS = 731
STEPS = 80  # how often the clock jumps forward; each jump costs an election
STEP_MAX_DAYS = 28  # the spare host is off during a step, and would be removed after 30 days
RENEWAL_DAYS = 56


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/soak/run", description=__doc__)
    parser.add_argument("--concordfs", type=Path, default="concordfs", help="the program")
    parser.add_argument("--clock", type=Path, default="tests/soak/libshifted_clock.so",
                        help="the library that shifts the clocks")
    parser.add_argument("--samples", type=Path, default="soak.samples", help="the file for them")
    parser.add_argument("--minutes", type=float, default=60, help="the length of the run")
    parser.add_argument("--seed", type=int, default=Random().randrange(10**9))
    parser.add_argument("--hurry", action="store_true", help="do the same work without pauses")
    parser.add_argument("--keep-keys", action="store_true",
                        help="renew certificates with their old keys, as release 0.5 requires")
    options = parser.parse_args()
    options.rounds = round(options.minutes * ROUNDS_PER_MINUTE)
    if options.rounds < 1:
        parser.error(f"--minutes must be at least {1 / ROUNDS_PER_MINUTE}")
    return options


def play(world: World, options: argparse.Namespace) -> Iterator[Sample]:
    """Yields a sample after each round."""
    cluster = Cluster(world)
    mounts = MountLoad(cluster, Random(f"mounts {options.seed}"))
    api = ApiLoad(cluster, Random(f"api {options.seed}"))
    fleet = FleetLoad(world, cluster, Random(f"fleet {options.seed}"))
    sampler = Sampler(cluster, fleet)
    loads = mounts.play, api.play, fleet.change_directly, fleet.roll_out
    steps = range(0, options.rounds, max(1, options.rounds // STEPS))
    for number in range(options.rounds):
        if number in steps:
            # A renewal restarts a member, after which rollouts wait for two minutes. It comes
            # before the step of the clock, so that the step skips this wait.
            if world.day // RENEWAL_DAYS > fleet.renewals:
                fleet.renew()
                cluster.renew(options.keep_keys)
                fleet.await_hosts()
            world.pass_days(min(DAYS / len(steps), STEP_MAX_DAYS))
            cluster.await_health()
            fleet.await_hosts()
        with ThreadPoolExecutor(len(loads)) as pool:
            for running in [pool.submit(load, number) for load in loads]:
                running.result()
        yield sampler.take()
    world.concordfs("verify", fleet.admin.data)
    for daemon in *fleet.permanent, *cluster.members:
        daemon.stop()


def record(world: World, options: argparse.Namespace) -> list[Sample]:
    samples: list[Sample] = []
    began = time.monotonic()
    with options.samples.open("w") as file:
        for sample in play(world, options):
            samples.append(sample)
            print(json.dumps(sample), file=file, flush=True)
            elapsed = time.monotonic() - began
            memory = ", ".join(f"{series.split()[0]} {amount / MIB:.1f}"
                               for series, amount in sample.items() if series.endswith(" memory"))
            print(f"{elapsed:4.0f} s, round {len(samples)} of {options.rounds}, "
                  f"day {world.day:.0f}; MiB of memory: {memory}", flush=True)
            if not options.hurry:
                time.sleep(max(0, len(samples) * 60 / ROUNDS_PER_MINUTE - elapsed))
    return samples


def main() -> int:
    options = parse_options()
    folder = Path(tempfile.mkdtemp(prefix="concordfs-soak-"))
    print(f"seed {options.seed}; samples in {options.samples}; a failure leaves {folder}",
          flush=True)
    # Copies, so that a build during the run changes nothing.
    world = World(shutil.copy(options.concordfs, folder / "concordfs"),
                  shutil.copy(options.clock, folder / "clock.so"), folder)
    verdicts = judge(record(world, options))
    for verdict in verdicts:
        print(f"{'flat ' if verdict.is_flat else 'GROWS'} {verdict.series}: {verdict.reason}")
    growing = sum(not verdict.is_flat for verdict in verdicts)
    print(f"no operation failed in {world.day:.0f} days; {growing} of {len(verdicts)} series grow")
    if not shows_trends(options.rounds):
        print("only the limits were checked: the run is too short for trends")
    if growing:
        return 1
    shutil.rmtree(folder)
    return 0


sys.exit(main())
