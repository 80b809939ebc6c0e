"""Groups of rows, and the verdicts on them."""
from collections.abc import Callable
from dataclasses import dataclass

from .world import Row, World

FLOOR = 10  # a smaller cost counts as this much, so that noise makes no ratio
Body = Callable[[World, int], None]


@dataclass
class Group:
    body: Body
    size: int
    unit: str


GROUPS: dict[str, Group] = {}


def group(size: int, unit: str) -> Callable[[Body], Body]:
    """Declares a function whose rows are measured at size, and at ten times that."""
    def add(body: Body) -> Body:
        GROUPS[body.__name__] = Group(body, size, unit)
        return body
    return add


def measure(body: Body, size: int) -> dict[str, Row]:
    with World() as world:
        body(world, size)
        return world.rows


@dataclass
class Verdict:
    name: str
    base: float  # the cost at the usual size, or that of the peer
    row: Row     # at ten times that size

    @property
    def ratio(self) -> float:
        return self.row.cost / max(self.base, FLOOR)

    @property
    def word(self) -> str:
        if self.ratio <= self.row.limit.ratio:
            return "fine"
        return "known" if self.row.limit.reason else "WRONG"


def judge(body: Body, size: int) -> list[Verdict]:
    usual, large = measure(body, size), measure(body, 10 * size)
    verdicts = [Verdict(name, usual[name].cost if row.peer is None else row.peer, row)
                for name, row in large.items()]
    # On a busy machine, a short run can be lucky. So the dearest of up to three is the base.
    for _ in range(2):
        growing = [verdict for verdict in verdicts if verdict.row.peer is None]
        if any(verdict.word == "WRONG" for verdict in growing):
            usual = measure(body, size)
            for verdict in growing:
                verdict.base = max(verdict.base, usual[verdict.name].cost)
    return verdicts
