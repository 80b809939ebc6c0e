"""Describes what a program got instead of the expected result."""

import os
from typing import NamedTuple

EXCERPT_SIZE = 24

Content = bytes | None  # None: there is no file


class Mismatch(Exception):
    """A failed check. README.md lists the kinds."""

    def __init__(self, kind: str, text: str) -> None:
        super().__init__(text)
        self.kind = kind


class Inconclusive(Mismatch):
    """The timing of this run leaves the expected result open, so it is repeated."""


class Difference(NamedTuple):
    layout: str
    line: int
    kind: str
    text: str

    def summary(self) -> str:
        return f"{self.kind}: {self.layout}: step {self.line}: {self.text}"

    def is_failure(self) -> bool:
        return self.kind in ("error", "hang")


def describe(content: Content, offset: int = 0) -> str:
    if content is None:
        return "no file"
    place = f"at {offset} " if offset else ""
    return f"{len(content)} bytes ({place}{repr(content[offset:offset + EXCERPT_SIZE])[1:]})"


def expect(kind: str, what: str, got: Content, *allowed: Content) -> None:
    if got not in allowed:
        offset = len(os.path.commonprefix([got or b"", allowed[0] or b""]))
        offset = 0 if offset < EXCERPT_SIZE // 2 else offset
        wanted = " or ".join(describe(each, offset) for each in dict.fromkeys(allowed))
        raise Mismatch(kind, f"{what}: expected {wanted}; got {describe(got, offset)}")
