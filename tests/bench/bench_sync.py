"""usage: bench_sync.py PROGRAM WORK MEMBER_DATA CLIENT_ADDRESS

Compares "concordfs sync" with a local rsync. The sides take turns; times are medians. A change
lasts from the start of a put until its file is in place, and a first copy from the start of a new
client until it is ready. COPIES and CHANGES set the numbers of rounds.
"""

import base64
import ctypes
import http.client
import json
import os
import select
import subprocess
import sys
import time
from pathlib import Path
from statistics import mean, median

SMALL, LARGE = 1000, 10000
FILES_PER_FOLDER = 100
FILE_SIZE = 256
IN_MOVED_TO = 0x80
PAUSE_S = 0.3  # for what a client does after a change
IDLE_S = 15
TIMEOUT_S = 60

program, work, member = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
gateway = http.client.HTTPConnection(sys.argv[4], timeout=TIMEOUT_S)
libc = ctypes.CDLL(None, use_errno=True)


def run(*command: object) -> bytes:
    return subprocess.check_output([str(word) for word in command])


def timed(*command: object) -> float:
    start = time.monotonic()
    run(*command)
    return time.monotonic() - start


def path_of(number: int) -> str:
    return f"folder-{number // FILES_PER_FOLDER}/file-{number}.conf"


def new_content() -> bytes:
    return os.urandom(FILE_SIZE // 2).hex().encode()


def put(key: str, value: bytes) -> None:
    fields = {"key": key.encode(), "value": value}
    body = json.dumps({name: base64.b64encode(data).decode() for name, data in fields.items()})
    gateway.request("POST", "/v3/kv/put", body.encode())
    response = gateway.getresponse()
    text = response.read()
    assert response.status == 200, text


class Tree:
    """A published folder, with its newest client and its newest copy by rsync."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.prefix = f"/{count}/"
        self.source = work / f"source-{count}"
        self.generation = 0
        for number in range(count):
            file = self.source / path_of(number)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(new_content())
        run(program, "publish", "--data", member, self.source, self.prefix)

    def place(self, role: str) -> Path:
        return work / f"{role}-{self.count}-{self.generation}"

    def start_client(self) -> float:
        if self.generation:
            run(program, "stop", "--data", self.place("data"))
        self.generation += 1
        name, invitation = self.place("host").name, self.place("invitation")
        invitation.touch(0o600)
        invitation.write_bytes(
            run(program, "host", "invite", name, "--data", member, "--prefix", self.prefix))
        os.sync()
        took = timed(program, "sync", "--join", invitation, "--name", name,
                     "--data", self.place("data"), self.place("synced"))
        self.verify()
        os.sync()
        return took

    def verify(self) -> None:
        run("diff", "-r", self.source, self.place("synced"))

    def rsync(self, *options: str) -> float:
        return timed("rsync", "-a", *options, f"{self.source}/", self.place("rsynced"))

    def change(self, number: int) -> float:
        path, content = path_of(number % self.count), new_content()
        target = self.place("synced") / path
        events = libc.inotify_init()
        watch = libc.inotify_add_watch(events, bytes(target.parent), IN_MOVED_TO)
        assert watch >= 0, os.strerror(ctypes.get_errno())
        start = time.monotonic()
        put(self.prefix + path, content)
        while target.read_bytes() != content:
            if not select.select([events], [], [], TIMEOUT_S)[0]:
                sys.exit(f"{target} has not changed")
            os.read(events, 4096)
        took = time.monotonic() - start
        os.close(events)
        time.sleep(PAUSE_S)
        (self.source / path).write_bytes(content)
        return took

    def resident_mib(self) -> float:
        pid = int((self.place("data") / "lock").read_text())
        pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20


def report(name: str, figures: str, value: float, limit: float) -> None:
    verdict = "met" if value <= limit else "MISSED"
    print(f"{name:38} {figures:>24} {value:6.2f}  goal {limit:g}: {verdict}", flush=True)


def compare(name: str, pairs: list[tuple[float, float]], limit: float) -> None:
    ours, theirs = (1000 * median(side) for side in zip(*pairs))
    report(name, f"{ours:.1f} / {theirs:.1f} ms =", ours / theirs, limit)
    ours, theirs = (1000 * mean(side) for side in zip(*pairs))
    print(f"    means: {ours:.1f} / {theirs:.1f} ms = {ours / theirs:.2f}", flush=True)


def main() -> None:
    small, large = Tree(SMALL), Tree(LARGE)
    copies, changes = int(os.getenv("COPIES", "3")), int(os.getenv("CHANGES", "21"))
    compare("first copy / rsync -a --fsync",
            [(large.start_client(), large.rsync("--fsync")) for _ in range(copies)], 1.5)
    small.start_client()
    time.sleep(IDLE_S)
    report("an idle client after its first copy", "MiB resident:", large.resident_mib(), 20)
    rounds = [(small.change(number), large.change(number), large.rsync())
              for number in range(0, changes * FILES_PER_FOLDER, FILES_PER_FOLDER)]
    compare(f"a change of {LARGE} files / of {SMALL}", [(many, few) for few, many, _ in rounds], 2)
    compare(f"a change of {LARGE} files / rsync -a", [times[1:] for times in rounds], 0.2)
    time.sleep(IDLE_S)
    for tree in small, large:
        tree.verify()
        report(f"after the changes, {tree.count} files", "MiB resident:", tree.resident_mib(), 20)


main()
