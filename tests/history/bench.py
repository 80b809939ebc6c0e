"""Measures how the cost of using history grows with the number of revisions."""

import argparse
import contextlib
import os
import pty
import random
import socket
import statistics
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable

from differ.mounts import Mounts

CONNECTIONS = 16
IN_FLIGHT = 16  # open requests on each connection, as many as the member accepts
KEYS = 1000
VERSIONS = 50  # of the file whose log is read
ROUNDS = 15
RUNS = 3  # of a command in one round
REMOVED = 20000  # files of one command
LOGGED_FILES = 2000
LOGGED_REVISIONS = 20000
LOG_ROUNDS = 3


def field(number: int, content: bytes) -> bytes:
    """Encode a protobuf field of less than 128 bytes."""
    return bytes([number << 3 | 2, len(content)]) + content


def put_request(key: bytes, value: bytes) -> bytes:
    """Encode a put for the member's local socket, with its length in front.

    The nested fields are SocketRequest.txn, TxnRequest.success and RequestOp.request_put
    (kv.proto).
    """
    message = field(2, field(2, field(2, field(1, key) + field(2, value))))
    return struct.pack("<I", len(message)) + message


def save(path: str, text: str) -> None:
    with open(path, "w") as file:
        file.write(text)


class Member:
    def __init__(self, program: str, stack: contextlib.ExitStack) -> None:
        self.program = program
        mounts = Mounts(program, "", stack.enter_context(tempfile.TemporaryDirectory()))
        stack.callback(mounts.close)
        mounts.start(["one"], 60)
        self.top = mounts.path("one")
        self.socket_path = mounts.path("one.data/sock")
        self.times = (0, 0)  # the first and last instant of the revisions of fill(), in ns
        self.undone = 0  # the number of the file that undo() takes next

    def put_many(self, keys: list[bytes]) -> None:
        """Make a revision with a note for each key."""
        with contextlib.ExitStack() as stack:
            streams = []
            for _ in range(CONNECTIONS):
                connection = stack.enter_context(socket.socket(socket.AF_UNIX))
                connection.connect(self.socket_path)
                streams.append(stack.enter_context(connection.makefile("rwb")))
            for first in range(0, len(keys), CONNECTIONS * IN_FLIGHT):
                batch = list(zip(keys[first:first + CONNECTIONS * IN_FLIGHT], streams * IN_FLIGHT))
                for key, stream in batch:
                    stream.write(put_request(key, random.randbytes(64)))
                for stream in streams:
                    stream.flush()
                for _, stream in batch:
                    stream.read(struct.unpack("<I", stream.read(4))[0])

    def fill(self, revisions: int) -> None:
        """quiet/ changes only at first, busy/ all the time, and app.conf now and then."""
        os.mkdir(self.top + "/quiet")
        for number in range(30):
            save(f"{self.top}/quiet/{number}", "quiet\n")
        os.mkdir(self.top + "/old")
        # Each undo needs a file of its own, and compare_commands runs twice.
        for number in range(2 * ROUNDS * RUNS):
            save(f"{self.top}/old/{number}", "port = 80\n")
            subprocess.run(["sed", "-i", "s/80/8080/", f"{self.top}/old/{number}"], check=True)
        begin = time.time_ns()
        for version in range(VERSIONS):
            self.put_many([b"/busy/%d" % random.randrange(KEYS)
                           for _ in range(revisions // VERSIONS)])
            save(self.top + "/app.conf", f"{version}\n")
        self.times = (begin, time.time_ns())

    def fill_by_shell(self) -> None:
        """Make a command of each revision. One in a thousand deletes a file."""
        script = f"""mkdir logged && cd logged && for ((i = 1; i <= {LOGGED_REVISIONS}; i++)); do
            if ((i % 1000)); then echo $i >$((i % {LOGGED_FILES})); else rm $((i / 1000)); fi
        done"""
        subprocess.run(["bash", "-ec", script], cwd=self.top, check=True)

    def whole_log(self, options: str, program: str = "") -> bytes:
        return subprocess.check_output([program or self.program, "log", *options.split(), "logged"],
                                       cwd=self.top)

    def resolve_time(self) -> None:
        seconds, nanoseconds = divmod(random.randint(*self.times), 10**9)
        os.stat(f"{self.top}/.snapshot/@{seconds}.{nanoseconds:09}")

    def log(self) -> None:
        subprocess.run([self.program, "log", "-n", "20", "app.conf"], cwd=self.top,
                       stdout=subprocess.DEVNULL, check=True)

    def log_on_terminal(self, path: str) -> None:
        """Show the first page of commands."""
        controller, terminal = pty.openpty()
        with subprocess.Popen([self.program, "log", "--no-pager", "-n", "20", path], cwd=self.top,
                              stdout=terminal) as process:
            os.close(terminal)
            with contextlib.suppress(OSError):  # EIO is the end
                while os.read(controller, 1 << 16):
                    pass
        os.close(controller)
        if process.returncode:
            raise subprocess.CalledProcessError(process.returncode, process.args)

    def undo(self, folder: str) -> None:
        """Undo the last change of a file that no earlier call has had."""
        subprocess.run([self.program, "undo", f"{folder}/{self.undone}"], cwd=self.top,
                       stdout=subprocess.DEVNULL, check=True)
        self.undone += 1

    def remove_many(self, folder: str, count: int) -> None:
        os.mkdir(f"{self.top}/{folder}")
        self.put_many([f"/{folder}/{number}".encode() for number in range(count)])
        subprocess.run(["rm", "-r", f"{self.top}/{folder}"], check=True)


def compare(name: str, work: Callable[[Member], object], count: int, members: list[Member],
            rounds: int = ROUNDS) -> None:
    """Print the median cost on two members, which take turns."""
    costs: list[list[float]] = [[], []]
    for _ in range(rounds):
        for member, own in zip(members, costs):
            begin = time.perf_counter()
            for _ in range(count):
                work(member)
            own.append((time.perf_counter() - begin) / count * 1e6)
    first, second = (statistics.median(own) for own in costs)
    ratio = statistics.median(b / a for a, b in zip(*costs))
    print(f"{name:28} {first:9.0f} us {second:9.0f} us {ratio:6.3f} times", flush=True)


def compare_commands(members: list[Member]) -> None:
    for path in ("app.conf", "quiet"):
        def show(member: Member, path: str = path) -> None:
            member.log_on_terminal(path)
        compare(f"log {path}, on a terminal", show, RUNS, members)
    compare("undo FILE", lambda member: member.undo("old"), RUNS, members)


def compare_whole_logs(baseline: Member, member: Member) -> None:
    baseline.fill_by_shell()
    member.fill_by_shell()
    print(f"{LOGGED_FILES} files and {LOGGED_REVISIONS} revisions")
    for options in ("--deleted", "--deleted --commands", "--author rm", "--revisions"):
        def read(reader: Member, options: str = options) -> None:
            reader.whole_log(options)
        if member.whole_log(options) != member.whole_log(options, baseline.program):
            raise SystemExit(f"log {options}: the two programs print different logs")
        compare(f"log {options}", read, 1, [baseline, member], LOG_ROUNDS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concordfs")
    parser.add_argument("--revisions", type=int, default=1000000)
    parser.add_argument("--baseline", help="another program, whose saves and logs are compared")
    options = parser.parse_args()
    program = os.path.abspath(options.concordfs)
    with contextlib.ExitStack() as stack:
        if options.baseline:
            print("the baseline, then this program")
            pair = [Member(os.path.abspath(options.baseline), stack), Member(program, stack)]
            compare("save", lambda member: save(member.top + "/f", "8080\n"), 1000, pair)
            compare_whole_logs(*pair)
        members = [Member(program, stack), Member(program, stack)]
        members[0].fill(10000)
        members[1].fill(options.revisions)
        print(f"10000 revisions, then {options.revisions}")
        compare("resolve a time", Member.resolve_time, 100, members)
        for folder in ("", "/busy", "/quiet"):
            def list_snapshots(member: Member, folder: str = folder) -> None:
                os.listdir(f"{member.top}{folder}/.snapshot")
            compare(f"ls {folder}/.snapshot", list_snapshots, 20, members)
        compare("log -n 20 FILE", Member.log, 5, members)
        compare_commands(members)
        # The numbers of the undone files continue after those of old/, so three times as many are
        # needed.
        members[0].remove_many("many", 3 * ROUNDS * RUNS)
        members[1].remove_many("many", REMOVED)
        print(f"behind an rm -r of {3 * ROUNDS * RUNS} files, then of {REMOVED}")
        compare_commands(members)
        compare("undo one of these files", lambda member: member.undo("many"), RUNS, members)
        for member in members:
            member.remove_many("more", REMOVED)
        print(f"a page with an rm -r of {REMOVED} files and their creation, on both")
        compare("log more, on a terminal", lambda member: member.log_on_terminal("more"), 1, members)


if __name__ == "__main__":
    main()
