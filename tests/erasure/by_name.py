"""The contract of "erase PATH.."."""
import os
from functools import partial

from .disk import find_tokens
from .erasure import Erasure, Search
from .model import File, Span, is_below, swap_file_of
from .report import Report


class ByName(Erasure):
    kind = "by name"

    def choose(self) -> None:
        paths = sorted({path for state in self.model.states if state.revision >= self.model.floor and not state.is_midway
                        for path in state.contents})
        chosen = self.random.sample(paths, min(len(paths), self.random.choice([1, 1, 2])))
        self.tops = sorted({self.random.choices([path, os.path.dirname(path) or path, "."], [78, 19, 3])[0]
                            for path in chosen})

    def must_erase(self, span: Span) -> bool:
        return is_below(span.file.path, *self.tops) and bool(span.file.data) and not self.model.has_lasted(span)

    def may_erase(self, span: Span, preview: Report) -> bool:
        return is_below(span.file.path, *self.tops) or span.file.path in preview.listed

    def check_report(self, preview: Report, report: Report) -> None:
        model, cell = self.model, self.tally.cell
        cell("current content does not count", not report.current, report.current)
        known = {span.file.path for span in model.spans}
        for path, other in report.moves:
            cell("named destination has existed", {path, other} <= known and not is_below(other, *self.tops), path, other)
        for path, other in report.links:
            cell("named hard link exists", model.are_linked(path, other), path, other)
        for path in report.copies:
            cell("named swap file exists", path in model.files, path)
        for swap in map(swap_file_of, self.tops):
            if swap in model.files and model.files[swap].data and not is_below(swap, *self.tops):
                cell("existing swap file is named", swap in report.copies, swap)
        for name in report.pins:
            files = model.pins[name].files if name in model.pins else []
            cell("named pin has another version",
                 any(not model.is_current(file) or model.may_store_more(file.data) for file in files), name, self.tops)
        for name, pin in model.pins.items():
            if any(is_below(file.path, *self.tops) and file.data and not model.is_current(file) for file in pin.files):
                cell("pin with an old version is named", name in report.pins, name, self.tops)

    def survivors(self, report: Report) -> list[File]:
        """Returns all that can still be read, and what deleted pins have left of files outside the PATHs."""
        return [*self.model.files.values(), *(file for pin in self.model.pins.values() for file in pin.files),
                *(file for file in self.model.released
                  if not is_below(file.path, *self.tops) and file.path not in report.listed),
                *(span.file for span in self.model.spans if span.readable())]

    def tokens_kept_by(self, file: File, report: Report) -> set[bytes]:
        """Overwritten bytes count only if the command has admitted that something stays."""
        is_admitted = file.path in report.only_named or bool(report.moves or report.links or report.copies
                                                             or report.pins or report.unpacked)
        contents = [file.data, *(self.model.bases.get(file.data, ()) if is_admitted else ())]
        return {token for data in contents for token in self.content.tokens_in(data)}

    def search_for_secrets(self, report: Report) -> Search | None:
        origins: dict[bytes, set[int]] = {}  # of the erased versions that have each token
        for span in self.model.spans_below(*self.tops):
            if span.erased and not span.readable():
                for token in self.content.tokens_in(span.file.data):
                    origins.setdefault(token, set()).update([self.model.origin(span.file)] if span in self.taken else [])
        secrets = set(origins).difference(*(self.content.tokens_in(file.data) for file in self.held))
        names_keepers = bool(report.moves or report.links or report.copies or report.pins)
        for file in self.survivors(report):
            tokens = self.tokens_kept_by(file, report) & secrets
            is_inside = is_below(file.path, *self.tops)
            if names_keepers or file.path in report.only_named or (is_inside and self.model.is_current(file)):
                secrets -= tokens
            elif not is_inside:  # only an independent copy is an excuse
                secrets -= {token for token in tokens if self.model.origin(file) not in origins[token]}
        self.tally.seen["tokens searched"] += len(secrets)
        return partial(find_tokens, secrets) if secrets else None
