"""Everyday use of the members' mounts. Names are never reused, but their number is constant."""
import fcntl
import os
import shutil
from random import Random

from .cluster import Cluster
from .world import Tree, expect, expect_tree

FILES_PER_ROUND = 15
SIZES = (20, 200, 900, 3000, 20000)
LARGE_SIZE = 1100000  # is stored in chunks


class MountLoad:
    def __init__(self, cluster: Cluster, random: Random) -> None:
        self.members = cluster.members
        self.random = random
        self.previous: Tree = {}
        self.count = 0
        (self.members[0].files / "work").mkdir()
        (self.members[0].files / "counter").write_text("0")

    def play(self, number: int) -> None:
        first, second, third = self.random.sample(self.members, 3)
        draft, final, old = f"work/draft-{number}", f"work/{number}", f"work/{number - 1}"
        (first.files / draft).mkdir()
        tree = self._fill(draft)
        (first.files / draft).rename(first.files / final)
        expect_tree(second.files / final, tree)
        self._count_under_lock()
        if self.previous:
            third.concordfs("pin", f"before-{number}", "/work")
            shutil.rmtree(third.files / old)
            expect_tree(first.files / f"work/.snapshot/before-{number}/{number - 1}", self.previous)
            third.concordfs("pin", "--delete", f"before-{number}", "/work")
        expect("the folders", os.listdir(second.files / "work"), [str(number)])
        log = second.world.concordfs("log", "-n", 3, second.files / final)
        expect(f"the log names the folder: {log}", str(number) in log, True)
        self.previous = tree

    def _fill(self, folder: str) -> Tree:
        """Creates each file on one mount, and changes it on another."""
        tree: Tree = {}
        for size in (*self.random.choices(SIZES, k=FILES_PER_ROUND), LARGE_SIZE):
            name = self.random.randbytes(8).hex()
            here, there = (member.files / folder / name
                           for member in self.random.sample(self.members, 2))
            tree[name], extra = self.random.randbytes(size), self.random.randbytes(50)
            here.write_bytes(tree[name])
            change = self.random.choice(("append", "replace", "truncate", "link", "attribute"))
            if change == "append":
                with there.open("ab") as file:
                    file.write(extra)
                tree[name] += extra
            elif change == "replace":
                there.with_suffix(".new").write_bytes(extra)
                there.with_suffix(".new").rename(there)
                tree[name] = extra
            elif change == "truncate":
                os.truncate(there, size // 2)
                tree[name] = tree[name][:size // 2]
            elif change == "link":
                os.link(there, there.with_suffix(".link"))
                tree[f"{name}.link"] = tree[name]
            else:
                os.setxattr(there, "user.soak", extra)
                expect(f"the attribute of {here}", os.getxattr(here, "user.soak"), extra)
        return tree

    def _count_under_lock(self) -> None:
        for member in self.members:
            with open(member.files / "counter", "r+") as file:
                fcntl.flock(file, fcntl.LOCK_EX)
                expect(f"the counter on {member.name}", file.read(), str(self.count))
                self.count += 1
                file.seek(0)
                file.write(str(self.count))
