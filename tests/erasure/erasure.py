"""The course of one erasure, and the part of its contract that does not depend on how it chooses versions."""
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from . import judge
from .cluster import ONCE_CLIENT, soon
from .disk import ERASED, Reading, read, show
from .model import File, Span
from .report import Report
from .world import World

NO_HISTORY = 3  # the exit status

Search = Callable[[list[Path]], list[tuple[str, bytes]]]  # returns files of these folders, each with a secret in it


class Erasure(ABC):
    kind: str

    def __init__(self, world: World) -> None:
        self.world, self.random, self.model, self.content = world, world.random, world.model, world.content
        self.cluster, self.tally = world.cluster, world.tally
        self.member = self.random.choice(self.cluster.reachable())
        self.ignores_absent = bool(self.cluster.hosts) and self.random.random() < 0.7
        self.tops: list[str] = []  # the PATHs
        self.options: list[object] = []
        self.input = b""
        self.held: list[File] = []  # open during the erasure
        self.taken: list[Span] = []  # have lost a revision in this erasure
        self.was_repeated = False

    @abstractmethod
    def choose(self) -> None:
        """Sets tops, options and input. Without tops, nothing is erased."""

    @abstractmethod
    def must_erase(self, span: Span) -> bool:
        """Returns whether all revisions of span must fail afterwards."""

    @abstractmethod
    def may_erase(self, span: Span, preview: Report) -> bool:
        """Returns whether any of them may fail."""

    @abstractmethod
    def check_report(self, preview: Report, report: Report) -> None:
        """Checks the files and pins that were named, and those that were not."""

    @abstractmethod
    def search_for_secrets(self, report: Report) -> Search | None:
        """Returns the search for what no disk may have any more, if there is such a thing."""

    def play(self) -> None:
        self.choose()
        if not self.tops:
            return
        preview = self.run("--dry-run")
        is_compacted = preview.status == NO_HISTORY and self.model.floor > 0
        self.tally.cell("dry run works", preview.status == 0 or is_compacted, self.tops, preview.output[-400:])
        if preview.status:
            return
        report = self.erase_beside_readers()
        self.note_erased(preview)
        self.check_status(report)
        self.check_report(preview, report)
        search = self.search_for_secrets(report)
        if search and report.status == 0:
            hosts = [host for host in self.cluster.hosts if host != ONCE_CLIENT or not self.ignores_absent]
            self.check_disks("gone at once with status 0", search, self.cluster.members + hosts, may_wait=False)

        had_fault = self.cluster.fault is not None
        self.cluster.end_fault()
        self.world.record(self.member)
        judge.check_files(self.world, self.cluster.members)
        judge.check_pins(self.world)
        judge.check_versions(self.world, self.cluster.members)
        judge.check_store(self.world, self.member)
        judge.check_hosts(self.world)
        if search:
            self.check_disks("gone when all are back", search, self.cluster.members + self.cluster.hosts, had_fault)

    def run(self, *options: str) -> Report:
        top = self.cluster.top(self.member)
        result = self.cluster.run("erase", *options, *self.options, *(top / path for path in self.tops), text=self.input)
        report = Report(result, top)
        self.tally.say(*result.args, f"-> {report.status}\n{report.output}")
        return report

    def erase(self) -> Report:
        options = ["--yes", "--ignore-absent"] if self.ignores_absent else ["--yes"]
        earlier = self.cluster.fault
        was_away = earlier is not None and not earlier.timer.is_alive()
        if self.random.random() < 0.3:
            self.cluster.start_fault(within_s=2, spared=self.member)
        report = self.run(*options)
        if self.cluster.fault and report.is_interrupted():
            self.was_repeated = True
            report = self.run(*options)
        if earlier and was_away:
            self.tally.cell("absent member is named", earlier.member in report.members, report.output[-400:])
        self.tally.seen["erasures"] += 1
        self.tally.seen["erasures repeated"] += self.was_repeated
        self.tally.seen[f"erasures {self.kind} with status {report.status}"] += 1
        return report

    def erase_beside_readers(self) -> Report:
        spans = [span for span in self.model.spans_below(*self.tops) if span.readable()]
        spans = self.random.sample(spans, min(len(spans), 2)) if self.random.random() < 0.3 else []
        self.held = [span.file for span in spans]
        with ExitStack() as stack:
            paths = [self.cluster.snapshot(self.member, span.readable()[-1]) / span.file.path for span in spans]
            readers = [stack.enter_context(open(path, "rb")) for path in paths]
            report = self.erase()
            for reader, file in zip(readers, self.held):
                try:
                    got: Reading = reader.read()
                except OSError as error:
                    got = str(error)
                self.tally.cell("open file keeps its content", got == file.data, file.path, show(got))
        return report

    def note_erased(self, preview: Report) -> None:
        """Where the contract leaves a choice, one member tells the result. It then holds for all, and for good."""
        for span in self.model.spans:
            revisions = span.readable()
            if not revisions:
                continue
            if self.must_erase(span):
                span.erased.update(revisions)
            elif self.may_erase(span, preview):
                span.erased.update(revision for revision in revisions if self.fails(span, revision))
            if span.readable() != revisions:
                self.taken.append(span)

    def fails(self, span: Span, revision: int) -> bool:
        got = read(self.cluster.snapshot(self.member, revision) / span.file.path, 1)
        self.tally.cell("optional version is right or fails", got in (span.file.data[:1], ERASED),
                        span.file.path, revision, show(got))
        return got == ERASED

    def check_status(self, report: Report) -> None:
        reasons = report.reasons(self.ignores_absent)
        self.tally.seen.update(f"status 1 for: {reason}" for reason in reasons)
        self.tally.cell("status is 1 exactly if a line says why", report.status == (1 if reasons else 0),
                        self.tops, report.status, report.output[-400:])
        for member in report.members:
            self.tally.cell("named member is away", member not in self.cluster.reachable()
                            and member in self.cluster.members, member)
        for host in report.hosts:
            # A host is cut off until it has noticed that its member is frozen.
            is_away = host == ONCE_CLIENT or (host in self.cluster.hosts and bool(report.members))
            self.tally.cell("named host is away", is_away, host, report.output[-400:])
        for path in report.unpacked:
            file = self.model.files.get(path)
            self.tally.cell("unpacked file was changed in place", bool(file and self.model.may_store_more(file.data)), path)

    def check_disks(self, kind: str, search: Search, names: list[str], may_wait: bool) -> None:
        folders = [self.cluster.data(name) for name in names]
        found = search(folders)
        if found and may_wait:  # a member continues its scrub after its return
            soon(lambda: not search(folders))
            found = search(folders)
        secrets = {secret for _, secret in found}
        had = [f"{span.file.path}@{span.revisions[:1]}{'' if span.readable() else ' (erased)'}"
               for span in self.model.spans if any(secret in span.file.data for secret in secrets)]
        self.tally.cell(f"{self.kind}: {kind}", not found, self.tops, found[:2], "was in", *had)
        self.content.tokens -= secrets  # later erasures would report them again
