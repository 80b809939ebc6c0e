"""A program is a tree of steps. Its text has one step per line, and children are indented."""

import itertools
from typing import Iterator, NamedTuple

from differ.program import HOSTS

INDENT = "  "
NUMBER_MAX = 1 << 20
CRASH_SIGNALS = ("KILL", "SEGV", "ABRT", "BUS")
PIPED_FORMS = ("cat", "tee", "dd")

# The values of each kind of argument. All other kinds are numbers, and simple values come first.
WORDS = {
    "HOST": tuple(HOSTS),
    "SHELL": ("dash", "bash", "busybox", "zsh"),
    "FORM": ("group", "subshell", "function", "loop", "script", "exec", "saved", "fd3", "moved",
             "both", "twice", *PIPED_FORMS),
    "MODE": ("wronly", "rdwr", "stdout", "twice", "sync", "append"),
    "END": ("exit", "stay"),
    "TOOL": ("echo", "printf", "cat", "seq", "dd"),
    "BY": ("builtin", "external"),
    "PAUSE": ("builtin", "external", "reading"),
    "BLOCK": ("group", "subshell", "function", "if", "job", "copied", "swapped"),
    "LATE": ("plain", "hidden"),
    "CHANNEL": ("socket", "pipe"),
    "CALL": ("script", "both", "exec", "subshell"),
    "LEFTOVER": ("direct", "builtin", "subshell", "nohup", "loop", "timer", "writer"),
    "ACTION": ("cat", "stat", "append", "rewrite", "sed", "mv", "rename"),
    "ENDING": ("exit", "TERM", "KILL"),
    "SAVE": ("fsync", "msync", "link", "rename"),
    "STYLE": ("blocks", "sized", "stat", "map"),
    "ACTOR": ("thread", "held", "dash", "bash"),
    "FOLLOW": ("read", "fstat", "tail"),
    "READER": ("r1", "r2"),
    "DESCRIPTORS": ("50", "2000"),
    "CRASH": CRASH_SIGNALS,
    "SIGNAL": (*CRASH_SIGNALS, "TERM", "INT", "HUP", "PIPE"),
}

SYNTAX = {
    # Steps of the controller, which is a stranger to all writers.
    "put": "HOST SIZE",  # rewrite the file
    "grow": "HOST SIZE",  # rewrite it with its content and more
    "append": "HOST SIZE",
    "look": "HOST STYLE",  # open, read and close
    "open": "READER HOST",  # readers stay open until the program ends
    "read": "READER SIZE",
    "fstat": "READER",
    "poll": "READER",  # read to the end, and ask there until the current version arrives
    "sleep": "",  # for more than a second
    "kill": "SIGNAL",  # all processes of the paused writer
    "orphan": "CRASH",  # kill only its opener; the child that pauses then exits
    "descriptors": "DESCRIPTORS",  # the following writers and sessions have so many more
    "outage": "",  # the preceding writer's daemon is killed as soon as the writer has returned
    # Writers that open the file with O_TRUNC. With "stay", they live on after their close.
    "shell": "HOST SHELL FORM END",
    "process": "HOST MODE END",
    # Steps of both.
    "pause": "PAUSE",  # the controller runs the children; "reading" first reads the file by name
    "add": "BY SIZE",  # open the file again, and append
    "again": "SIZE",  # a child or thread makes a rewrite of its own
    "crash": "CRASH SIZE",  # a child writes and dies
    "nothing": "BY",  # a command without output
    "late": "LATE",  # a background job that runs the children after the writer has ended
    "exec": "LENGTH",  # the last command replaces the writer
    # Steps of a shell.
    "out": "TOOL SIZE",
    "warn": "BY SIZE",
    "block": "BLOCK",
    "loop": "TURNS",
    "child": "SHELL",
    "quiet": "",  # >/dev/null
    "pipe": "",
    "capture": "",  # a command substitution
    # Steps of a process.
    "write": "SIZE",
    "pwrite": "OFFSET SIZE",
    "store": "OFFSET SIZE",  # through a shared map
    "truncate": "SIZE",
    "spawn": "SIZE",  # a subprocess with the file as its output
    "save": "SAVE",
    "move": "",  # duplicate the descriptor, and close the original
    "idle": "",  # a fork that outlives the writer, and never uses the file
    "thread": "",
    "fork": "",
    "dup": "",
    "reopen": "",  # the children use a second open file, without O_TRUNC
    # A shell that runs one command after the other. CHANNEL is its own output.
    "session": "HOST SHELL CHANNEL",
    "command": "SHELL CALL",  # the first one, which rewrites the file
    "leave": "LEFTOVER",  # a silent child that outlives the command
    "next": "ACTION WIDTH",  # a following command in the same shell
    "other": "HOST ACTION WIDTH",  # or in an unrelated one
    "await": "HOST",  # poll until the command's output has arrived
    "wake": "",  # after the save, the leftover "writer" runs the children and exits
    "dismiss": "ENDING",  # end all leftovers
    # Changes in place.
    "edit": "HOST",
    "extend": "SIZE",
    "mapped": "HOST SIZE",  # rewrite, fsync and map; each "pwrite" below opens the file again
    # The children of these run at the same time.
    "race": "",
    "rewriter": "HOST ACTOR COUNT SIZE",
    "reader": "HOST STYLE",
    "log": "",
    "appender": "HOST ACTOR COUNT WIDTH",
    "follower": "HOST FOLLOW",
}


