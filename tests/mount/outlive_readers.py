"""The loads of outlive.py that must never see an error, and the other host's changes for them."""

from __future__ import annotations

import ctypes
import fcntl
import os
import random
import struct
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

from outlive_load import PROCESSES, Loads, wait_until

EARLY_CHANGES = 20  # may precede the opening of .fs/watch
FOLDERS = [f"d{number}" for number in range(6)]
FILES = [f"f{number}" for number in range(6)]
IN_MODIFY, IN_MOVED_TO, IN_CREATE, IN_DELETE = 0x2, 0x80, 0x100, 0x200
last_change = PROCESSES.RawValue("q", 0)  # set when the changes have ended


def content(folder: str, name: str, number: int) -> str:
    return f"{folder}/{name} {number}\n"


def change(loads: Loads) -> None:
    source, number = loads.source, 0
    for number in loads.rounds(0.02):
        folder, name = random.choice(FOLDERS), random.choice(FILES)
        (source / folder / name).write_text(content(folder, name, number))
        with open(source / "log", "a") as log:
            log.write(f"{number}\n")
        (source / f"events/{number}").write_text("x")
    (source / "watched").write_text("changed")
    (source / "events/old").unlink()
    last_change.value = number


def all_changes() -> range:
    wait_until("the changes end", lambda: last_change.value)
    return range(1, last_change.value + 1)


def read_folder(place: Path, folder: str, seen: dict[str, int]) -> None:
    assert sorted(os.listdir(place)) == FILES
    for name in FILES:
        path, number = (place / name).read_text().split()
        assert path == f"{folder}/{name}", f"{folder}/{name} has the content of {path}"
        assert int(number) >= seen.get(path, 0), f"{path} has gone back"
        seen[path] = int(number)


def read_paths(loads: Loads) -> None:
    seen: dict[str, int] = {}
    for _ in loads.rounds():
        folder = random.choice(FOLDERS)
        read_folder(loads.mount / folder, folder, seen)


def read_below(loads: Loads, place: Path, folder: str) -> None:
    """Uses no name above its working directory."""
    seen: dict[str, int] = {}
    os.chdir(place)
    for _ in loads.rounds(0.02):
        read_folder(Path("."), folder, seen)
    all_changes()
    for name in FILES:
        wanted = (loads.source / folder / name).read_text()
        wait_until(f"{folder}/{name} is current", lambda: Path(name).read_text() == wanted)


def measure_pause(loads: Loads) -> None:
    for _ in loads.rounds():
        began = time.monotonic()
        assert (loads.mount / "held").read_text() == "held"
        loads.longest_pause.value = max(loads.longest_pause.value, time.monotonic() - began)


def read_open_files(loads: Loads, large: bytes, snapshot: Path) -> None:
    files = [os.open(place / "large", os.O_RDONLY) for place in (loads.mount, snapshot)]
    for _ in loads.rounds(0.02):
        for file in files:
            offset = random.randrange(len(large))
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(file, 1000, offset) == large[offset : offset + 1000]
            assert os.fstat(file).st_size == len(large)


def list_slowly(loads: Loads, names: list[str]) -> None:
    for _ in loads.rounds():
        found = []
        for entry in os.scandir(loads.mount / "many"):
            found.append(entry.name)
            time.sleep(0.001)
        assert sorted(found) == names


def follow(loads: Loads, command: list[str], is_complete: Callable[[str, range], bool]) -> None:
    with tempfile.NamedTemporaryFile() as output:
        with subprocess.Popen(command, stdout=output, stderr=output) as program:
            try:
                for _ in loads.rounds(0.05):
                    assert program.poll() is None, Path(output.name).read_text()[-300:]
                changes = all_changes()
                wait_until(
                    f"{command} has all changes",
                    lambda: is_complete(Path(output.name).read_text(), changes),
                )
            finally:
                program.kill()


def has_all_lines(text: str, changes: range) -> bool:
    wanted = "".join(f"{number}\n" for number in changes)
    assert wanted.startswith(text), f"tail has printed: {text[-300:]}"
    return text == wanted


def has_all_events(text: str, changes: range) -> bool:
    lines = text.splitlines()
    assert len(set(lines)) == len(lines), "a line of the stream is repeated"
    return all(f'events/{number}"' in text for number in changes[EARLY_CHANGES:])


