"""usage: nginx_poll.py WORK HOST..

Polls the hosts of nginx.sh in rounds, until WORK/stop exists. Each round appends "UP BODY.." to
WORK/rounds: the number of hosts that are up, and the response of each, or "-".

A round is not one instant: on a busy machine, it can meet one host just before the end of its
restart, and the next just after the beginning of its own. So a host counts as down only if it has
failed in the previous round too. All such hosts were down between the two rounds.
"""

import sys
import time
from pathlib import Path

from nginx_load import FIRST_ADDRESS, request

ROUNDS_MAX = 20000
PAUSE_S = 0.05


def poll(index: int) -> str | None:
    status, _, body = request(f"10.0.0.{FIRST_ADDRESS + index}").partition(" ")
    return body if status == "200" else None


def main(work: Path, count: int) -> None:
    previous: set[int] = set()
    for _ in range(ROUNDS_MAX):
        if (work / "stop").exists():
            return
        bodies = [poll(index) for index in range(count)]
        failed = {index for index, body in enumerate(bodies) if body is None}
        with open(work / "rounds", "a") as rounds:
            print(count - len(failed & previous), *(body or "-" for body in bodies), file=rounds)
        previous = failed
        time.sleep(PAUSE_S)
    sys.exit("the test has not ended the polling")


if __name__ == "__main__":
    main(Path(sys.argv[1]), len(sys.argv[2:]))
