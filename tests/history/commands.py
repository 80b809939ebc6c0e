"""Runs real commands on three hosts at once and on a local disk, and undoes them at random.

Each round gives three of the projects one command each, so their revisions interleave. What a
command did, what overlaps with it, and what its undo must leave are all taken from the local disk.
"""

import json
import os
import random
import shutil
import stat
import subprocess
import time
from dataclasses import dataclass
from typing import NamedTuple

from differ.mounts import Mounts
from differ.program import HOSTS

PROJECTS = ["web", "mail", "two words", "db"]
RECENT = 12  # commands, of which one is undone
PAUSE_SECONDS = 2  # after which an editor's changes are another command
FILES = ["app.conf", "hosts", "conf.d/10-a", "conf.d/20-b", "conf.d/keys/id", "größe"]


class State(NamedTuple):
    kind: int
    content: bytes
    attributes: tuple[int, int, int]  # mode, user, group


Tree = dict[str, State]


@dataclass
class Command:
    words: list[str]
    project: str
    before: Tree
    after: Tree
    revision: int = 0  # one of those that it made
    move: tuple[str, str] | None = None  # the old and new name of a folder that it has renamed
    birth: bytes = b""  # of that folder

    def changed(self) -> list[str]:
        return sorted(name for name in {*self.before, *self.after}
                      if self.before.get(name) != self.after.get(name))


def read_tree(top: str, folder: str) -> Tree:
    tree: Tree = {}
    for entry in list(os.scandir(f"{top}/{folder}")):
        name, status, content = f"{folder}/{entry.name}", entry.stat(follow_symlinks=False), b""
        if entry.is_symlink():
            content = os.fsencode(os.readlink(entry.path))
        elif entry.is_dir():
            tree |= read_tree(top, name)
        else:
            with open(entry.path, "rb") as file:
                content = file.read()
        tree[name] = State(stat.S_IFMT(status.st_mode), content,
                           (stat.S_IMODE(status.st_mode), status.st_uid, status.st_gid))
    return tree


def is_folder(state: State | None) -> bool:
    return state is not None and state.kind == stat.S_IFDIR


def merge(before: State | None, after: State | None, now: State | None) -> tuple[State | None, bool]:
    """Return the state after an undo, and whether that would lose another change."""
    if now in (before, after):
        return before, False
    if not before or not after or not now or not before.kind == after.kind == now.kind:
        return now, True
    contents, attributes = ([state.content for state in (before, after, now)],
                            [state.attributes for state in (before, after, now)])
    # Content and attributes are undone separately. Three different values mean that both the
    # command and a later one have changed the same part.
    overlaps = len(set(contents)) == 3 or len(set(attributes)) == 3
    return State(now.kind, now.content if before.content == after.content else before.content,
                 now.attributes if before.attributes == after.attributes
                 else before.attributes), overlaps


def predict(command: Command, path: str, now: Tree, moved: set[str]) -> tuple[Tree, set[str]]:
    """Return the tree after the undo of the command below path, and the names that overlap."""
    tree, overlaps = dict(now), set()
    changed = command.changed()
    names = [name for name in changed if f"{name}/".startswith(path + "/")]
    # To bring a name back, the undo also restores the folders above path that the command has
    # removed.
    if any(name in command.before and name not in now for name in names):
        names += [name for name in changed if path.startswith(name + "/")
                  and name not in now and name not in command.after]
    for name in names:
        state, is_overlap = merge(command.before.get(name), command.after.get(name), now.get(name))
        if is_overlap or (name in moved and name not in command.before):
            overlaps.add(name)
        tree.pop(name, None)
        tree |= {name: state} if state else {}
    # A name whose folder would be missing is an overlap too.
    for name in tree:
        folder = os.path.dirname(name)
        while folder != command.project and not is_folder(tree.get(folder)):
            overlaps |= {name, folder, *(other for other in tree if other.startswith(name + "/"))}
            folder = os.path.dirname(folder)
    return tree, overlaps


def predict_move(old: str, new: str, now: Tree) -> tuple[Tree, set[str]]:
    """Return the same for moving new back, with all that is in it now."""
    tree = {old + name[len(new):] if f"{name}/".startswith(new + "/") else name: state
            for name, state in now.items()}
    return tree, {old} & set(now)


def write_tree(top: str, now: Tree, wanted: Tree) -> None:
    for name in sorted(now, reverse=True):
        if now[name] != wanted.get(name) and not is_folder(now[name]):
            os.unlink(f"{top}/{name}")
        elif is_folder(now[name]) and not is_folder(wanted.get(name)):
            os.rmdir(f"{top}/{name}")
    for name, state in sorted(wanted.items()):
        path = f"{top}/{name}"
        if state == now.get(name):
            continue
        if state.kind == stat.S_IFLNK:
            os.symlink(state.content, path)
        elif is_folder(state):
            os.makedirs(path, exist_ok=True)
        else:
            with open(path, "wb") as file:
                file.write(state.content)
        os.lchown(path, *state.attributes[1:])
        if state.kind != stat.S_IFLNK:
            os.chmod(path, state.attributes[0])


