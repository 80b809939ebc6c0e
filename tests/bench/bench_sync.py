"""usage: bench_sync.py PROGRAM WORK MEMBER_DATA CLIENT_ADDRESS

Compares "concordfs sync" with a local rsync. The sides take turns; times are medians. A change
lasts from the start of a put until its file is in place, and a first copy from the start of a new
client until it is ready. COPIES and CHANGES set the numbers of rounds, and IDLE the seconds
before memory is measured. A rendered change counts the client's CPU time, without the renderer's.

BASELINE=PROGRAM adds the clients of another build; the goal for a rendered change is for release
0.5. WORKLOADS selects "files", "render" or "rules".
"""

import base64
import ctypes
import http.client
import json
import os
import pwd
import select
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import mean, median

SMALL, LARGE, RENDERED, RULES = 1000, 10000, 2000, 1000
FILES_PER_FOLDER = 100
FILE_SIZE = 256
IN_MOVED_TO = 0x80
PAUSE_S = 0.3  # for what a client does after a change
IDLE_S = int(os.getenv("IDLE", "15"))
COPIES, CHANGES = int(os.getenv("COPIES", "3")), int(os.getenv("CHANGES", "21"))
LINE_SIZE = 32  # of the output for one key, like a server of a load balancer
RENDER = f'cd "$CONCORDFS_SOURCE" && cut -b -{LINE_SIZE} */* >"$CONCORDFS_CANDIDATE/all"'
TIMEOUT_S = 60

