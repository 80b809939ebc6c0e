"""Random changes of a tree. Each is chosen from the local tree, and can be made in any equal tree.

The suffix of a name tells its type, which therefore never changes: .txt is text, .bin is large or
binary, .link is a symbolic link, .fifo is a FIFO, and a folder has none.
"""

import functools
import os
import random
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

MIB = 1 << 20
SHARED = "shared"  # the folder in which ordinary users write
Action = Callable[[str], None]  # takes the top of the tree


@dataclass
class Change:
    action: Action
    uid: int = 0
    login_uid: int | None = None  # None: that of this process


class Generator:
    def __init__(self, top: str, rng: random.Random) -> None:
        self.top = top
        self.rng = rng
        self.files: list[str] = []
        self.folders: list[str] = []

    def next(self) -> Change:
        self.scan()
        kinds = [self.write] * 6 + [self.edit] * 4 + [self.rename, self.remove] * 2 + [
            self.replace, self.write_large, self.link, self.special, self.set_attributes,
            self.set_attributes, self.make_folder, self.change_folder, self.write_as_user]
        while True:
            if change := self.rng.choice(kinds)():
                return change

    def scan(self) -> None:
        self.files, self.folders = [], []
        for folder, subfolders, names in os.walk(self.top):
            subfolders[:] = sorted(set(subfolders) - {SHARED})
            self.folders.append(os.path.relpath(folder, self.top))
            self.files += [os.path.join(self.folders[-1], name) for name in sorted(names)]

    def new_name(self, suffix: str) -> str:
        stem = self.rng.choice(["a", "b", "c", "app.conf", "two words", "größe", "100%", "-x"])
        return os.path.join(self.rng.choice(self.folders), stem + suffix)

    def free_name(self, suffix: str) -> str | None:
        name = self.new_name(suffix)
        return None if os.path.lexists(os.path.join(self.top, name)) else name

    def old_name(self, *suffixes: str) -> str | None:
        names = [name for name in self.files if name.endswith(suffixes or "")]
        return self.rng.choice(names) if names else None

    def text(self) -> bytes:
        count = self.rng.choice([0, 1, 3, 20, 200])
        lines = [f"setting{self.rng.randrange(50)} = {self.rng.randrange(9)}" for _ in range(count)]
        return ("\n".join(lines) + self.rng.choice(["\n", "\n", ""])).encode()

    def touching(self, name: str, action: Callable[[str], object]) -> Change:
        """Return a change that calls action with the path of name, and then sets its time."""
        # A fixed time, between 2001 and 2023, makes the local tree and the mounts equal.
        time_ns = self.rng.randrange(10**18, 17 * 10**17)

        def change(top: str) -> None:
            action(os.path.join(top, name))
            os.utime(os.path.join(top, name), ns=(time_ns, time_ns), follow_symlinks=False)
        return Change(change)

    def write(self) -> Change:
        return self.touching(self.new_name(".txt"), functools.partial(put, "wb", 0, self.text()))

    def write_large(self) -> Change:
        size = self.rng.choice([100, 70000, 70000, MIB + 5, 3 * MIB])
        # The first byte makes diff treat the file as binary.
        content = b"\0" + self.rng.randbytes(size)
        return self.touching(self.new_name(".bin"), functools.partial(put, "wb", 0, content))

    def edit(self) -> Change | None:
        name = self.old_name(".txt", ".bin")
        if not name:
            return None
        # The lowest offset in a .bin file is 1, so that it keeps its first byte.
        offset = self.rng.randint(name.endswith(".bin"), os.path.getsize(f"{self.top}/{name}"))
        mode = self.rng.choice(["ab", "r+b"])
        return self.touching(name, functools.partial(put, mode, offset, self.text()))

    def replace(self) -> Change:
        content = self.text()

        def save_by_rename(path: str) -> None:
            put("wb", 0, content, path + ".new")
            os.rename(path + ".new", path)
        return self.touching(self.new_name(".txt"), save_by_rename)

    def rename(self) -> Change | None:
        old = self.old_name()
        if not old:
            return None
        new = self.new_name(os.path.splitext(old)[1])
        return Change(lambda top: os.rename(f"{top}/{old}", f"{top}/{new}"))

    def link(self) -> Change | None:
        old = self.old_name(".txt", ".bin")
        new = old and self.free_name(os.path.splitext(old)[1])
        return Change(lambda top: os.link(f"{top}/{old}", f"{top}/{new}")) if new else None

    def special(self) -> Change | None:
        suffix = self.rng.choice([".link", ".link", ".fifo"])
        name = self.free_name(suffix)
        target = f"../target{self.rng.randrange(9)}"
        if not name:
            return None
        return self.touching(
            name, lambda path: os.mkfifo(path) if suffix == ".fifo" else os.symlink(target, path))

    def remove(self) -> Change | None:
        name = self.old_name()
        return Change(lambda top: os.unlink(f"{top}/{name}")) if name else None

    def set_attributes(self) -> Change:
        name = self.old_name(".txt", ".bin")
        if not name or self.rng.random() < 0.3:
            name = self.rng.choice(self.folders[1:] or [SHARED + "/own"])
        mode = self.rng.choice([0o600, 0o640, 0o755, 0o2750])
        owner = self.rng.randrange(3) * 1000
        value = self.rng.randbytes(self.rng.choice([0, 5, 1500]))
        return Change(self.rng.choice([
            lambda top: os.chmod(f"{top}/{name}", mode),
            lambda top: os.chown(f"{top}/{name}", owner, owner + 1),
            lambda top: os.setxattr(f"{top}/{name}", "user.note", value)]))

    def make_folder(self) -> Change | None:
        name = self.free_name("-d") if len(self.folders) < 25 else None
        return Change(lambda top: os.mkdir(f"{top}/{name}")) if name else None

    def change_folder(self) -> Change | None:
        old, new = self.rng.choice(self.folders), self.free_name("-d")
        if old == "." or not new or new.startswith(old + "/"):
            return None
        if self.rng.random() < 0.3:
            return Change(lambda top: shutil.rmtree(f"{top}/{old}"))
        return Change(lambda top: os.rename(f"{top}/{old}", f"{top}/{new}"))

    def write_as_user(self) -> Change:
        """A user saves a file, directly or after sudo."""
        login_uid = self.rng.choice([1001, 1002])
        uid = self.rng.choice([0, login_uid])
        # The script sets the login uid, as a login does, and then writes as uid.
        script = ('echo "$1" >/proc/self/loginuid && exec setpriv --reuid "$2" --regid "$2" '
                  '--clear-groups sh -c \'echo "$2" >"$1" && touch -d @1500000000 "$1"\' - "$3" "$4"')
        line = str(self.rng.randrange(1000))

        def change(top: str) -> None:
            path = f"{top}/{SHARED}/{uid}.txt"
            subprocess.run(["sh", "-c", script, "-", str(login_uid), str(uid), path, line],
                           check=True)
        return Change(change, uid, login_uid)


def put(mode: str, offset: int, content: bytes, path: str) -> None:
    with open(path, mode) as file:
        file.seek(offset)
        file.write(content)


def prepare(top: str) -> None:
    os.makedirs(f"{top}/{SHARED}/own")
    os.chmod(f"{top}/{SHARED}", 0o777)
