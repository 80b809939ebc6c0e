#!/usr/bin/env python3
"""Flips bits in the files of members, and checks what they make of it.

usage: damage-trials.py PROGRAM FOLDER PORT PORT PORT FIRST LAST [RESULTS]

Each trial begins with a copy of the same data, and its number is the seed of all its choices. Five
of six trials damage one or two members of three, the others a sole member. RESULTS gets a line for
each trial that has passed; those that it has already are left out.

The data has erased versions, and half of the trials of three members erase more beside the damage.
"""
import base64
import collections
import http.client
import json
import pathlib
import random
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from harness import daemons
from harness.waiting import Wait

Files = dict[bytes, bytes]
Names = Sequence[str]

WAIT_S = 60
THREE = ("a", "b", "c")
SOLE = "s"
SECRET, KEPT = "/past/secret", "/past/kept"

program, work = sys.argv[1], pathlib.Path(sys.argv[2])
addresses = {name: f"127.0.0.1:{port}" for name, port in zip(THREE, sys.argv[3:6])}


class Fault(Exception):
    pass


def require(condition: object, text: str) -> None:
    if not condition:
        raise Fault(text)


until = Wait(WAIT_S, 0.02, Fault).until


# ---- members ----


def run(name: str, *words: str, text: str = "", status: int | None = None) -> tuple[int, str]:
    result = daemons.run([program, *words, "--data", work / name], 2 * WAIT_S, Fault, status, text)
    return result.returncode, (result.stdout + result.stderr).strip()


def must(name: str, *words: str, text: str = "") -> str:
    return run(name, *words, text=text, status=0)[1]


def start(names: Names, options: Callable[[str], Names] = lambda name: ()) -> dict[str, str]:
    """Returns the output of each start that has failed."""
    with ThreadPoolExecutor() as pool:
        results = pool.map(lambda name: run(name, "serve", *options(name)), names)
    return {name: output for name, (status, output) in zip(names, results) if status}


def stop(names: Names) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda name: run(name, "stop"), names))


class Gateway(http.client.HTTPConnection):
    def __init__(self, name: str) -> None:
        super().__init__("localhost")
        self.path = str(work / name / "sock")

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(WAIT_S)
        self.sock.connect(self.path)

    def call(self, path: str, **fields: bytes) -> Any:
        """Returns None for an error."""
        encoded = {field: base64.b64encode(value).decode() for field, value in fields.items()}
        self.request("POST", "/v3/" + path, json.dumps(encoded))
        response = self.getresponse()
        body = response.read()
        return json.loads(body) if response.status == 200 else None


# ---- data ----


def make_files() -> Files:
    """Values for tables, for value files, and one in chunks."""
    draw = random.Random(0)
    sizes = [draw.randrange(1, 1000) for _ in range(120)]
    sizes += [draw.randrange(1100, 20000) for _ in range(24)]
    draw.shuffle(sizes)
    files = {f"/d{i % 5}/f{i}".encode(): draw.randbytes(size) for i, size in enumerate(sizes)}
    return {**files, b"/tree/chunked": draw.randbytes(1100000)}


class Version(NamedTuple):
    key: str
    revision: int
    value: str


# The old versions of each set of members, by the first one's name. All those of SECRET are erased.
history: dict[str, list[Version]] = {}


def save_versions(name: str, key: str, label: str) -> list[Version]:
    """Saves a value for a table and one for a value file, and supersedes them."""
    gateway, versions = Gateway(name), []
    for count in (1, 500, 0):
        value = f"<{key} {label}>" * count
        response = gateway.call("kv/put", key=key.encode(), value=value.encode())
        require(response, f"a put of {key} has failed")
        versions.append(Version(key, int(response["header"]["revision"]), value))
    gateway.close()
    return versions[:-1]


def save_and_erase(name: str, label: str) -> list[Version]:
    versions = save_versions(name, SECRET, label) + save_versions(name, KEPT, label)
    must(name, "erase", "--yes", SECRET)
    return versions


def count_lost_versions(name: str, versions: Sequence[Version]) -> int:
    """Returns the number of versions that are not erased, and cannot be read."""
    count = 0
    for key, revision, value in versions:
        status, output = run(name, "get", "--print-value-only", "--rev", str(revision), key)
        require(status or key != SECRET, f"{name} returns an ERASED VERSION of revision {revision}")
        require(status or output == value, f"{name} returns WRONG CONTENT at revision {revision}")
        count += status != 0 and key != SECRET
    return count