program, work, member = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
programs = [program, *filter(None, [os.getenv("BASELINE")])]  # a side is an index of this list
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

    def __init__(self, count: int, side: int, label: str = "", rules: str = "") -> None:
        self.count = count
        self.client = programs[side]
        self.name = f"{count}-{side}{label}"
        self.prefix = f"/{self.name}/"
        self.source = work / f"source-{self.name}"
        self.generation = 0  # counts the clients; each gets new folders
        for number in range(count):
            file = self.source / path_of(number)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(new_content())
        if rules:
            (self.source / ".concordfs-sync").write_text(rules)
        run(program, "publish", "--data", member, self.source, self.prefix)

    def place(self, role: str) -> Path:
        return work / f"{role}-{self.name}-{self.generation}"

    def start_client(self, *options: str) -> float:
        """Replaces the client by a new one. Returns the seconds of its first copy."""
        if self.generation:
            run(program, "stop", "--data", self.place("data"))
        self.generation += 1
        name, invitation = self.place("host").name, self.place("invitation")
        invitation.touch(0o600)
        invitation.write_bytes(
            run(program, "host", "invite", name, "--data", member, "--prefix", self.prefix))
        os.sync()
        took = timed(self.client, "sync", "--join", invitation, "--name", name, *options,
                     "--data", self.place("data"), self.place("synced"))
        self.verify()
        os.sync()
        return took

    def verify(self) -> None:
        run("diff", "-r", "-x", ".concordfs-sync", self.source, self.place("synced"))

    def rsync(self, *options: str) -> float:
        return timed("rsync", "-a", *options, f"{self.source}/", self.place("rsynced"))

    def target_of(self, path: str) -> Path:
        return self.place("synced") / path

    def change(self, number: int) -> float:
        """Changes one file. Returns the seconds until the client has renamed it into place."""
        path, content = path_of(number % self.count), new_content()
        target = self.target_of(path)
        events = libc.inotify_init()
        watch = libc.inotify_add_watch(events, bytes(target.parent), IN_MOVED_TO)
        assert watch >= 0, os.strerror(ctypes.get_errno())
        start = time.monotonic()
        put(self.prefix + path, content)
        while content[:LINE_SIZE] not in target.read_bytes():
            if not select.select([events], [], [], TIMEOUT_S)[0]:
                sys.exit(f"{target} has not changed")
            os.read(events, 4096)
        took = time.monotonic() - start
        os.close(events)
        time.sleep(PAUSE_S)
        (self.source / path).write_bytes(content)
        return took

    def pid(self) -> int:
        return int((self.place("data") / "lock").read_text())

    def resident_mib(self) -> float:
        pages = int(Path(f"/proc/{self.pid()}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20


class RenderedTree(Tree):
    """Its client renders one file, with a line for each key."""

    def target_of(self, path: str) -> Path:
        return self.place("synced") / "all"

    def verify(self) -> None:
        files = sorted(self.source.glob("*/*"), key=str)
        lines = self.target_of("").read_bytes().splitlines()
        assert lines == [file.read_bytes()[:LINE_SIZE] for file in files]

    def cpu_of_change(self, number: int) -> float:
        clock = ctypes.c_int()
        assert libc.clock_getcpuclockid(self.pid(), ctypes.byref(clock)) == 0
        start = time.clock_gettime(clock.value)
        self.change(number)
        return time.clock_gettime(clock.value) - start


def report(name: str, figures: str, value: float, limit: float) -> None:
    verdict = "met" if value <= limit else "MISSED"
    print(f"{name:38} {figures:>24} {value:6.2f}  goal {limit:g}: {verdict}", flush=True)


def compare(name: str, ours: Sequence[float], theirs: Sequence[float], limit: float) -> None:
    left, right = 1000 * median(ours), 1000 * median(theirs)
    report(name, f"{left:.1f} / {right:.1f} ms =", left / right, limit)
    left, right = 1000 * mean(ours), 1000 * mean(theirs)
    print(f"    means: {left:.1f} / {right:.1f} ms = {left / right:.2f}", flush=True)


def report_baseline(name: str, sides: Sequence[Sequence[float]]) -> None:
    ours, *others = (1000 * median(times) for times in sides)
    for theirs in others:
        print(f"    {name} / baseline: {ours:.1f} / {theirs:.1f} ms = {ours / theirs:.2f}")


def report_memory(name: str, trees: list[Tree]) -> None:
    report(name, "MiB resident:", trees[0].resident_mib(), 20)
    for tree in trees[1:]:
        print(f"    baseline: {tree.resident_mib():.2f} MiB")


def turns(rounds: int) -> Iterator[tuple[int, int]]:
    """Yields a side and the number of a file. Each round begins with another side."""
    for number in range(rounds):
        for side in range(len(programs)):
            yield (side + number) % len(programs), number * FILES_PER_FOLDER


def new_times() -> list[list[float]]:
    return [[] for _ in programs]


def measure_files() -> None:
    small, large = ([Tree(count, side) for side in range(len(programs))] for count in (SMALL, LARGE))
    copies, rsync = new_times(), new_times()
    for side, _ in turns(COPIES):
        copies[side].append(large[side].start_client())
        rsync[side].append(large[side].rsync("--fsync"))
    compare("first copy / rsync -a --fsync", copies[0], rsync[0], 1.5)
    report_baseline("first copy", copies)
    for tree in small:
        tree.start_client()
    time.sleep(IDLE_S)
    report_memory("an idle client after its first copy", large)
    few, many, rsync = new_times(), new_times(), new_times()
    for side, number in turns(CHANGES):
        few[side].append(small[side].change(number))
        many[side].append(large[side].change(number))
        rsync[side].append(large[side].rsync())
    compare(f"a change of {LARGE} files / of {SMALL}", many[0], few[0], 2)
    report_baseline(f"of {SMALL}", few)
    compare(f"a change of {LARGE} files / rsync -a", many[0], rsync[0], 0.2)
    report_baseline(f"of {LARGE}", many)
    time.sleep(IDLE_S)
    for tree in small + large:
        tree.verify()
    for trees in small, large:
        report_memory(f"after the changes, {trees[0].count} files", trees)


def measure_render() -> None:
    trees = [RenderedTree(RENDERED, side) for side in range(len(programs))]
    for tree in trees:
        tree.start_client("--render", RENDER)
    cpu = new_times()
    for side, number in turns(CHANGES):
        cpu[side].append(trees[side].cpu_of_change(number))
    for tree in trees:
        tree.verify()
    print(f"a rendered change among {RENDERED} keys: {1000 * median(cpu[0]):.1f} ms of CPU")
    for theirs in cpu[1:]:
        compare("its CPU time / baseline", cpu[0], theirs, 0.1)


def make_rules() -> str:
    """Names, paths and wildcards in equal parts. Every file gets an owner, and none that changes is
    a seed."""
    owner = f"owner={pwd.getpwuid(os.geteuid()).pw_name}"
    forms = ("file-{0}1.conf seed", "folder-{1}/file-{0}*.conf override", "*-{0}2.conf " + owner,
             "*/*-{0}[3-5].* override")
    lines = [forms[i % len(forms)].format(i, i // 10) for i in range(RULES - 1)]
    return "\n".join([f"* {owner}", *lines])


def measure_rules() -> None:
    trees = [Tree(LARGE, 0, "-rules", make_rules()), Tree(LARGE, 0, "-plain")]
    ruled, plain = (tree.start_client() for tree in trees)
    print(f"the first copy with {RULES} rules / without: {ruled:.1f} / {plain:.1f} s")
    times: list[list[float]] = [[], []]
    for number in range(CHANGES):
        for side in number % 2, 1 - number % 2:
            times[side].append(trees[side].change(number * FILES_PER_FOLDER))
    for tree in trees:
        tree.verify()
    compare(f"a change with {RULES} rules / without", times[0], times[1], 2)
    restarted = []
    for tree in trees:
        run(program, "stop", "--data", tree.place("data"))
        run(program, "sync", "--data", tree.place("data"), tree.place("synced"))
        time.sleep(PAUSE_S)
        restarted.append(1000 * tree.change(0))
    print(f"    the first one after a restart: {restarted[0]:.1f} / {restarted[1]:.1f} ms")


for workload in os.getenv("WORKLOADS", "files render rules").split():
    {"files": measure_files, "render": measure_render, "rules": measure_rules}[workload]()
