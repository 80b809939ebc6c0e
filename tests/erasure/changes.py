"""The ordinary changes between two erasures. Each is made in a member's mount, and in the model."""
import os
import shutil
import subprocess
from collections.abc import Callable

from .cluster import TOP
from .content import LINE_SIZE, TOKEN_SIZE
from .disk import differences, read, read_tree
from .model import Pin, State, is_below, is_swap_file, swap_file_of
from .world import World


class Change:
    """One random change. It does nothing if the chosen paths do not suit it."""

    def __init__(self, world: World, member: str, undoable: State | None) -> None:
        """undoable has the revision of the previous change, and the contents before it."""
        self.world, self.member, self.undoable = world, member, undoable
        self.random, self.model, self.content = world.random, world.model, world.content
        self.cluster, self.tally = world.cluster, world.tally
        self.top = self.cluster.top(member)
        self.folders = sorted(os.path.relpath(folder, self.top) for folder, _, _ in os.walk(self.top))
        self.subfolder = self.random.choice(self.folders[1:] or [""])
        self.path = self.random.choice(sorted(self.model.files) or [""])  # exists
        self.data = self.model.files[self.path].data if self.path else b""
        self.target = self.pick_name("f", 7)  # may exist
        self.published = 0  # the revision of a publish, which may be followed by one that changes no file

    def make(self) -> State | None:
        """Returns what the next change may undo."""
        kind = self.random.choices(list(WEIGHTS), list(WEIGHTS.values()))[0] if self.path else Change.overwrite
        self.tally.say(self.member, kind.__name__, self.path, len(self.data), self.target, self.subfolder)
        before = self.model.contents()
        kind(self)
        revision = self.world.record(self.member)
        self.tally.say("  revision", revision)
        has_changed = before != self.model.contents()
        self.tally.seen["changes"] += has_changed
        if self.random.random() < 0.25 or kind is Change.undo:
            member = self.random.choice(self.cluster.reachable())
            wrong = differences(read_tree(self.cluster.top(member)), self.model.contents())
            self.tally.require("current files", not wrong, kind.__name__, member, wrong)
        return self.way_back(revision, before) if has_changed and kind in UNDOABLE else None

    # ---- parts ----

    def way_back(self, revision: int, before: dict[str, bytes]) -> State | None:
        if any(is_swap_file(path) for path, _ in before.items() ^ self.model.contents().items()):
            return None  # undo leaves those alone
        return State(self.published or revision, before, is_midway=False)

    def pick_name(self, letter: str, count: int) -> str:
        return os.path.normpath(f"{self.random.choice(self.folders)}/{letter}{self.random.randrange(count)}")

    def tool(self, *words: object) -> None:
        subprocess.run([str(word) for word in words], check=True)

    def record_midway(self) -> None:
        self.world.record(self.member, is_midway=True)

    def write(self, path: str, data: bytes) -> None:
        (self.top / path).write_bytes(data)
        self.model.write(path, data)

    def write_at(self, offset: int, part: bytes, mode: str) -> None:
        old = self.model.files[self.path].data
        with open(self.top / self.path, mode) as file:
            file.seek(offset)
            file.write(part)
        new = old[:offset] + part + old[offset + len(part):]
        self.model.change_in_place(self.path, new)
        self.content.note_seam(new, offset)
        self.content.note_seam(new, offset + len(part))

    def rename(self, path: str, to: str) -> None:
        os.rename(self.top / path, self.top / to)
        self.model.move(path, to)

    def unlink(self, path: str) -> None:
        os.unlink(self.top / path)
        del self.model.files[path]

    def adopt(self, contents: dict[str, bytes]) -> None:
        """The mount decides which of the files are hard links of each other."""
        wrong = differences(read_tree(self.top), contents)
        self.tally.require("files after a command", not wrong, wrong)
        links: dict[int, list[str]] = {}
        for path in sorted(contents):
            links.setdefault((self.top / path).stat().st_ino, []).append(path)
        self.model.adopt(contents, links.values())

    def contents_outside(self, top: str) -> dict[str, bytes]:
        return {path: data for path, data in self.model.contents().items() if not is_below(path, top)}

    # ---- content ----

    def overwrite(self) -> None:
        self.write(self.target, self.content.of_any_size())

    def append(self) -> None:
        size = self.random.choice([LINE_SIZE, LINE_SIZE, 9000, 300000])
        self.write_at(len(self.data), self.content.of_size(size), "ab")

    def append_in_halves(self) -> None:
        token, half = self.content.token(), TOKEN_SIZE // 2
        self.write_at(len(self.data), token[:half], "ab")
        self.record_midway()
        self.write_at(len(self.data) + half, token[half:] + b"\n", "ab")

    def patch(self) -> None:
        offset = self.random.choice([0, len(self.data) // 2, max(0, len(self.data) - TOKEN_SIZE)])
        self.write_at(offset, self.content.of_size(self.random.choice([LINE_SIZE, 4096])), "r+b")

    def truncate(self) -> None:
        os.truncate(self.top / self.path, len(self.data) // 3)
        self.model.change_in_place(self.path, self.data[:len(self.data) // 3])

    def sed(self) -> None:
        token = self.content.token()
        self.tool("sed", "-i", f"1s/^/{token.decode()}/", self.top / self.path)
        self.model.replace(self.path, token + self.data if self.data else b"")

    def vim(self) -> None:
        """Sometimes the editor dies, and leaves its swap file."""
        data, swap, backup = self.data + self.content.of_size(LINE_SIZE), swap_file_of(self.path), self.path + "~"
        inode = self.model.files[self.path].inode
        if swap in self.model.files:
            self.unlink(swap)
        self.write(swap, data[-4096:])
        self.record_midway()
        self.rename(self.path, backup)
        self.record_midway()
        self.write(self.path, data)
        self.unlink(backup)
        if self.random.random() < 0.85:
            self.model.edited[self.model.files[swap].inode] = inode
            self.unlink(swap)

    def save_atomically(self) -> None:
        self.write(self.target + ".tmp", self.content.of_any_size())
        self.record_midway()
        self.rename(self.target + ".tmp", self.target)

    def rotate_log(self) -> None:
        """Renames a file while its writer has it open."""
        if self.target in self.model.files:
            return
        first, second = self.content.of_size(9000), self.content.of_size(LINE_SIZE)
        with open(self.top / self.path, "ab", buffering=0) as log:
            log.write(first)
            os.fsync(log.fileno())
            self.model.change_in_place(self.path, self.data + first)
            self.record_midway()
            self.rename(self.path, self.target)
            self.record_midway()
            log.write(second)
        self.model.change_in_place(self.target, self.data + first + second)

    def chmod(self) -> None:
        os.chmod(self.top / self.path, self.random.choice([0o644, 0o755, 0o664]))

    # ---- names ----

    def copy(self) -> None:
        if not self.model.are_linked(self.path, self.target):
            self.tool("cp", self.top / self.path, self.top / self.target)
            self.model.write(self.target, self.data)

    def move(self) -> None:
        if not self.model.are_linked(self.path, self.target):
            self.tool("mv", self.top / self.path, self.top / self.target)
            self.model.move(self.path, self.target)

    def link(self) -> None:
        if self.target not in self.model.files:
            self.tool("ln", self.top / self.path, self.top / self.target)
            self.model.link(self.path, self.target)

    def remove(self) -> None:
        self.tool("rm", self.top / self.path)
        del self.model.files[self.path]

    def make_folder(self) -> None:
        if len(self.folders) < 6:
            (self.top / self.pick_name("d", 3)).mkdir(exist_ok=True)

    def move_folder(self) -> None:
        to = self.pick_name("d", 4)
        if self.subfolder and to not in self.folders and not is_below(to, self.subfolder):
            self.tool("mv", self.top / self.subfolder, self.top / to)
            self.tally.say("  to", to)
            for file in self.model.below(self.subfolder):
                self.model.move(file.path, to + file.path.removeprefix(self.subfolder))

    def remove_folder(self) -> None:
        if self.subfolder:
            self.tool("rm", "-r", self.top / self.subfolder)
            for file in self.model.below(self.subfolder):
                del self.model.files[file.path]

    # ---- commands ----

    def publish(self) -> None:
        files = self.model.below(self.subfolder)
        has_links = any(self.model.are_linked(file.path, other) for file in files
                        for other in self.model.files if other != file.path)
        if not self.subfolder or has_links:
            return
        wanted = {file.path: file.data for file in files if self.random.random() < 0.8}
        for _ in range(2):
            wanted[f"{self.subfolder}/f{self.random.randrange(7)}"] = self.content.of_any_size()
        source = self.cluster.work / "source"
        for path, data in wanted.items():
            (source / path).parent.mkdir(parents=True, exist_ok=True)
            (source / path).write_bytes(data)
        self.cluster.must("publish", "--delete-folders", source / self.subfolder, self.top / self.subfolder)
        shutil.rmtree(source)
        self.published = int(self.cluster.must("log", self.top).split()[1])
        self.tally.say("  published", *wanted)
        self.adopt(self.contents_outside(self.subfolder) | wanted)

    def undo(self) -> None:
        if self.undoable:
            self.cluster.must("undo", self.undoable.revision, self.top)
            self.adopt(self.undoable.contents)

    def restore(self) -> None:
        states = [state for state in self.model.states if not state.is_midway]
        state = self.random.choice(states[-self.random.choice([8, 30, 200]):])
        top = self.random.choice([self.random.choice(sorted(state.contents) or ["."]), self.subfolder or ".",
                                  self.path, "."])
        if state.revision < self.model.floor:
            return
        old = {path: data for path, data in state.contents.items() if is_below(path, top)}
        snapshot = self.cluster.snapshot(self.member, state.revision)
        erased = [path for path, data in old.items() if read(snapshot / path) != data]
        result = self.cluster.run("restore", "--force", state.revision, self.top / top)
        self.tally.say("  ", result)
        got, before = read_tree(self.top), self.model.contents()
        wanted = self.contents_outside(top) | old
        for path in erased:
            if got.get(path) != old[path]:  # it must be left alone
                self.tally.cell("restore tells of erased files", result.returncode != 0, path, result)
                del wanted[path]
                wanted.update({path: before[path]} if path in before else {})
        if result.returncode and got == before and (erased or not (old or self.model.below(top))):
            self.tally.seen["restores refused"] += 1
            wanted = before
        self.adopt(wanted)

    def pin(self) -> None:
        name, top = f"pin{len(self.model.states)}", self.subfolder or "."
        if len(self.model.pins) < 2 and self.cluster.run("pin", name, "--", self.top / top).returncode == 0:
            self.tally.say("  pinned", name)
            self.model.pins[name] = Pin(top, self.model.below(top))

    def unpin(self) -> None:
        if self.model.pins:
            name = self.random.choice(sorted(self.model.pins))
            pin = self.model.pins.pop(name)
            self.model.released += pin.files
            key = os.path.normpath(f"/{TOP}/{pin.top}")
            self.cluster.must("pin", "--data", self.cluster.data(self.member), "--delete", name, key)


WEIGHTS: dict[Callable[[Change], None], float] = {
    Change.overwrite: 6, Change.append: 5, Change.append_in_halves: 2, Change.patch: 3, Change.truncate: 1,
    Change.sed: 3, Change.vim: 3, Change.save_atomically: 2, Change.rotate_log: 1.5, Change.chmod: 1,
    Change.copy: 2, Change.move: 4, Change.link: 3, Change.remove: 3,
    Change.make_folder: 2, Change.move_folder: 2, Change.remove_folder: 1,
    Change.publish: 2, Change.undo: 4, Change.restore: 4, Change.pin: 1, Change.unpin: 2,
}
UNDOABLE = {Change.sed, Change.copy, Change.move, Change.link, Change.remove, Change.move_folder, Change.remove_folder,
            Change.publish}
