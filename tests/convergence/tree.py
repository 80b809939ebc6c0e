"""What a folder on a disk contains."""
import os
import stat
import struct
from dataclasses import dataclass
from pathlib import Path

ACL_NAME = "system.posix_acl_access"
# One more user may do what the mask allows. A later chmod sets the entries of the owner, the mask and others.
ACL = struct.pack("<I" + 5 * "HHi", 2, 1, 7, -1, 2, 7, 5002, 4, 7, -1, 16, 7, -1, 32, 7, -1)


class Wrong(Exception):
    """The program has not done what its manual says."""


@dataclass(frozen=True)
class Entry:
    kind: str  # file, link or folder
    content: str  # of a link: its target
    mode: int
    owner: tuple[int, int] = (0, 0)
    has_acl: bool = False

    def __repr__(self) -> str:
        return f"<{self.kind} {self.mode:o}{'+' * self.has_acl} {self.owner[0]}:{self.owner[1]} {self.content!r}>"


Tree = dict[str, Entry]


def folders_of(path: str) -> list[str]:
    """Returns the folders above a relative path, from the top down."""
    return [path[:at] for at, letter in enumerate(path) if letter == "/"]


def read_entry(path: Path) -> Entry:
    status = path.lstat()
    mode, owner = stat.S_IMODE(status.st_mode), (status.st_uid, status.st_gid)
    if stat.S_ISDIR(status.st_mode):
        return Entry("folder", "", mode, owner)
    if stat.S_ISLNK(status.st_mode):
        return Entry("link", os.readlink(path), mode, owner)
    return Entry("file", path.read_text(), mode, owner, ACL_NAME in os.listxattr(path))


def read_tree(top: Path) -> Tree:
    return {str(path.relative_to(top)): read_entry(path) for path in top.rglob("*")}


def write_entry(path: Path, entry: Entry) -> None:
    """Replaces a file or link by a rename, or creates a folder."""
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(path.name + ".new")
    if entry.kind == "link":
        new.symlink_to(entry.content)
    else:
        if entry.kind == "folder":
            new.mkdir()
        else:
            new.write_text(entry.content)
        if entry.has_acl:
            os.setxattr(new, ACL_NAME, ACL)
        new.chmod(entry.mode)
    os.lchown(new, *entry.owner)
    new.rename(path)
