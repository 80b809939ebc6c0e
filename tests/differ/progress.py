"""Records the finished seeds, so that an interrupted run continues."""

import os
import random


class Progress:
    """The file has the settings, the first seed, and a line "SEED same|differs" per program."""

    def __init__(self, path: str, settings: str, first_seed: int | None) -> None:
        self.path = path
        self.differs: dict[int, bool] = {}
        lines = []
        if os.path.exists(path):
            with open(path) as file:
                lines = file.read().split("\n")[:-1]
        if len(lines) >= 2 and lines[0] == settings and first_seed in (None, int(lines[1])):
            self.first_seed = int(lines[1])
            for seed, outcome in map(str.split, lines[2:]):
                self.differs[int(seed)] = outcome == "differs"
        else:
            self.first_seed = random.randrange(10**9) if first_seed is None else first_seed
            with open(path, "w") as file:
                file.write(f"{settings}\n{self.first_seed}\n")

    def record(self, seed: int, differs: bool) -> None:
        self.differs[seed] = differs
        with open(self.path, "a") as file:
            file.write(f"{seed} {'differs' if differs else 'same'}\n")

    def finish(self) -> None:
        os.unlink(self.path)
