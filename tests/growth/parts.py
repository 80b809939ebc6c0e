"""Files, loops and rows that several groups share."""
import os
from collections.abc import Callable

from .world import FLAT, LINEAR, Function, World, spit

NOBODY = "setpriv --reuid 65534 --regid 65534 --clear-groups"
PEERS = "--listen 127.0.0.1:2380"
CLIENTS = "--open-clients --listen-client 127.0.0.1:2379"
ENDPOINTS = "--endpoints 127.0.0.1:2379"
DEAD_KEYS = "the walk passes over keys that exist only at other revisions"


def text_of(number: int) -> str:
    return "".join(f"option_{line} = value {number * line}\n" for line in range(12))


def name_of(number: int) -> str:
    return f"d{number // 100:03}/f{number:05}.conf"


def make_tree(top: str, count: int, name: Callable[[int], str] = name_of) -> None:
    for number in range(count):
        path = f"{top}/{name(number)}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        spit(path, text_of(number))


def repeat(count: int, *functions: Callable[[int], object]) -> Function:
    return lambda: [function(number) for number in range(count) for function in functions]


def saves(count: int, path: str, mode: str = "w") -> Function:
    return repeat(count, lambda number: spit(path, f"line {number}\n", mode))


def loop(count: int, command: str) -> str:
    return f"for i in {{1..{count}}}; do {command}; done"


def make_small(w: World) -> None:
    w.sh("mkdir m/small; for i in 1 2 3; do echo $i >m/small/old; done; echo a >m/small/a")


def small_rows(w: World, where: str) -> None:
    """Work on the folder of make_small, which must not notice what else the store has."""
    w.row(f"100 saves {where}", FLAT, saves(100, "m/small/c"), 3)
    w.row(f"100 renames {where}", FLAT,
          repeat(50, lambda _: os.rename("m/small/a", "m/small/b"), lambda _: os.rename("m/small/b", "m/small/a")), 3)


def start_rows(w: World) -> None:
    start = "$P mount --data m.data m; cat m/probe/file"
    w.kill()
    w.row("start after kill -9", LINEAR, start, probes=False)
    w.row("umount", LINEAR, "$P umount m", probes=False)
    w.row("start after a clean stop", LINEAR, start, probes=False)


def backup_rows(w: World) -> None:
    w.row("snapshot save", LINEAR, "$P snapshot save --data m backup")
    w.row("snapshot restore", LINEAR, "$P snapshot restore --data new backup; rm -r new")
    w.row("verify", LINEAR, "timeout 120 $P verify m")


def compact_row(w: World) -> None:
    w.row("compact", LINEAR, "$P compact --data m $(cat m/.fs/revision)")


def join_row(w: World) -> None:
    w.row("a new member catches up", LINEAR,
          "mkdir n; $P member invite --data m |"
          "$P mount --data n.data --name n --join - --learner --listen 127.0.0.1:2381 n; cat n/probe/file")
