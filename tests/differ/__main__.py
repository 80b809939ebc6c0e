"""The command fs-differ."""

import sys

from .command import Suite, main
from .compare import compare, format_report
from .generate import FEATURES, generate
from .model import Improper, is_proper, plan
from .program import SYNTAX, Step, parse
from .shrink import shrink


def parse_proper(text: str) -> list[Step]:
    steps = parse(text)
    try:
        plan(steps)
    except Improper as error:
        raise ValueError(error) from None
    return steps


def without_maps(steps: list[Step]) -> list[Step]:
    """Remove the steps with a map, and those that are proper only with them."""
    rest = [step for step in steps if "MAP" not in SYNTAX[step.op]]
    if is_proper(rest):
        return rest
    kept: list[Step] = []
    for step in rest:
        if is_proper([*kept, step]):
            kept.append(step)
    return kept


if __name__ == "__main__":
    sys.exit(main(Suite(name="differ", features=list(FEATURES), jobs=6, round_size=500,
                        generate=generate, parse=parse_proper, format=format_report,
                        compare=compare, shrink=shrink, without_maps=without_maps)))
