"""Lets a rename arrive while a call on another host waits for a read barrier.

usage: python3 -m folders.races PROGRAM FOLDER

Host a is the only voter, and renames. Host b is a learner, and calls. A relay holds back what b
sends, so each barrier waits until the test lets it pass. After N such steps, a renames, and the
waiting barrier ends with that rename applied. N grows until no call waits any more.

A cell is right if its results and its tree are those of the local disk for one of the two orders.
So a slow machine changes only which barrier meets the rename, not the verdict.
"""

import contextlib
import itertools
import os
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from differ.mounts import START_SECONDS, Members
from differ.rights import ROOT
from harness.daemons import pick_ports

from .player import Player
from .program import TOP, parse, parse_step

STEP_SECONDS = 0.03
STEPS_MAX = 12

# Host b has d0 open, and knows the folders that can take its name. Its kernel remembers "gone".
SETUP = parse("""
    a mkdir top/up
    a mkdir top/up/dir
    a mkdir top/up/twin
    a write top/up/dir/x subject
    a write top/up/twin/x the-other-file
    a symlink top/up/dir/l subject
    a symlink top/up/twin/l other
    a mkdir top/up/dir/f
    a mkdir top/up/twin/f
    a write top/up/dir/f/inner subject
    b open d0 top/up/dir
    b open d1 top/up/twin
    a mkdir top/up/dir/gone
    b stat d0/gone
    a rmdir top/up/dir/gone
""")
CALLS = ("b stat d0/x", "b cat d0/x", "b readlink d0/l", "b list d0/f", "b append d0/x line",
         "b chmod d0/x 600")
RENAMES = ("a rename top/up/dir top/up/new", "a rename top/up top/new",
           "a exchange top/up/dir top/up/twin")
# Both hosts make the same rename, and only one may succeed.
CLAIMS = [(f"b rename d0/f d0/{name}", f"a rename top/up/dir/f top/up/dir/{name}")
          for name in ("new", "gone")]


class Relay:
    """Forwards the connections to a and b. While it holds, what b sends passes only in steps."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.held: list[tuple[socket.socket, bytes]] | None = None

    def forward(self, port: int, to_port: int, is_to_b: bool) -> None:
        listener = socket.create_server(("127.0.0.1", port))

        def accept() -> None:
            while True:
                near = listener.accept()[0]
                try:
                    far = socket.create_connection(("127.0.0.1", to_port))
                except ConnectionRefusedError:
                    near.close()
                    continue
                for ends in (near, far, not is_to_b), (far, near, is_to_b):
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()

    def copy(self, source: socket.socket, target: socket.socket, is_from_b: bool) -> None:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if not (is_from_b and self.hold(target, data)):
                    target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def hold(self, target: socket.socket, data: bytes) -> bool:
        with self.lock:
            if self.held is not None:
                self.held.append((target, data))
            return self.held is not None

    def release(self, holds_again: bool) -> None:
        with self.lock:
            for target, data in self.held or ():
                with contextlib.suppress(OSError):
                    target.sendall(data)
            self.held = [] if holds_again else None


class Trial:
    def __init__(self, cell: tuple[str, str], tops: list[str]) -> None:
        self.call, self.rename = map(parse_step, cell)
        self.player = Player(tops)
        for step in SETUP:
            if (result := self.player.play(step)).startswith("error"):
                raise RuntimeError(f"{step}: {result}")

    def finish(self, called: str, renamed: str) -> str:
        self.player.finish()
        return f"{called}, {renamed}, {self.player.tree('a', TOP)}"


def on_disk(cell: tuple[str, str], folder: str) -> list[str]:
    results = []
    for order in 1, -1:
        trial = Trial(cell, [f"{folder}.{order}"] * 2)
        steps = [trial.call, trial.rename][::order]
        results.append(trial.finish(*[trial.player.play(step) for step in steps][::order]))
    return results


def start(members: Members, program: str, relay: Relay) -> list[str]:
    ports = pick_ports(4)
    join = ["--learner", "--join", f"127.0.0.1:{ports[0]}"]
    for name, outer, inner in zip("ab", ports[:2], ports[2:]):
        relay.forward(outer, inner, name == "b")
        if name == "b":
            subprocess.run([program, "member", "add", "--data", members.path("a.data"), name,
                            f"127.0.0.1:{outer}"], stdout=subprocess.DEVNULL, check=True)
        members.start_member(name, [program, "mount", "-f", "-o", "timeo=60s", "--name", name,
                                    "--listen", f"127.0.0.1:{inner}",
                                    "--advertise", f"127.0.0.1:{outer}", *join * (name == "b")])
        members.await_service()
    return [members.path(name) for name in "ab"]


def race(trials: list[Trial], relay: Relay, steps: int) -> tuple[list[str], int]:
    """Return the result of each trial, and how many calls were waiting at their rename."""
    with ThreadPoolExecutor(len(trials)) as pool:
        relay.release(holds_again=True)
        calls = [pool.submit(trial.player.play, trial.call) for trial in trials]
        for _ in range(steps):
            time.sleep(STEP_SECONDS)
            relay.release(holds_again=True)
        time.sleep(STEP_SECONDS)
        waiting = sum(not call.done() for call in calls)
        renamed = [trial.player.play(trial.rename) for trial in trials]
        relay.release(holds_again=False)
        called = [call.result(START_SECONDS) for call in calls]
    return list(map(Trial.finish, trials, called, renamed)), waiting


def main(program: str, folder: str) -> int:
    cells = [*itertools.product(CALLS, RENAMES), *CLAIMS]
    allowed = [on_disk(cell, f"{folder}/disk{index}") for index, cell in enumerate(cells)]
    members, relay = Members(folder, folder, ROOT), Relay()
    met = wrong = 0
    try:
        mounts = start(members, os.path.abspath(program), relay)
        for steps in range(STEPS_MAX):
            trials = [Trial(cell, [f"{mount}/{steps}.{index}" for mount in mounts])
                      for index, cell in enumerate(cells)]
            results, waiting = race(trials, relay, steps)
            for cell, result, right in zip(cells, results, allowed):
                if result not in right:
                    wrong += 1
                    print(f"{cell} after {steps} steps:", result, "instead of", *right, sep="\n  ")
            met += waiting
            if not waiting:
                break
    finally:
        members.close()
    print(f"{len(cells)} cells, {met} calls met the rename, {wrong} wrong")
    return 0 if met >= len(cells) and not wrong else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
