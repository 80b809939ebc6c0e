"""One seed: rounds of changes and faults, each of which ends with an erasure."""
import subprocess
import traceback
from dataclasses import dataclass
from pathlib import Path
from random import Random

from . import judge
from .by_name import ByName
from .by_text import ByText
from .changes import Change
from .cluster import Cluster
from .content import Content
from .model import Model
from .tally import Stop, Tally
from .world import World


@dataclass
class Settings:
    seed: int
    round_count: int
    is_lone: bool
    compacts: bool
    is_small: bool
    containing_share: float

    def describe(self) -> str:
        return ("lone" if self.is_lone else "three members") + (", compact" if self.compacts else "")


class Play:
    def __init__(self, program: str, work: Path, settings: Settings, tally: Tally) -> None:
        self.settings, self.tally, self.random = settings, tally, Random(settings.seed)
        self.cluster = Cluster(program, work, settings.is_lone, self.random, tally)
        self.world = World(self.random, tally, self.cluster, Content(self.random, settings.is_small), Model())

    def play(self) -> None:
        try:
            self.cluster.start()
            for number in range(1, self.settings.round_count + 1):
                self.play_round()
                if number % 4 == 0 or number == self.settings.round_count:
                    judge.check_backup(self.world)
            judge.check_logs(self.world)
        except Stop:
            pass
        except (OSError, subprocess.CalledProcessError):
            self.tally.cell("file operation works", False, traceback.format_exc()[-600:])
        finally:
            self.cluster.end()

    def play_round(self) -> None:
        undoable = None
        for _ in range(self.random.randrange(15, 35)):
            if self.random.random() < 0.05:
                self.toggle_fault()
            undoable = Change(self.world, self.random.choice(self.cluster.reachable()), undoable).make()
        if self.settings.compacts and self.random.random() < 0.4:
            self.compact()
        erasure = ByText(self.world) if self.random.random() < self.settings.containing_share else ByName(self.world)
        erasure.play()
        self.cluster.end_fault()

    def toggle_fault(self) -> None:
        if self.cluster.fault:
            self.cluster.end_fault()
        else:
            self.cluster.start_fault(within_s=0.3)

    def compact(self) -> None:
        model = self.world.model
        revision = self.random.choice(model.states[-80:-5]).revision
        if revision > model.floor:
            self.tally.say("compact", revision)
            self.tally.seen["compactions"] += 1
            self.cluster.must("compact", "--data", self.cluster.data(self.cluster.reachable()[0]), revision)
            model.compact(revision)
