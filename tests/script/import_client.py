"""An independent client for the tests of import. It uses the JSON gateway of either server.

fill ADDRESS COUNT               writes COUNT keys, some odd ones, and leases
dump ADDRESS                     prints all keys and leases, one in each line
churn ADDRESS FILE COMMAND..     writes and compacts while COMMAND, an import, runs; then saves
                                 in FILE the dump that the source had at the imported revision
relay ADDRESS TARGET BYTES MODE  forwards connections; once BYTES have come from TARGET, "cut"
                                 closes that connection and "stall" forwards no more
"""
import base64
import http.client
import json
import re
import select
import socket
import subprocess
import sys
from typing import Any

Message = dict[str, Any]
LEASES = 50
RESOURCE_EXHAUSTED = 8
action, address, *arguments = sys.argv[1:]
connection = http.client.HTTPConnection(address, timeout=120)


def call(path: str, **request: Any) -> Message:
    connection.request("POST", "/v3/" + path, json.dumps(request))
    response = connection.getresponse()
    message: Message = json.load(response)
    if message.get("code") == RESOURCE_EXHAUSTED and int(request.get("limit", 0)) > 1:
        # The gateway of etcd 3.4 passes on at most 4 MiB.
        return call(path, **{**request, "limit": str(int(request["limit"]) // 10)})
    assert response.status == 200, message
    return message


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def name(number: int) -> bytes:
    return b"/registry/%s/space-%d/item-%d" % (b"pods" if number % 3 else b"secrets", number % 7,
                                               number)


def put(key: bytes, value: bytes, lease: int = 0) -> Message:
    return {"request_put": {"key": encode(key), "value": encode(value), "lease": str(lease)}}


def delete(key: bytes) -> Message:
    return {"request_delete_range": {"key": encode(key)}}


def commit(operations: list[Message]) -> None:
    for first in range(0, len(operations), 128):
        call("kv/txn", success=operations[first:first + 128])


def fill(count: int) -> None:
    for lease in range(1, LEASES + 2):  # the last one gets no keys
        call("lease/grant", ID=str(lease), TTL=str(3600 + lease))
    # About a quarter of the keys get one of the leases 1 to LEASES; 0 means none.
    commit([put(name(n), b"%d," % n * (400 if n % 50 == 0 else 3), n % 199 * (n % 199 <= LEASES))
            for n in range(count)])
    commit([put(name(n), b"second") for n in range(1, count, 23)])
    commit([delete(name(n)) for n in range(2, count, 1000)])
    commit([put(key, b"") for key in (b"\0", b"\0\0", b"\xff", b"\xff\xff", b"/", b"//", b"/a/..",
                                      b"/registry", b".concordfs", b"d/" * 300, b"x" * 5000)])
    for number in range(4):
        commit([put(b"/large/%d" % number, b"%d" % number * 1500000)])


def read_keys() -> dict[str, Message]:
    keys: dict[str, Message] = {}
    start = b"\0"
    while True:
        page = call("kv/range", key=encode(start), range_end="AA==", limit="20000")
        keys.update((item["key"], item) for item in page.get("kvs", []))
        if not page.get("more"):
            return keys
        start = base64.b64decode(page["kvs"][-1]["key"]) + b"\0"


def dump(keys: dict[str, Message]) -> str:
    lines = [json.dumps(item, sort_keys=True) for item in keys.values()]
    for lease in call("lease/leases").get("leases", []):
        state = call("lease/timetolive", ID=lease["ID"], keys=True)
        lines.append(f"lease {lease['ID']} {state['grantedTTL']} {sorted(state.get('keys', []))}")
    return "\n".join(sorted(lines)) + "\n"


def churn(path: str, command: list[str]) -> None:
    """The source compacts its history, so it cannot be read at the imported revision later. Each
    change is therefore recorded with its result, and those up to that revision are replayed."""
    keys = read_keys()
    unleased = [base64.b64decode(key) for key, item in keys.items() if "lease" not in item][20::7]
    changes: list[tuple[int, bytes, list[Message]]] = []
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        while process.poll() is None and len(changes) < 100000:
            key = unleased[len(changes) * 37 % len(unleased)]
            change = put(key, b"new" * 500) if len(changes) % 3 else delete(key)
            done = call("kv/txn", success=[change, {"request_range": {"key": encode(key)}}])
            revision = int(done["header"]["revision"])
            if not changes or revision > changes[-1][0] and len(changes) % 2:
                call("kv/compaction", revision=str(revision))
            changes.append((revision, key, done["responses"][1]["response_range"].get("kvs", [])))
        output = process.communicate()[0]
    print(output)
    imported = int(re.findall(r"bytes\) at revision (\d+)", output)[0])
    for revision, key, items in changes:
        if revision <= imported:
            keys.pop(encode(key), None)
            keys.update((item["key"], item) for item in items)
    with open(path, "w", encoding="ascii") as file:
        file.write(dump(keys))


def split(text: str) -> tuple[str, int]:
    host, port = text.split(":")
    return host, int(port)


def relay(target: str, left: int, mode: str) -> None:
    listener = socket.create_server(split(address))
    listener.settimeout(120)
    print("listening", flush=True)
    while True:
        with listener.accept()[0] as client, socket.create_connection(split(target)) as server:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (end := select.select([client, server], [], [], 120)[0][0]).recv(65536):
                if end is server and 0 <= left < len(data):
                    print(mode, flush=True)
                    while mode == "stall" and client.recv(65536):
                        pass
                    left = -1
                    break
                left -= len(data) if end is server else 0
                (client if end is server else server).sendall(data)


if action == "fill":
    fill(int(arguments[0]) * 501 // 500)  # it deletes one in a thousand
elif action == "dump":
    sys.stdout.write(dump(read_keys()))
elif action == "churn":
    churn(arguments[0], arguments[1:])
else:
    relay(arguments[0], int(arguments[1]), arguments[2])
