"""usage: sync_faults.py installer|program WORK PROGRAM BUILDDIR

Interrupts a sync at its nth call that changes DIR or the data folder. Then each file must be whole,
and foreign ones untouched. The next start must converge and reload; the power fails after it too.
tests/script/sync-faults provides the member and the invitation.
"""
import itertools
import os
import random
import shutil
import signal
import stat
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple


class Node(NamedTuple):
    kind: int
    mode: int
    content: str = ""
    uid: int = os.geteuid()


Tree = dict[str, Node]


def file(word: str, mode: int = 0o644) -> Node:
    return Node(stat.S_IFREG, mode, f"{word:10}" * 500)  # two pages


def link(target: str) -> Node:
    return Node(stat.S_IFLNK, 0o777, target)


FOLDER = Node(stat.S_IFDIR, 0o755)
FOREIGN = {"local": file("local", 0o640), "shared": FOLDER, "shared/local": link("../local")}
OLD = {"conf": file("one"), "mode": file("same"), "link": link("conf"), "edited": file("same"),
       "shared": FOLDER, "shared/gone": file("same"), "to-folder": file("same"),
       "to-file": FOLDER, "to-file/f": file("same"), "d": FOLDER, "d/f": file("same")}
NEW = {"conf": file("two"), "mode": file("same", 0o755), "link": link("mode"), "edited": file("same"),
       "shared": FOLDER, "shared/new": file("two", 0o600), "to-file": file("two"),
       "to-folder": FOLDER, "to-folder/f": file("two"),
       "d": Node(stat.S_IFDIR, 0o750), "d/f": file("same")}
MANY = NEW | {f"d/{i}": file("many") for i in range(36)}  # more than FLUSHER_SINGLES_MAX

SERVICE, PACKAGE = (8, 5) if os.geteuid() == 0 else (os.geteuid(), os.geteuid())
RULES = f"/conf override\nown* override owner={SERVICE}\n*seed seed\nd/ owner={SERVICE}\n"
OWN = {"own": file("package", 0o640)._replace(uid=PACKAGE), "own-link": link("local"),
       "old-seed": file("service")}
RULED = NEW | {"own": file("ours", 0o600), "own-link": file("ours"), "old-seed": file("seed"),
               "new-seed": file("seed")}


class Change(NamedTuple):
    name: str
    local: Tree  # is written on the host first
    published: Tree
    rules: str = ""
    exceptions: Tree = {}  # where the host must end with something other than the published tree


# Each begins where the one before it has ended.
SCENARIOS = [
    Change("first sync", {"conf": file("original")}, OLD),
    Change("change and repair", {"edited": file("edit")}, NEW),
    Change("rules come", OWN, RULED, RULES, {"old-seed": OWN["old-seed"]} | {
        name: RULED[name]._replace(uid=SERVICE) for name in ("own", "own-link", "d", "d/f")}),
    Change("rules go", {}, {name: node for name, node in NEW.items() if name != "conf"}, "",
           OWN | {"new-seed": file("seed"), "conf": file("original")}),
    Change("many files", {}, MANY, "conf override", OWN | {"new-seed": file("seed")}),
]
# Each fault has a variable of liblossy (follow.h), in which {} is the number of the call, and the
# options of lossy-restore if the power fails too. --keep N keeps N of 256 unflushed pages.
KILL = "LOSSY_KILL_AFTER={}"
FAULTS: dict[str, tuple[str, list[str] | None]] = {
    "kill": (KILL, None),
    "power loss": (KILL, ["--keep", "0"]),
    "partial power loss": (KILL, ["--keep", "200"]),
    "ENOSPC once": ("LOSSY_FAIL={}:ENOSPC:any", None),
    "ENOSPC": ("LOSSY_FAIL={}+:ENOSPC:any", None),
}


def write_tree(root: Path, tree: Tree) -> None:
    for name, node in sorted(tree.items()):
        path = root / name
        if node.kind == stat.S_IFLNK:
            path.symlink_to(node.content)
        elif node.kind == stat.S_IFDIR:
            path.mkdir(exist_ok=True)
        else:
            path.write_bytes(node.content.encode("latin-1"))
        if node.kind != stat.S_IFLNK:
            path.chmod(node.mode)
        os.lchown(path, node.uid, -1)