class CommandDay:
    def __init__(self, program: str, mounts: Mounts, seed: int) -> None:
        self.program = program
        self.rng = random.Random(seed)
        self.mirror = mounts.path("disk-of-commands")
        self.sources = mounts.path("sources")
        self.tops = {host: mounts.path(host) + "/commands" for host in HOSTS}
        self.commands: list[Command] = []
        self.moved: set[str] = set()  # names that a rename has left free
        self.failures: list[str] = []
        self.counts = dict.fromkeys(["commands", "interleaved", "equal", "refused"], 0)
        for project in PROJECTS:
            os.makedirs(f"{self.mirror}/{project}")
            os.makedirs(f"{self.any_top()}/{project}")
        for version in range(3):
            self.make_source(f"{self.sources}/{version}")

    def make_source(self, folder: str) -> None:
        """Make a version of a project as a folder, an archive and a repository."""
        for name in self.rng.sample(FILES, 5):
            os.makedirs(os.path.dirname(f"{folder}/{name}"), exist_ok=True)
            with open(f"{folder}/{name}", "w") as file:
                file.write(f"port = {self.rng.randrange(3)}\n" * self.rng.choice([1, 1, 300, 9000]))
        os.symlink(self.rng.choice(FILES), f"{folder}/current")
        git = ["git", f"--git-dir={folder}.git", "--work-tree=.", "-c", "user.name=test", "-c",
               "user.email=test@example.com"]
        for words in (["tar", "cf", folder + ".tar", "--owner=1000", *sorted(os.listdir(folder))],
                      [*git, "init", "-q"], [*git, "add", "."], [*git, "commit", "-qm", "all"]):
            subprocess.run(words, cwd=folder, check=True, capture_output=True)

    def any_top(self) -> str:
        return self.tops[self.rng.choice(HOSTS)]

    def revision(self) -> int:
        with open(self.any_top() + "/../.fs/revision") as file:
            return int(file.read())

    def birth_of(self, name: str) -> bytes:
        """Return what tells a folder from a later one of the same name."""
        return subprocess.run(["stat", "-c", "%F %w", f"{self.any_top()}/{name}"],
                              capture_output=True, check=False).stdout

    def choose_words(self, tree: Tree) -> list[str]:
        """Return a command for the folder of a project."""
        rng = self.rng
        names = {name.partition("/")[2]: state for name, state in sorted(tree.items())}
        files = [name for name, state in names.items() if state.kind == stat.S_IFREG]
        folders = [name for name, state in names.items() if is_folder(state)]
        source, new = f"{self.sources}/{rng.randrange(3)}", f"d{rng.randrange(10**6)}"
        choices = [["tar", "xf", source + ".tar"],
                   ["git", f"--git-dir={source}.git", "--work-tree=.", "checkout", "-qf", "HEAD",
                    "--", "."]]
        if len(names) < 20:
            choices += [["cp", "-r", source, new]]
        if folders:
            folder = rng.choice(folders)
            choices += [["rm", "-r", folder], ["rm", "-r", folder], ["mv", folder, new],
                        ["chmod", "-R", rng.choice(["go-rwx", "g+w", "a+rX"]), folder]]
        if files:
            choices += [["sed", "-i", f"1s/=.*/= {rng.randrange(99)}/",
                         *rng.sample(files, min(3, len(files)))],
                        ["vi", "-N", "-u", "NONE", "-i", "NONE", "-es", "-c",
                         "set backupskip= updatecount=200", "-c", f"normal o{new}", "-c", "wq",
                         rng.choice(files)]]
        return rng.choice(choices)

    def start(self, words: list[str], folder: str) -> subprocess.Popen[bytes]:
        """With a new index, git writes the same files on each disk."""
        index = f"{self.sources}/index{self.rng.getrandbits(64)}"
        return subprocess.Popen(words, cwd=folder, stdin=subprocess.DEVNULL,
                                env={**os.environ, "GIT_INDEX_FILE": index})

    def add(self, command: Command) -> None:
        self.commands.append(command)
        self.moved -= set(command.after)
        if command.move:
            self.moved |= set(command.before) - set(command.after)

    def run_round(self) -> None:
        commands = {}
        for host, project in zip(HOSTS, self.rng.sample(PROJECTS, len(HOSTS))):
            before = read_tree(self.mirror, project)
            words = self.choose_words(before)
            self.start(words, f"{self.mirror}/{project}").wait()
            commands[host] = Command(words, project, before, read_tree(self.mirror, project))
        since, begin = self.revision(), time.monotonic()
        for process in [self.start(command.words, f"{self.tops[host]}/{command.project}")
                        for host, command in commands.items()]:
            if process.wait():
                self.failures.append(f"{process.args!r} has failed")
        may_have_paused = time.monotonic() - begin >= PAUSE_SECONDS
        log = subprocess.run([self.program, "log", "--json", "--since", str(since)], check=True,
                             cwd=self.any_top(), capture_output=True).stdout
        made = [json.loads(line) for line in log.splitlines()]
        for host, command in commands.items():
            own = [entry["revision"] for entry in made
                   if entry["host"] == host and entry["revision"] > since and not all(
                       change["path"].endswith((".swp", ".swx", ".swpx"))
                       for change in entry["changes"])]
            if command.words[0] == "mv":
                old, new = (f"{command.project}/{name}" for name in command.words[1:])
                command.move, command.birth = (old, new), self.birth_of(new)
            self.counts["commands"] += 1
            self.counts["interleaved"] += any(
                own and own[-1] < entry["revision"] < own[0] and entry["host"] != host
                for entry in made)
            if own and not (may_have_paused and command.words[0] in ("vi", "git")):
                command.revision = self.rng.choice(own)
            self.add(command)

    def choose_arguments(self, command: Command) -> tuple[list[str], str]:
        """Return the arguments of undo, and the path that they select."""
        last = next(other for other in reversed(self.commands) if other.project == command.project)
        if command is last and self.rng.random() < 0.7:
            return [command.project], command.project
        if command.words[0] in ("rm", "sed", "chmod", "tar") and self.rng.random() < 0.3:
            path = self.rng.choice(command.changed())
            return [str(command.revision), path], path
        return [str(command.revision)], command.project

    def check_undo(self, command: Command) -> str:
        """Return what is wrong."""
        arguments, path = self.choose_arguments(command)
        now = read_tree(self.mirror, command.project)
        move = command.move
        if move and (self.birth_of(move[1]) != command.birth or not (
                move[0].count("/") == 1 or is_folder(now.get(os.path.dirname(move[0]))))):
            move = None
        wanted, overlaps = predict_move(*move, now) if move else predict(command, path, now, self.moved)
        before, begin = self.revision(), time.time_ns()
        result = subprocess.run([self.program, "undo", "--json", *arguments], cwd=self.any_top(),
                                capture_output=True, check=False)
        what = f"undo {arguments} of {command.words}: {result.stderr.decode(errors='replace')}"
        named = {found["path"] for found in json.loads(result.stdout or "{}").get("obstacles", [])}
        if result.returncode != bool(overlaps) or bool(named) != bool(overlaps) or named - overlaps:
            return f"{what}status {result.returncode}, but these overlap: {sorted(overlaps)}"
        wanted = now if overlaps else wanted
        if self.revision() != before + (wanted != now):
            return f"{what}it went from revision {before} to {self.revision()}"
        write_tree(self.mirror, now, wanted)
        top = self.any_top()
        mirrored, got = read_tree(self.mirror, command.project), read_tree(top, command.project)
        for name in sorted({*mirrored, *got}):
            if mirrored.get(name) != got.get(name):
                return f"{what}{name}: wanted {mirrored.get(name)!r:.200}, got {got.get(name)!r:.200}"
            if (not move and got[name] != now.get(name) and not is_folder(got[name])
                    and os.lstat(f"{top}/{name}").st_mtime_ns < begin):
                return f"{what}{name} has an old modification time"
        if wanted != now:
            self.add(Command(["undo"], command.project, now, wanted, before + 1,
                             (move[1], move[0]) if move else None, command.birth))
        self.counts["refused" if overlaps else "equal"] += 1
        return ""

    def run(self, undo_count: int) -> None:
        """Stop at the first failure, after which the trees may differ."""
        while self.counts["equal"] + self.counts["refused"] < undo_count and not self.failures:
            if self.rng.random() < 0.5:
                self.run_round()
            recent = [command for command in self.commands[-RECENT:]
                      if command.revision and command.changed()]
            if recent and (failure := self.check_undo(self.rng.choice(recent))):
                self.failures.append(failure)
        self.failures += [f"{project} differs at the end" for project in PROJECTS
                          if read_tree(self.mirror, project) != read_tree(self.any_top(), project)]
        shutil.rmtree(self.sources)
        print("undo: {commands} commands, {interleaved} of them interleaved; {equal} undos equal the "
              "mirror, {refused} were refused for an overlap".format(**self.counts), flush=True)
