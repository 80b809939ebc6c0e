"""The contract of "erase --containing FILE PATH.."."""
import os
import re
from functools import partial

from .content import BOUNDARY, TOKEN_SIZE, around
from .disk import find_text
from .erasure import Erasure, Search
from .model import Span, is_below
from .report import Report

BYTE_ORDER_MARKS = b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"
SED_FILE = re.compile(r"(.*/)?sed\w{6}")  # the model does not learn the temporary names of sed


class ByText(Erasure):
    kind = "by text"
    text = b""

    def candidates(self, spans: list[Span]) -> dict[str, list[bytes]]:
        """Returns texts of each kind."""
        contents = [span.file.data for span in spans]
        tokens = sorted(self.content.tokens_in(self.random.choice(contents)))
        data = self.random.choice(contents)
        start = self.random.randrange(len(data) - TOKEN_SIZE + 1)
        crossing = [(data, end) for data in contents for end in range(BOUNDARY, len(data) - TOKEN_SIZE, BOUNDARY)]
        overwritten = {token for data in contents for base in self.model.bases.get(data, ())
                       for token in self.content.tokens_in(base) - self.content.tokens_in(data)}
        return {
            "token": tokens,
            "piece": [data[start:start + self.random.choice([TOKEN_SIZE, 200, 20000])]],
            "across 256 KiB": [around(data, end) for data, end in crossing],
            "across 1 MiB": [around(data, end) for data, end in crossing if end % (4 * BOUNDARY) == 0],
            "across two writes": self.content.seams[-12:],
            "overwritten token": sorted(overwritten),
        }

    def choose(self) -> None:
        spans = [span for span in self.model.spans if span.readable() and len(span.file.data) >= TOKEN_SIZE]
        if not spans:
            return
        candidates = [(kind, texts) for kind, texts in self.candidates(spans).items() if texts]
        kind, texts = self.random.choice(candidates)
        self.text = self.random.choice(texts).rstrip(b"\r\n")
        while self.text.startswith(BYTE_ORDER_MARKS):
            self.text = self.text[1:]
        self.tally.seen[f"texts: {kind}"] += 1
        self.tally.say("text:", kind, len(self.text), self.text[:40])

        folders = sorted({os.path.dirname(span.file.path) for span in spans if self.text in span.file.data} - {""})
        self.tops = [self.random.choice(folders) if folders and self.random.random() < 0.5 else "."]
        given = self.text + self.random.choice([b"", b"\n"])
        if self.random.random() < 0.5:
            self.options, self.input = ["--containing", "-"], given
        else:
            (self.cluster.work / "text").write_bytes(given)
            self.options = ["--containing", self.cluster.work / "text"]

    def must_erase(self, span: Span) -> bool:
        return is_below(span.file.path, *self.tops) and self.text in span.file.data and not self.model.has_lasted(span)

    def may_erase(self, span: Span, preview: Report) -> bool:
        return is_below(span.file.path, *self.tops) and self.model.may_store(span.file.data, self.text)

    def check_report(self, preview: Report, report: Report) -> None:
        for each in preview, report:
            self.tally.cell("text is not printed", self.text.decode("latin-1") not in each.output)
            self.check_keepers(each)
        lost = {span.file.path for span in self.taken}
        listed = {path for path in preview.losing if not SED_FILE.fullmatch(path)}
        self.tally.cell("dry run lists the files that lose versions", listed <= lost <= listed | preview.to_repack,
                        "listed:", sorted(listed), "lost:", sorted(lost))
        if not self.was_repeated:
            self.tally.cell("erasure lists what the dry run did", report.losing == preview.losing | preview.to_repack,
                            sorted(report.losing), sorted(preview.losing), sorted(preview.to_repack))
        self.tally.seen["files repacked for a text"] += len(preview.to_repack)

    def check_keepers(self, report: Report) -> None:
        cell = self.tally.cell
        current = {file.path for file in self.model.below(*self.tops) if self.text in file.data}
        cell("exactly the current files with the text are named", report.current - report.unpacked == current,
             sorted(report.current), "not", sorted(current))
        pinned = [(name, file.data) for name, pin in self.model.pins.items() for file in pin.files
                  if is_below(file.path, *self.tops)]
        needed = {name for name, data in pinned if self.text in data}
        allowed = {name for name, data in pinned if self.model.may_store(data, self.text)}
        cell("exactly the pins with the text are named", needed <= report.pins <= allowed, report.pins, "not", needed)
        cell("no other file is named", not (report.moves or report.links or report.copies), report.output[-400:])

    def search_for_secrets(self, report: Report) -> Search | None:
        outside = [span.file for span in self.model.spans if not is_below(span.file.path, *self.tops)]
        if report.current or report.pins or report.unpacked:
            return None
        if any(self.model.may_store(file.data, self.text) for file in outside + self.held):
            return None
        return partial(find_text, self.text)
