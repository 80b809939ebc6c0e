"""The commands that read or restore the history."""
import os
import subprocess
import time

from .parts import (CLIENTS, ENDPOINTS, NOBODY, PEERS, backup_rows, compact_row, join_row, loop, make_small, make_tree,
                    name_of, repeat, saves, small_rows, start_rows, text_of)
from .rows import group
from .web import web_rows
from .world import FLAT, LINEAR, Limit, World, spit

GIT = Limit(2)


@group(2000, "files that were copied in")
def copied(w: World, n: int) -> None:
    w.start()
    make_small(w)
    make_tree("local", n)
    empty = w.revision()
    w.sh("cp -a local m/t")
    full, change = w.revision(), f"echo changed >>m/t/{name_of(0)}"
    w.row("log of one file", FLAT, "$P log m/small/old", 3)
    w.row("log -n 10", FLAT, "$P log -n 10 m", 3)
    w.row("log", LINEAR, "$P log m")
    w.row("log --commands", LINEAR, "$P log --commands m")
    w.row("log --deleted", LINEAR, "$P log --deleted m")
    w.row("diff, all files new", LINEAR, f"$P diff {empty} {full} m/t")
    w.sh(change)
    w.row("diff, one file changed", FLAT, f"$P diff {full} m/t", 3)
    w.row("undo of one file", FLAT, "$P undo m/t")
    w.row("restore of one file", FLAT, f"$P restore {full} m/t/{name_of(0)}")
    w.sh(change)
    w.row("restore of the folder, one file changed", LINEAR, f"$P restore {full} m/t")
    w.row("pin", LINEAR, "$P pin kept m/t")
    w.row("diff with the pin", LINEAR, "$P diff kept m/t")
    w.row("pin --delete", LINEAR, "$P pin --delete kept m/t")
    w.sh("chmod -R g+w m/t")
    w.row("undo of chmod -R", LINEAR, "$P undo m/t")
    w.sh("mv m/t m/u")
    w.row("log -n 1 after a mv of all", LINEAR, "$P log -n 1 m")
    w.row("log of one moved file", FLAT, f"$P log m/u/{name_of(1)}", 3)
    w.row("undo of that mv", LINEAR, "$P undo m")
    w.sh("rm -r m/t")
    w.row("undo of rm -r", LINEAR, "$P undo m")
    w.row("restore that deletes all", LINEAR, f"$P restore --force {empty} m/t")
    w.row("restore that creates all", LINEAR, f"$P restore {full} m/t")


@group(2000, "files on two members")
def cluster(w: World, n: int) -> None:
    """Here, a reader waits while a change is applied. On a single member, only writers do."""
    w.start(PEERS)
    make_tree("local", n)
    empty = w.revision()
    w.sh("$P publish local m/t")
    join_row(w)
    w.row("mv of the folder", LINEAR, "mv m/t m/u")
    w.row("undo of mv", LINEAR, "$P undo m")
    w.row("pin", LINEAR, "$P pin kept m/t")
    w.row("restore that deletes all", LINEAR, f"$P restore --force {empty} m/t")
    w.row("undo of that", LINEAR, "$P undo m")
    w.row("restore of all times", LINEAR, "$P restore kept m/t")
    compact_row(w)


@group(10000, "revisions of 100 keys")
def revisions(w: World, n: int) -> None:
    w.start(f"{PEERS} {CLIENTS}")
    make_small(w)
    first, early = w.revision(), time.time() + 1
    time.sleep(2)
    w.row("etcd puts", LINEAR, f"$P bench put {ENDPOINTS} --clients 16 --total {n} --keys 100")
    w.sh("echo 4 >m/small/old; rm m/small/a; echo a >m/small/a")
    busy = min(os.listdir("m/bench"))
    w.row("first revision by time", LINEAR, f"$P revision @{early:.0f} m")
    w.row("revision by time", FLAT, f"$P revision @{early:.0f} m", 3)
    w.row("log", LINEAR, "$P log m")
    w.row("log --deleted", LINEAR, "$P log --deleted m")
    w.row("log --author", LINEAR, "$P log --author root m")
    w.row("log -n 10", FLAT, "$P log -n 10 m", 3)
    w.row("log --since", FLAT, f"$P log --since {w.revision() - 10} m", 3)
    w.row("log --until", FLAT, f"$P log --until {first} m", 3)
    w.row("log --until, of a folder", FLAT.known("it follows the later renames of the folder"),
          f"$P log --until {first + 10} m/bench", 3)
    w.row("log --until, by commands", FLAT, f"$P log --commands --until {first} m", 3)
    w.row("log of a quiet file", FLAT, "$P log m/small/old", 3)
    w.row("log of a quiet folder", FLAT, "$P log m/small", 3)
    w.row("log of a busy file", LINEAR, f"$P log m/bench/{busy}")
    w.row("diff of a quiet folder", FLAT, f"$P diff {first} m/small", 3)
    w.row("diff of everything", FLAT, f"$P diff --stat {first} m", 3)
    w.row("undo -n of an old revision", FLAT, f"$P undo -n {first - 1} m/small/old || :", 3)
    w.row("restore of a quiet folder", FLAT, f"$P restore {first} m/small")
    w.row("ls .snapshot", FLAT, "ls m/.snapshot", 3)
    w.row("ls .snapshot of a quiet folder", FLAT, "ls m/small/.snapshot", 3)
    w.row("ls of the versions of a busy file", LINEAR, f"ls m/bench/.snapshot/@history/{busy}")
    w.row("status", FLAT, "$P status m", 3)
    web_rows(w, {"status": FLAT, "activity?step=60": FLAT, "log?path=/": FLAT, "log?path=/small/": FLAT,
                 "commands?path=/": LINEAR, "deleted?path=/": LINEAR})
    small_rows(w, "elsewhere")
    backup_rows(w)
    w.row("wal dump", LINEAR, "$P wal dump m.data")
    start_rows(w)
    compact_row(w)
    w.row("compacted: log", FLAT, "$P log m", 3)
    w.row("compacted: ls .snapshot", FLAT, "echo >m/small/c; ls m/.snapshot", 3)
    w.row("compacted: cp -a of a snapshot", FLAT, 'echo >m/small/c; cp -aT "$(cat m/.fs/now)" out', 3)
    w.row("compacted: 100 saves of a busy file", FLAT, saves(100, f"m/bench/{busy}"), 3)
    small_rows(w, "elsewhere, compacted")
    join_row(w)


