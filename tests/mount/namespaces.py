"""File operations by root of a user namespace, on files with mapped and unmapped ids.

    namespaces.py compare SEED COUNT DISK MOUNT   prints the cases whose results differ
    namespaces.py run MAP COMMAND..               runs COMMAND as root of a new namespace

Each case has a folder of its own, with the file "f", and the file "g", which has an ACL.
"""

import contextlib
import ctypes
import errno
import os
import random
import struct
import sys
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

CLONE_NEWUSER = 0x10000000
PR_SET_DUMPABLE, PR_SET_KEEPCAPS = 4, 8
CAPABILITY_VERSION = 0x20080522
FILE_CAPABILITIES = 0b11111  # CHOWN, DAC_OVERRIDE, DAC_READ_SEARCH, FOWNER and FSETID
FSETID = 0b10000
SET_TIME = 1_000_000
USER = 1000
ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"

# An id map has lines "INSIDE OUTSIDE COUNT"; see user_namespaces(7).
CONTAINER = ("0 100000 1000", "0 200000 1000")
# The kernel returns this map in two reads, and the ids of the files are in the second.
GAPS = "".join(f"{2000 + i} {3000 + 2 * i} 1\n" for i in range(200))
# The maps of uids and gids, from the outermost namespace inwards.
NAMESPACES: dict[str, list[tuple[str, str]]] = {
    "none": [],  # an ordinary user with capabilities, in the namespace of the daemon
    "container": [CONTAINER],
    "podman": [(f"0 {USER} 1\n1 100000 1000", f"0 {USER} 1\n1 200000 1000")],
    "unshare": [(f"0 {USER} 1", f"0 {USER} 1")],
    "nested": [CONTAINER, ("0 998 2", "0 998 2")],
    "long": [(GAPS + CONTAINER[0], GAPS + CONTAINER[1])],
    "unmapped": [("", "")],
}
# Mostly those that a container maps, and then the ids next to its range and those of the other map.
UIDS = [100000, 100998, 100999, 100999] * 3 + [0, 1, USER, USER, 99999, 101000, 200000]
GIDS = [200000, 200998, 200999, 200999] * 3 + [0, 1, USER, USER, 199999, 201000, 100000]
FOLDER_MODES = [0o777, 0o1777, 0o1777, 0o2777, 0o755, 0o755, 0o700, 0o1770]
FILE_MODES = [0, 0o600, 0o640, 0o644, 0o666, 0o700, 0o4755, 0o2755, 0o6777]

libc = ctypes.CDLL(None, use_errno=True)


def checked(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), "a call of libc failed")


def wait_for(child: int) -> int:
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def become(user: int) -> None:
    os.setgroups([])
    os.setresgid(user, user, user)
    os.setresuid(user, user, user)
    checked(libc.prctl(PR_SET_DUMPABLE, 1, 0, 0, 0))  # or its maps would belong to root


def enter(uid_map: str, gid_map: str) -> None:
    """Continue as root of a new namespace. Only a process outside it can write such maps."""
    if not uid_map:
        become(USER)
        checked(libc.unshare(CLONE_NEWUSER))
        return
    reader, writer = os.pipe()
    if not (helper := os.fork()):
        os.close(writer)
        os.read(reader, 1)
        Path(f"/proc/{os.getppid()}/uid_map").write_text(uid_map)
        Path(f"/proc/{os.getppid()}/gid_map").write_text(gid_map)
        os._exit(0)
    checked(libc.unshare(CLONE_NEWUSER))
    os.close(writer)
    assert wait_for(helper) == 0
    become(0)


def set_capabilities(effective: int) -> None:
    header = ctypes.create_string_buffer(struct.pack("Ii", CAPABILITY_VERSION, 0))
    sets = (ctypes.c_uint32 * 6)()
    checked(libc.capget(header, sets))
    # The first two words are the effective and the permitted set of capabilities 0 to 31.
    sets[0] = sets[1] & effective
    checked(libc.capset(header, sets))


def acl_for(user: int) -> bytes:
    """Encodes the ACL user::rw-, user:USER:rw-, group::---, mask::rw-, other::--- as its xattr. An
    entry is a tag, the permissions and an id; 2 is the version."""
    entries = [(1, 6, -1), (2, 6, user), (4, 0, -1), (16, 6, -1), (32, 0, -1)]
    return struct.pack("I", 2) + b"".join(struct.pack("HHi", *entry) for entry in entries)


