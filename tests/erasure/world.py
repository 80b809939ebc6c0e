"""What the changes and the oracles of one seed share."""
from dataclasses import dataclass
from random import Random

from .cluster import Cluster
from .content import Content
from .model import Model
from .tally import Tally


@dataclass
class World:
    random: Random
    tally: Tally
    cluster: Cluster
    content: Content
    model: Model

    def record(self, member: str, is_midway: bool = False) -> int:
        revision = self.cluster.revision(member)
        self.model.record(revision, is_midway)
        return revision
