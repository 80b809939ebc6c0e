"""Selects cells, plays several at once, and counts the wrong ones. check.sh starts it."""
import argparse
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .conditions import CONDITIONS
from .rows import ROWS, applies
from .situations import SITUATIONS

ISOLATE = Path(__file__).resolve().parent.parent / "isolate"
MATRIX = [f"{row}:{name}" for name, condition in CONDITIONS.items() for row in ROWS if applies(row, condition)]
CELLS = [*MATRIX, *SITUATIONS]

# A cell needs the CPU only at its start. Spaced starts do not delay each other, or other tests.
START_GAP_S = 0.6
START_LOCK, PRINT_LOCK = threading.Lock(), threading.Lock()


def select(words: list[str]) -> list[str]:
    """Returns the named cells, and those in which the named rows and conditions cross."""
    if "all" in words:
        return CELLS
    rows, conditions = ROWS.keys() & words, CONDITIONS.keys() & words
    crossings = [f"{row}:{name}" for name in conditions or CONDITIONS for row in rows or ROWS] if rows or conditions else []
    return list(dict.fromkeys([word for word in words if word in CELLS] + [cell for cell in MATRIX if cell in crossings]))


def play(options: argparse.Namespace, cell: str) -> subprocess.CompletedProcess[str]:
    folder = options.work / cell.replace(":", "-")
    command = ISOLATE, sys.executable, "-B", "-m", "networks.cell", options.concordfs, options.router, folder, cell
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def passes(options: argparse.Namespace, cell: str) -> bool:
    if options.passed and (options.passed / cell).exists():
        return True
    with START_LOCK:
        time.sleep(START_GAP_S)
    began = time.monotonic()
    result = play(options, cell)
    with PRINT_LOCK:
        if result.returncode:
            print(f"wrong: {cell}:", result.stdout.rstrip().replace("\n", "\n    "))
        else:
            print(f"{cell}: passed in {time.monotonic() - began:.1f} s")
    if options.passed and not result.returncode:
        (options.passed / cell).touch()
    return not result.returncode


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="check.sh", description=__doc__)
    parser.add_argument("--concordfs", required=True)
    parser.add_argument("--router", required=True)
    parser.add_argument("--work", type=Path, required=True)
    parser.add_argument("--jobs", type=int, default=12, help="how many cells run at once")
    parser.add_argument("--passed", type=Path, help="a folder with a file for each cell that need not be played again")
    parser.add_argument("words", nargs="+", metavar="WORD", help="all, a row, a condition, ROW:CONDITION or a situation")
    options = parser.parse_args()
    if set(options.words) - {"all", *ROWS, *CONDITIONS, *CELLS} or not select(options.words):
        parser.error(f"there is no such cell\nrows: {' '.join(ROWS)}\nconditions: {' '.join(CONDITIONS)}\n"
                     f"situations: {' '.join(SITUATIONS)}")
    return options


def main() -> int:
    options = parse_options()
    cells = select(options.words)
    with ThreadPoolExecutor(options.jobs) as pool:
        wrong_count = list(pool.map(lambda cell: passes(options, cell), cells)).count(False)
    print(f"networks: {len(cells)} cells, {wrong_count} wrong")
    return 1 if wrong_count else 0


sys.exit(main())
