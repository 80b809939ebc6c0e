"""Decides from the manual what one host's folder must contain, given what it contained and which commits it has got."""
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from .commit import Commit
from .tree import Entry, Tree

ROOT = (0, 0)
COVERAGE: Counter[str] = Counter()  # how often each case was judged


@dataclass(frozen=True)
class State:
    """All that decides the future of one path."""

    entry: Entry | None = None
    original: Entry | None = None  # which a managed file has replaced, and an override gives back
    local: Entry | None = None  # the last one that was replaced: new versions keep its owner and ACL, and its mode limits theirs


def exact_mode(path: str, commit: Commit, local: Entry | None) -> int:
    published = commit.files[path].mode
    if not local or commit.files[path].kind == "link":
        return published
    mode = published & local.mode
    if commit.owner(path, (-1, -1))[1] != -1 and published & ~mode & 0o070:
        case = "public" if published & 0o007 else "ACL" if local.has_acl else "opened"
        COVERAGE[f"mode for a named group: {case}"] += 1
        mode |= published & 0o070 if case == "opened" else 0
    for shift in 0, 3, 6:
        if (published & ~mode) >> shift & 1:
            case = "no override" if commit.word(path) != "override" else "added" if mode >> shift & 4 else "no reader"
            COVERAGE[f"execute bit: {case}"] += 1
            mode |= (case == "added") << shift
    return mode


def follow(path: str, state: State, last: Commit, commit: Commit) -> tuple[str, State]:
    """Returns the name of the case, and the state of path on a host that goes from last to commit."""
    word = commit.word(path)
    if path not in commit.files:
        word = word or last.word(path)
        if not last.manages(path):
            return "an unpublished path", state
        if word == "seed":
            return "a released file", state
        if word == "override" and state.original:
            return "a returned original", replace(state, entry=state.original)
        return "a removed file", replace(state, entry=None)
    if word == "seed" and state.entry:
        return "an existing seed", state
    case = "a managed file"
    if word == "seed" or not last.manages(path):
        case = "a takeover" if state.entry else "a new seed" if word == "seed" else "a new file"
        state = replace(state, original=state.entry, local=state.entry or state.local)
    wanted = commit.files[path]
    mode, has_acl = exact_mode(path, commit, state.local), bool(state.local and state.local.has_acl)
    owner = commit.owner(path, state.local.owner if state.local else ROOT)
    return case, replace(state, entry=replace(wanted, mode=mode, owner=owner, has_acl=has_acl))


@dataclass
class Judge:
    """The knowledge about one host. A deep copy of it is what an undo must restore."""

    tree: Tree = field(default_factory=dict)  # as last seen, with the later writes of the test
    commit: Commit = field(default_factory=Commit)  # which the host had then
    # A commit that the host may have had since, wholly or in part, and whose undo it may have missed.
    interrupted: Commit | None = None
    states: dict[str, set[State]] = field(default_factory=dict)  # a path has several only after such a commit
    own_folders: Tree = field(default_factory=dict)

    def note_write(self, path: str, entry: Entry) -> None:
        self.tree[path] = entry
        if entry.kind == "folder":
            self.own_folders[path] = entry
        else:
            self.states[path] = {replace(state, entry=entry) for state in self.states.get(path, {State()})}

    def _judge_file(self, path: str, commit: Commit, found: Entry | None) -> Iterator[str]:
        outcomes = set()
        for state in self.states.get(path, {State()}):
            case, outcome = follow(path, state, self.commit, commit)
            outcomes.add(outcome)
            if self.interrupted:
                case, between = "a path after an interrupted commit", follow(path, state, self.commit, self.interrupted)[1]
                outcomes.add(follow(path, between, self.interrupted, commit)[1])
        COVERAGE[case] += 1
        self.states[path] = {outcome for outcome in outcomes if outcome.entry == found}
        if not self.states[path]:
            wanted = " or ".join(sorted({str(outcome.entry) for outcome in outcomes}))
            yield f"{path}: {case} is {found}, but should be {wanted}; it was {self.tree.get(path)}"

    def _judge_folder(self, path: str, commit: Commit, tree: Tree) -> Iterator[str]:
        found = tree.get(path)
        if path in self.own_folders:
            wanted: Entry | None = self.own_folders[path]
        elif path in commit.folders():
            wanted = Entry("folder", "", 0o755, commit.owner(path, ROOT, is_folder=True))
        else:
            wanted = found if any(other.startswith(path + "/") for other in tree) else None
        if found != wanted:
            yield f"{path}: a folder is {found}, but should be {wanted}"

    def judge(self, commit: Commit, tree: Tree) -> list[str]:
        """Returns the differences between tree and what commit should have made of the folder, and moves on."""
        differences: list[str] = []
        for path in sorted({*tree, *self.tree, *commit.files, *(self.interrupted or commit).files}):
            if any(entry and entry.kind == "folder" for entry in (tree.get(path), self.tree.get(path))):
                differences += self._judge_folder(path, commit, tree)
            else:
                differences += self._judge_file(path, commit, tree.get(path))
        self.tree, self.commit, self.interrupted = tree, commit, None
        return differences


def compare_hosts(commit: Commit, judges: dict[str, Judge]) -> Iterator[str]:
    """Yields the published paths in which the hosts differ, apart from seeds and the hosts' own folders."""
    own = {path for judge in judges.values() for path in judge.own_folders}
    for path in sorted(set(filter(commit.manages, commit.files)) | (commit.folders() - own)):
        entries = {name: judge.tree[path] for name, judge in judges.items()}
        if len({(entry.kind, entry.content, entry.owner) for entry in entries.values()}) > 1:
            yield f"{path} differs between the hosts: {entries}"
