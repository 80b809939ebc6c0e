"""Counts the FUSE requests for each file of common operations.

usage: requests.py WORK PLACE FOLDER MOUNT

Runs the operations of PLACE in FOLDER, and reads the counter of MOUNT. Cached names and attributes
expire after a second, and each name then costs a LOOKUP more. So an operation passes if one of its
tries does, and a slower try is repeated without being counted, for a limited time.
A count also depends on what the previous operation has left in the caches, so each try follows it.
"""

import os
import re
import subprocess
import sys
import time

FILES = 40
TRIES = 8
CACHE_S = 1  # KV_ALONE_MS
PATIENCE_S = 90  # of a place, for slow tries
EACH = f"for i in $(seq {FILES}); do"

# name: (preparation, command)
OPERATIONS = {
    "cat": ("", "cd tree && cat $NAMES"),
    "stat": ("", "cd tree && stat $NAMES"),
    "ls": ("", "ls tree"),
    "ls -l": ("", "cd tree && ls -l"),
    "cp -a out": ('rm -rf "$WORK/copy"', 'cd tree && cp -a . "$WORK/copy"'),
    "git status": ("", 'cd tree && git --git-dir "$WORK/git" status --short'),
    "echo": ("mkdir new && cp tree/* new", f"cd new && {EACH} echo $i >$i; done"),
    "echo, new": ("mkdir new", f"cd new && {EACH} echo $i >$i; done"),
    "tar x": ("mkdir new", 'cd new && tar -xf "$WORK/tree.tar"'),
    "cp -a in": ("mkdir new", 'cd new && cp -a "$WORK"/tree/* .'),
    "rename": ("mkdir -p new/to && cp tree/* new", "cd new && mv $NAMES to"),
    "rm": ("mkdir new && cp tree/* new", "cd new && rm $NAMES"),
}

# The expected requests for each file, in the order of OPERATIONS. The list of a read-only place ends
# before the operations that write.
COUNTS = {
    "alone": [6, 1, 0, 2, 8, 1, 7, 6, 10, 10, 3, 1],
    "follower": [6, 1, 0, 5, 11, 1, 8, 6, 10, 11, 5, 3],
    "client": [5, 1, 0, 2, 7, 1],
    "snapshot": [3, 1, 0, 2, 5, 1],
    "pin": [3, 1, 0, 2, 5, 1],
    "follower-snapshot": [3, 1, 0, 3, 6, 1],
}
KERNEL = "7.3."  # on which they were counted


def slack(place: str) -> float:
    """Return what a place may send beyond its counts.

    Older kernels always send FLUSH, and ask for a folder's attributes after each change in it.
    Where attributes last for one tick of the kernel, a slow run asks for them more often.
    """
    by_kernel = 0 if os.uname().release.startswith(KERNEL) else 3
    return by_kernel + (0.8 if place in ("alone", "client", "snapshot") else 2.5)


def added_by_cp(place: str) -> int:
    """Return the requests for each file that this system's cp sends beyond that of coreutils 9.1.

    To copy an ACL, 9.1 reads it and the file's attributes, which the kernel may have cached.
    9.7 lists the extended attributes twice instead, and the kernel never caches that list.
    """
    found = re.search(r"(\d+)\.(\d+)", subprocess.check_output(["cp", "--version"], text=True))
    if not found or (int(found[1]), int(found[2])) <= (9, 1):
        return 0
    return 2 if place == "alone" else 1


def run(command: str) -> None:
    subprocess.run(["sh", "-ec", command], check=True, stdout=subprocess.DEVNULL)


def read_counter(mount: str, name: str = "requests") -> int:
    with open(f"{mount}/.fs/status", encoding="utf-8") as status:
        found = re.search(rf"^{name}: (\d+)", status.read(), re.MULTILINE)
    assert found
    return int(found[1])


def measure(name: str, mount: str) -> float:
    preparation, command = OPERATIONS[name]
    run(preparation)
    # Reading the counter causes requests too. Two reads in a row show how many.
    first, second = read_counter(mount), read_counter(mount)
    run(command)
    requests = read_counter(mount) - second - (second - first)
    if os.path.exists("new"):
        run("rm -r new")
    return requests / FILES


def measure_until(limit: float, name: str, previous: str, mount: str, deadline: float) -> float:
    """Return the first count within the limit, or else that of the last try."""
    tries = 0
    while True:
        began = time.monotonic()
        count = measure(name, mount)
        ended = time.monotonic()
        if count > limit and ended - began >= CACHE_S:
            print(f"{name}: this try took {ended - began:.1f} s, so cached names have expired")
        # A slow try counts only after the deadline.
        tries += ended - began < CACHE_S or ended > deadline
        if count <= limit or tries == TRIES:
            return count
        if previous:
            measure(previous, mount)


def prepare() -> None:
    run(f'mkdir "$WORK/tree"; cd "$WORK/tree"; {EACH} echo $i >$i; done; touch -d 2020-01-01 *')
    run('cd "$WORK/tree"; tar -cf ../tree.tar *')
    run('cp -a "$WORK/tree" .; cd tree; export GIT_DIR="$WORK/git" GIT_WORK_TREE=.; git init -q;'
        "git config core.checkStat minimal; git config core.trustctime false;"
        "git config core.preloadIndex false; git add .; git config --unset core.worktree")


def set_environment(work: str) -> None:
    os.environ.update(WORK=work, NAMES=" ".join(str(i + 1) for i in range(FILES)))


def main() -> int:
    work, place, folder, mount = sys.argv[1:]
    set_environment(work)
    os.chdir(folder)
    if place == "prepare":
        prepare()
        return 0
    counts, failures, previous = [], 0, ""
    deadline = time.monotonic() + PATIENCE_S
    for name, expected in zip(OPERATIONS, COUNTS[place]):
        limit = expected + slack(place) + (added_by_cp(place) if name == "cp -a out" else 0)
        if (count := measure_until(limit, name, previous, mount, deadline)) > limit:
            print(f"wrong: {place}: {name} sends {count:.1f} requests a file, above {limit}")
            failures += 1
        counts.append(f"{name} {count:.1f}")
        previous = name
    print(f"figure: requests a file, {place}: {'; '.join(counts)}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
