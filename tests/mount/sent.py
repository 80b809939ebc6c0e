"""usage: sent.py WRITTEN READ SCRATCH SECONDS

Changes files in the folder WRITTEN, and reads them through the kernel's pages in READ, which shows
the same folder. SCRATCH is a writable folder, on the mount of READ if possible. Prints each result
that is no version of its file.
"""

import collections
import itertools
import mmap
import multiprocessing
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Callable

from harness.waiting import FOREVER, Wait

# Each has a letter of its own, so that a mix of two is noticed.
VERSIONS = [b"s" * 900, b"m" * 14000, b"l" * 210000]
SHORT, MEDIUM, LONG = VERSIONS
WRITTEN, READ, SCRATCH = map(Path, sys.argv[1:4])
Change = Callable[[Path, bytes], None]


def rewrite(path: Path, data: bytes) -> None:
    path.write_bytes(data)


def rewrite_readable(path: Path, data: bytes) -> None:
    with path.open("w+b", buffering=0) as file:
        file.write(data[:100])
        os.fstat(file.fileno())
        file.write(data[100:])


def rewrite_sized(path: Path, data: bytes) -> None:
    with path.open("wb") as file:
        file.truncate(len(data))
        file.write(data)
        os.fchmod(file.fileno(), 0o644)


def extend(path: Path, data: bytes) -> None:
    with path.open("ab") as file:
        file.write(data[file.tell():])


def rewrite_beside_opener(path: Path, data: bytes) -> None:
    with path.open("r+b"):
        with path.open("wb") as file, path.open("rb") as reader:
            by_sendfile(reader.fileno())
            file.truncate(len(data))
            file.write(data)


def replace(path: Path, data: bytes) -> None:
    new = path.with_suffix(f".{os.getpid()}")
    new.write_bytes(data)
    new.rename(path)


def publish(change: Change, name: str, data: bytes) -> None:
    """Changes a file, and waits until READ shows the change."""
    change(WRITTEN / name, data)
    path = READ / name
    Wait(FOREVER, 0.005).until(f"{name} arrives", lambda: path.exists() and path.read_bytes() == data)


def describe(data: bytes) -> str:
    return " ".join(f"{len(list(run))}*{chr(byte)!r}" for byte, run in itertools.groupby(data))


def check_sent(change: Change, data: bytes, stays_open: bool) -> None:
    """Changes a file while a pipe refers to its pages."""
    name = f"{os.getpid()}-{change.__name__}-{len(data)}-{stays_open}"
    publish(rewrite, name, MEDIUM)
    outlet, inlet = os.pipe()
    with (READ / name).open("rb") as file:
        os.sendfile(inlet, file.fileno(), 0, len(MEDIUM))
        if not stays_open:
            file.close()
        publish(change, name, data)
        results = [os.read(outlet, len(LONG))]
        if stays_open:
            results += [by_sendfile(file.fileno()), by_map(file.fileno())]
    os.close(outlet)
    os.close(inlet)
    if set(results) != {MEDIUM}:
        print(name, [describe(result) for result in results])


