"""Kills or upgrades the daemon of a mount while programs use it.

usage: outlive.py PROGRAM DATA MOUNT SOURCE BIND kill|upgrade COUNT LOAD..

The daemon of MOUNT has the data folder DATA. SOURCE shows the same empty folder on a host that is
left alone. BIND is a free mount point. A LOAD is "readers", "writers" or "locks"; the last one says
that locks reach SOURCE. Needs root.
"""

from __future__ import annotations

import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

import outlive_readers
import outlive_writers
from harness.waiting import FOREVER, Wait
from outlive_load import Loads

UPGRADE_ATTEMPTS = 3


def status_of(mount: Path, name: str) -> int:
    lines = (mount / ".fs/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(name + ": "))


def kill(data: Path, previous: int) -> int:
    """Returns the process that it has killed."""
    for _ in Wait(FOREVER, 0.001).tries():
        if (text := (data / "lock").read_text().strip()) not in ("", str(previous)):
            break
    os.kill(int(text), signal.SIGKILL)
    return int(text)


def upgrade(program: Path, data: Path) -> None:
    """The command waits 10 s for saves. On a busy machine they can take longer."""
    for _ in range(UPGRADE_ATTEMPTS):
        result = subprocess.run([program, "upgrade", data], capture_output=True, text=True)
        print(result.stderr, end="")
        if "has unsaved data" not in result.stderr:
            break
    result.check_returncode()


def main() -> int:
    program, data, mount, source, bind = (Path(word) for word in sys.argv[1:6])
    action, count, names = sys.argv[6], int(sys.argv[7]), sys.argv[8:]
    seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
    chance = random.Random(seed)
    root = next(path for path in [mount, *mount.parents] if path.is_mount())
    before = status_of(root, action.replace("kill", "restart") + "s")
    loads = Loads(mount, source, may_fail=action == "kill")
    try:
        if "readers" in names:
            outlive_readers.start(loads, root, bind, "locks" in names)
        if "writers" in names:
            outlive_writers.start(loads, root)
        loads.wait_for_progress()
        killed = starting = 0
        for number in range(count):
            time.sleep(chance.random() * 0.1)
            if action == "upgrade":
                upgrade(program, data)
                continue
            killed = kill(data, killed)
            if number % 10 == 1:  # again, while it takes over
                time.sleep(chance.random() * 0.03)
                killed = kill(data, killed)
                starting += 1
            status_of(root, "restarts")
        loads.wait_for_progress()
        counted = status_of(root, action.replace("kill", "restart") + "s") - before
        # A daemon that is killed while it takes over may not have counted its restart.
        assert count <= counted <= count + starting, f"status counts {counted}"
    finally:
        failures = loads.finish()
        print(
            f"figure: {count} {action}s under {', '.join(names)}, seed {seed}: {failures} failures; "
            f"longest pause {loads.longest_pause.value * 1000:.0f} ms"
        )
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
