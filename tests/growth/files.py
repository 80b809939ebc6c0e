"""Ordinary programs on the mount of a member."""
import fcntl
import os
import random
import threading

from .parts import (DEAD_KEYS, PEERS, backup_rows, compact_row, join_row, loop, make_small, make_tree, repeat, saves,
                    small_rows, start_rows, text_of)
from .rows import group
from .world import FLAT, LINEAR, Function, Limit, World, slurp, spit


@group(2000, "files in folders of 100")
def tree(w: World, n: int) -> None:
    w.start(PEERS)
    make_small(w)
    make_tree("local", n)
    empty = w.revision()
    w.row("cp -a in", LINEAR, "cp -a local m/t")
    full = w.revision()
    w.row("find", LINEAR, "find m/t -type f")
    w.row("du", LINEAR, "du -s m/t")
    w.row("grep -r", LINEAR, "grep -rc value m/t")
    w.row("rsync in, no changes", LINEAR, "rsync -a local/ m/t/")
    w.row("cp -a out of a snapshot", LINEAR, f"cp -a m/.snapshot/{full}/t out; rm -r out")
    w.sh("$P pin kept m/t")
    w.row("cp -a out of a pin", LINEAR, "cp -a m/t/.snapshot/kept out; rm -r out")
    w.sh("$P pin --delete kept m/t")
    w.row("rsync out of a snapshot", LINEAR, f"rsync -a m/.snapshot/{full}/t/ out/")
    w.row("rsync again, from the next snapshot", LINEAR, 'echo >m/small/c; rsync -a "$(cat m/.fs/now)"/t/ out/')
    w.row("ls .snapshot", FLAT, "ls m/t/.snapshot", 3)
    w.row("ls .snapshot of a small folder", FLAT, "ls m/small/.snapshot", 3)
    w.row("ls of a snapshot before the copy", FLAT.known(DEAD_KEYS), loop(10, f"ls -R m/.snapshot/{empty}"))
    w.row("status and health", FLAT, "$P status m; $P health m", 3)
    small_rows(w, "elsewhere")
    w.row("chmod -R", LINEAR, "chmod -R g+w m/t")
    w.row("mv of the folder", LINEAR, "mv m/t m/u")
    backup_rows(w)
    w.row("snapshot save --no-history", LINEAR, "$P snapshot save --no-history --data m short")
    w.row("snapshot status", LINEAR, "$P snapshot status backup")
    w.row("snapshot mount", LINEAR, "mkdir b; $P snapshot mount backup b; cat b/small/a; umount b")
    start_rows(w)
    w.row("rm -r", LINEAR, "rm -r m/u")
    compact_row(w)
    join_row(w)


@group(2000, "files in one folder")
def folder(w: World, n: int) -> None:
    w.start()
    make_small(w)
    w.sh("mkdir m/f; echo >m/f/kept")
    before = w.revision()
    w.row("create", LINEAR, repeat(n, lambda i: spit(f"m/f/job-{i:05}.txt", text_of(i))))
    full = w.revision()
    w.row("ls", LINEAR, "ls m/f")
    w.row("ls -l", LINEAR, "ls -l m/f")
    w.row("ls -l in a snapshot", LINEAR, f"ls -l m/.snapshot/{full}/f")
    w.row("concordfs ls -l", LINEAR, "$P ls -l --data m /f")
    w.row("ls .snapshot", FLAT, "ls m/f/.snapshot", 3)
    w.row("ls in a snapshot from before", FLAT.known(DEAD_KEYS), f"ls m/.snapshot/{before}/f")
    passing = repeat(100, lambda _: spit("m/f/job", "x"), lambda _: os.unlink("m/f/job"))
    w.row("100 times create and remove", FLAT, passing, 3)
    w.row("rm of all", LINEAR, 'find m/f -name "job-*" -delete')
    for state in "emptied", "compacted":
        for what, work in {
            "save and ls": repeat(100, lambda _: spit("m/f/kept", "x"), lambda _: os.listdir("m/f")),
            "save and ls above": repeat(100, lambda _: spit("m/f/kept", "x"), lambda _: os.listdir("m")),
            "create and remove": passing,
            "mkdir and rmdir": repeat(100, lambda _: os.mkdir("m/f/job"), lambda _: os.rmdir("m/f/job")),
            "save by rename": repeat(100, lambda _: spit("m/f/.new", "x"), lambda _: os.rename("m/f/.new", "m/f/a")),
        }.items():
            w.row(f"{state}: 100 times {what}", FLAT, work, 3)
        w.row(f"{state}: 10 times cp -a of its snapshot", FLAT,
              loop(10, 'echo >m/f/kept; cp -aT "$(cat m/.fs/now)"/f out'))
        w.row(f"{state}: 10 times mv", FLAT, loop(5, "mv m/f m/g; mv m/g m/f"))
        small_rows(w, f"elsewhere, {state}")
        w.sh("$P compact --data m $(cat m/.fs/revision)")