def read_tree(root: str | Path, prefix: str = "") -> Tree:
    tree = {}
    for entry in os.scandir(root):
        name, mode = prefix + entry.name, entry.stat(follow_symlinks=False).st_mode
        if stat.S_ISLNK(mode):
            tree[name] = link(os.readlink(entry))
        elif stat.S_ISREG(mode):
            tree[name] = Node(stat.S_IFREG, stat.S_IMODE(mode), Path(entry).read_bytes().decode("latin-1"))
        elif stat.S_ISDIR(mode):
            tree[name] = Node(stat.S_IFDIR, stat.S_IMODE(mode))
            tree |= read_tree(entry.path, name + "/")
        if name in tree:
            tree[name] = tree[name]._replace(uid=entry.stat(follow_symlinks=False).st_uid)
    return tree


def replace_tree(root: Path, tree: Tree) -> None:
    """Keeps the inode of root, by which sync recognizes its directory."""
    root.mkdir(0o700, parents=True, exist_ok=True)
    for entry in list(os.scandir(root)):
        if entry.is_dir(follow_symlinks=False):
            shutil.rmtree(entry)
        else:
            os.unlink(entry)
    write_tree(root, tree)


def differences(left: Tree, right: Tree) -> list[str]:
    return sorted(name for name in left | right if left.get(name) != right.get(name))


