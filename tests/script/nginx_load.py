"""usage: nginx_load.py WORK HOST..

Sends requests to the hosts of nginx.sh, and reads site.conf in their mounts, until WORK/stop
exists. Prints "HOST response STATUS BODY" and "HOST file CONTENT" whenever the result is not the
previous one. A failure is a result too.
"""

import os
import socket
import sys
import time
from pathlib import Path

FIRST_ADDRESS = 5  # after three members and the publisher
ROUNDS_MAX = 10000
PAUSE_S = 0.05 if os.environ.get("FULL") else 0.2


def request(address: str) -> str:
    try:
        with socket.create_connection((address, 80), timeout=60) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            head, _, body = connection.makefile().read().partition("\n\n")
    except OSError as error:
        return f"failed: {error}"
    return " ".join(head.split()[1:2] + body.split())


def read(path: Path) -> str:
    try:
        return path.read_text().strip()
    except OSError as error:
        return f"failed: {error.strerror}"


def main(work: Path, hosts: list[str]) -> None:
    roots = [Path("/proc", read(work / "hosts" / host / "pid"), "root") for host in hosts]
    previous: dict[str, str] = {}
    for _ in range(ROUNDS_MAX):
        if (work / "stop").exists():
            return
        for index, host in enumerate(hosts):
            results = {
                f"{host} response": request(f"10.0.0.{FIRST_ADDRESS + index}"),
                f"{host} file": read(roots[index] / "etc/nginx/conf.d/site.conf"),
            }
            for subject, result in results.items():
                if previous.get(subject) != result:
                    print(subject, result, flush=True)
            previous.update(results)
        time.sleep(PAUSE_S)
    sys.exit("the test has not ended the load")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
