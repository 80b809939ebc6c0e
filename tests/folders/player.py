"""Makes the system calls of a program."""

import ctypes
import errno
import os
import stat
import struct
from dataclasses import dataclass, field

from differ.program import HOSTS
from differ.worker import checked, libc

from .program import TOP, Step

FILL_COUNT = 300  # the daemon reads 256 names at once
PART_SIZE = 80  # bytes: two or three entries
RENAME_EXCHANGE = 2


@dataclass
class Folder:
    """An open folder, and the names that it has returned since the open or the last rewind."""

    fd: int
    names: list[str] = field(default_factory=list)

    def read(self, size: int) -> bool:
        """Make one call of getdents, which libc's readdir would buffer. False: the end."""
        space = ctypes.create_string_buffer(size)
        end = checked(libc.getdents64(self.fd, space, size))
        entries = space.raw[:end]
        while entries:
            _, _, length, _ = struct.unpack_from("QqHB", entries)
            self.names.append(entries[19:entries.index(0, 19)].decode())
            entries = entries[length:]
        return end > 0


class Player:
    """Each method with the name of a step gets its host and words, and returns its result."""

    def __init__(self, tops: list[str]) -> None:
        """tops: a new folder, as each host sees it."""
        os.mkdir(tops[0])
        self.tops = dict(zip(HOSTS, tops))
        self.folders: dict[tuple[str, str], Folder] = {}

    def play(self, step: Step) -> str:
        try:
            return getattr(self, step.op)(step.host, *step.words) or "ok"
        except OSError as error:
            return "error " + errno.errorcode[error.errno or 0]

    def finish(self) -> None:
        while self.folders:
            os.close(self.folders.popitem()[1].fd)

    def folder(self, host: str, name: str) -> Folder:
        if (host, name) not in self.folders:  # a shrunk program can lack the open
            raise OSError(errno.EBADF, name)
        return self.folders[host, name]

    def locate(self, host: str, path: str) -> tuple[int | None, str]:
        """Return the descriptor and the path for a call such as openat."""
        base, _, rest = path.partition("/")
        if base == TOP:
            return None, os.path.join(self.tops[host], rest)
        return self.folder(host, base).fd, rest or "."

    def descriptor(self, host: str, path: str, flags: int) -> int:
        base, rest = self.locate(host, path)
        return os.open(rest, flags | os.O_NOFOLLOW, 0o644, dir_fd=base)

    # ---- open folders ----

    def open(self, host: str, name: str, path: str) -> None:
        fd = self.descriptor(host, path, os.O_DIRECTORY)
        if (host, name) in self.folders:
            self.close(host, name)
        self.folders[host, name] = Folder(fd)

    def close(self, host: str, name: str) -> None:
        os.close(self.folder(host, name).fd)
        del self.folders[host, name]

    def part(self, host: str, name: str) -> None:
        self.folder(host, name).read(PART_SIZE)

    def rest(self, host: str, name: str) -> str:
        folder = self.folder(host, name)
        while folder.read(4096):
            pass
        return " ".join(sorted(folder.names))

    def rewind(self, host: str, name: str) -> None:
        folder = self.folder(host, name)
        os.lseek(folder.fd, 0, os.SEEK_SET)
        folder.names.clear()

    # ---- reads ----

    def list(self, host: str, path: str) -> str:
        fd = self.descriptor(host, path, os.O_DIRECTORY)
        try:
            return " ".join(sorted(os.listdir(fd)))
        finally:
            os.close(fd)

    def stat(self, host: str, path: str) -> str:
        base, rest = self.locate(host, path)
        found = os.lstat(rest, dir_fd=base)
        size = "" if stat.S_ISDIR(found.st_mode) else f" {found.st_size}"
        return stat.filemode(found.st_mode) + size

    def cat(self, host: str, path: str) -> str:
        fd = self.descriptor(host, path, os.O_RDONLY)
        try:
            return f"{os.read(fd, 4096)!r} {os.fstat(fd).st_size}"
        finally:
            os.close(fd)

    def readlink(self, host: str, path: str) -> str:
        base, rest = self.locate(host, path)
        return os.readlink(rest, dir_fd=base)

    def tree(self, host: str, path: str) -> str:
        facts = self.stat(host, path)
        if facts.startswith("d"):
            names = self.list(host, path).split()
            plain = [name for name in names if not name.startswith("n")]  # not those of fill
            below = (self.tree(host, f"{path}/{name}") for name in plain)
            return " ".join((f"{path} {facts} {len(names)};", *below))
        read = self.readlink if facts.startswith("l") else self.cat
        return f"{path} {facts} {read(host, path)};"

    # ---- changes ----

    def mkdir(self, host: str, path: str) -> None:
        base, rest = self.locate(host, path)
        os.mkdir(rest, 0o755, dir_fd=base)

    def fill(self, host: str, path: str) -> None:
        base, rest = self.locate(host, path)
        for number in range(FILL_COUNT):
            os.mknod(f"{rest}/n{number}", 0o644, dir_fd=base)

    def write(self, host: str, path: str, text: str, how: int = os.O_TRUNC) -> None:
        fd = self.descriptor(host, path, os.O_WRONLY | os.O_CREAT | how)
        try:
            os.write(fd, text.encode())
        finally:
            os.close(fd)

    def append(self, host: str, path: str, text: str) -> None:
        self.write(host, path, text, os.O_APPEND)

    def symlink(self, host: str, path: str, text: str) -> None:
        base, rest = self.locate(host, path)
        os.symlink(text, rest, dir_fd=base)

    def chmod(self, host: str, path: str, mode: str) -> None:
        base, rest = self.locate(host, path)
        os.chmod(rest, int(mode, 8), dir_fd=base)

    def unlink(self, host: str, path: str) -> None:
        base, rest = self.locate(host, path)
        os.unlink(rest, dir_fd=base)

    def rmdir(self, host: str, path: str) -> None:
        base, rest = self.locate(host, path)
        os.rmdir(rest, dir_fd=base)

    def rename(self, host: str, path: str, new_path: str, flags: int = 0) -> None:
        arguments: tuple[int | bytes, ...] = ()
        for base, rest in self.locate(host, path), self.locate(host, new_path):
            arguments += (base or 0, rest.encode())  # without a base, the path is absolute
        checked(libc.renameat2(*arguments, flags))

    def exchange(self, host: str, path: str, other_path: str) -> None:
        self.rename(host, path, other_path, RENAME_EXCHANGE)
