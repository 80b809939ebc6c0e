"""A state of the repository, and what its rules mean according to concordfs-sync(8)."""
import grp
import pwd
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from .tree import Tree, folders_of


def user_id(name: str) -> int:
    return int(name) if name.isdigit() else pwd.getpwnam(name).pw_uid


def group_id(name: str) -> int:
    return int(name) if name.isdigit() else grp.getgrnam(name).gr_gid


@dataclass(frozen=True)
class Rule:
    pattern: str
    word: str = ""  # override or seed
    owner: str = ""

    def _names(self, path: str, is_folder: bool) -> bool:
        if self.pattern.endswith("/") and not is_folder:
            return False
        if "/" not in self.pattern.rstrip("/"):
            return fnmatchcase(path.rpartition("/")[2], self.pattern.rstrip("/"))
        names, globs = path.split("/"), self.pattern.strip("/").split("/")
        return len(names) == len(globs) and all(map(fnmatchcase, names, globs))

    def covers(self, path: str, is_folder: bool) -> bool:
        return self._names(path, is_folder) or any(self._names(above, True) for above in folders_of(path))

    def __repr__(self) -> str:
        pattern = f'"{self.pattern}"' if " " in self.pattern else self.pattern
        return " ".join(filter(None, [pattern, self.word, self.owner and f"owner={self.owner}"]))


@dataclass
class Commit:
    files: Tree = field(default_factory=dict)
    rules: list[Rule] = field(default_factory=list)

    def copy(self) -> "Commit":
        return Commit(dict(self.files), list(self.rules))

    def word(self, path: str) -> str:
        return next((rule.word for rule in reversed(self.rules) if rule.word and rule.covers(path, False)), "")

    def manages(self, path: str) -> bool:
        return path in self.files and self.word(path) != "seed"

    def folders(self) -> set[str]:
        return {folder for path in self.files for folder in folders_of(path)}

    def owner(self, path: str, unstated: tuple[int, int], is_folder: bool = False) -> tuple[int, int]:
        """Returns the owner of path, with the parts of unstated that the rules do not give."""
        stated = next((rule.owner for rule in reversed(self.rules) if rule.owner and rule.covers(path, is_folder)), "")
        user, _, group = stated.partition(":")
        return user_id(user) if user else unstated[0], group_id(group) if group else unstated[1]

    def effect(self) -> object:
        """Returns a value that is equal for commits with the same files and words."""
        return {path: (entry, self.word(path), self.owner(path, (-1, -1))) for path, entry in self.files.items()}
