"""usage: operations.py FOLDER alone|reader|older

Runs a table of file operations, each in a fresh folder below FOLDER, and prints one line for each: its result or errno, and
the attributes and contents of all names afterwards. Two filesystems that behave alike print the same. Needs root.

A row is a user and Python statements; the last one is an expression. The names in NAMES exist if the row mentions them.

The mode says what another process, the bystander, does with each regular file that exists before a row:

    alone   there is no bystander
    reader  it has opened and read the file. A second line, "after" the row, has what it reads then
    older   it has opened and read other content, which was then rewritten with O_TRUNC

With a bystander, rows without such a file are left out. Two last lines, which begin with #, count the files that it has
held, and those in which it still found its first content after the row.
"""
import ctypes
import errno
import fcntl
import itertools
import mmap
import os
import re
import stat
import struct
import sys
import zlib
from typing import Callable, Iterator, TextIO

OWNER, MEMBER, OTHER, GROUP = 1001, 1002, 1003, 2001
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
# The time of all names before an operation, so that describe sees which ones it has changed.
OLD = 10**9
libc = ctypes.CDLL(None, use_errno=True)


def digest(data: bytes | memoryview) -> str:
    return f"{len(data)} {zlib.crc32(data)}"


def stand_by(requests: TextIO, responses: TextIO) -> None:
    """Opens and reads the path in each line. After an empty line, it reads all its files again and closes them."""
    buffer = memoryview(bytearray(10**7))
    held: list[int] = []

    def content(fd: int) -> str:
        # One call, with room for any file of the table. A further one at the end would count as polling, and on a slow
        # machine the descriptor could then move to the newest version (fs/open/catch_up.h).
        return digest(buffer[:os.preadv(fd, [buffer], 0)])

    for line in requests:
        if line != "\n":
            held.append(os.open(line[:-1], os.O_RDONLY))
            print(content(held[-1]), file=responses, flush=True)
        else:
            print(*map(content, held), sep=",", file=responses, flush=True)
            while held:
                os.close(held.pop())


class Bystander:
    """One process serves all rows. It is a sibling of those that run them, because a descendant would share their locks and
    rewrites."""

    def __init__(self) -> None:
        requests, responses = os.pipe(), os.pipe()
        self.pid = os.fork()
        if self.pid == 0:
            os.close(requests[1])
            stand_by(open(requests[0]), open(responses[1], "w"))
            os._exit(0)
        os.close(requests[0])
        os.close(responses[1])
        self.requests, self.responses = open(requests[1], "w"), open(responses[0])
        self.held: dict[str, str] = {}
        self.total = self.unchanged = 0

    def ask(self, line: str) -> str:
        print(line, file=self.requests, flush=True)
        response = self.responses.readline()
        assert response, "the bystander has failed"
        return response[:-1]

    def hold(self, name: str, data: bytes) -> None:
        self.held[f"./{name}"] = self.ask(os.path.abspath(name))
        assert self.held[f"./{name}"] == digest(data), f"the bystander has misread {name}"

    def release(self) -> list[str]:
        """Returns what the descriptors show now. That they can be read proves that they were open throughout the row."""
        found = list(zip(self.held.items(), self.ask("").split(","), strict=True))
        self.held.clear()
        self.total += len(found)
        self.unchanged += sum(first == last for (_, first), last in found)
        return [f"{path} {last}" for (path, _), last in found]

    def end(self) -> None:
        """Waits for the last close, so that the caller can unmount."""
        self.requests.close()
        assert os.waitpid(self.pid, 0)[1] == 0, "the bystander has failed"


def put(name: str, data: bytes = b"content", mode: int = 0o664, link: str = "") -> None:
    # The kernel keeps one size for each inode, so the older version has another: small files shrink, and the large one grows.
    first = b"an older version" if MODE == "older" else data
    with open(name, "wb") as file:
        file.write(first)
    if link:
        os.link(name, link)
    if bystander:
        for held in filter(None, (name, link)):
            bystander.hold(held, first)
    if first != data:
        with open(name, "wb") as file:
            file.write(data)
    own(name, mode)


def folder(name: str, mode: int = 0o775) -> None:
    os.mkdir(name)
    own(name, mode)


def own(name: str, mode: int) -> None:
    os.chown(name, OWNER, GROUP)
    os.chmod(name, mode)


def acl(owner: int, named: int, group: int, mask: int, others: int) -> bytes:
    """Returns an ACL with an entry for OTHER; without that and a mask if they are negative."""
    entries = [(1, owner, -1), (2, named, OTHER), (4, group, -1), (16, mask, -1), (32, others, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries if entry[1] >= 0)


def checked(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), "")


