"""One process of a program: receives steps, makes the system calls, and sends their results."""

import contextlib
import ctypes
import errno
import fcntl
import marshal
import mmap
import os
import signal
import socket
import struct
import traceback
from typing import NoReturn

from . import content

MESSAGE_SIZE_MAX = 8192
OPEN_FLAGS = {name: getattr(os, "O_" + name.upper())
              for name in ("rdonly", "wronly", "rdwr", "append", "trunc", "creat", "excl", "sync")}
FLOCK_MODES = {"sh": fcntl.LOCK_SH, "ex": fcntl.LOCK_EX, "un": fcntl.LOCK_UN}
RANGE_MODES = {"sh": fcntl.F_RDLCK, "ex": fcntl.F_WRLCK, "un": fcntl.F_UNLCK}
MS_SYNC = 4

# Python's mmap module duplicates the descriptor, and closing that would release POSIX locks.
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_ssize_t
libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, *[ctypes.c_int] * 3, ctypes.c_int64]
libc.msync.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int]
libc.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]


def checked(result: int) -> int:
    if result == -1:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def reap_children() -> None:
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def send_from(fd: int, offset: int, size: int) -> bytes:
    with open(os.memfd_create("copy"), "rb", buffering=0) as copy:
        done = 0
        while done < size and (count := os.sendfile(copy.fileno(), fd, offset + done, size - done)):
            done += count
        return os.pread(copy.fileno(), done, 0)


