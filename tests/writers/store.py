"""Reads the versions of a file and their marks from a member's JSON gateway.

A mount shows no marks, and a lookup in it may wait for a late save. These requests never do.
"""

import base64
import json
import socket
from typing import Iterator, NamedTuple

from differ.mounts import socket_of

from .difference import Mismatch

META_PREFIX = ".concordfs/meta/"
FIELD_MTIME_FOR, FIELD_UNFINISHED = 8, 18  # proto/schema/record.proto
WIRE_VARINT, WIRE_FIXED64 = 0, 1


class Version(NamedTuple):
    revision: int  # that has stored the content
    content: bytes
    is_marked: bool  # as unfinished


def take_varint(data: Iterator[int]) -> int:
    """Return 0 at the end of `data`."""
    value = 0
    for index, byte in enumerate(data):
        value |= (byte & 0x7f) << 7 * index
        if byte < 0x80:
            break
    return value


def integer_fields(record: bytes) -> dict[int, int]:
    data, fields = iter(record), {}
    while tag := take_varint(data):
        number, wire_type = divmod(tag, 8)
        if wire_type == WIRE_VARINT:
            fields[number] = take_varint(data)
        else:
            for _ in range(8 if wire_type == WIRE_FIXED64 else take_varint(data)):
                next(data)
    return fields


def read_keys(mount: str, keys: list[str], revision: int) -> list[tuple[int, bytes]]:
    """Return the mod revision and the value of each key. A missing key has revision 0."""
    ranges = [{"key": base64.b64encode(key.encode()).decode(), "revision": revision}
              for key in keys]
    body = json.dumps({"success": [{"request_range": each} for each in ranges]})
    with socket.socket(socket.AF_UNIX) as member:
        member.connect(socket_of(mount))
        member.sendall("POST /v3/kv/txn HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                       f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        response = b"".join(iter(lambda: member.recv(1 << 16), b""))
    head, _, text = response.partition(b"\r\n\r\n")
    if not head.startswith(b"HTTP/1.1 200"):
        raise Mismatch("error", f"the gateway responds with {response[-200:]!r}")
    items = [each["response_range"].get("kvs", [{}])[0] for each in json.loads(text)["responses"]]
    return [(int(item.get("mod_revision", 0)), base64.b64decode(item.get("value", "")))
            for item in items]


def marked_revision(revision: int, record: bytes) -> int | None:
    """Return the revision of the content that a record of `revision` marks as unfinished.

    Like the mtime, the mark holds for only one version of the content (proto/meta.h). So it has no
    revision of its own, and shares the field mtime_for. Without that field, both hold for the
    content that was written together with the record.
    """
    fields = integer_fields(record)
    return fields.get(FIELD_MTIME_FOR, revision) if fields.get(FIELD_UNFINISHED) else None


def read_version(mount: str, names: list[str], revision: int = 0) -> Version:
    """Return the file at `revision`, or by default now. Only one of its `names` gets the mark."""
    keys = [f"/{names[0]}", *(f"{META_PREFIX}/{name}" for name in names)]
    (stored, content), *records = read_keys(mount, keys, revision)
    return Version(stored, content, any(marked_revision(*each) == stored for each in records))


def read_versions(mount: str, names: list[str], after: int) -> list[Version]:
    """Return those after a revision, oldest first. Each has the mark that it had last."""
    versions: list[Version] = []
    version = read_version(mount, names)
    while version.revision > after:
        versions.insert(0, version)
        version = read_version(mount, names, version.revision - 1)
    return versions
