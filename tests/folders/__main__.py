"""The command fs-folders."""

import sys

from differ.command import Suite, main

from .compare import compare, format_report, shrink
from .generate import FEATURES, generate
from .program import parse

if __name__ == "__main__":
    sys.exit(main(Suite(name="folders", features=FEATURES, jobs=6, round_size=500,
                        generate=generate, parse=parse, format=format_report, compare=compare,
                        shrink=shrink, without_maps=list)))