def fill(names: Names, files: Files) -> None:
    """Each stop adds a table and a value file, and some files get an old version."""
    items = list(files.items())
    for is_first, part in ((True, items[::2]), (False, items[1::2])):
        require(not start(names, first_options), "a start without damage has failed")
        # This setting is refused until the cluster has reached the feature level that has it.
        until("the newest level", lambda: run(names[0], "put", ".concordfs/config/verify", "7d")[0] == 0)
        if is_first:  # a later scrub would merge the tables
            history[names[0]] = save_and_erase(names[0], "first")
        gateway = Gateway(names[0])
        for key, value in [(key, b"old" * 900) for key, _ in part[:5]] + part:
            if len(value) > 1000000:
                (work / "tree").mkdir(exist_ok=True)
                (work / "tree/chunked").write_bytes(value)
                must(names[0], "publish", str(work / "tree"), "/tree")
            else:
                require(gateway.call("kv/put", key=key, value=value), f"a put of {key!r} has failed")
        gateway.close()
        for name in names:
            must(name, "get", "/d0/f0")
        # A leader that hands over adds an entry. An intact member that lacks it repairs no table.
        stop([name for name in names if "(this member)" not in must(name, "status")])
        stop(names)
    for name in names:
        (work / name / "reserve").unlink(missing_ok=True)
        (work / name).rename(work / f"{name}.intact")


def first_options(name: str) -> Names:
    if name == SOLE:
        return ("--name", name)
    return ("--name", name, "--listen", addresses[name], "--cluster", daemons.founders(addresses))


def count_unreadable(name: str, files: Files) -> int:
    gateway, count = Gateway(name), 0
    for key, value in files.items():
        response = gateway.call("kv/range", key=key)
        if response is None:
            count += 1
        else:
            found = [base64.b64decode(item["value"]) for item in response.get("kvs", [])]
            require(found == [value], f"{name} returns WRONG CONTENT for {key!r}")
    gateway.close()
    return count


def hash_of(name: str) -> object:
    gateway = Gateway(name)
    response = gateway.call("maintenance/hashkv")
    gateway.close()
    return response and (response["header"]["revision"], response["hash"])


# ---- damage ----


def flip(draw: random.Random, name: str, may_hit_log: bool) -> list[str]:
    """Flips one to three bits. Returns the kinds of the files."""
    folder = work / name
    kinds = {"table": "store*/*.ldb", "values": "store*/*.val", "manifest": "store*/MANIFEST-*",
             "current": "store*/CURRENT", "log": "wal/*.seg"}
    weights = {"table": 8, "values": 8, "manifest": 2, "current": 1, "log": 2 * may_hit_log}
    chosen = draw.choices(list(kinds), [weights[kind] for kind in kinds], k=draw.randint(1, 3))
    for kind in chosen:
        path = draw.choice(sorted(folder.glob(kinds[kind])))
        with open(path, "r+b") as file:
            # A segment of the log is filled with zeros after its last record.
            size = len(file.read().rstrip(b"\0")) if kind == "log" else path.stat().st_size
            place = draw.randrange(max(size, 1))
            file.seek(place)
            byte = file.read(1)[0]
            file.seek(place)
            file.write(bytes([byte ^ 1 << draw.randrange(8)]))
    return chosen


def damage_and_start(draw: random.Random, names: Names, victims: Names) -> tuple[dict[str, str], str]:
    """A third of the trials damage members that run. Returns the failed starts, and a description."""
    for name in names:
        shutil.rmtree(work / name, ignore_errors=True)
        subprocess.run(["cp", "-a", "--sparse=always", work / f"{name}.intact", work / name], check=True)
    is_running = draw.randrange(3) == 0
    if is_running:
        require(not start(names), "a start without damage has failed")
    # Only one log is damaged, and only that of a stopped member.
    kinds = [flip(draw, name, not is_running and name == victims[0]) for name in victims]
    description = ("running " if is_running else "stopped ") + " ".join("+".join(k) for k in kinds)
    return {} if is_running else start(names), description


# ---- trials ----


