"""Makes a program from a seed. It follows the tree only so that most steps find their files."""

import random
from dataclasses import dataclass, field
from typing import Callable, Iterator

from differ.program import HOSTS

from .program import TOP, Step

FEATURES = ["fill", "reparent", "swap"]
# Few names, so that a name that a folder has left soon leads to another one.
FOLDER_NAMES = ("f0", "f1", "f2", "f3")
FILE_NAMES = ("x0", "x1", "x2")
LINK_NAMES = ("l0", "l1")
OPEN_MAX = 6


@dataclass(eq=False)
class Node:
    """A folder."""

    parent: "Node | None" = None
    name: str = TOP
    files: set[str] = field(default_factory=set)  # and links

    def lineage(self) -> Iterator["Node"]:
        """Yield the folder, and those above it."""
        yield self
        if self.parent:
            yield from self.parent.lineage()


class Generator:
    def __init__(self, seed: int, without: list[str]) -> None:
        self.random = random.Random(seed)
        self.without = without
        self.nodes = [Node()]
        self.opened: dict[str, tuple[str, Node]] = {}  # the host and the folder of a descriptor
        self.steps: list[Step] = []

    def add(self, host: str, op: str, *words: str) -> None:
        self.steps.append(Step(host, op, words))

    def path(self, host: str, node: Node, *below: str) -> str:
        """Return a path of node, mostly from an open folder if the host has one above it."""
        lineage = list(node.lineage())
        bases = [(name, lineage.index(base)) for name, (owner, base) in self.opened.items()
                 if owner == host and base in lineage]
        base, depth = TOP, len(lineage) - 1
        if bases and self.random.random() < 0.85:
            base, depth = self.random.choice(bases)
        return "/".join((base, *(each.name for each in reversed(lineage[:depth])), *below))

    def pick_place(self) -> tuple[str, Node]:
        """Return a host and a folder, mostly at or below one that the host has open."""
        if not self.opened or self.random.random() < 0.3:
            return self.random.choice(HOSTS), self.random.choice(self.nodes)
        host, base = self.random.choice(list(self.opened.values()))
        return host, self.random.choice([node for node in self.nodes if base in node.lineage()])

    def free_name(self, parent: Node) -> str | None:
        taken = {node.name for node in self.nodes if node.parent is parent}
        free = [name for name in FOLDER_NAMES if name not in taken]
        return self.random.choice(free) if free else None

    def make_folder(self) -> None:
        host, parent = self.pick_place()
        if name := self.free_name(parent):
            self.add(host, "mkdir", self.path(host, parent, name))
            self.nodes.append(Node(parent, name))

    def make_file(self) -> None:
        host, node = self.pick_place()
        op = self.random.choice(("write", "append", "symlink"))
        name = self.random.choice(LINK_NAMES if op == "symlink" else FILE_NAMES)
        self.add(host, op, self.path(host, node, name), f"t{len(self.steps)}")
        node.files.add(name)

    def use_file(self) -> None:
        host, node = self.pick_place()
        name = self.random.choice(sorted(node.files) or FILE_NAMES)
        path, is_link = self.path(host, node, name), name in LINK_NAMES
        op = self.random.choice(("stat", "unlink", "rename", "read", "read", "chmod"))
        if op == "rename":
            other = self.random.choice(self.nodes)
            new_name = self.random.choice(LINK_NAMES if is_link else FILE_NAMES)
            self.add(host, op, path, self.path(host, other, new_name))
            if name in node.files:
                node.files.remove(name)
                other.files.add(new_name)
        elif op == "unlink":
            self.add(host, op, path)
            node.files.discard(name)
        elif op == "chmod":
            self.add(host, op, path, self.random.choice(("600", "755")))
        else:
            self.add(host, op if op == "stat" else "readlink" if is_link else "cat", path)

    def list_folder(self) -> None:
        host, node = self.pick_place()
        self.add(host, "list", self.path(host, node))

    def open_folder(self, node: Node | None = None) -> None:
        name = f"d{self.random.randrange(OPEN_MAX)}"
        if name in self.opened:
            self.add(self.opened.pop(name)[0], "close", name)
        host, node = self.random.choice(HOSTS), node or self.random.choice(self.nodes[1:])
        self.add(host, "open", name, self.path(host, node))
        self.opened[name] = (host, node)

    def read_folder(self) -> None:
        name = self.random.choice(sorted(self.opened))
        for op in self.random.choice((["part"], ["part"], ["rest", "rewind"], ["rewind"])):
            self.add(self.opened[name][0], op, name)

    def move(self, host: str, node: Node, parent: Node, name: str) -> None:
        self.add(host, "rename", self.path(host, node.parent or node, node.name),
                 self.path(host, parent, name))
        node.parent, node.name = parent, name

    def rename_folder(self) -> None:
        """Rename a folder, and sometimes give its name to another, as a deployment does."""
        host, node = self.random.choice(HOSTS), self.random.choice(self.nodes[1:])
        old_parent, old_name = node.parent or node, node.name
        parent = old_parent
        if "reparent" not in self.without and self.random.random() < 0.4:
            parent = self.random.choice([each for each in self.nodes if node not in each.lineage()])
        if not (name := self.free_name(parent)):
            return
        self.move(host, node, parent, name)
        siblings = [each for each in self.nodes if each.parent is old_parent]
        if "swap" not in self.without and siblings and self.random.random() < 0.5:
            self.move(host, self.random.choice(siblings), old_parent, old_name)

    def program(self) -> list[Step]:
        for _ in range(self.random.randint(2, 5)):
            self.make_folder()
        for _ in range(self.random.randint(2, 8)):
            self.make_file()
        node = self.random.choice(self.nodes[1:])
        if "fill" not in self.without and self.random.random() < 0.1:
            self.add("a", "fill", self.path("a", node))
        self.open_folder(node)
        weights: dict[Callable[[], None], int] = {
            self.make_folder: 1, self.make_file: 3, self.use_file: 4, self.list_folder: 1,
            self.open_folder: 2, self.read_folder: 4, self.rename_folder: 4}
        count = self.random.randint(10, 50)
        for action in self.random.choices(list(weights), list(weights.values()), k=count):
            action()
        for name, (host, _) in self.opened.items():
            self.add(host, "rest", name)
        for host in HOSTS:
            self.add(host, "tree", TOP)
        return self.steps


def generate(seed: int, without: list[str]) -> list[Step]:
    return Generator(seed, without).program()
