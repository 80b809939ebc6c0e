"""Generates the versions of the files.

Every file that is not empty is a DNS zone, so that BIND can load it. Its first line is a record with a
random token, and random comments fill it to its size. So no part of a version equals another version.
"""
import random
import re
from pathlib import Path

Files = dict[str, bytes]

SIZES = ("shorter", "longer", "equal", "pages", "large", "empty")

# Watchers read a file as soon as it changes, which could hide a stale cache of the kernel from the other
# consumers. So they follow only the first half. In each change, both halves get all sizes.
WATCHED = tuple(f"watched{i}" for i in range(len(SIZES)))
QUIET = tuple(f"quiet{i}" for i in range(len(SIZES)))
NAMES = WATCHED + QUIET

HEAD = b"@ 1 SOA ns.test. root.test. 1 1 1 1 1\n@ 1 NS ns.test.\n"
SIZE_MIN = 100
PAGE_SIZE = 4096


def read_files(folder: Path) -> Files:
    return {name: (folder / name).read_bytes() for name in NAMES}


def find_tokens(text: bytes) -> bytes:
    """Returns the tokens in a zone, or in the output of dig."""
    return b" ".join(sorted(re.findall(rb'"(\w{16})"', text)))


class Generator:
    def __init__(self, chance: random.Random, allows_empty: bool) -> None:
        self.chance = chance
        self.allows_empty = allows_empty

    def _size(self, kind: str, old: int) -> int:
        between = self.chance.randint
        if kind == "empty" and old and self.allows_empty:
            return 0
        if kind == "equal" and old:
            return old
        if kind == "shorter" and old > SIZE_MIN:
            return between(SIZE_MIN, old - 1)
        if kind == "longer":
            return max(old, SIZE_MIN) + between(1, 300)
        if kind == "pages":
            return between(1, 4) * PAGE_SIZE + between(-1, 1)
        if kind == "large":
            return between(60_000, 300_000)
        return between(SIZE_MIN, PAGE_SIZE)

    def _zone(self, size: int) -> bytes:
        if not size:
            return b""
        text = b'@ 1 TXT "%016x"\n' % self.chance.getrandbits(64) + HEAD
        comments = ";" + self.chance.randbytes(size // 2).hex("\n", -30).replace("\n", "\n;")
        return (text + comments.encode())[: size - 1] + b"\n"

    def following(self, old: Files) -> Files:
        """Returns other content for every file."""
        new = {}
        for half in WATCHED, QUIET:
            for name, kind in zip(half, self.chance.sample(SIZES, len(SIZES))):
                new[name] = self._zone(self._size(kind, len(old.get(name, b""))))
        return new
