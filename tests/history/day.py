"""Runs a scripted day on three hosts, and checks its history against a local disk."""

import argparse
import datetime
import hashlib
import itertools
import json
import os
import random
import shutil
import stat
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass

from differ.mounts import Mounts
from differ.program import HOSTS

from .changes import Change, Generator, prepare
from .commands import CommandDay
from .jobs import ApiMounts, Failure, JobDay

Description = dict[str, tuple[object, ...]]
MTIME = 4  # the position of a file's modification time in its description


@dataclass
class Point:
    """A moment of the day, with the local tree as it was then."""

    revision: int
    time_ns: int
    description: Description
    texts: dict[str, bytes]


def stop(error: OSError) -> None:
    raise error


def list_tree(top: str) -> list[str]:
    return sorted(os.path.relpath(os.path.join(folder, name), top)
                  for folder, subfolders, names in os.walk(top, onerror=stop)
                  for name in subfolders + names)


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def enter_folders(top: str) -> Iterator[tuple[str, str]]:
    """Yield each name and its last component, with its folder as the working directory.

    In a cluster, each component of a path costs a quorum round.
    """
    before = os.getcwd()
    try:
        groups = itertools.groupby(list_tree(top), lambda name: name.rpartition("/")[0])
        for folder, names in groups:
            os.chdir(os.path.join(top, folder))
            yield from ((name, os.path.basename(name)) for name in names)
    finally:
        os.chdir(before)


def describe(top: str) -> Description:
    """Return content and attributes of each name.

    Inode numbers differ between trees, so a file with hard links is identified by its first name.
    """
    description: Description = {}
    first_names: dict[int, str] = {}
    for name, path in enter_folders(top):
        status = os.lstat(path)
        xattrs = {key: hashlib.sha1(os.getxattr(path, key)).hexdigest()
                  for key in os.listxattr(path, follow_symlinks=False)}
        description[name] = (oct(status.st_mode), status.st_uid, status.st_gid, xattrs)
        if stat.S_ISDIR(status.st_mode):
            continue
        description[name] += (status.st_mtime_ns, status.st_size, status.st_nlink,
                              first_names.setdefault(status.st_ino, name))
        if stat.S_ISLNK(status.st_mode):
            description[name] += (os.readlink(path),)
        elif stat.S_ISREG(status.st_mode):
            description[name] += (hashlib.sha1(read(path)).hexdigest(),)
    return description


def without_times(description: Description) -> Description:
    return {name: entry[:MTIME] + entry[MTIME + 1:] for name, entry in description.items()}


def read_texts(top: str) -> dict[str, bytes]:
    """Return what patch can change: the content of text files and the targets of links."""
    return {name: read(f"{top}/{name}") if name.endswith(".txt")
            else os.fsencode(os.readlink(f"{top}/{name}"))
            for name in list_tree(top) if name.endswith((".txt", ".link"))}