@group(2000, "saves, beside as many commits")
def commits(w: World, n: int) -> None:
    w.start()
    w.sh("git init -qb main local; mkdir m/d00{0..9}")
    stream = ""
    for number in range(n):
        name, text = name_of(number * 37 % 1000), text_of(number)
        spit(f"m/{name}", text)
        stream += (f"commit refs/heads/main\ncommitter a <a@example.org> {1700000000 + number} +0000\n"
                   f"data 0\nM 644 inline {name}\ndata {len(text)}\n{text}\n")
    subprocess.run("git fast-import --quiet && git gc -q", shell=True, cwd="local", input=stream, text=True, check=True)
    w.row("log", LINEAR, "$P log m", 3)
    w.compare("log", "git log --name-status", Limit(4), "git -C local log --name-status", 3)
    w.row("log -p", LINEAR, "$P log -p m", 3)
    w.compare("log -p", "git log -p", GIT, "git -C local log -p", 3)
    w.sh("echo leaked-password | tee secret >m/leak; rm m/leak")
    w.row("erase -n --containing", LINEAR, "$P erase -n --containing secret m | grep 'erase 1 old'", 3)
    w.compare("erase -n --containing", "git log -S", Limit(1), "git -C local log -S leaked-password", 3)
    w.row("erase --containing", LINEAR, "$P erase --yes --containing secret m", probes=False)
    w.compare("erase --containing", "git log -S", Limit(1), "git -C local log -S leaked-password", 3)


@group(200, "edited files")
def edits(w: World, n: int) -> None:
    w.start()
    make_tree("local", n)
    w.sh("cp -r local m/t; cd local; git init -q; git add .; git commit -qm one\n"
         "sed -i s/option_5/five/ */*; git commit -qam two")
    before = w.revision()
    w.row("sed -i", LINEAR, "sed -i s/option_5/five/ m/t/*/*")
    w.row("diff", LINEAR, f"$P diff {before} m/t", 3)
    w.compare("diff", "git diff", GIT, "git -C local diff HEAD~", 3)
    w.row("diff --stat", LINEAR, f"$P diff --stat {before} m/t")
    w.row("log -p", LINEAR, f"$P log -p --since {before} m/t", 3)
    w.compare("log -p", "git log -p", GIT, "git -C local log -p -n 1", 3)
    w.row("log --deleted", LINEAR, f"$P log --deleted --since {before} m/t")
    w.row("undo", LINEAR, "$P undo m/t")
    w.compare("undo", "git revert", Limit(4), "git -C local revert -n HEAD")
    w.row("cp -r of the old snapshot by a user", LINEAR, f"mkdir -m 777 out; {NOBODY} cp -r m/.snapshot/{before}/t out")
    w.row("rsync in, all changed", LINEAR, "rsync -aI --exclude .git local/ m/t/")
    w.row("undo of rsync", LINEAR, "$P undo m/t")
    w.row("mv of each file", LINEAR, "mkdir m/all; mv m/t/*/* m/all")
    w.row("log --commands of that", LINEAR, "$P log --commands -n 1 m")
    w.row("undo of that", LINEAR, "$P undo m/all")


@group(1000, "versions of one file")
def versions(w: World, n: int) -> None:
    w.start()
    w.sh("mkdir m/v; echo 0 >m/v/file; echo 0 >m/v/renamed; echo 0 >m/v/log")
    first = w.revision()
    w.row("rewrite", LINEAR, repeat(n, lambda i: spit("m/v/file", text_of(i))))
    w.row("append, each with its own open", LINEAR, repeat(n, lambda i: spit("m/v/log", text_of(i), "a")))
    w.row("save by rename", LINEAR,
          repeat(n, lambda i: spit(f"m/v/.tmp{i}", text_of(i)), lambda i: os.rename(f"m/v/.tmp{i}", "m/v/renamed")))
    w.row("100 more rewrites", FLAT, saves(100, "m/v/file"), 3)
    w.row("100 more appends", FLAT, saves(100, "m/v/log", "a"), 3)
    w.row("log", LINEAR, "$P log m/v/file")
    w.row("log, saved by rename", LINEAR, "$P log m/v/renamed")
    w.row("log -n 3", FLAT, "$P log -n 3 m/v/file", 3)
    w.row("diff", FLAT, "$P diff m/v/renamed", 3)
    w.row("ls of its versions", LINEAR, "ls m/v/.snapshot/@history/file")
    w.row("ls of its versions by a user", LINEAR, f"{NOBODY} ls m/v/.snapshot/@history/file")
    w.row("10 reads of the first version by a user", FLAT, f"{NOBODY} cat" + f" m/.snapshot/{first}/v/file" * 10, 2)
    w.row("10 times ls in a new snapshot", FLAT, loop(10, 'echo >m/v/file; ls "$(cat m/.fs/now)"/v'))
