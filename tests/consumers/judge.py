"""Compares what the consumers of a host serve with what they serve on the local disk.

Where a consumer notices a change on the local disk, it must notice it on every host. It must never serve
anything but a whole version. EXCEPTIONS has the only cases in which it may.
"""
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from .content import Files
from .hosts import Served
from .masks import Fault
from .signs import Sign
from .writers import Timing


@dataclass(frozen=True)
class Excuse:
    reason: str
    hosts: tuple[str, ...]
    changes: tuple[str, ...] | None  # None: all
    signs: tuple[Sign, ...]
    allows_mixture: bool = False
    needs_whole_pages: bool = False  # only if the new version has the size of a database
    is_certain: bool = True  # it occurs in every run, so the test fails once it is obsolete


CLUSTER_TIMES = ("writer", "member", "plain-client")
MOUNTS = (*CLUSTER_TIMES, "client")
TIMES = (Sign.LOADED, Sign.BUILT)
DESCRIPTORS = (Sign.DESCRIPTOR, Sign.BLOCKING)
ROLLOUTS = ("rollout waits", "rollout fails", "rollout is corrected", "rollout restarts")
IN_PLACE = ("edit", "publish", "publish during a reload", "preserve", "preserve equal", "undo", "restore", *ROLLOUTS)
DATABASE_PAGE_SIZE = 512

# concordfs(7) lists the same cases under "Changes that a program can miss".
EXCEPTIONS = (
    Excuse("old times after --preserve", CLUSTER_TIMES, ("preserve",), TIMES),
    Excuse("equal times after --preserve", CLUSTER_TIMES, ("preserve equal",), (*TIMES, Sign.STAMP)),
    Excuse("old times after a rollout", ("plain-client",), ROLLOUTS, TIMES),
    Excuse("old files beside new ones", ("sync",), None, (Sign.ORDER,), is_certain=False),
    Excuse("callers that /proc hides", ("hidden-client",), None, DESCRIPTORS, allows_mixture=True),
    # Such a file may be a database, and SQLite would lose its lock if the inode number changed.
    Excuse(
        "whole pages without O_NONBLOCK", MOUNTS, IN_PLACE, (Sign.BLOCKING,),
        allows_mixture=True, needs_whole_pages=True,
    ),
)


@dataclass(frozen=True)
class KnownMiss:
    reason: str
    writers: tuple[str, ...]
    hosts: tuple[str, ...]
    models: tuple[str, ...]
    faults: Fault


UNCHECKED = ("member", "client", "hidden-client")

# The cases of events.py that stay wrong. concordfs(7) lists them under "inotify".
KNOWN_MISSES = (
    KnownMiss(
        "no close_write for a script", ("install of a script",), (*UNCHECKED, "plain-client"),
        ("close_write", "complete files"), Fault.OLD,
    ),
    KnownMiss("no close_write after a rename", ("mv before close",), UNCHECKED, ("close_write",), Fault.OLD),
    KnownMiss(
        "a half file that was renamed, with --check", ("mv in a slow write",), ("plain-client",),
        ("create", "close_write"), Fault.HALF | Fault.CUT,
    ),
    KnownMiss(
        "a replaced folder, with --check", ("mv of two folders", "rm -r, mv"), ("plain-client",),
        ("complete files", "viper"), Fault.OLD,
    ),
)


@dataclass(frozen=True)
class Step:
    """A change that has been made on the local disk."""

    change: str
    files: Files
    reference: Served
    ways: dict[str, str] = field(default_factory=dict)  # the command that has edited each file


@dataclass(frozen=True)
class Difference:
    host: str
    change: str
    sign: Sign
    is_mixture: bool
    text: str
    name: str
    size: int  # of the version that the consumer should have served

    def excuse(self) -> Excuse | None:
        # An empty file keeps its inode number too, but nothing is read from it.
        has_whole_pages = self.size > 0 and self.size % DATABASE_PAGE_SIZE == 0
        for excuse in EXCEPTIONS:
            if (
                self.host in excuse.hosts
                and (excuse.changes is None or self.change in excuse.changes)
                and self.sign in excuse.signs
                and (excuse.allows_mixture or not self.is_mixture)
                and (has_whole_pages or not excuse.needs_whole_pages)
            ):
                return excuse
        return None


