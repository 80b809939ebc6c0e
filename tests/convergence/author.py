"""Invents commits and local files."""
import random
from dataclasses import replace

from .commit import Commit, Rule
from .tree import Entry, Tree, folders_of

VERDICT = "verdict"  # the hook of each host fails while this file has the word "bad"
# Hosts may have files of their own at these paths.
SHARED = ["redis.conf", "my app.conf", "logrotate.d/nginx", "logrotate.d/app", "ssl/db.key", "sites/on/default"]
PATHS = SHARED + ["app.conf", "run.sh", "ssl/web.key", "ssl/web.crt", "sites/on/shop", "lib/a/b.conf"]
PATTERNS = ["*.key", "*.conf", "ssl/", "sites", "on/", "sites/*/", "logrotate.d/*", "lib/a/", "app*"]
OWNERS = ["daemon", "bin:sys", ":daemon", "4242:4243", "4242", "root:root"]
MODES = {".key": [0o600, 0o640, 0o640, 0o644], "": [0o644, 0o644, 0o644, 0o755, 0o755, 0o750, 0o640, 0o751]}
LOCAL_MODES = [0o644, 0o644, 0o640, 0o600, 0o600, 0o755, 0o700, 0o604]
LOCAL_OWNERS = [(0, 0), (0, 0), (5000, 5001), (0, 5001)]


class Author:
    def __init__(self, chance: random.Random) -> None:
        self.chance = chance
        self.count = 0
        self.effects: list[object] = []
        # Where some host may have a file that is not managed. Without a word, such a host rightly rejects the path.
        self.contested: set[str] = set()
        self.taken: set[str] = set()  # local files that a first sync has taken over

    def text(self, origin: str) -> str:
        self.count += 1
        return f"{origin} {self.count}\n"

    def _entry(self, path: str, origin: str) -> Entry:
        if path.startswith("sites/") and self.chance.random() < 0.5:
            return Entry("link", self.text(origin).strip(), 0o777)
        return Entry("file", self.text(origin), self._mode(path))

    def _mode(self, path: str) -> int:
        return self.chance.choice(MODES[".key" if path.endswith(".key") else ""])

    def local_files(self, host: str, share: float, published: Commit) -> Tree:
        tree: Tree = {}
        for path in SHARED + ["local.conf", "logrotate.d/syslog"]:
            if self.chance.random() >= share:
                continue
            entry = self._entry(path, host)
            if path in published.files and self.chance.random() < 0.25:
                entry = published.files[path]
            if entry.kind == "file":
                # Paths that can become links get no ACL, because a link would not pass it on.
                has_acl = not path.startswith("sites/") and self.chance.random() < 0.2
                entry = replace(entry, mode=self.chance.choice([entry.mode, *LOCAL_MODES]), has_acl=has_acl)
            for folder in folders_of(path):
                tree.setdefault(folder, Entry("folder", "", 0o755, (0, self.chance.choice([0, 5001]))))
            tree[path] = replace(entry, owner=self.chance.choice(LOCAL_OWNERS))
            (self.taken if published.manages(path) else self.contested).add(path)
        return tree

    def note(self, commit: Commit) -> None:
        """Takes into account that a host may stay with commit."""
        self.contested |= {path for path in PATHS if commit.word(path) == "seed"}
        self.contested |= self.taken - commit.files.keys()

    def _rule(self) -> Rule:
        word = self.chance.choice(["", "", "override", "override", "seed"])
        owner = self.chance.choice(OWNERS) if not word or self.chance.random() < 0.3 else ""
        is_broad = self.chance.random() < (0.1 if word == "seed" else 0.5)
        return Rule(self.chance.choice(PATTERNS if is_broad else SHARED if word else PATHS), word, owner)

    def _change(self, commit: Commit) -> None:
        path, roll = self.chance.choice(PATHS + SHARED), self.chance.random()
        if roll < 0.1 and path in commit.files and commit.files[path].kind == "file":
            commit.files[path] = replace(commit.files[path], mode=self._mode(path))
        elif roll < 0.4:
            commit.files[path] = self._entry(path, "published")
        elif roll < 0.6:
            commit.files.pop(path, None)
            if self.chance.random() < 0.5:
                commit.rules = [rule for rule in commit.rules if rule.pattern.lstrip("/") != path]
        elif roll < 0.83:
            commit.rules.insert(self.chance.randint(0, len(commit.rules)), self._rule())
        elif roll < 0.98 and commit.rules:
            del commit.rules[self.chance.randrange(len(commit.rules))]
        else:
            commit.rules = []

    def following(self, last: Commit, change_count: int) -> Commit:
        """Returns a commit that every host must accept, whichever earlier ones it has seen."""
        commit = last.copy()
        self.effects.append(last.effect())
        for _ in range(change_count):
            self._change(commit)
        for path in sorted(self.contested & commit.files.keys()):
            if not commit.word(path):
                commit.rules.append(Rule("/" + path, self.chance.choice(["override", "override", "seed"])))
        # A repeat of earlier files and words would count as a return, and an unchanged source would make no revision.
        if VERDICT not in commit.files or commit.effect() in self.effects:
            self.set_verdict(commit, "good")
        self.effects.append(commit.effect())
        return commit

    def set_verdict(self, commit: Commit, verdict: str) -> None:
        commit.files[VERDICT] = Entry("file", self.text(verdict), 0o644)