def watch(loads: Loads, is_watching: threading.Event) -> None:
    libc = ctypes.CDLL(None)
    events = libc.inotify_init1(os.O_NONBLOCK)
    mask = IN_CREATE | IN_MOVED_TO | IN_DELETE
    assert libc.inotify_add_watch(events, bytes(loads.mount / "events"), mask) > 0
    assert libc.inotify_add_watch(events, bytes(loads.mount / "watched"), IN_MODIFY) > 0
    is_watching.set()
    heard: set[str] = set()

    def listen() -> set[str]:
        try:
            data = os.read(events, 1 << 20)
        except BlockingIOError:
            return heard
        while data:
            size = struct.unpack_from("iIII", data)[3]
            heard.add(data[16 : 16 + size].rstrip(b"\0").decode())
            data = data[16 + size :]
        return heard

    for _ in loads.rounds(0.05):
        listen()
    # The event of the file "watched" has no name.
    wanted = {"", "old", *map(str, all_changes())}
    try:
        wait_until("inotify reports all changes", lambda: listen() >= wanted)
    finally:
        assert heard == wanted, f"inotify differs in {sorted(heard ^ wanted)}"


def hold_lock(loads: Loads, lock: Callable[..., object], reaches_source: bool) -> None:
    """Has one process wait for the lock, and another try it."""
    path = loads.mount / f"lock-{lock.__name__}"
    mode = "r+" if reaches_source else "r"
    is_released = PROCESSES.Event()

    def wait() -> None:
        lock(open(path, mode), fcntl.LOCK_EX)
        assert is_released.is_set(), "the lock was granted twice"

    def contend() -> None:
        for _ in loads.rounds(0.05):
            for other in [path, loads.source / path.name][: 1 + reaches_source]:
                with open(other, mode) as file:
                    try:
                        lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    except BlockingIOError:
                        continue
                raise AssertionError(f"{other} is not locked")

    with open(path, mode) as held:
        lock(held, fcntl.LOCK_EX)
        waiter, contender = PROCESSES.Process(target=wait), PROCESSES.Process(target=contend)
        waiter.start()
        contender.start()
        contender.join()
        is_released.set()
        lock(held, fcntl.LOCK_UN)
        waiter.join()
    assert waiter.exitcode == contender.exitcode == 0


def start(loads: Loads, root: Path, bind: Path, locks_reach_source: bool) -> None:
    source, mount = loads.source, loads.mount
    large = random.randbytes(3_000_000)
    many = sorted(f"{number:0200}" for number in range(300))
    for folder in [*FOLDERS, "events", "many"]:
        (source / folder).mkdir()
    for folder in FOLDERS:
        for name in FILES:
            (source / folder / name).write_text(content(folder, name, 0))
    for name in many:
        (source / "many" / name).symlink_to("x")
    for name in ["log", "events/old", "watched", "lock-flock", "lock-lockf"]:
        (source / name).touch()
    (source / "large").write_bytes(large)
    (source / "held").write_text("held")
    held = mount / "held"
    wait_until("the files arrive", lambda: held.exists() and held.read_text())
    revision = (root / ".fs/revision").read_text().strip()
    subprocess.run(["mount", "--bind", mount / "d1", bind], check=True)

    is_watching = PROCESSES.Event()
    loads.start(watch, is_watching)
    loads.start(follow, ["cat", str(root / ".fs/watch")], has_all_events)
    is_watching.wait()
    loads.start(change)
    # loads.done belongs to the load that was started last.
    wait_until("the first changes", lambda: loads.done.value >= EARLY_CHANGES)
    loads.start(read_paths)
    loads.start(read_below, bind, "d1")
    loads.start(read_below, mount / "d2", "d2")
    loads.start(measure_pause)
    loads.start(read_open_files, large, mount / ".snapshot" / revision)
    loads.start(list_slowly, many)
    loads.start(follow, ["tail", "-n", "+1", "-s", "0.1", "-f", str(mount / "log")], has_all_lines)
    loads.start(hold_lock, fcntl.flock, locks_reach_source)
    if locks_reach_source:
        loads.start(hold_lock, fcntl.lockf, True)
