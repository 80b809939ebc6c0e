"""The command fs-writers."""

import sys

from differ.command import Suite, main
from differ.rights import RIGHTS

from .compare import compare, format_report
from .generate import FEATURES, generate
from .rules import parse_proper
from .shrink import shrink

if __name__ == "__main__":
    sys.exit(main(Suite(name="writers", features=FEATURES, jobs=8, round_size=2500,
                        generate=generate, parse=parse_proper, format=format_report,
                        compare=compare, shrink=shrink, rights=RIGHTS)))