class Step(NamedTuple):
    op: str
    words: tuple[str, ...] = ()
    children: tuple["Step", ...] = ()
    line: int = 0  # without comments; it makes the output of each step unique

    def __str__(self) -> str:
        return " ".join((self.op, *self.words))

    def get(self, kind: str) -> str:
        return self.words[SYNTAX[self.op].split().index(kind)]

    def number(self, kind: str) -> int:
        return int(self.get(kind))

    def data(self) -> bytes:
        return make_data(str(self.line), self.number("SIZE"))


Program = tuple[Step, ...]


def make_data(tag: str, size: int) -> bytes:
    """Return `size` bytes that show their origin, and their offset to within a line."""
    lines = ((f"{tag}@{offset}." * 16)[:63] + "\n" for offset in range(0, size, 64))
    return "".join(lines).encode()[:size]


def walk(steps: Program) -> Iterator[Step]:
    for step in steps:
        yield step
        yield from walk(step.children)


def without_ops(steps: Program, unwanted: frozenset[str]) -> Program:
    return tuple(step._replace(children=without_ops(step.children, unwanted))
                 for step in steps if step.op not in unwanted)


def numbered(program: Program) -> Program:
    lines = itertools.count(1)

    def number(steps: Program) -> Program:
        return tuple(step._replace(line=next(lines), children=number(step.children))
                     for step in steps)

    return number(program)


def without_mapped_writes(step: Step) -> Step:
    return step._replace(op="pwrite" if step.op == "store" else step.op,
                         words=("fsync",) if str(step) == "save msync" else step.words,
                         children=tuple(map(without_mapped_writes, step.children)))


def without_maps(program: Program) -> Program:
    """Replace each use of a shared map by a read or write, and remove the steps "mapped"."""
    def read_sized(step: Step) -> Step:
        return step._replace(words=tuple("sized" if word == "map" else word for word in step.words),
                             children=tuple(map(read_sized, step.children)))

    return numbered(tuple(read_sized(without_mapped_writes(step))
                          for step in without_ops(program, frozenset(["mapped"]))))


def format_lines(steps: Program) -> Iterator[str]:
    for step in steps:
        yield str(step)
        yield from (INDENT + line for line in format_lines(step.children))


def is_value(kind: str, word: str) -> bool:
    """A number must be at least 1, except that an OFFSET or LENGTH may be 0."""
    if kind in WORDS:
        return word in WORDS[kind]
    return word.isdecimal() and (kind not in ("OFFSET", "LENGTH")) <= int(word) <= NUMBER_MAX


def parse_level(lines: list[str], indent: str) -> Program:
    """Remove the steps with this indentation, and their children, from the start of `lines`."""
    steps = []
    while lines and lines[0].startswith(indent):
        line = lines.pop(0)
        op, *words = line.split()
        if op not in SYNTAX or not line.startswith(indent + op):
            raise ValueError(f'unknown step or wrong indentation: "{line}"')
        kinds = SYNTAX[op].split()
        if len(words) != len(kinds) or not all(map(is_value, kinds, words)):
            raise ValueError(f'expected "{op} {SYNTAX[op]}": "{line}"')
        steps.append(Step(op, tuple(words), parse_level(lines, indent + INDENT)))
    return tuple(steps)


def parse(text: str) -> Program:
    lines = [line.partition("#")[0].rstrip() for line in text.splitlines()]
    return numbered(parse_level([line for line in lines if line], ""))
