#!/usr/bin/env python3
"""find_secret.py SECRET FOLDER..: prints each file that contains SECRET.

LevelDB's tables are also decoded, block by block, so that compressed and deleted rows are found.
Value files and the log are not compressed.
"""
import sys
from collections.abc import Iterator
from pathlib import Path

FOOTER_SIZE = 48
TABLE_MAGIC = bytes.fromhex("57fb808b247547db")


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Returns the number at this offset, and the offset after it."""
    number = shift = 0
    while True:
        number |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return number, at


def decompress(data: bytes) -> bytes:
    """Decodes a block in Snappy's format."""
    total, at = read_varint(data, 0)
    out = bytearray()
    while at < len(data):
        # The low bits of a tag: 0 is a literal, and 1 to 3 copy earlier output. Both have size + 1
        # bytes. In a literal, 60 to 63 mean that the size follows in 1 to 4 bytes.
        kind, size, at = data[at] & 3, data[at] >> 2, at + 1
        if kind == 0:
            if size >= 60:
                size, at = int.from_bytes(data[at:at + size - 59], "little"), at + size - 59
            out += data[at:at + size + 1]
            at += size + 1
            continue
        width = (1, 2, 4)[kind - 1]
        distance, at = int.from_bytes(data[at:at + width], "little"), at + width
        if kind == 1:
            distance, size = distance | size >> 3 << 8, (size & 7) + 3
        # A copy that is longer than its distance repeats those bytes.
        out += (out[-distance:][:size + 1] * (size // distance + 1))[:size + 1]
    assert len(out) == total
    return bytes(out)


def read_block(table: bytes, handle: bytes) -> bytes:
    offset, at = read_varint(handle, 0)
    size, _ = read_varint(handle, at)
    block = table[offset:offset + size]
    # The byte after a block names its compression; 1 is Snappy.
    return decompress(block) if table[offset + size] == 1 else block


def values(block: bytes) -> Iterator[bytes]:
    """Yields the values of a block, which ends in a list of 4-byte offsets and their count."""
    at, end = 0, len(block) - 4 * (int.from_bytes(block[-4:], "little") + 1)
    while at < end:
        _, at = read_varint(block, at)
        key_size, at = read_varint(block, at)
        value_size, at = read_varint(block, at)
        at += key_size + value_size
        yield block[at - value_size:at]


def data_blocks(table: bytes) -> Iterator[bytes]:
    footer = table[-FOOTER_SIZE:]
    # The footer has two handles, each an offset and a size. The second is that of the index.
    at = read_varint(footer, read_varint(footer, 0)[1])[1]
    for handle in values(read_block(table, footer[at:])):
        yield read_block(table, handle)


def contains(path: Path, secret: bytes) -> bool:
    try:
        data = path.read_bytes()
    except FileNotFoundError:  # a running member has deleted it
        return False
    return secret in data or (data.endswith(TABLE_MAGIC)
                              and any(secret in block for block in data_blocks(data)))


for folder in sys.argv[2:]:
    for file in sorted(Path(folder).rglob("*")):
        if file.is_file() and contains(file, sys.argv[1].encode()):
            print(file)
