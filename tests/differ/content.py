"""The bytes that programs write, and a short description of the bytes that they read.

The upper five bits of a byte are the fill letter of its write. The lower three are noise, so that
a checksum also notices bytes of the right write at a wrong offset.
"""

import random
import re
import zlib

from .program import FILLS

PERIOD = 4093  # a prime, so that no two pages are alike
RUN_COUNT_MAX = 200
LETTERS = ("0" + FILLS).ljust(32, "?")
TO_LETTER = bytes(ord(LETTERS[byte >> 3]) for byte in range(256))
RUN = re.compile("|".join(re.escape(letter) + "+" for letter in sorted(set(LETTERS))).encode())
NOISE = random.Random(0).randbytes(PERIOD)
PERIODS = {fill: NOISE.translate(bytes(LETTERS.index(fill) << 3 | byte & 7 for byte in range(256)))
           for fill in FILLS}


def make(fill: str, size: int) -> bytes:
    return PERIODS[fill] * (size // PERIOD) + PERIODS[fill][:size % PERIOD]


def describe(data: bytes) -> str:
    """Describe `data` as, for example, "a*100 0*20 crc=1c291ca3"."""
    runs = [f"{chr(run.string[run.start()])}*{run.end() - run.start()}"
            for _, run in zip(range(RUN_COUNT_MAX), RUN.finditer(data.translate(TO_LETTER)))]
    return " ".join([*runs, f"crc={zlib.crc32(data):08x}"]) if data else "nothing"
