"""The command fs-differ."""

import sys

from .command import Suite, main
from .compare import compare, format_report
from .generate import FEATURES, generate
from .model import Improper, plan
from .program import Step, parse
from .shrink import shrink


def parse_proper(text: str) -> list[Step]:
    steps = parse(text)
    try:
        plan(steps)
    except Improper as error:
        raise ValueError(error) from None
    return steps


if __name__ == "__main__":
    sys.exit(main(Suite(name="differ", features=list(FEATURES), jobs=6, round_size=500,
                        generate=generate, parse=parse_proper, format=format_report,
                        compare=compare, shrink=shrink)))