def check_whole(names: Names, files: Files, versions: Sequence[Version]) -> None:
    """After a restart, no cache can hide damage."""
    stop(names)
    require(not start(names), "a start after the repair has failed")
    for name in names:
        require(count_unreadable(name, files) == 0, f"{name} cannot read all files after verify")
        require(count_lost_versions(name, versions) == 0, f"{name} cannot read all old versions")
        must(name, "health")
        must(name, "snapshot", "save", str(work / "backup"))
    again = must(names[0], "verify", "--quiet").splitlines()
    require(sorted(again) == [f"{name}: intact" for name in names], f"a second verify says {again}")
    hashes = {hash_of(name) for name in names}
    require(len(hashes) == 1 and None not in hashes, f"the hashes differ: {hashes}")


def try_three(draw: random.Random, files: Files) -> tuple[str, str]:
    victims = draw.sample(THREE, draw.randint(1, 2))
    refused, description = damage_and_start(draw, THREE, victims)
    intact = min(set(THREE) - set(victims))
    for name, output in refused.items():
        require("concordfs rejoin" in output and "open the log" in output, f"{name} does not start: {output}")
        until("a quorum", lambda: run(intact, "get", "/d0/f0")[0] == 0)
        must(name, "rejoin", text=must(intact, "member", "invite", "--replace", name))
        must(name, "serve")
    if draw.randrange(2):  # else only verify looks for the damage
        for name in victims:
            require(count_unreadable(name, files) == 0, f"{name} does not serve all files")
    verifier, versions = draw.choice(THREE), history[THREE[0]]
    for name in victims:
        count_lost_versions(name, versions)
    if draw.randrange(2):
        versions = versions + save_and_erase(draw.choice(THREE), "later")
        description += ", erased"
    must(verifier, "verify", "--quiet")
    check_whole(THREE, files, versions)
    return "three: whole" + (" after rejoin" if refused else ""), description


def try_sole(draw: random.Random, files: Files) -> tuple[str, str]:
    refused, description = damage_and_start(draw, [SOLE], [SOLE])
    if refused:
        require(any(word in refused[SOLE].lower() for word in ("damaged", "corrupt")), refused[SOLE])
        return "sole: the start names the damage", description
    unreadable = count_unreadable(SOLE, files)
    count_lost_versions(SOLE, history[SOLE])
    status, output = run(SOLE, "verify", "--quiet")
    if status == 0:
        require(unreadable == 0, f"{unreadable} files cannot be read, and verify says: {output}")
        if "old values" in output:
            must(SOLE, "compact", "now")
            until("the damaged history is gone", lambda: "damaged" not in must(SOLE, "status"))
        check_whole([SOLE], files, [] if "old values" in output else history[SOLE])
        return "sole: whole" + (" after compact" if "old values" in output else ""), description
    # The member must still know of the damage after a restart, or refuse to start.
    for _ in range(2):
        status, output = run(SOLE, "health")
        require(status == 1 and "the store is damaged" in output, f"health says: {output}")
        stop([SOLE])
        refused = start([SOLE])
        if refused:
            require(any(word in refused[SOLE].lower() for word in ("damaged", "corrupt")), refused[SOLE])
            break
    return "sole: unhealthy, and names the damage", description


def main() -> None:
    first, last = int(sys.argv[6]), int(sys.argv[7])
    results = pathlib.Path(sys.argv[8] if len(sys.argv) > 8 else work / "results")
    results.touch()
    passed = dict(line.split("\t")[:2] for line in results.read_text().splitlines())
    files = make_files()
    for number in range(first, last + 1):
        names = [SOLE] if number % 6 == 0 else THREE
        if str(number) in passed:
            continue
        try:
            if not (work / f"{names[0]}.intact").exists():
                fill(names, files)
            outcome, description = (try_three if names is THREE else try_sole)(random.Random(number), files)
        except (Fault, OSError, http.client.HTTPException) as fault:
            for name in names:
                subprocess.run(["tail", "-v", "-n", "15", work / name / "log"], check=False)
            sys.exit(f"trial {number}: {fault!r}")
        finally:
            stop(names)
        passed[str(number)] = outcome
        with open(results, "a") as file:
            print(number, outcome, description, sep="\t", file=file)
        print(f"trial {number}: {description}: {outcome}", flush=True)
    counts = collections.Counter(passed[str(number)] for number in range(first, last + 1))
    for outcome, count in sorted(counts.items()):
        print(f"{count:5}  {outcome}")


main()