def check_grown(seeks: bool) -> None:
    """Appends to a file that two processes have open, after one has read its pages."""
    name = f"{os.getpid()}-grown-{seeks}"
    publish(rewrite, name, SHORT)
    with (READ / name).open("rb") as file, subprocess.Popen(
            ["sh", "-c", 'exec 3<"$0"; echo; read -r _', READ / name],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout and other.stdout.readline()
        by_sendfile(file.fileno())
        publish(extend, name, SHORT + MEDIUM)
        size, end = len(SHORT), time.monotonic() + 30
        while size == len(SHORT) and time.monotonic() < end:
            size = file.seek(0, os.SEEK_END) if seeks else os.fstat(file.fileno()).st_size
        data = by_sendfile(file.fileno())
    if data != SHORT + MEDIUM or size != len(data):
        print(name, size, describe(data))


def check_paused() -> None:
    """Rewrites a file beside a reader that has paused. The kernel sends that reader up to the size
    that it has cached, and fills in zeros."""
    name = f"{os.getpid()}-paused"
    publish(rewrite, name, MEDIUM)
    with (READ / name).open("rb") as file:
        os.read(file.fileno(), 1)
        with (WRITTEN / name).open("wb", buffering=0) as writer:
            writer.write(LONG)
            size = int(subprocess.check_output(["stat", "--cached=always", "-c", "%s", "-"], stdin=file))
            data = by_sendfile(file.fileno())
    if size != len(MEDIUM) or data != MEDIUM:
        print(name, size, describe(data))


def check_calls_by_name() -> None:
    """A rewrite beside a reader has another node, which the writer's calls by name must reach."""
    name = f"{os.getpid()}-by-name"
    publish(rewrite, name, MEDIUM)
    path = WRITTEN / name
    with path.open("rb"), path.open("wb", buffering=0) as writer:
        writer.write(SHORT)
        os.utime(path, (1000, 1000))
    if path.stat().st_mtime != 1000:
        print(name, "has lost its time")


def check_scratch() -> None:
    """Opens an empty file for reading and then for writing, and removes it."""
    path = WRITTEN / f"{os.getpid()}-scratch"
    path.touch()
    with path.open("rb") as reader, path.open("wb", buffering=0) as writer:
        path.unlink()
        writer.write(MEDIUM)
        data = by_sendfile(reader.fileno())
    if data != MEDIUM:
        print(path.name, describe(data))


def by_sendfile(fd: int) -> bytes:
    with open(os.memfd_create("copy"), "rb", buffering=0) as copy:
        while os.sendfile(copy.fileno(), fd, copy.tell(), 1 << 20):
            pass
        return os.pread(copy.fileno(), 1 << 20, 0)


def by_map(fd: int) -> bytes:
    with mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as pages:
        with open(os.memfd_create("copy"), "rb") as copy:
            os.write(copy.fileno(), pages)  # fails where an access would raise SIGBUS
            return os.pread(copy.fileno(), 1 << 20, 0)


def by_copy(fd: int) -> bytes:
    if os.fstat(fd).st_dev != SCRATCH.stat().st_dev:
        return by_sendfile(fd)
    with (SCRATCH / "copy").open("wb") as copy:
        while os.copy_file_range(fd, copy.fileno(), 1 << 20):
            pass
    return (SCRATCH / "copy").read_bytes()


def keep_writing(change: Change, end: float) -> None:
    for data in itertools.cycle(VERSIONS):
        if time.monotonic() > end:
            return
        change(WRITTEN / "busy", data)
        time.sleep(len(data) % 7 / 500)


def keep_reading(read: Callable[[int], bytes], end: float) -> None:
    faults: collections.Counter[str] = collections.Counter()
    count = 0
    while time.monotonic() < end or not count:
        count += 1
        try:
            # Python's open would call fstat, which gives the kernel another chance to get the size.
            fd = os.open(READ / "busy", os.O_RDONLY)
            try:
                data = read(fd)
            finally:
                os.close(fd)
            if data not in VERSIONS:
                faults[describe(data)] += 1
        except OSError as error:
            faults[str(error)] += 1
    if faults:
        print(read.__name__, f"in {count} reads:", dict(faults))


def check_beside_writers(changes: list[Change], seconds: float) -> None:
    publish(rewrite, "busy", SHORT)
    end = time.monotonic() + seconds
    process = multiprocessing.get_context("fork").Process
    jobs = [process(target=keep_writing, args=(change, end)) for change in changes]
    jobs += [process(target=keep_reading, args=(read, end))
             for read in (by_sendfile, by_map, by_copy)]
    for job in jobs:
        job.start()
    for job in jobs:
        job.join()
        assert job.exitcode == 0


def main(seconds: float) -> None:
    changes: list[Change] = [rewrite, rewrite_readable, rewrite_sized, replace,
                             rewrite_beside_opener]
    for change, data, stays_open in itertools.product(changes, (SHORT, LONG), (False, True)):
        check_sent(change, data, stays_open)
    for seeks in (False, True):
        check_grown(seeks)
    check_paused()
    check_calls_by_name()
    check_scratch()
    check_beside_writers(changes[:3], seconds)


main(float(sys.argv[4]))
