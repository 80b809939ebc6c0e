"""Compares the output of "sync --dry-run" with what the first sync then does."""
from collections.abc import Iterator
from dataclasses import dataclass, field

from .commit import group_id, user_id
from .tree import Entry, Tree


@dataclass
class Prediction:
    word: str
    details: str
    diff: list[str] = field(default_factory=list)

    def states(self) -> list[Entry]:
        """Returns the old and the new state, or the only one, without contents."""
        entries = []
        for state in self.details.partition(";")[0].split(" -> "):
            kind, mode, owner = state.split()
            user, group = owner.split(":")
            entries.append(Entry(kind, "", int(mode, 8), (user_id(user), group_id(group))))
        return entries


def parse(output: str) -> dict[str, Prediction]:
    predictions: dict[str, Prediction] = {}
    for line in output.splitlines():
        if line[0].islower():
            path, _, details = line[9:].partition("\t")
            predictions[path] = last = Prediction(line[:9].strip(), details)
        elif line[0] in "+-" and not line.startswith(("+++ ", "--- ")):
            last.diff.append(line)
    return predictions


def _word(before: Entry | None, after: Entry | None) -> str:
    if not before or not after:
        return "removed" if before else "created"
    if (before.kind, before.content) != (after.kind, after.content):
        return "replaced"
    return "owner" if before.owner != after.owner else "mode"


def _diff(before: Entry | None, after: Entry | None) -> list[str]:
    """All contents have one line."""
    if any(entry and not entry.mode & 0o004 for entry in (before, after)) or _word(before, after) in ("owner", "mode"):
        return []
    return [sign + entry.content.strip() for sign, entry in (("-", before), ("+", after)) if entry and entry.content]


def compare(predictions: dict[str, Prediction], before: Tree, after: Tree) -> Iterator[str]:
    for path in sorted(before.keys() | after.keys() | predictions.keys()):
        old, new, said = before.get(path), after.get(path), predictions.get(path)
        states = list(dict.fromkeys(Entry(x.kind, "", x.mode, x.owner) for x in (old, new) if x))
        happened = None if old == new else (_word(old, new), states, _diff(old, new))
        if happened != (said and (said.word, said.states(), said.diff)):
            yield f"{path}: the dry run says {said}, but it went from {old} to {new}"
