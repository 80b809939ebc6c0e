"""usage: python3 -m networks.cell PROGRAM ROUTER FOLDER CELL

Plays one cell. If it is wrong, prints the cause and then the ends of the logs, and exits with 1. Run it with tests/isolate, whose
PID namespace ends the daemons.
"""
import ctypes
import os
import subprocess
import sys
import traceback
from pathlib import Path

from .conditions import CONDITIONS
from .hosts import Host, Wrong
from .rows import ROWS
from .situations import SITUATIONS
from .world import World

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
LIBRARY = Path(__file__).resolve().parent.parent / "lib.sh"
LOG_LINES = int(os.environ.get("LOG_LINES", "8"))


def enter(near: Host, folder: str) -> None:
    """Leaves the machine's network and mounts before anything changes them."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "cannot make namespaces")
    near.mount("--make-rprivate", "/")
    os.mkdir(folder)
    if not os.environ.get("KEEP"):  # a busy disk must not use up the program's timeouts
        near.mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)
    os.chdir(folder)
    os.mkdir("folder")
    os.environ["HOME"] = folder


def logs() -> list[Path]:
    """Returns the logs of the daemons and the last commands. It never enters a mount, which may hang."""
    commands = sorted(Path().glob("command-*.log"), key=os.path.getmtime)
    return [log for log in (Path("a/log"), Path("b/log"), *commands[-2:]) if log.exists()]


def check_no_report() -> None:
    script = '. "$0"; for log in [ab]/log command-*.log; do ! has_report "$log" || echo "$log"; done'
    if found := subprocess.check_output(["sh", "-c", script, LIBRARY], text=True).split():
        raise Wrong(f"{found[0]} reports a crash, a failed CHECK or a sanitizer's finding")


def play(program: str, router: str, cell: str) -> None:
    row, _, column = cell.partition(":")
    job, condition = (ROWS[row], CONDITIONS[column]) if column else SITUATIONS[cell]
    job(World(program, router, condition))
    check_no_report()


def main(program: str, router: str, folder: str, cell: str) -> int:
    enter(Host(program), folder)
    try:
        play(program, router, cell)
        return 0
    except Wrong as wrong:
        print(wrong)
    except Exception:
        print("the test itself has failed", traceback.format_exc(), sep="\n", end="")
    for log in logs():
        for line in log.read_text(errors="replace").splitlines()[-LOG_LINES:]:
            print(f"{log}: {line}")
    return 1


if __name__ == "__main__":
    status = main(*sys.argv[1:])
    sys.stdout.flush()
    os._exit(status)  # without waiting for delayed responses of the name server