class Host:
    def __init__(self, subject: str, work: str, program: str, build: str) -> None:
        self.subject, self.work, self.program = subject, Path(work), program
        self.tools, self.home = Path(build, "tests/lossy"), Path(work, subject)
        self.disk, self.source, self.reloads = (self.home / name for name in ("disk", "source", "reloads"))
        self.directory, self.data = self.disk / "dir", self.disk / "data"
        self.name, self.situation, self.output, self.rules = "", "", "", ""
        self.has_owners = True  # the image of a power loss has none
        self.names = (f"web{i}" for i in itertools.count())
        replace_tree(self.directory, FOREIGN)
        replace_tree(self.data, {})

    def require(self, fact: bool, problem: str) -> None:
        if not fact:
            sys.exit(f"wrong: {self.subject}, {self.situation}: {problem}\n{self.output}")

    def publish(self, tree: Tree, rules: str) -> None:
        self.rules = rules
        replace_tree(self.source, tree)
        if self.subject == "program":
            if rules:
                (self.source / ".concordfs-sync").write_text(rules)
            subprocess.run([self.program, "publish", "--preserve", "--force", "--delete-folders",
                            "--force-rules", "--data", self.work / "a", self.source, "/app/"],
                           check=True, stdout=subprocess.DEVNULL)

    def restore(self, *arguments: str) -> None:
        subprocess.run([self.tools / "lossy-restore", *arguments, self.disk, self.home / "image"],
                       check=True, stdout=subprocess.DEVNULL)

    def crash(self, *options: str) -> None:
        self.restore("crash", *options)
        self.has_owners = False

    def comparable(self, tree: Tree) -> Tree:
        return tree if self.has_owners else {name: node._replace(uid=0) for name, node in tree.items()}

    def reset(self, files: Tree, data: Tree) -> None:
        replace_tree(self.directory, files)
        replace_tree(self.data, data)
        self.reloads.write_text("")
        self.restore("init")
        self.has_owners = True
        self.name = self.name if data else next(self.names)
        self.output = ""

    def command(self) -> list[str | Path]:
        if self.subject == "installer":
            return [self.tools / "install-subject", self.source, self.home / "objects",
                    self.directory, self.data / "sync", self.reloads, self.rules]
        return [self.program, "sync", "--once", "--join", self.work / "web.inv", "--name", self.name,
                "--data", self.data, "--on-change", f"cat >>{self.reloads}", self.directory]

    def sync(self, fault: str = KILL.format(0)) -> int:
        variable, value = fault.split("=")
        environment = os.environ | {
            variable: value, "LOSSY_DIR": str(self.disk), "LOSSY_IMAGE": str(self.home / "image"),
            "LOSSY_SYNC_US": "0", "LD_PRELOAD": str(self.tools / "liblossy.so"),
            "ASAN_OPTIONS": "verify_asan_link_order=0"}
        try:
            result = subprocess.run(self.command(), env=environment, timeout=60, check=False,
                                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        except subprocess.TimeoutExpired as expired:
            self.require(False, f"it hangs: {expired.output!r}")
        self.output += f"{result.stdout.decode()}(status {result.returncode})\n"
        self.require(result.returncode >= 0 or result.returncode == -signal.SIGKILL, "it crashed")
        return result.returncode


class Scenario:
    def __init__(self, host: Host, change: Change) -> None:
        host.publish(change.published, change.rules)
        self.host, self.local = host, change.local
        self.before, self.data = read_tree(host.directory) | change.local, read_tree(host.data)
        self.after = FOREIGN | change.published | change.exceptions

    def check_safe(self) -> Tree:
        """Checks what must hold at any moment, and returns the files."""
        found, before, after = (self.host.comparable(tree) for tree in
                                (read_tree(self.host.directory), self.before, self.after))
        for name in found | before:
            allowed = [before.get(name), after.get(name)]
            # A name that is a folder in only one of the two states may be absent in between.
            if sum(node is not None and node.kind == stat.S_IFDIR for node in allowed) == 1:
                allowed.append(None)
            self.host.require(found.get(name) in allowed or ".concordfs-sync" in name,
                              f"{name} is neither old nor new: {found.get(name)!r:.70}")
        kept = [node.content for node in (found | read_tree(self.host.data, "/")).values()]
        for name, node in self.local.items():
            self.host.require(node.content in kept, f"the local content of {name} is lost")
        return found

    def check_converged(self) -> None:
        differing = differences(self.check_safe(), self.host.comparable(self.after))
        self.host.require(not differing, f"it has not converged: {differing}")
        reloaded = self.host.reloads.read_text().split()
        for name in differences(self.before, self.after):
            is_folder = (self.before | self.after)[name].kind == stat.S_IFDIR
            self.host.require(is_folder or name in reloaded, f"no reload of {name}: {reloaded}")

    def attempt(self, fault: str, step: int) -> bool:
        """Returns true if the fault has ended the first run."""
        host, (variable, loss) = self.host, FAULTS[fault]
        host.reset(self.before, self.data)
        status = host.sync(variable.format(step))
        if loss:
            host.crash("--seed", str(random.getrandbits(32)), *loss)
        if status == 0:
            self.check_converged()
        else:
            self.check_safe()
        host.require(host.sync() == 0, "the next start fails")
        self.check_converged()
        host.crash("--keep", "0")
        self.check_converged()
        return status != 0

    def finish(self) -> None:
        """Leaves the host with its owners, for the next scenario."""
        self.host.reset(self.before, self.data)
        self.host.require(self.host.sync() == 0, "it fails without a fault")
        self.check_converged()


def main() -> None:
    host = Host(*sys.argv[1:])
    seed = int(os.environ.get("SEED") or random.getrandbits(32))
    random.seed(seed)
    is_full = bool(os.environ.get("FULL"))
    # The short form tries one random step out of each stride.
    stride = 1 if is_full else {"installer": 40, "program": 150}[host.subject]
    for change in SCENARIOS if host.subject == "installer" else SCENARIOS[:-1]:
        name, scenario, runs = change.name, Scenario(host, change), 0
        # The first kill that comes too late shows that all steps are covered.
        for first in itertools.count(1, stride):
            is_covered = False
            for fault in FAULTS:
                step = first + random.randrange(stride)
                host.situation = f"SEED={seed}, {name}, {fault} at step {step}"
                is_covered |= not scenario.attempt(fault, step) and fault == "kill"
                runs += 1
            if is_covered:
                break
        scenario.finish()
        host.require(first + stride > 30, "too few calls were followed")
        print(f"{host.subject}, {name}: {runs} runs, up to step {first + stride - 1}", flush=True)


if __name__ == "__main__":
    main()
