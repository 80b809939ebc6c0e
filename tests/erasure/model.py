"""What the cluster must have: the current files, the pins, and every version. Paths are relative to the top folder."""
import itertools
import os
from collections.abc import Iterable
from dataclasses import dataclass, field

CHUNKED_ABOVE = 8192  # a larger file is stored in chunks, which a change in place does not rewrite


def is_below(path: str, *tops: str) -> bool:
    return any(top in (".", path) or path.startswith(top + "/") for top in tops)


def is_swap_file(path: str) -> bool:
    return path.endswith(".swp")


def swap_file_of(path: str) -> str:
    folder, name = os.path.split(path)
    return os.path.join(folder, f".{name}.swp")


@dataclass(frozen=True)
class File:
    path: str
    data: bytes = field(repr=False)
    inode: int  # stays in a rename, and is shared by hard links


@dataclass(eq=False)
class Span:
    """The revisions in which a file has stayed the same. Compacted ones are left out."""
    file: File
    revisions: list[int] = field(default_factory=list)
    erased: set[int] = field(default_factory=set)

    def readable(self) -> list[int]:
        return [revision for revision in self.revisions if revision not in self.erased]


@dataclass
class State:
    revision: int
    contents: dict[str, bytes]
    is_midway: bool  # in a change of several steps


@dataclass
class Pin:
    top: str
    files: list[File]


class Model:
    def __init__(self) -> None:
        self.files: dict[str, File] = {}
        self.pins: dict[str, Pin] = {}
        self.released: list[File] = []  # the copies of deleted pins
        self.states: list[State] = []
        self.spans: list[Span] = []
        self.open_spans: dict[File, Span] = {}
        self.floor = 0  # of compactions
        self.inodes = itertools.count()
        self.edited: dict[int, int] = {}  # for the inode of a deleted swap file, that of the edited file
        self.bases: dict[bytes, set[bytes]] = {}  # for a large content, those from which changes in place have made it

    # ---- questions ----

    def contents(self) -> dict[str, bytes]:
        return {path: file.data for path, file in self.files.items()}

    def below(self, *tops: str) -> list[File]:
        return [self.files[path] for path in sorted(self.files) if is_below(path, *tops)]

    def spans_below(self, *tops: str) -> list[Span]:
        return [span for span in self.spans if is_below(span.file.path, *tops)]

    def is_current(self, file: File) -> bool:
        return file.path in self.files and self.files[file.path].data == file.data

    def has_lasted(self, span: Span) -> bool:
        """Returns whether the path has had this content ever since."""
        return all(state.contents.get(span.file.path) == span.file.data
                   for state in self.states if not span.revisions or state.revision >= span.revisions[-1])

    def are_linked(self, path: str, other: str) -> bool:
        return path in self.files and other in self.files and self.files[path].inode == self.files[other].inode

    def origin(self, file: File) -> int:
        """Files of one origin are no independent copies of each other."""
        return self.edited.get(file.inode, file.inode)

    def may_store(self, data: bytes, text: bytes) -> bool:
        """Returns whether text is in data, or may be among the overwritten bytes of its chunks."""
        return text in data or any(text in base for base in self.bases.get(data, ()))

    def may_store_more(self, data: bytes) -> bool:
        """Returns whether the chunks of data may have overwritten or truncated bytes."""
        return any(not data.startswith(base) for base in self.bases.get(data, ()))

    # ---- changes ----

    def replace(self, path: str, data: bytes) -> None:
        self.files[path] = File(path, data, next(self.inodes))

    def write(self, path: str, data: bytes) -> None:
        if path not in self.files:
            self.replace(path, data)
        inode = self.files[path].inode
        self.files.update({name: File(name, data, inode) for name, file in self.files.items() if file.inode == inode})

    def change_in_place(self, path: str, data: bytes) -> None:
        base = self.files[path].data
        if min(len(base), len(data)) > CHUNKED_ABOVE:
            self.bases.setdefault(data, set()).update({base}, self.bases.get(base, ()))
        self.write(path, data)

    def link(self, path: str, to: str) -> None:
        self.files[to] = File(to, self.files[path].data, self.files[path].inode)

    def move(self, path: str, to: str) -> None:
        self.link(path, to)
        del self.files[path]

    def adopt(self, contents: dict[str, bytes], links: Iterable[list[str]]) -> None:
        """Takes over the result of a command. links has the paths of each inode."""
        before, self.files = self.files, {}
        for paths in links:
            kept = {before[path].inode for path in paths if path in before and before[path].data == contents[path]}
            kept -= {file.inode for file in self.files.values()}
            inode = min(kept) if kept else next(self.inodes)
            self.files.update({path: File(path, contents[path], inode) for path in paths})

    def record(self, revision: int, is_midway: bool = False) -> None:
        self.states.append(State(revision, self.contents(), is_midway))
        before, self.open_spans = self.open_spans, {}
        for file in self.below("."):
            span = self.open_spans[file] = before.get(file) or Span(file)
            if file not in before:
                self.spans.append(span)
            if revision not in span.revisions:
                span.revisions.append(revision)

    def compact(self, revision: int) -> None:
        self.floor = max(self.floor, revision)
        for span in self.spans:
            span.revisions = [kept for kept in span.revisions if kept >= self.floor]
