"""The clients of tests/script/outage. Those with the address FAR are cut off for a while.

usage: outage.py WAIT_S PORT PORT PORT PORT

The first member lacks nothing, the second runs out of descriptors, the third out of watches, and
the fourth out of memory.
"""
import base64
import json
import socket
import subprocess
import sys
import time

from harness.waiting import Wait

NEAR, FAR = "127.0.0.1", "192.0.2.2"
OUTAGE_S = 27  # a client is absent after 20 s
WAIT_S, ROOMY, DESCRIPTORS, WATCHES, MEMORY = (int(argument) for argument in sys.argv[1:])


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Client:
    """One request to the JSON gateway. It sends no keepalives."""

    def __init__(self, source: str, port: int, path: str, body: str) -> None:
        self.socket = socket.create_connection((NEAR, port), WAIT_S, (source, 0))
        self.received = ""
        head = f"POST /v3/{path} HTTP/1.1\r\nHost: member\r\nContent-Length: {len(body)}\r\n\r\n"
        self.socket.sendall((head + body).encode())

    def expect(self, text: str, count: int = 1) -> None:
        while self.received.count(text) < count:
            data = self.socket.recv(65536)
            assert data, f"the connection has ended before {text}"
            self.received += data.decode()


def request_watches(source: str, port: int, key: str, count: int = 1) -> Client:
    return Client(source, port, "watch", json.dumps({"create_request": {"key": encode(key)}}) * count)


def watch(source: str, port: int, key: str, count: int = 1) -> Client:
    client = request_watches(source, port, key, count)
    client.expect('"created"', count)
    return client


def put(port: int, key: str, value: str = "changed") -> None:
    body = json.dumps({"key": encode(key), "value": encode(value)})
    Client(NEAR, port, "kv/put", body).expect('"revision"')


def is_refused_large_watches() -> bool:
    return "too many watches" in watch(NEAR, WATCHES, "k" * 16000, 2).received


def set_far_address(action: str) -> None:
    subprocess.run(["ip", "address", action, f"{FAR}/32", "dev", "lo"], check=True)


def main() -> None:
    set_far_address("add")
    during, afterwards = watch(FAR, ROOMY, "during"), watch(FAR, ROOMY, "afterwards")
    # These are the oldest and the most quiet, but they are present.
    quiet = {port: watch(NEAR, port, "quiet") for port in (DESCRIPTORS, WATCHES, MEMORY)}
    absent = [watch(FAR, WATCHES, "k" * 16000, 100) for _ in range(11)]
    assert is_refused_large_watches(), "the watches are not used up"
    absent += [watch(FAR, MEMORY, "routes") for _ in range(600)]
    idle = watch(FAR, MEMORY, "afterwards")  # closing it would gain nothing
    # A few of these wait in the backlog, and are accepted when they are absent already.
    absent += [request_watches(FAR, DESCRIPTORS, "key") for _ in range(150)]

    set_far_address("delete")
    time.sleep(OUTAGE_S - 2)
    put(ROOMY, "during")
    time.sleep(2)

    for _ in range(3):
        put(MEMORY, "routes", "r" * 200000)
    newcomers = [watch(NEAR, DESCRIPTORS, "quiet") for _ in range(20)]
    Wait(WAIT_S, 0.2).until("absent clients lose their watches", lambda: not is_refused_large_watches())
    for port in quiet:
        put(port, "quiet")
    for client in [*quiet.values(), *newcomers]:
        client.expect(encode("changed"))

    set_far_address("add")
    put(ROOMY, "afterwards")
    put(MEMORY, "afterwards")
    for client in during, afterwards, idle:
        client.expect(encode("changed"))


main()