class Worker:
    """The methods named do_OP take the arguments of a step, and return its result or None."""

    def __init__(self, channel: socket.socket) -> None:
        self.channel = channel
        self.folder = ""
        self.fds: dict[str, int] = {}
        self.maps: dict[str, tuple[int, int, int]] = {}  # address, offset, size

    def serve(self) -> NoReturn:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        try:
            while message := self.channel.recv(MESSAGE_SIZE_MAX):
                self.folder, op, arguments = marshal.loads(message)
                self.channel.send(self.call(op, arguments).encode())
        except ConnectionError:
            pass
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(1)

    def call(self, op: str, arguments: tuple[object, ...]) -> str:
        try:
            result = getattr(self, "do_" + op)(*arguments)
        except OSError as error:
            return "error " + errno.errorcode[error.errno]
        return "ok" if result is None else str(result)

    def path(self, name: str) -> str:
        return f"{self.folder}/{name}"

    def with_position(self, fd: str, result: object) -> str:
        return f"{result} position={os.lseek(self.fds[fd], 0, os.SEEK_CUR)}"

    def do_create(self, name: str, fill: str, size: int) -> None:
        with open(self.path(name), "xb") as file:
            file.write(content.make(fill, size))

    def do_open(self, fd: str, name: str, flags: str) -> None:
        bits = sum(OPEN_FLAGS[flag] for flag in set(flags.split(",")))
        self.fds[fd] = os.open(self.path(name), bits, 0o644)

    def do_dup(self, fd: str, old_fd: str) -> None:
        self.fds[fd] = os.dup(self.fds[old_fd])

    def do_close(self, fd: str) -> None:
        os.close(self.fds.pop(fd))

    def do_fork(self) -> int:
        """Fork a child that serves the channel in the next message."""
        _, (fd,), _, _ = socket.recv_fds(self.channel, MESSAGE_SIZE_MAX, 1)
        with socket.socket(fileno=fd) as channel:
            pid = os.fork()
            if pid == 0:
                self.channel.close()
                self.channel = channel
                self.serve()
        return pid

    def do_exit(self) -> None:
        os._exit(0)

    def do_flock(self, fd: str, mode: str) -> None:
        fcntl.flock(self.fds[fd], FLOCK_MODES[mode[-2:]] | (fcntl.LOCK_NB if "try" in mode else 0))

    def lock_range(self, fd: str, command: int, mode: str, offset: int, size: int) -> None:
        # This is struct flock: type, whence, start, length, pid and padding.
        lock = struct.pack("hhqqi4x", RANGE_MODES[mode[-2:]], os.SEEK_SET, offset, size, 0)
        fcntl.fcntl(self.fds[fd], command, lock)

    def do_posix(self, fd: str, mode: str, offset: int, size: int) -> None:
        command = fcntl.F_SETLKW if mode in ("sh", "ex") else fcntl.F_SETLK
        self.lock_range(fd, command, mode, offset, size)

    def do_ofd(self, fd: str, mode: str, offset: int, size: int) -> None:
        command = fcntl.F_OFD_SETLKW if mode in ("sh", "ex") else fcntl.F_OFD_SETLK
        self.lock_range(fd, command, mode, offset, size)

    def do_read(self, fd: str, size: int) -> str:
        return self.with_position(fd, content.describe(os.read(self.fds[fd], size)))

    def do_pread(self, fd: str, offset: int, size: int) -> str:
        return content.describe(os.pread(self.fds[fd], size, offset))

    def do_sendfile_from(self, fd: str, offset: int, size: int) -> str:
        return content.describe(send_from(self.fds[fd], offset, size))

    def do_write(self, fd: str, fill: str, size: int) -> str:
        return self.with_position(fd, os.write(self.fds[fd], content.make(fill, size)))

    def do_pwrite(self, fd: str, fill: str, offset: int, size: int) -> int:
        return os.pwrite(self.fds[fd], content.make(fill, size), offset)

    def do_sendfile_to(self, fd: str, fill: str, size: int) -> str:
        with open(os.memfd_create("source"), "wb", buffering=0) as source:
            source.write(content.make(fill, size))
            return self.with_position(fd, os.sendfile(self.fds[fd], source.fileno(), 0, size))

    def do_seek(self, fd: str, offset: int) -> int:
        return os.lseek(self.fds[fd], offset, os.SEEK_SET)

    def do_seek_end(self, fd: str) -> int:
        return os.lseek(self.fds[fd], 0, os.SEEK_END)

    def do_fstat(self, fd: str) -> int:
        return os.fstat(self.fds[fd]).st_size

    def do_ftruncate(self, fd: str, size: int) -> None:
        os.ftruncate(self.fds[fd], size)

    def do_truncate(self, name: str, size: int) -> None:
        os.truncate(self.path(name), size)

    def do_fsync(self, fd: str) -> None:
        os.fsync(self.fds[fd])

    def do_mmap(self, name: str, fd: str, offset: int, size: int) -> None:
        is_writable = fcntl.fcntl(self.fds[fd], fcntl.F_GETFL) & os.O_RDWR
        protection = mmap.PROT_READ | (mmap.PROT_WRITE if is_writable else 0)
        address = checked(libc.mmap(None, size, protection, mmap.MAP_SHARED, self.fds[fd], offset))
        self.maps[name] = (address, offset, size)

    def address(self, name: str, offset: int) -> int:
        address, start, _ = self.maps[name]
        return address + offset - start

    def do_load(self, name: str, offset: int, size: int) -> str:
        return content.describe(ctypes.string_at(self.address(name, offset), size))

    def do_store(self, name: str, fill: str, offset: int, size: int) -> None:
        ctypes.memmove(self.address(name, offset), content.make(fill, size), size)

    def do_msync(self, name: str) -> None:
        address, _, size = self.maps[name]
        checked(libc.msync(address, size, MS_SYNC))

    def do_munmap(self, name: str) -> None:
        address, _, size = self.maps.pop(name)
        checked(libc.munmap(address, size))

    def do_link(self, name: str, new_name: str) -> None:
        os.link(self.path(name), self.path(new_name))

    def do_unlink(self, name: str) -> None:
        os.unlink(self.path(name))

    def do_stat(self, name: str) -> int:
        return os.stat(self.path(name)).st_size

    def do_copy(self, name: str) -> str:
        """Check that readers who trust the size get as many bytes as those who read to the end."""
        before = os.stat(self.path(name))
        with open(self.path(name), "rb", buffering=0) as file:
            try:
                sent = len(send_from(file.fileno(), 0, before.st_size + 1))
            except OSError as error:
                if error.errno != errno.EIO:  # the mount refuses to mix two open versions
                    raise
                sent = len(file.readall())
        with open(self.path(name), "rb", buffering=0) as file:
            read = len(file.readall())
        after = os.stat(self.path(name))
        was_saved = (before.st_size, before.st_ctime_ns) != (after.st_size, after.st_ctime_ns)
        if was_saved or before.st_size == sent == read:
            return "ok"
        return f"the size is {before.st_size}, but sendfile gives {sent}, and read {read}"

    def do_list(self) -> None:
        for name in os.listdir(self.folder):
            os.stat(self.path(name))

    # The controller adds the following steps.

    def do_mkdir(self) -> None:
        os.mkdir(self.folder)

    def do_close_all(self) -> None:
        for name in list(self.maps):
            self.do_munmap(name)
        for fd in list(self.fds):
            self.do_close(fd)
        reap_children()

    def do_await_unlocked(self, name: str) -> None:
        """Wait until no lock of either family is left on the file."""
        with open(self.path(name), "r+b", buffering=0) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            fcntl.lockf(file, fcntl.LOCK_EX)

    def do_read_all(self, name: str) -> str:
        with open(self.path(name), "rb", buffering=0) as file:
            return content.describe(file.readall())