@contextlib.contextmanager
def opened(path: str, flags: int) -> Iterator[int]:
    descriptor = os.open(path, flags)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def write(path: str, flags: int) -> None:
    with opened(path, os.O_WRONLY | flags) as descriptor:
        os.write(descriptor, b"new")


def install(path: str, flags: int, owners: list[int]) -> None:
    """Change the attributes of an open file, which a mount stores only with the content."""
    with opened(path, os.O_WRONLY | flags) as descriptor:
        os.write(descriptor, b"new")
        for owner in owners:
            os.fchown(descriptor, owner, owner)
        os.fchmod(descriptor, 0o2750)
        os.utime(descriptor, (SET_TIME, SET_TIME))


# Each gets the folder of its case, and two ids that the namespace may or may not map.
OPERATIONS: dict[str, Callable[[str, int, int], object]] = {
    "chown": lambda at, a, b: os.chown(f"{at}/f", a, b),
    "chown user": lambda at, a, b: os.chown(f"{at}/f", a, -1),
    "chown group": lambda at, a, b: os.chown(f"{at}/f", -1, b),
    "chown folder": lambda at, a, b: os.chown(at, a, b),
    "chmod": lambda at, a, b: os.chmod(f"{at}/f", 0o604),
    "chmod set-id": lambda at, a, b: os.chmod(f"{at}/f", 0o6751),
    "chmod folder": lambda at, a, b: os.chmod(at, 0o2750),
    "utimes": lambda at, a, b: os.utime(f"{at}/f", (SET_TIME, SET_TIME)),
    "touch": lambda at, a, b: os.utime(f"{at}/f"),
    "rename": lambda at, a, b: os.rename(f"{at}/f", f"{at}/new"),
    "replace": lambda at, a, b: os.rename(f"{at}/f", f"{at}/g"),
    "unlink": lambda at, a, b: os.unlink(f"{at}/f"),
    "link": lambda at, a, b: os.link(f"{at}/f", f"{at}/new"),
    "mkdir": lambda at, a, b: os.mkdir(f"{at}/new"),
    "mknod": lambda at, a, b: os.mknod(f"{at}/new", 0o20600, os.makedev(1, 3)),
    "read": lambda at, a, b: Path(at, "f").read_text(),
    "list": lambda at, a, b: sorted(os.listdir(at)),
    "snapshot read": lambda at, a, b: Path(at, "f").read_text(),
    "snapshot list": lambda at, a, b: sorted(os.listdir(at)),
    "append": lambda at, a, b: write(f"{at}/f", os.O_APPEND),
    "rewrite": lambda at, a, b: write(f"{at}/f", os.O_TRUNC),
    "truncate": lambda at, a, b: os.truncate(f"{at}/f", 1),
    "install": lambda at, a, b: install(f"{at}/new", os.O_CREAT, [a, b]),
    "install over": lambda at, a, b: install(f"{at}/f", os.O_TRUNC, [a]),
    "set ACL": lambda at, a, b: os.setxattr(f"{at}/f", ACL, acl_for(a)),
    "set default ACL": lambda at, a, b: os.setxattr(at, DEFAULT_ACL, acl_for(a)),
    "remove ACL": lambda at, a, b: os.removexattr(f"{at}/g", ACL),
    "set user.": lambda at, a, b: os.setxattr(f"{at}/f", "user.new", b"1"),
    "set user. of folder": lambda at, a, b: os.setxattr(at, "user.new", b"1"),
    "get user.": lambda at, a, b: os.getxattr(f"{at}/f", "user.old"),
    "remove user.": lambda at, a, b: os.removexattr(f"{at}/f", "user.old"),
    "set trusted.": lambda at, a, b: os.setxattr(f"{at}/f", "trusted.new", b"1"),
    "set security.": lambda at, a, b: os.setxattr(f"{at}/f", "security.new", b"1"),
    "set capabilities": lambda at, a, b: os.setxattr(
        f"{at}/f", "security.capability", struct.pack("5I", 0x2000000, 1, 0, 0, 0)),
}


@dataclass
class Case:
    operation: str
    ids: tuple[int, int]
    capabilities: int  # the effective ones, as a mask
    files: dict[str, tuple[int, int, int]]  # uid, gid and mode


