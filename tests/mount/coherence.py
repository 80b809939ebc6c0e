#!/usr/bin/env python3
"""usage: coherence.py SCENARIO ARGUMENT..

Situations with the kernel's size and pages that fs-differ does not generate. Each prints nothing
if it behaves, and raises an exception otherwise.
"""
import errno
import fcntl
import mmap
import os
import select
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

SIZE = 200_000


def shell(command: str, *arguments: str) -> bytes:
    return subprocess.run(["sh", "-c", command, "sh", *arguments], check=True,
                          stdout=subprocess.PIPE).stdout


def error_of(call: Callable[[], object]) -> int | None:
    try:
        call()
    except OSError as error:
        return error.errno
    return None


def mapped_rewrite(path: str, copy: str) -> None:
    """Bystanders see the old file, and take nothing from a rewrite through a map."""
    for look in ('ls -l "$1"', 'chmod 640 "$1"', 'stat -c %s "$1"', 'touch -a "$1"',
                 'cp "$1" "$2" && cat "$2"', 'tail -c 4 "$1"', 'stat -c %s "$1"'):
        Path(path).write_bytes(b"old\n")
        fd = os.open(path, os.O_RDWR | os.O_TRUNC)
        os.ftruncate(fd, SIZE)
        with mmap.mmap(fd, SIZE) as pages:
            for _ in range(2):
                seen = shell(look, path, copy)
                assert not look.startswith(("cp", "tail")) or seen == b"old\n", (look, seen[:20])
                assert not look.startswith("stat") or seen == b"4\n", (look, seen)
                pages.write(b"x" * (SIZE // 2))
        os.close(fd)
        assert Path(path).read_bytes() == b"x" * SIZE, look


def mapped_twice(path: str) -> None:
    """A process that rewrites a file through a map can map it again."""
    for before in ("", "store", "store msync"):
        Path(path).write_bytes(b"old\n")
        with open(path, "w+b") as file:
            file.truncate(SIZE)
            with mmap.mmap(file.fileno(), SIZE) as first:
                if "store" in before:
                    first[0:1] = b"a"
                if "msync" in before:
                    first.flush()
                with open(path, "r+b") as again, mmap.mmap(again.fileno(), SIZE) as second:
                    second[1:2] = b"b"
                    first[0:1] = b"a"
                    assert first[:2] == second[:2] == b"ab", before
        assert Path(path).read_bytes() == b"ab".ljust(SIZE, b"\0"), before


def scratch(path: str) -> None:
    """A removed file is read through another descriptor than it is written."""
    seen = shell(': >"$1"; exec 3>"$1" 4<"$1"; rm "$1"; echo data >&3; cat <&4; '
                 'echo new >/dev/fd/3; cat /dev/fd/4', path)
    assert seen == b"data\nnew\n", seen


def reopened(path: str) -> None:
    """A child opens the descriptor of a rewrite again by name."""
    Path(path).write_bytes(b"old\n")
    with open(path, "w+b") as file:
        subprocess.run(["sh", "-c", "echo new >>/dev/stdout"], stdout=file, check=True)
    assert Path(path).read_bytes() == b"new\n"


def earlier_reader(path: str) -> None:
    """A rewriter's fstat does not cut off the map of a program that has the old version."""
    Path(path).write_bytes(b"o" * SIZE)
    with open(path, "rb") as reader, mmap.mmap(reader.fileno(), SIZE, prot=mmap.PROT_READ) as pages:
        shell("""python3 -c 'import sys; open(sys.argv[1], "w").write("new")' "$1" """, path)
        assert pages[:] == b"o" * SIZE


def bystander(here: str, there: str) -> None:
    """A reader keeps its version when another process locks, unless that one has inherited it."""
    Path(here).write_bytes(b"old")
    fd = os.open(here, os.O_RDONLY)
    Path(there).write_bytes(b"new")
    shell('flock "$1" true', here)
    assert os.pread(fd, 9, 0) == b"old"
    seen = subprocess.run(["flock", here, "cat"], stdin=fd, stdout=subprocess.PIPE, check=True)
    assert seen.stdout == b"new", seen.stdout


def large_log(here: str, there: str) -> None:
    """A reader follows appends across the size at which a file becomes chunks."""
    writer = os.open(here, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    os.fsync(writer)
    reader = os.open(there, os.O_RDONLY)
    for _ in range(30):
        record = os.urandom(60_000)
        os.write(writer, record)
        os.fsync(writer)
        shell('stat "$1"', there)  # that host has applied the append
        # The mount keeps its status for 50 ms. The pause must stay far below 1 s, after which a
        # reader follows any change.
        time.sleep(0.06)
        assert os.read(reader, 100_000) == record


def detached(path: str, change: str, read: str) -> None:
    """Locks still refresh a map when the daemon cannot reach its mount."""
    Path(path).write_bytes(b"old")
    fd = os.open(path, os.O_RDWR)
    with mmap.mmap(fd, 3) as pages:
        assert pages[:] == b"old"
        shell(change)
        fcntl.lockf(fd, fcntl.LOCK_EX)
        assert pages[:] == b"new"
        pages[:] = b"own"
        fcntl.lockf(fd, fcntl.LOCK_UN)
        assert shell(read) == b"own"


def stuck_unlock(path: str, stall: str, daemon: str) -> None:
    """An unlock whose pages are never written back fails in time; kill -9 then ends the daemon."""
    Path(path).write_bytes(b"old")
    fd = os.open(path, os.O_RDWR)
    pages = mmap.mmap(fd, 3)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    pages[:] = b"new"
    Path(stall).touch()
    assert error_of(lambda: fcntl.lockf(fd, fcntl.LOCK_UN)) == errno.ETIMEDOUT
    assert os.listdir(os.path.dirname(path))
    os.kill(int(daemon), 9)
    assert error_of(lambda: os.fsync(fd)) is not None
    os._exit(0)


def orphan(path: str, remount: str) -> None:
    """A process whose lock died with the daemon cannot touch the journal on the next mount."""
    journal = path + "-journal"
    Path(journal).write_bytes(b"theirs")
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    subprocess.run(["sh", "-c", remount], check=True)
    assert error_of(lambda: os.unlink(journal)) == errno.ESTALE
    assert error_of(lambda: os.open(journal, os.O_RDWR)) == errno.ESTALE
    assert error_of(lambda: os.open(path + "-wal", os.O_RDWR | os.O_CREAT)) == errno.ESTALE
    # Once the process has closed its file of the dead mount, it may remove the journal.
    error_of(lambda: os.close(fd))
    os.unlink(journal)


def refused(old: str, new: str, limit: str) -> None:
    """After a refused write, an existing file is unchanged, and a new one is gone."""
    before = Path(old).read_bytes()
    for path, flags in ((old, 0), (new, os.O_CREAT | os.O_EXCL), (new, os.O_CREAT)):
        fd = os.open(path, os.O_WRONLY | flags)
        os.write(fd, b"part")
        time.sleep(1.2 if flags == os.O_CREAT else 0)  # a pause publishes a new file
        assert error_of(lambda: os.pwrite(fd, b"x", int(limit))) == errno.EFBIG
        os.close(fd)
        assert Path(old).read_bytes() == before
        assert os.path.basename(new) not in os.listdir(os.path.dirname(new)), flags
    fd = os.open(new, os.O_WRONLY | os.O_CREAT)
    os.write(fd, b"confirmed")
    os.fsync(fd)
    assert error_of(lambda: os.pwrite(fd, b"x", int(limit))) == errno.EFBIG
    os.close(fd)
    assert Path(new).read_bytes() == b"confirmed"


def polled(path: str, other: str) -> None:
    """Saves while another thread holds the lock of an epoll for a POLL request, as in Go."""
    poller, fd, is_done = select.epoll(), os.open(other, os.O_RDONLY), threading.Event()

    def poll() -> None:
        while not is_done.is_set():
            poller.register(fd)
            poller.unregister(fd)

    thread = threading.Thread(target=poll)
    thread.start()
    for number in range(100):
        with open(path, "w+", encoding="ascii") as file:
            file.write(str(number))
    is_done.set()
    thread.join()


def synced(path: str) -> None:
    """sync(1) saves a young rewrite, but not over a later save. A writer saves only its own."""
    def saved() -> bytes:
        return shell('cat "$1"', path)

    def start_rewrite() -> "subprocess.Popen[bytes]":
        script = 'exec 3>&1 >"$1"; while read -r word; do /bin/echo "$word"; /bin/echo >&3; done'
        return subprocess.Popen(["sh", "-c", script, "sh", path], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, bufsize=0)

    def write(rewrite: "subprocess.Popen[bytes]", word: bytes) -> None:
        assert rewrite.stdin and rewrite.stdout
        rewrite.stdin.write(word + b"\n")
        rewrite.stdout.readline()

    Path(path).write_bytes(b"old\n")
    with open(path, "wb"):
        shell('sync -d "$1"', path)
        assert saved() == b"old\n", saved()
    with start_rewrite() as rewrite:
        write(rewrite, b"one")
        shell('sync -d "$1"', path)
        assert saved() == b"one\n", saved()
    with start_rewrite() as rewrite:
        write(rewrite, b"two")
        with open(path, "wb", buffering=0) as editor:
            editor.write(b"editor\n")
            os.fsync(editor.fileno())
            shell('sync -d "$1"', path)
            assert saved() == b"editor\n", saved()
            write(rewrite, b"three")
            os.fsync(editor.fileno())
            assert saved() == b"editor\n", saved()
        shell('sync -d "$1"', path)
        assert saved() == b"editor\n", saved()
    assert saved() == b"two\nthree\n", saved()


def stopped(path: str, stop: str) -> None:
    """Leaves a rewrite unfinished while the member stops."""
    fd = os.open(path, os.O_WRONLY | os.O_TRUNC)
    os.write(fd, b"half")
    subprocess.run(["sh", "-c", stop], check=True)
    os._exit(0)


if __name__ == "__main__":
    scenario = globals()[sys.argv[1]]
    scenario(*sys.argv[2:])
