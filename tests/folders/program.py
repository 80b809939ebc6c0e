"""The steps of a program, and their text form."""

from typing import NamedTuple

from differ.program import HOSTS

TOP = "top"
# A PATH begins with TOP, or with a FOLDER that the same host has opened.
SYNTAX = {
    "open": "FOLDER PATH",
    "close": "FOLDER",
    "part": "FOLDER",  # reads the next few names
    "rest": "FOLDER",  # reads the others; the result has all since the open or the rewind
    "rewind": "FOLDER",
    "list": "PATH",
    "tree": "PATH",  # reads all that is at or below it
    "stat": "PATH",
    "cat": "PATH",
    "readlink": "PATH",
    "mkdir": "PATH",
    "fill": "PATH",  # adds more names to a folder than the daemon reads at once
    "write": "PATH TEXT",
    "append": "PATH TEXT",
    "symlink": "PATH TEXT",
    "chmod": "PATH MODE",
    "unlink": "PATH",
    "rmdir": "PATH",
    "rename": "PATH PATH",
    "exchange": "PATH PATH",
}


class Step(NamedTuple):
    host: str
    op: str
    words: tuple[str, ...]

    def __str__(self) -> str:
        return " ".join((self.host, self.op, *self.words))


def parse_step(line: str) -> Step:
    host, op, *words = line.split()
    if host not in HOSTS or op not in SYNTAX or len(words) != len(SYNTAX[op].split()):
        raise ValueError(f'not a step: "{line}"')
    return Step(host, op, tuple(words))


def parse(text: str) -> list[Step]:
    lines = (line.partition("#")[0] for line in text.splitlines())
    return [parse_step(line) for line in lines if line.strip()]
