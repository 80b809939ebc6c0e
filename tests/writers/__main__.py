"""The command fs-writers."""

import os
import sys

from differ.command import Suite, main
from differ.rights import RIGHTS

from .compare import compare, format_report
from .generate import FEATURES, generate
from .program import without_maps
from .rules import parse_proper
from .shrink import shrink

if __name__ == "__main__":
    # Writers would inherit them. Without ptrace, a daemon takes each for a descriptor of the file.
    os.closerange(3, os.sysconf("SC_OPEN_MAX"))
    sys.exit(main(Suite(name="writers", features=FEATURES, jobs=8, round_size=2500,
                        generate=generate, parse=parse_proper, format=format_report,
                        compare=compare, shrink=shrink, without_maps=without_maps, rights=RIGHTS)))