@dataclass(frozen=True)
class Miss:
    """A watcher of events.py has done worse than on the local disk."""

    writer: str
    host: str
    timing: Timing
    model: str
    fault: Fault
    story: str

    def is_covered_by(self, known: KnownMiss) -> bool:
        is_listed = self.writer in known.writers and self.host in known.hosts and self.model in known.models
        return is_listed and self.fault in known.faults


def describe(content: bytes) -> str:
    return content.decode() if content.startswith(b"error") else f"{len(content)} bytes, no whole version"


class Judge:
    def __init__(self) -> None:
        self.versions: dict[str, list[bytes]] = {}
        self.noticed: Counter[Sign] = Counter()  # on the local disk, and thus demanded
        self.excused: Counter[Excuse] = Counter()
        self.failures = 0

    def add_versions(self, files: Files) -> None:
        for name, content in files.items():
            self.versions.setdefault(name, []).append(content)

    def compare(self, host: str, step: Step, served: Served) -> Iterator[Difference]:
        for kind, contents in served.items():
            for name, content in contents.items():
                wanted = kind.view(step.files[name])
                if content == wanted:
                    continue
                is_whole = any(content == kind.view(old) for old in reversed(self.versions[name]))
                if is_whole and step.reference[kind][name] != wanted:
                    continue
                way = f" after `{step.ways[name]}`" if step.ways else ""
                got = "an old version" if is_whole else describe(content)
                size = len(step.files[name])
                text = f"{kind.__name__}: {name} ({size} bytes){way}: {got}"
                yield Difference(host, step.change, kind.sign, not is_whole, text, name, size)

    def compare_reads(
        self, host: str, change: str, states: Sequence[Files], reads: Sequence[tuple[str, bytes]]
    ) -> Iterator[Difference]:
        """Demands that the reads fit the states in their order. A state may be skipped."""
        for name, content in reads:
            rest = next((states[i:] for i, files in enumerate(states) if files[name] == content), None)
            if rest is None:
                is_whole = content in self.versions[name]
                got = "an old version, after a newer one of some file" if is_whole else describe(content)
                yield Difference(host, change, Sign.ORDER, not is_whole, f"Scanner: {name}: {got}", name, len(content))
            states = rest or states

    def count(self, step: Step) -> None:
        for kind, contents in step.reference.items():
            self.noticed[kind.sign] += sum(x == kind.view(step.files[name]) for name, x in contents.items())

    def fail(self, text: str) -> None:
        self.failures += 1
        print(f"wrong: {text}")

    def record(self, differences: Collection[Difference]) -> None:
        for difference in dict.fromkeys(differences):
            if excuse := difference.excuse():
                self.excused[excuse] += 1
            else:
                self.fail(f"{difference.change}: {difference.host}: {difference.text}")

    def record_misses(self, misses: Collection[Miss], is_complete: bool) -> None:
        for x in misses:
            text = f"{x.writer}: {x.host}: {x.timing.name}: watcher of {x.model}: {x.fault.name}; heard {x.story}"
            if any(x.is_covered_by(known) for known in KNOWN_MISSES):
                print(f"known: {text}")
            else:
                self.fail(text)
        for known in KNOWN_MISSES:
            if is_complete and not any(x.is_covered_by(known) for x in misses):
                self.fail(f"no more {known.reason}: delete that case here and in concordfs(7)")

    def finish(self, is_complete: bool) -> None:
        for sign, count in self.noticed.items():
            print(f"{count:6} demanded: {sign.value}")
            if not count:
                self.fail(f"the local disk never shows {sign.value}, so nothing was compared")
        for excuse in EXCEPTIONS:
            print(f"{self.excused[excuse]:6} excused: {excuse.reason}")
            if is_complete and excuse.is_certain and not self.excused[excuse]:
                self.fail(f"no more {excuse.reason}: delete that exception here and in concordfs(7)")
        print(f"{sum(self.noticed.values())} cases, {self.failures} differences")
