"""Counts the cells of a seed, and writes its trace. A cell is one comparison with the model."""
import time
from collections import Counter
from typing import TextIO

PRINTED_MAX = 6  # wrong cells of one kind


class Stop(Exception):
    """The model and the cluster differ so much that the seed cannot go on."""


class Tally:
    def __init__(self, seed: int, trace: TextIO) -> None:
        self.seed, self.trace, self.began = seed, trace, time.monotonic()
        self.cells: Counter[str] = Counter()
        self.wrong: Counter[str] = Counter()
        self.seen: Counter[str] = Counter()  # the situations that the seed has reached

    def say(self, *words: object) -> None:
        print(f"{time.monotonic() - self.began:6.1f}", *words, file=self.trace)

    def cell(self, kind: str, is_right: bool, *details: object) -> bool:
        self.cells[kind] += 1
        if not is_right:
            self.wrong[kind] += 1
            text = " ".join(map(str, details))
            self.say("WRONG", kind, text)
            if self.wrong[kind] <= PRINTED_MAX:
                print(f"wrong: seed {self.seed}: {kind}: {text[:600]}")
        return is_right

    def require(self, kind: str, is_right: bool, *details: object) -> None:
        if not self.cell(kind, is_right, *details):
            raise Stop