@group(20, "folders deep, with 10 files in each")
def deep(w: World, n: int) -> None:
    """Paths are ten times as long too, so the keys of the whole tree have a hundred times the bytes."""
    by_path = Limit(100)
    w.start()
    make_tree("local", 10 * n, lambda i: "d/" * (i // 10) + f"f{i % 10}")
    last = "m/t/" + "d/" * (n - 1) + "f0"
    w.row("cp -a in", by_path, "cp -a local m/t")
    full = w.revision()
    w.row("find", by_path, "find m/t -ls")
    w.row("100 reads at the bottom", LINEAR, repeat(100, lambda _: slurp(last)), 3)
    w.row("100 saves at the bottom", LINEAR, saves(100, last), 3)
    w.row("100 saves at the top", FLAT, saves(100, "m/t/f0"), 3)
    w.row("log at the bottom", LINEAR, f"$P log {last}", 3)
    w.row("cp -a out of a snapshot", by_path, f"cp -a m/.snapshot/{full}/t out")
    w.row("publish", by_path, "$P publish local m/p")
    w.row("mv", by_path, "mv m/t m/u")
    w.row("rm -r", by_path, "rm -r m/u")
    w.row("undo of rm -r", by_path, "$P undo m")


@group(10, "MB in one file")
def large(w: World, n: int) -> None:
    def scattered(count: int, flags: int) -> Function:
        def work() -> None:
            descriptor, chance = os.open("m/big", flags & ~os.O_SYNC), random.Random(flags)
            for _ in range(count):
                place = chance.randrange(n * 256) * 4096
                if flags == os.O_RDONLY:
                    os.pread(descriptor, 4096, place)
                else:
                    os.pwrite(descriptor, os.urandom(4096), place)
                if flags & os.O_SYNC:
                    os.fsync(descriptor)
            os.close(descriptor)
        return work
    w.start()
    w.sh(f"head -c {n}M /dev/urandom >local")
    w.row("write", LINEAR, "cp local m/big")
    first = w.revision()
    w.row("read", LINEAR, "cat m/big")
    w.row("100 appends", FLAT, saves(100, "m/big", "a"))
    w.row("tail", FLAT, loop(10, "tail m/big"))
    w.row("1,000 scattered reads", LINEAR, scattered(1000, os.O_RDONLY))
    w.row("200 writes in place, each with fsync", FLAT, scattered(200, os.O_RDWR | os.O_SYNC))
    w.row("a tenth rewritten in scattered pages", LINEAR, scattered(n * 25, os.O_RDWR))
    w.row("read after that", LINEAR, "cat m/big")
    w.row("100 appends after that", FLAT.known("each save stores the list of the file's pieces"),
          saves(100, "m/big", "a"))
    w.row("mv", FLAT, "mv m/big m/other; mv m/other m/big")
    w.row("log", FLAT, "$P log -n 100 m/big")
    w.row("restore", FLAT, f"$P restore {first} m/big")
    w.row("rewrite in place", LINEAR, "dd if=local of=m/big bs=64k conv=notrunc")
    backup_rows(w)
    start_rows(w)
    w.row("truncate and rm", LINEAR, "truncate -s 1M m/big; rm m/big")
    compact_row(w)


@group(1000, "open files or locks")
def opened(w: World, n: int) -> None:
    def others(state: str) -> None:
        w.row(f"{state}: 300 reads by another", FLAT, repeat(300, lambda _: slurp("m/small/old")), 3)
        w.row(f"{state}: 300 listings by another", FLAT, repeat(300, lambda _: os.listdir("m/small")), 3)
        small_rows(w, f"by another, {state}")

    def ranges() -> None:
        descriptor = os.open("m/o/0", os.O_RDWR)
        for i in range(n // 4):
            fcntl.lockf(descriptor, fcntl.LOCK_EX, 1, 2 * i)
    w.start()
    make_small(w)
    w.sh("mkdir m/o")
    w.row("create, keep open, and exit", LINEAR,
          repeat(n, lambda i: os.write(os.open(f"m/o/{i}", os.O_WRONLY | os.O_CREAT), b"x")))
    w.hold("open for reading", LINEAR, repeat(n, lambda i: os.open(f"m/o/{i}", os.O_RDONLY)))
    others("open")
    w.release("close the readers")
    w.hold("open one file n/4 times", LINEAR.known("each open looks at the other handles of its file"),
           repeat(n // 4, lambda _: os.open("m/o/0", os.O_RDONLY)))
    w.row("100 more reads of that file", FLAT, repeat(100, lambda _: slurp("m/o/0")), 3)
    w.row("100 saves of that file", FLAT, saves(100, "m/o/0"), 3)
    w.release("close that file")
    w.hold("flock of each", LINEAR, repeat(n, lambda i: fcntl.flock(os.open(f"m/o/{i}", os.O_RDONLY), fcntl.LOCK_EX)))
    others("locked")
    w.release("unlock those")
    w.hold("n/4 ranges of one file", LINEAR, ranges)
    w.release("unlock the ranges")


@group(100, "pins, links or waiters")
def many(w: World, n: int) -> None:
    def lock(threads: list[threading.Thread]) -> None:
        with open("m/small/a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            for thread in threads:
                thread.start()
        for thread in threads:
            thread.join()
    w.start()
    make_small(w)
    w.row("waiters for one lock", LINEAR, lambda: lock([threading.Thread(target=lock, args=([],)) for _ in range(n)]))
    w.row("pins", LINEAR, loop(n, "$P pin kept-$i m/small"))
    w.row("pin --list", LINEAR, "$P pin --list m")
    w.row("ls .snapshot with pins", LINEAR, "ls -l m/small/.snapshot")
    w.row("one more pin", FLAT, "$P pin last m/small; $P pin --delete last m/small", 3)
    w.row("cat in a pin", FLAT, "cat" + " m/small/.snapshot/kept-1/a" * 100)
    small_rows(w, "beside pins")
    w.row("n/2 hard links of one file", LINEAR.known("each new link is written to all names of the file"),
          repeat(n // 2, lambda i: os.link("m/small/a", f"m/small/l{i}")))


@group(1000, "files for git and restic")
def tools(w: World, n: int) -> None:
    w.start()
    make_tree("local", n)
    w.sh("$P publish local m/t; cd local; git init -qb one; git add .; git commit -qm one; git checkout -qb two\n"
         "sed -i s/option_5/five/ */*0.conf; git commit -qam two; git gc -q")
    w.row("git clone", LINEAR, "git clone -q --no-local local m/g")
    w.sh("sleep 1; git -C m/g status")
    w.row("git status", LINEAR, "git -C m/g status", 2)
    w.row("git checkout that changes a tenth", LINEAR, "git -C m/g checkout -q one")
    restic = f"RESTIC_PASSWORD=x restic --no-cache --repo {w.folder}"
    w.sh(f"{restic}/empty init; cp -a m/t copy; $P pin kept m/t")
    slow = Limit(4, "restic walks each path four times, and the kernel may not cache the name of a pin")
    for source, path, limit in ("a snapshot", "$(cat m/.fs/now)/t", Limit(4)), ("a pin", "m/t/.snapshot/kept", slow):
        w.sh("rm -rf ours theirs; cp -a empty ours; cp -a empty theirs")
        for turn in "first", "second":
            name = f"{turn} restic of {source}"
            w.row(name, LINEAR, f'echo >m/c; cd "{path}"; {restic}/ours backup "$PWD"')
            w.compare(name, "a local folder", limit, f'cd copy; {restic}/theirs backup "$PWD"')