def rename2(old: str, new: str, flags: int) -> None:
    checked(libc.renameat2(-100, old.encode(), -100, new.encode(), flags))


def allocate(fd: int, mode: int, offset: int, size: int) -> None:
    checked(libc.fallocate(fd, mode, ctypes.c_int64(offset), ctypes.c_int64(size)))


def lock(fd: int, command: int, kind: int, start: int = 0, size: int = 0) -> tuple[int, ...]:
    return struct.unpack("hhqqi", fcntl.fcntl(fd, command, struct.pack("hhqqi", kind, 0, start, size, 0)))[:4]


def forked(action: Callable[[], object]) -> str:
    """Returns the result of action in another process."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            result = repr(action())
        except OSError as error:
            result = errno.errorcode[error.errno or 0]
        os.write(writer, result.encode())
        os._exit(0)
    os.close(writer)
    status = os.waitpid(child, 0)[1]
    with open(reader) as pipe:
        return pipe.read() if status == 0 else f"broken row, status {status}"


# The statements that create each name. They belong to OWNER and GROUP. MEMBER is in that group, and
# OTHER is not.
NAMES = {
    "file": "put('file')",
    "second": "put('second', b'second')",
    "large": "put('large', bytes(range(251)) * 6000)",
    "twin": "put('twin', link='twin2')",
    "empty": "folder('empty')",
    "full": "folder('full'); put('full/inner')",
    "symlink": "put('target'); symlink('target', 'symlink')",
    "dangling": "symlink('nowhere', 'dangling')",
    "fifo": "mkfifo('fifo'); own('fifo', 0o664)",
    "sticky": "folder('sticky', 0o1777); put('sticky/inner', mode=0o666)",
    "setid": "put('setid', mode=0o6777)",
    "setgid": "folder('setgid', 0o2777)",
    "guarded": "put('guarded'); setxattr('guarded', ACCESS, acl(6, 6, 0, 4, 0))",
    "heir": "folder('heir', 0o777); setxattr('heir', DEFAULT, acl(7, 7, 5, 7, 0))",
    "marked": "put('marked'); [setxattr('marked', space + '.a', b'1') for space in ('user', 'trusted', 'security')]",
    "capable": "put('capable'); setxattr('capable', 'security.capability', struct.pack('<5I', 1 << 25, 1024, 0, 0, 0))",
}


def each(users: list[int], text: str, *choices: str) -> Iterator[tuple[int, str]]:
    """Yields text for each user, with each combination of the choices, which are separated by |."""
    for user in users:
        for chosen in itertools.product(*(choice.split("|") for choice in choices)):
            yield user, text.format(*chosen)


def rows() -> Iterator[tuple[int, str]]:
    # Flags of rename2: 1 NOREPLACE, 2 EXCHANGE, 4 WHITEOUT; 3 and 8 are invalid.
    # Modes of allocate: 1 KEEP_SIZE, 3 PUNCH_HOLE with it, 8 COLLAPSE_RANGE, 16 ZERO_RANGE.
    # Protections of mmap: 1 read, 3 read and write.
    # Sizes and offsets lie around a chunk (262144 bytes) and the largest file without chunks (1048576).
    root, everybody = [0], [0, OWNER, MEMBER, OTHER]
    makers = "close(open(p, O_CREAT + O_WRONLY, 0o2666))|mkdir(p)|mkfifo(p)|symlink('x', p)"
    yield from each(root, "rename2('{}', '{}', {})", "file|twin|full|symlink|missing", "second|twin2|empty|full|full/new|new", "0|1|2")
    yield from each(root, "rename2('file', 'second', {})", "3|4|8")
    yield from each(root, "link('{}', '{}', follow_symlinks=False)", "file|large|twin|empty|dangling|fifo|missing",
                    "new|second|full/new|missing/new")
    yield from each(root, "{}('{}')", "unlink|rmdir|mkdir|readlink", "file|twin|empty|full|symlink|missing|file/below")
    yield from each(root, "mkdir('n' * {})", "255|256")
    yield from each(root, "close(open('{}', {}))", "file|empty|symlink|dangling|missing",
                    "O_WRONLY + O_TRUNC|O_CREAT + O_EXCL|O_CREAT + O_RDWR|O_DIRECTORY|O_NOFOLLOW")
    yield from each(root, "close(open('empty', O_TMPFILE + O_RDWR))")
    yield from each(root, "f = open('twin', O_RDWR); write(f, b'a'); {}; write(f, b'b'); fstat(f).st_nlink, pread(f, 99, 0)",
                    "unlink('twin')|unlink('twin2')|unlink('twin'), unlink('twin2')|unlink('twin2'), unlink('twin')|"
                    "rename('file', 'twin')|rename('file', 'twin2')|rename('twin2', 'new'), unlink('twin')|link('twin2', 'new')|"
                    "pwrite(open('twin2', O_RDWR), b'c', 4)|chmod('twin2', 0o600)|truncate('twin2', 3)")
    yield from each(everybody, "{}", "unlink('sticky/inner')|rename('sticky/inner', 'new')|rename('file', 'sticky/inner')|"
                    "link('file', 'full/new')|rename('empty', 'sticky/new')|unlink('full/inner')")
    yield from each(everybody, "{}", "write(open('setid', O_WRONLY), b'x')|truncate('setid', 1)|chown('setid', -1, GROUP)|"
                    "chown('twin', OTHER, -1)|chmod('twin', 0o7755)|write(open('capable', O_WRONLY), b'x')|"
                    "chown('capable', -1, GROUP)")
    yield from each([0, OTHER], "p = '{}/new'; {}", "setgid|heir|empty", makers)
    yield from each(everybody, "utime('{}', {})", "twin|empty", "None|ns=(5, 1234567891)")
    yield from each(root, "utime('file', ns=(0, {}))", "-1500000000|4 * 10**18")
    yield from each(root, "f = open('full/inner', O_WRONLY); write(f, b'x' * 1000); rename('full', 'new'); "
                    "forked(lambda: stat('new/inner').st_size)")
    yield from each(root, "truncate('{}', {})", "file|large|empty", "-1|0|3|1048576|1048577|5000000")
    yield from each(root, "f = open('{}', O_RDWR); {}", "file|large",
                    "pwrite(f, b'x', 3000000)|pwrite(f, b'x' * 600000, 262143)|pread(f, 9, 262140)|lseek(f, 0, SEEK_END)|"
                    "lseek(f, 1, SEEK_DATA)|lseek(f, 0, SEEK_HOLE)|lseek(f, 9000000, SEEK_DATA)|allocate(f, 0, 0, 2000000)|"
                    "allocate(f, 1, 0, 2000000)|allocate(f, 3, 2, 300000)|allocate(f, 16, 2, 300000)|allocate(f, 0, 0, 0)|"
                    "copy_file_range(f, open('second', O_WRONLY), 2000000)|ftruncate(f, 2), ftruncate(f, 9), pread(f, 9, 0)")
    yield from each(root, "allocate(open('large', O_RDWR), 8, 0, 4096)")
    yield from each(root, "f = open('file', O_RDWR); ftruncate(f, 9000000); lseek(f, 0, SEEK_HOLE)")
    yield from each(root, "m = mmap.mmap(open('{}', {}), 0, mmap.MAP_{}, {}); m[:7]", "file", "O_RDONLY|O_WRONLY|O_RDWR",
                    "SHARED|PRIVATE", "1|3")
    yield from each(root, "p = '{}'; f = open(p, O_RDWR); m = mmap.mmap(f, 0); m[1:3] = b'mm'; {}", "twin|large",
                    "m.flush()|pread(f, 7, 0)|pwrite(f, b'w', 0), m[:7]|close(f), m.write(b'late')|unlink(p), m[:7]|"
                    "forked(lambda: mmap.mmap(open(p, O_RDWR), 0).write(b'c')), m[:7]|m.resize(2000000), m.seek(1999999), m.write(b'e')|"
                    "link(p, 'new'), unlink(p), mmap.mmap(open('new', O_RDWR), 0).write(b'n'), m[:7]|"
                    "rename(p, 'new'), mmap.mmap(open('new', O_RDWR), 0).write(b'n'), m[:7]")
    yield from each(root, "f = open('twin', O_RDWR); lock(f, {}, {}, 10, 10); forked(lambda: lock(open('twin2', O_RDWR), {}, {}, {}, 5))",
                    "F_SETLK|F_OFD_SETLK", "F_RDLCK|F_WRLCK", "F_SETLK|F_GETLK", "F_RDLCK|F_WRLCK", "5|19")
    yield from each(root, "f = open('file', O_RDWR); lock(f, {0}, F_WRLCK, 0, 20); {1}; "
                    "forked(lambda: lock(open('file', O_RDWR), F_GETLK, F_RDLCK, 5, 1))", "F_SETLK|F_OFD_SETLK",
                    "close(open('file', O_RDONLY))|close(dup(f))|close(f)|lock(f, F_SETLK, F_UNLCK, 8, 2)|"
                    "lock(f, F_SETLK, F_WRLCK, 20, 5)|lock(f, F_SETLK, F_RDLCK)")
    yield from each(root, "f = open('twin', O_RDONLY); flock(f, {}); {}; flock(open('twin2', O_RDONLY), {} + LOCK_NB)",
                    "LOCK_SH|LOCK_EX", "close(dup(f))|close(f)|flock(f, LOCK_SH)", "LOCK_SH|LOCK_EX")
    yield from each([0, OWNER, OTHER], "n = '{}.a'; {}", "user|trusted|security|unknown",
                    "setxattr('twin', n, b'v')|getxattr('marked', n)|removexattr('marked', n)|setxattr('marked', n, b'', XATTR_CREATE)")
    yield from each(everybody, "{}", "sorted(listxattr('marked'))|read(open('guarded', O_RDONLY), 9)|close(open('guarded', O_WRONLY))|"
                    "chmod('guarded', 0o770)|removexattr('guarded', ACCESS)|setxattr('guarded', ACCESS, acl(7, -1, 5, -1, 1))|"
                    "setxattr('twin', ACCESS, acl(7, 4, 0, 5, 0))|setxattr('file', DEFAULT, acl(7, 4, 0, 5, 0))|"
                    "removexattr('heir', DEFAULT)|setxattr('fifo', 'user.a', b'')")
    yield from each(root, "f = open('new', O_CREAT + O_WRONLY + {}); write(f, b'x'); setxattr(f, ACCESS, {}); fstat(f).st_mode, listxattr(f)",
                    "0|O_EXCL", "acl(7, 4, 0, 5, 0)|acl(6, -1, 0, -1, 4)|b'bad'")


def paths() -> list[str]:
    return sorted(os.path.join(above, name) for above, folders, files in os.walk(".") for name in folders + files)


def describe(path: str, inodes: list[int]) -> str:
    """Leaves out what differs between filesystems: an inode number becomes the position of its
    first name, and a time of this run becomes "now"."""
    status = os.lstat(path)
    inodes.append(status.st_ino)
    is_recent = OLD < status.st_mtime < 3 * OLD
    facts: list[object] = [path, stat.filemode(status.st_mode), status.st_uid, status.st_gid, status.st_nlink,
                           inodes.index(status.st_ino), "now" if is_recent else status.st_mtime_ns]
    if stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            facts += [status.st_size, zlib.crc32(file.read())]
    for name in sorted(os.listxattr(path, follow_symlinks=False)):
        facts += [name, os.getxattr(path, name, follow_symlinks=False).hex()]
    return " ".join(map(str, facts))


def preparation(text: str) -> str:
    return "\n".join(making for name, making in NAMES.items() if re.search(f"'{name}2?['/]", text))


def run(user: int, text: str) -> str:
    scope = {**vars(fcntl), **globals(), **vars(os), "mmap": mmap}
    exec(preparation(text), scope)
    for path in paths():
        os.utime(path, (OLD, OLD), follow_symlinks=False)
    if bystander:
        files = [path for path in paths() if stat.S_ISREG(os.lstat(path).st_mode)]
        assert sorted(bystander.held) == files, f"the bystander holds {bystander.held}, not {files}"

    def act() -> object:
        os.setgroups([GROUP] if user in (OWNER, MEMBER) else [])
        os.setgid(user)
        os.setuid(user)
        statements, _, result = text.rpartition("; ")
        exec(statements, scope)
        return eval(result, scope)

    inodes: list[int] = []
    return "\t".join([forked(act)] + [describe(path, inodes) for path in paths()])


def main() -> None:
    top = os.path.abspath(sys.argv[1])
    os.umask(0o027)
    for number, (user, text) in enumerate(rows()):
        if bystander and "put(" not in preparation(text):
            continue
        folder(f"{top}/{number}", 0o777)
        os.chdir(f"{top}/{number}")
        print(f"{user} {text}\t{run(user, text)}", flush=True)
        seen = bystander.release() if bystander else []
        # Only a mount keeps an older version, so in that mode every such line would differ. The test checks the counts instead.
        if MODE == "reader":
            print(f"after {user} {text}", *seen, sep="\t", flush=True)
    if bystander:
        bystander.end()
        print(f"# held {bystander.total} files")
        print(f"# kept {bystander.unchanged} contents")


MODE = sys.argv[2]
bystander = Bystander() if {"alone": False, "reader": True, "older": True}[MODE] else None
main()