class Day:
    def __init__(self, program: str, mounts: Mounts, seed: int) -> None:
        self.program = program
        self.rng = random.Random(seed)
        self.mirror = mounts.path("disk")  # the local tree, which gets every change too
        self.scratch = mounts.path("patched")
        self.tops = {host: mounts.path(host) + "/day" for host in HOSTS}
        self.points: list[Point] = []
        self.authors: dict[int, tuple[str, Change]] = {}  # by revision: its host and change
        self.failures = 0

    def any_top(self) -> str:
        return self.tops[self.rng.choice(HOSTS)]

    def revision(self) -> int:
        return int(read(self.any_top() + "/../.fs/revision"))

    def run(self, *arguments: str) -> bytes:
        result = subprocess.run([self.program, *arguments], cwd=self.any_top(),
                                capture_output=True, check=False)
        if result.returncode:
            self.fail(f"{' '.join(arguments)}: {result.stderr.decode(errors='replace')}")
        return result.stdout

    def fail(self, text: str) -> None:
        self.failures += 1
        if self.failures <= 20:
            print("wrong:", text[:1000], flush=True)

    def expect(self, what: str, wanted: dict[str, bytes] | Description,
               got: dict[str, bytes] | Description) -> bool:
        names = [name for name in sorted({*wanted, *got}) if wanted.get(name) != got.get(name)]
        if names:
            self.fail(f"{what}: {names[0]}: wanted {wanted.get(names[0])!r}, "
                      f"got {got.get(names[0])!r}")
        return not names

    def make_changes(self, count: int, point_count: int) -> None:
        prepare(self.mirror)
        prepare(self.any_top())
        generator = Generator(self.mirror, self.rng)
        noted = set(self.rng.sample(range(count), point_count))
        revision = self.revision()
        for number in range(count):
            change, host = generator.next(), self.rng.choice(HOSTS)
            change.action(self.mirror)
            change.action(self.tops[host])
            before, revision = revision, self.revision()
            for made in range(before + 1, revision + 1):
                self.authors[made] = (host, change)
            if number in noted:
                self.points.append(Point(revision, time.time_ns(), describe(self.mirror),
                                         read_texts(self.mirror)))

    def time_name(self, point: Point) -> str:
        """Return the time of `point` as a name in .snapshot, in seconds or in some time zone."""
        seconds, nanoseconds = divmod(point.time_ns, 10**9)
        zone = datetime.timezone(datetime.timedelta(minutes=self.rng.choice([0, 60, -330])))
        civil = datetime.datetime.fromtimestamp(seconds, zone).isoformat()
        return self.rng.choice([f"@{seconds}.{nanoseconds:09}",
                                f"{civil[:19]}.{nanoseconds:09}{civil[19:]}"])

    def any_name(self, point: Point) -> str:
        return self.rng.choice([self.time_name(point), str(point.revision)])

    def check_snapshots(self, point: Point) -> bool:
        return all(self.expect(f".snapshot/{name}", point.description,
                               describe(f"{self.any_top()}/.snapshot/{name}"))
                   for name in (str(point.revision), self.time_name(point)))

    def check_patch(self, point: Point) -> bool:
        """Check that patch turns the texts of a random point into those of `point`."""
        start = self.rng.choice(self.points)
        shutil.rmtree(self.scratch, ignore_errors=True)
        os.mkdir(self.scratch)
        for name, content in start.texts.items():
            os.makedirs(os.path.dirname(f"{self.scratch}/{name}"), exist_ok=True)
            if name.endswith(".link"):
                os.symlink(content, f"{self.scratch}/{name}")
                continue
            with open(f"{self.scratch}/{name}", "wb") as file:
                file.write(content)
        for name in start.description:
            # The diff may change the mode of a binary file, for which patch needs the file.
            if name.endswith(".bin"):
                os.makedirs(os.path.dirname(f"{self.scratch}/{name}"), exist_ok=True)
                with open(f"{self.scratch}/{name}", "wb"):
                    pass
        what = f"diff {start.revision} {point.revision}"
        patch = self.run("diff", self.any_name(start), self.any_name(point))
        result = subprocess.run(["patch", "-p1", "--batch", "--silent"], input=patch,
                                cwd=self.scratch, capture_output=True, check=False)
        # The status of patch counts only if there was a text to change.
        if result.returncode and start.texts != point.texts:
            self.fail(f"{what}: patch says {result.stdout + result.stderr!r}")
            return False
        return self.expect(what, point.texts, read_texts(self.scratch))

    def check_restore(self, point: Point) -> bool:
        before, replaced, begin = self.revision(), describe(self.any_top()), time.time_ns()
        self.run("restore", self.any_name(point), ".")
        if self.revision() > before + 1:
            self.fail(f"restore {point.revision} made several revisions")
        what, got = f"restore {point.revision} after {before}", describe(self.any_top())
        old, new = without_times(replaced), without_times(got)
        for name, entry in got.items():
            # The other fields after the time only say how the file is linked.
            has_changed = name not in old or old[name][:5] + old[name][7:] != new[name][:5] + new[name][7:]
            if len(entry) > MTIME and has_changed and int(str(entry[MTIME])) < begin:
                self.fail(f"{what}: {name} has an old modification time")
        return self.expect(what, without_times(point.description), new)

    def check_log(self) -> int:
        """Return the number of revisions that have the right author."""
        right = 0
        for line in self.run("log", "--json").splitlines():
            entry = json.loads(line)
            if entry["revision"] not in self.authors:
                continue
            host, change = self.authors[entry["revision"]]
            if ((entry.get("host"), entry.get("uid")) != (host, change.uid)
                    or change.login_uid not in (None, entry.get("login_uid"))):
                self.fail(f"host {host}, uid {change.uid}, login {change.login_uid}: {entry}")
            else:
                right += 1
        return right


def run_day(day: Day, changes: int, points: int, only: str) -> None:
    day.make_changes(changes, points)
    print(f"{changes} changes made {len(day.authors)} revisions", flush=True)
    right = day.check_log()
    if right < changes // 2:
        day.fail("the log lacks most changes")
    print(f"log: {right} revisions name the right host and user", flush=True)
    day.rng.shuffle(day.points)
    for what, check in [("snapshots by time and by revision", day.check_snapshots),
                        ("diff | patch", day.check_patch), ("restore", day.check_restore)]:
        if not what.startswith(only):
            continue
        print(f"{what}: {sum(map(check, day.points))} of {points} points equal the mirror",
              flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("concordfs")
    parser.add_argument("--changes", type=int, default=5000)
    parser.add_argument("--points", type=int, default=300)
    parser.add_argument("--undos", type=int, default=300)
    parser.add_argument("--jobs", type=int, default=18)
    parser.add_argument("--seed", type=int, default=random.randrange(10**9))
    parser.add_argument("--only", choices=["snapshots", "diff", "restore", "undo", "jobs"],
                        default="")
    options = parser.parse_args()
    program = os.path.abspath(options.concordfs)
    os.umask(0o022)
    with tempfile.TemporaryDirectory() as logs:
        mounts = ApiMounts(program, "", logs)
        try:
            os.chmod(mounts.folder, 0o755)
            mounts.start(["three"], 60)
            day = Day(program, mounts, options.seed)
            if options.only not in ("undo", "jobs"):
                run_day(day, options.changes, options.points, options.only)
            if options.only in ("", "undo"):
                commands = CommandDay(program, mounts, options.seed)
                commands.run(options.undos)
                for failure in commands.failures:
                    day.fail(failure)
            if options.only in ("", "jobs") and options.jobs:
                JobDay(program, mounts, options.seed).run(options.jobs)
        except Failure as error:
            day.fail(str(error))
        finally:
            mounts.close()
    print(f"history-day: seed {options.seed}, {day.failures} failures")
    return 1 if day.failures else 0


if __name__ == "__main__":
    sys.exit(main())