def generate(rng: random.Random, namespace: str, operation: str) -> Case:
    files = {name: (rng.choice(UIDS), rng.choice(GIDS), rng.choice(modes))
             for name, modes in [("f", FILE_MODES), ("g", FILE_MODES), (".", FOLDER_MODES)]}
    ids = [0, 1, 1, 999, 999, 5000]
    # Most cases have all capabilities. The others lack a random set of those for files.
    capabilities = ~(0 if rng.random() < 0.7 else rng.randint(1, FILE_CAPABILITIES))
    if namespace == "none":
        # Only root keeps set-id bits when it writes to a mount; on a disk, CAP_FSETID does.
        writes = operation in ("append", "rewrite", "install over")
        capabilities &= FILE_CAPABILITIES & ~(FSETID if writes else 0)
    return Case(operation, (rng.choice(ids), rng.choice(ids)), capabilities, files)


def prepare(folder: Path, case: Case) -> None:
    folder.mkdir(parents=True)
    for name, (uid, gid, mode) in case.files.items():
        flags = os.O_RDONLY if name == "." else os.O_CREAT | os.O_RDWR
        with opened(f"{folder}/{name}", flags) as file:
            if name == "f":
                os.write(file, b"old")
                os.setxattr(file, "user.old", b"1")
            elif name == "g":
                os.setxattr(file, ACL, acl_for(USER))
            os.fchown(file, uid, gid)
            os.fchmod(file, mode)


def attempt(folder: Path, case: Case) -> str:
    set_capabilities(case.capabilities)
    try:
        return repr(OPERATIONS[case.operation](str(folder), *case.ids))
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def describe(path: Path) -> str:
    about = path.lstat()
    size = about.st_size if path.is_file() else 0
    attributes = {name: os.getxattr(path, name).hex() for name in sorted(os.listxattr(path))}
    return (f"{path.name} {about.st_uid}:{about.st_gid} {about.st_mode:o} {size} "
            f"{about.st_mtime == SET_TIME} {attributes}")


def attempt_all(namespace: str, folders: list[Path], cases: list[Case]) -> list[str]:
    reader, writer = os.pipe()
    if not (child := os.fork()):
        try:
            for maps in NAMESPACES[namespace]:
                enter(*maps)
            if not NAMESPACES[namespace]:
                checked(libc.prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0))
                become(USER)
            with open(writer, "w") as results:
                for folder, case in zip(folders, cases):
                    print(attempt(folder, case), file=results)
            os._exit(0)
        finally:
            traceback.print_exc()
            os._exit(1)
    os.close(writer)
    with open(reader) as results:
        lines = results.read().splitlines()
    assert wait_for(child) == 0
    return lines


def play(root: Path, namespace: str, cases: list[Case]) -> list[list[str]]:
    """Return the result of each case, and what it has left in its folder."""
    folders = [root / namespace / str(number) for number in range(len(cases))]
    for folder, case in zip(folders, cases):
        prepare(folder, case)
    # A snapshot of the present permits what the live files of a disk permit.
    revision = root / ".fs/revision"
    past = root / ".snapshot" / revision.read_text().strip() if revision.exists() else root
    used = [past / folder.relative_to(root) if case.operation.startswith("snapshot") else folder
            for folder, case in zip(folders, cases)]
    return [[result, *map(describe, [folder, *sorted(folder.iterdir())])]
            for result, folder in zip(attempt_all(namespace, used, cases), folders)]


def compare(seed: int, count: int, disk: Path, mount: Path) -> None:
    rng = random.Random(seed)
    for namespace in NAMESPACES:
        cases = [generate(rng, namespace, name) for name in OPERATIONS for _ in range(count)]
        results = zip(cases, play(disk, namespace, cases), play(mount, namespace, cases))
        for case, theirs, ours in results:
            if theirs != ours:
                print(f"{namespace}: {case}")
                print("    disk: ", *(line for line in theirs if line not in ours))
                print("    mount:", *(line for line in ours if line not in theirs))


if __name__ == "__main__":
    if sys.argv[1] == "run":
        enter(sys.argv[2], sys.argv[2])
        os.execvp(sys.argv[3], sys.argv[3:])
    compare(int(sys.argv[2]), int(sys.argv[3]), Path(sys.argv[4]), Path(sys.argv[5]))
