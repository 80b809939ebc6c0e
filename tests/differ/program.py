"""The steps of a program, and their text form."""

import re
from typing import NamedTuple

HOSTS = "abc"
FILLS = "abcdefghijklmnopqrstuvwxyz"
LOCK_OPS = ("flock", "posix", "ofd")

# The arguments of each operation. Words come before numbers.
SYNTAX = {
    "create": "NAME FILL SIZE",
    "open": "FD NAME FLAGS",
    "dup": "FD FD",
    "close": "FD",
    "fork": "PROCESS",
    "exit": "",
    "flock": "FD MODE",
    "posix": "FD MODE OFFSET SIZE",
    "ofd": "FD MODE OFFSET SIZE",
    "read": "FD SIZE",
    "pread": "FD OFFSET SIZE",
    "sendfile_from": "FD OFFSET SIZE",
    "write": "FD FILL SIZE",
    "pwrite": "FD FILL OFFSET SIZE",
    "sendfile_to": "FD FILL SIZE",
    "seek": "FD OFFSET",
    "seek_end": "FD",
    "fstat": "FD",
    "ftruncate": "FD SIZE",
    "truncate": "NAME SIZE",
    "fsync": "FD",
    "mmap": "MAP FD OFFSET SIZE",
    "load": "MAP OFFSET SIZE",
    "store": "MAP FILL OFFSET SIZE",
    "msync": "MAP",
    "munmap": "MAP",
    "link": "NAME NAME",
    "unlink": "NAME",
    "stat": "NAME",
    "copy": "NAME",
    "list": "",
}
PATTERNS = {
    "PROCESS": f"[{HOSTS}](0|[1-9][0-9]*)",
    "NAME": "[a-z][a-z0-9]*",
    "FD": "d[0-9]+",
    "MAP": "m[0-9]+",
    "FILL": f"[{FILLS}]",
    "FLAGS": "(rdonly|wronly|rdwr)(,(append|trunc|creat|excl|sync))*",
    "MODE": "(try-)?(sh|ex)|un",
    "OFFSET": "[0-9]{1,8}",
    "SIZE": "[0-9]{1,8}",
}


class Step(NamedTuple):
    """One call. The letter of `process` is its host, and the number identifies it."""

    process: str
    op: str
    words: tuple[str, ...] = ()
    numbers: tuple[int, ...] = ()

    def __str__(self) -> str:
        return " ".join([self.process, self.op, *self.words, *map(str, self.numbers)])


def make_step(process: str, op: str, *arguments: str | int) -> Step:
    words = tuple(each for each in arguments if isinstance(each, str))
    return Step(process, op, words, tuple(each for each in arguments if isinstance(each, int)))


def is_bystander(process: str) -> bool:
    """Check for process 0, which exists on every host and keeps nothing open."""
    return process[1:] == "0"


def parse_step(fields: list[str]) -> Step:
    if len(fields) < 2 or fields[1] not in SYNTAX:
        raise ValueError(f"expected a process and one of: {' '.join(SYNTAX)}")
    process, op, *arguments = fields
    kinds = SYNTAX[op].split()
    if len(arguments) != len(kinds):
        raise ValueError(f"expected: PROCESS {op} {SYNTAX[op]}")
    for kind, field in zip(["PROCESS", *kinds], [process, *arguments]):
        if not re.fullmatch(PATTERNS[kind], field):
            raise ValueError(f'invalid {kind} "{field}": expected {PATTERNS[kind]}')
    words = tuple(each for each in arguments if not each.isdigit())
    return Step(process, op, words, tuple(map(int, arguments[len(words):])))


def parse(text: str) -> list[Step]:
    """Parse one step per line; "#" begins a comment. Raise ValueError with the line number."""
    steps = []
    for number, line in enumerate(text.splitlines(), 1):
        fields = line.partition("#")[0].split()
        try:
            if fields:
                steps.append(parse_step(fields))
        except ValueError as error:
            raise ValueError(f"line {number}: {error}") from None
    return steps
