"""usage: large.py write|check FOLDER LEDGER MIB SEED

write changes two files of 1 to MIB MiB until it is stopped by an error: it rewrites "whole", and changes pages of "paged" and
calls fsync. LEDGER, on another disk, gets a line before each change and after its confirmation. check wants each file to be
as it was confirmed last, or as the change after that made it.
"""
import os
import random
import sys
import zlib

MIB = 1 << 20
action, folder, ledger = sys.argv[1:4]
chance = random.Random(int(sys.argv[5]))


def note(word: str, name: str, content: bytes | bytearray) -> None:
    with open(ledger, "a") as file:
        print(word, name, f"{len(content)}:{zlib.crc32(content)}", file=file)


def read(name: str) -> bytearray:
    with open(f"{folder}/{name}", "rb") as file:
        return bytearray(file.read())


def rewrite(name: str) -> None:
    # From 1 MiB to the maximum, evenly on a logarithmic scale. One in six has the maximum.
    size = int(MIB * int(sys.argv[4]) ** min(1, 1.2 * chance.random()))
    # The period is MIB + 1, so that no two chunks are equal.
    content = (chance.randbytes(MIB + 1) * (size // MIB + 1))[:size]
    note("begun", name, content)
    with open(f"{folder}/{name}", "wb") as file:
        file.write(content)
    note("confirmed", name, content)


def change_pages(content: bytearray) -> None:
    pages = [(chance.randrange(len(content) - 8192), chance.randbytes(8192)) for _ in range(chance.randrange(1, 200))]
    for offset, page in pages:
        content[offset:offset + len(page)] = page
    note("begun", "paged", content)
    with open(f"{folder}/paged", "r+b") as file:
        for offset, page in pages:
            os.pwrite(file.fileno(), page, offset)
        os.fsync(file.fileno())
        note("confirmed", "paged", content)


def write() -> None:
    for _ in range(1000):
        if os.path.getsize(f"{folder}/paged") < MIB or chance.random() < 0.2:
            rewrite("paged")
        content = read("paged")
        for _ in range(chance.randrange(4)):
            change_pages(content)
        rewrite("whole")


def check(name: str) -> None:
    # States are SIZE:CRC, and the file begins empty.
    allowed = ["0:0"]
    with open(ledger) as file:
        for word, of, state in map(str.split, file):
            if of == name:
                allowed = [state] if word == "confirmed" else allowed + [state]
    content = read(name)
    if f"{len(content)}:{zlib.crc32(content)}" not in allowed:
        sys.exit(f"{name} has {len(content)} bytes that are none of {allowed}")
    note("confirmed", name, content)


if action == "write":
    write()
else:
    check("whole")
    check("paged")
