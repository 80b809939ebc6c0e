"""Models of watchers that listen to only some events of a folder.

One listener on each host reads a file after each of its events. A model takes the reads at the events of its mask.
"""
import enum
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from .signs import Event, FileWatch, Watcher
from .writers import CASES, OLD, Case


class Fault(enum.Flag):
    OLD = enum.auto()  # it ends with the old content
    CUT = enum.auto()  # it ends with a part of the new content
    HALF = enum.auto()  # it has loaded such a part at some time
    STOPPED = enum.auto()


@dataclass(frozen=True)
class Heard:
    event: Event
    content: bytes | None
    is_file: bool  # the watched name is no link or folder


@dataclass(frozen=True)
class Model:
    name: str
    reads_at: Event
    stops_at: Event = Event(0)
    counts: Fault = ~Fault(0)

    def faults(self, story: Sequence[Heard], new: bytes) -> Fault:
        loaded, found = OLD, Fault(0)
        for heard in story:
            if heard.event & self.stops_at:
                found |= Fault.STOPPED
                break
            if heard.event & self.reads_at and heard.content is not None:
                loaded = heard.content
                if loaded not in (OLD, new):
                    found |= Fault.HALF
        if loaded != new:
            found |= Fault.OLD if loaded == OLD else Fault.CUT
        return found & self.counts

    def possible_faults(self, story: Sequence[Heard], new: bytes) -> Fault:
        """Returns the faults on a local disk, where the watcher is taken to lose each race with the writer."""
        early = Event.CREATE | Event.MODIFY
        worst: list[Heard] = []
        for heard in story:
            if heard.is_file and heard.event & early:
                worst.append(Heard(heard.event, b"", True))
            if heard.event & Event.DELETE:
                worst.append(Heard(heard.event, None, False))
            elif not (heard.is_file and heard.event & Event.CREATE):
                worst.append(heard)
        found = self.faults(worst, new)
        return self.counts if found & Fault.STOPPED else found


MODELS = (
    Model("complete files", Event.CLOSE_WRITE | Event.MOVED_TO),
    Model("create, modify, delete", Event.CREATE | Event.MODIFY | Event.DELETE),
    Model("create", Event.CREATE),
    Model("viper", Event.CREATE | Event.MODIFY | Event.MOVED_TO, stops_at=Event.DELETE),
    Model("close_write", Event.CLOSE_WRITE),
    # publish and undo write a file in place, so only their model on the disk is a rename.
    Model("moved_to", Event.MOVED_TO, counts=Fault.HALF),
)
MARKS = "marks"


def read_or_none(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except OSError:
        return None


class Listener(Watcher):
    """A new name in the folder MARKS shows that the events of all earlier changes have come."""

    names = ()

    def __init__(self, folder: Path, scratch: Path) -> None:
        super().__init__(folder, scratch)
        mask = Event.MOVED_FROM
        for model in MODELS:
            mask |= model.reads_at | model.stops_at
        self.cases = {self.watch(folder / case.folder, mask): case for case in CASES}
        self.marks = self.watch(folder / MARKS, Event.CREATE)
        self.last_mark = ""
        self.stories: dict[Case, list[Heard]] = {}

    def work(self) -> None:
        for watch, event, name in self.take_events():
            case = self.cases.get(watch)
            if watch == self.marks:
                self.last_mark = name
            elif case and name == case.writer.watched:
                watched = self.folder / case.folder / name
                is_file = not watched.is_symlink() and not watched.is_dir()
                heard = Heard(event, read_or_none(self.folder / case.path), is_file)
                self.stories.setdefault(case, []).append(heard)

    def get_last_mark(self) -> str:
        return self.last_mark

    def take_stories(self) -> dict[Case, list[Heard]]:
        stories, self.stories = self.stories, {}
        return stories


class EachFileWatch(FileWatch):
    names = tuple(case.path for case in CASES)
