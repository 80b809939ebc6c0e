"""Decides whether a program is proper: correctly locked, and free of the deliberate differences.

The generator, the shrinker and the replay all use these rules; README.md gives their reasons.
The methods named do_OP take the arguments that program.SYNTAX lists.
"""

from typing import NamedTuple

from .locks import INFINITY, Lock, is_same_family
from .program import HOSTS, Step, is_bystander, make_step
from .state import File, Map, OpenFile, Process, Request

PAGE_SIZE = 4096
BYSTANDER_OPS = ("create", "link", "unlink", "stat", "copy", "list")


class Improper(Exception):
    """The step is not allowed. The model is unchanged."""


class ImproperResult(Improper):
    """The step leads to a state that is not allowed. The model cannot be used any more."""


class Planned(NamedTuple):
    """A step, and what the controller has to know about it."""

    step: Step
    error: str = ""  # the errno that the call must fail with
    is_compared: bool = True
    waits: bool = False  # the call blocks until a later step wakes it
    wakes: str = ""  # the process whose lock this step lets through


def require(condition: object, reason: str, kind: type[Improper] = Improper) -> None:
    if not condition:
        raise kind(reason)


class Model:
    def __init__(self) -> None:
        self.names: dict[str, File] = {}
        self.files: list[File] = []
        self.processes: dict[str, Process] = {}
        self.used: set[str] = set()  # process numbers and removed names, which are not reused
        self.waiter: Request | None = None
        self.planned = Planned(Step("", ""))

    def apply(self, step: Step) -> Planned:
        self.planned = Planned(step)
        process = self.processes.get(step.process) or Process(step.process)
        is_new = step.process not in self.processes and not is_bystander(step.process)
        require(not is_new or step.process[1:] not in self.used, "the process number is in use")
        require(not is_new or step.op in ("open", "fork"), "a process begins with open or fork")
        require(not is_bystander(step.process) or step.op in BYSTANDER_OPS, "not for process 0")
        require(not self.waiter or self.waiter.process is not process, "the process is waiting")
        getattr(self, "do_" + step.op)(process, *step.words, *step.numbers)
        if is_new:
            self.add_process(process)
        for file in self.files:
            self.check_file(file)
        self.wake()
        return self.planned

    def add_process(self, process: Process) -> None:
        self.processes[process.name] = process
        self.used.add(process.name[1:])

    def check_file(self, file: File) -> None:
        """Forget the changes once no exclusive lock is left, because unlocking saves them."""
        if file.is_changed:
            file.is_changed = any(lock.exclusive for lock in file.locks.held)

    # Names

    def find(self, process: Process, name: str) -> File:
        require(name in self.names, "no such file")
        file = self.names[name]
        require(file.is_announced or file.creator_host == process.host,
                "the new file is not visible on this host yet")
        return file

    def require_unused(self, name: str) -> None:
        require(name not in self.names and name not in self.used, "the name is in use")

    def add_file(self, name: str, file: File) -> File:
        self.require_unused(name)
        self.names[name] = file
        self.files.append(file)
        return file

    def do_create(self, process: Process, name: str, _fill: str, size: int) -> None:
        self.add_file(name, File(process.host, size))

    def do_link(self, process: Process, name: str, new_name: str) -> None:
        file = self.find(process, name)
        self.require_unused(new_name)
        require(file.is_announced and not file.is_created_twice,
                "the new file is not visible everywhere yet")
        self.names[new_name] = file

    def do_unlink(self, process: Process, name: str) -> None:
        file = self.find(process, name)
        require(list(self.names.values()).count(file) > 1, "the last name of the file")
        del self.names[name]
        self.used.add(name)

    def do_stat(self, process: Process, name: str) -> None:
        file = self.find(process, name)
        is_compared = not file.truncators and process.holds(file, False, file.size)
        self.planned = self.planned._replace(is_compared=is_compared)

    def do_copy(self, process: Process, name: str) -> None:
        require(is_bystander(process.name), "only for process 0, whose close ends no lock")
        self.find(process, name)

    def do_list(self, _process: Process) -> None:
        self.planned = self.planned._replace(is_compared=False)

    # Descriptors, maps and processes

    def get_open(self, process: Process, fd: str) -> OpenFile:
        require(fd in process.fds, "no such descriptor")
        return process.fds[fd]

    def get_map(self, process: Process, name: str) -> Map:
        require(name in process.maps, "no such map")
        return process.maps[name]

    def do_open(self, process: Process, fd: str, name: str, flag_list: str) -> None:
        flags = flag_list.split(",")
        require(fd not in process.fds, "the descriptor is in use")
        require("excl" not in flags or "creat" in flags, "excl without creat")
        require("trunc" not in flags or "rdonly" not in flags, "trunc with rdonly")
        if name not in self.names and "creat" in flags:
            file = self.add_file(name, File(process.host, is_announced="excl" in flags))
            opened = OpenFile(file, flags, process)
        elif "excl" in flags:
            self.find(process, name)
            self.planned = self.planned._replace(error="EEXIST")
            return
        else:
            file = self.names[name] if "creat" in flags else self.find(process, name)
            file.is_created_twice |= not file.is_announced and file.creator_host != process.host
            opened = OpenFile(file, flags, process)
            if "trunc" in flags:
                self.begin_rewrite(process, opened)
        file.opens.append(opened)
        process.fds[fd] = opened

    def do_dup(self, process: Process, fd: str, old_fd: str) -> None:
        require(fd not in process.fds, "the descriptor is in use")
        process.fds[fd] = self.get_open(process, old_fd)

    def do_close(self, process: Process, fd: str) -> None:
        opened = self.get_open(process, fd)
        was_locked = process.holds(opened.file, True)
        del process.fds[fd]
        opened.file.locks.drop(process)
        self.release(process, opened, was_locked)

    def do_mmap(self, process: Process, name: str, fd: str, offset: int, size: int) -> None:
        opened = self.get_open(process, fd)
        require(name not in process.maps, "the map is in use")
        require(opened.can_read() and size > 0 and offset % PAGE_SIZE == 0, "invalid map")
        process.maps[name] = Map(opened, offset, offset + size)

    def do_munmap(self, process: Process, name: str) -> None:
        opened = self.get_map(process, name).opened
        was_locked = process.holds(opened.file, True)
        del process.maps[name]
        self.release(process, opened, was_locked)

    def do_fork(self, process: Process, child: str) -> None:
        require(child[0] == process.host, "a child runs on the host of its parent")
        require(child[1:] not in self.used and not is_bystander(child), "the number is in use")
        self.add_process(Process(child, dict(process.fds), dict(process.maps)))

    def do_exit(self, process: Process) -> None:
        locked = [file for file in self.files if process.holds(file, True)]
        waited_for = self.waiter.opened.file if self.waiter else None
        require(not waited_for or not set(waited_for.truncators) & set(process.opens()),
                "an exit may end the lock before it closes the rewrite")
        del self.processes[process.name]
        for file in self.files:
            file.locks.drop(process)
        for opened in dict.fromkeys(process.opens()):
            self.release(process, opened, opened.file in locked)

    do_close_all = do_exit

    def release(self, process: Process, opened: OpenFile, was_locked: bool) -> None:
        """End `opened` if `process` has just dropped the last reference to it."""
        if any(opened in each.opens() for each in self.processes.values()):
            return
        file = opened.file
        file.opens.remove(opened)
        file.locks.drop(opened)
        if file.truncators == [opened]:
            require(was_locked, "a rewrite is closed without a lock", ImproperResult)
            self.publish(opened)
        elif opened in file.truncators:
            file.truncators.remove(opened)
        if process is opened.opener and not file.opens:
            file.is_announced = True

    # Rewrites

    def begin_rewrite(self, process: Process, opened: OpenFile) -> None:
        """Apply an O_TRUNC. Without a whole-file lock, it stays private to `opened` for now."""
        file = opened.file
        if process.holds(file, True):
            self.publish(opened)
        elif file.size > 0 or file.truncators:
            may_be_unsaved = file.is_changed or any(lock.exclusive for lock in file.locks.ending)
            require(file.size == 0 or not may_be_unsaved,
                    "O_TRUNC without a lock meets unsaved changes")
            file.truncators.append(opened)
        file.size = 0

    def publish(self, opened: OpenFile) -> None:
        """Make the truncation of `opened` visible. It replaces those of other open files."""
        opened.file.truncators = []
        opened.file.is_changed = True

    def sync(self, process: Process, opened: OpenFile) -> None:
        if opened in opened.file.truncators:
            require(process.holds(opened.file, True), "a truncation is saved without a lock")
            self.publish(opened)

    def do_fsync(self, process: Process, fd: str) -> None:
        self.sync(process, self.get_open(process, fd))

    def do_msync(self, process: Process, name: str) -> None:
        self.sync(process, self.get_map(process, name).opened)

    # Locks

    def do_flock(self, process: Process, fd: str, mode: str) -> None:
        self.lock(self.make_request(process, "flock", fd, mode, 0, 0), mode)

    def do_posix(self, process: Process, fd: str, mode: str, offset: int, size: int) -> None:
        self.lock(self.make_request(process, "posix", fd, mode, offset, size), mode)

    def do_ofd(self, process: Process, fd: str, mode: str, offset: int, size: int) -> None:
        self.lock(self.make_request(process, "ofd", fd, mode, offset, size), mode)

    def make_request(self, process: Process, kind: str, fd: str, mode: str, offset: int,
                     size: int) -> Request:
        opened = self.get_open(process, fd)
        owner = process if kind == "posix" else opened
        end = offset + size if size else INFINITY
        return Request(process, opened, Lock(kind, owner, mode.endswith("ex"), offset, end))

    def lock(self, request: Request, mode: str) -> None:
        process, opened, wanted = request
        file = opened.file
        if mode == "un":
            file.is_announced |= any(lock.has_owner_of(wanted) for lock in file.locks.held)
            file.locks.unlock(wanted)
            return
        is_permitted = opened.can_write() if wanted.exclusive else opened.can_read()
        require(is_permitted or wanted.kind == "flock", "the open mode forbids the lock")
        require(not self.waiter or self.waiter.opened.file is not file, "a process is waiting")
        require(wanted.is_whole() or opened not in file.truncators,
                "a truncation needs an exclusive lock on the whole file")
        conflicts = file.locks.conflicts(wanted)
        require(all(is_same_family(lock, wanted) for lock in conflicts),
                "flock and fcntl locks do not exclude each other")
        require(all(is_same_family(lock, wanted) or not lock.exclusive
                    for lock in file.locks.ending),
                "a lock of the other family may not have ended yet")
        if not conflicts:
            require(not (mode.startswith("try") and file.locks.may_be_busy(wanted)),
                    "a conflicting lock may not have ended yet")
            self.grant(request)
        elif mode.startswith("try"):
            self.planned = self.planned._replace(error="EAGAIN")
            if wanted.kind == "flock":  # a conversion first removes the old lock
                file.locks.unlock(wanted)
        else:
            require(not self.waiter, "a process is waiting")
            require(not any(lock.owner in process.owners() for lock in file.locks.held),
                    "a process waits while it holds a lock on the file")
            self.waiter = request
            self.planned = self.planned._replace(waits=True)

    def grant(self, request: Request) -> None:
        request.opened.file.locks.grant(request.lock)
        if request.opened in request.opened.file.truncators:
            self.publish(request.opened)

    def wake(self) -> None:
        waiter = self.waiter
        if waiter and not waiter.opened.file.locks.conflicts(waiter.lock):
            self.waiter = None
            self.grant(waiter)
            self.planned = self.planned._replace(wakes=waiter.process.name)

    # Content and size

    def require_visible(self, file: File, opened: OpenFile | None) -> None:
        require(not file.truncators or opened in file.truncators, "a truncation is not visible yet")

    def observe(self, process: Process, opened: OpenFile, start: int, end: int) -> None:
        """Require a lock for a read. One beyond the end sees the size, and needs it to infinity."""
        file = opened.file
        self.require_visible(file, opened)
        if end > file.size:
            start, end = min(start, file.size), INFINITY
        require(start < end and process.holds(file, False, start, end), "read without a lock")

    def change(self, process: Process, file: File, opened: OpenFile | None, start: int,
               end: int) -> None:
        self.require_visible(file, opened)
        require(not opened or opened.can_write(), "not open for writing")
        if end > file.size:
            start, end = min(start, file.size), INFINITY
        require(start < end and process.holds(file, True, start, end), "change without a lock")
        if opened and opened in file.truncators:
            require(process.holds(file, True), "a rewrite needs a lock on the whole file")
            self.publish(opened)
        file.is_changed = True

    def read_at(self, process: Process, opened: OpenFile, offset: int, size: int) -> int:
        require(opened.can_read() and size > 0, "invalid read")
        self.observe(process, opened, offset, offset + size)
        return max(offset, min(offset + size, opened.file.size))

    def write_at(self, process: Process, opened: OpenFile, offset: int, size: int) -> int:
        file = opened.file
        require(size > 0, "invalid write")
        if "append" in opened.flags:  # on Linux also for pwrite(2)
            offset = file.size
        self.change(process, file, opened, offset, offset + size)
        file.size = max(file.size, offset + size)
        if "sync" in opened.flags:
            self.sync(process, opened)
        return offset + size

    def do_read(self, process: Process, fd: str, size: int) -> None:
        opened = self.get_open(process, fd)
        opened.position = self.read_at(process, opened, opened.position, size)

    def do_pread(self, process: Process, fd: str, offset: int, size: int) -> None:
        self.read_at(process, self.get_open(process, fd), offset, size)

    do_sendfile_from = do_pread

    def do_write(self, process: Process, fd: str, _fill: str, size: int) -> None:
        opened = self.get_open(process, fd)
        opened.position = self.write_at(process, opened, opened.position, size)

    def do_pwrite(self, process: Process, fd: str, _fill: str, offset: int, size: int) -> None:
        self.write_at(process, self.get_open(process, fd), offset, size)

    def do_sendfile_to(self, process: Process, fd: str, fill: str, size: int) -> None:
        require("append" not in self.get_open(process, fd).flags, "sendfile cannot append")
        self.do_write(process, fd, fill, size)

    def do_seek(self, process: Process, fd: str, offset: int) -> None:
        self.get_open(process, fd).position = offset

    def do_fstat(self, process: Process, fd: str) -> None:
        self.observe(process, self.get_open(process, fd), INFINITY, INFINITY)

    def do_seek_end(self, process: Process, fd: str) -> None:
        self.do_fstat(process, fd)
        process.fds[fd].position = process.fds[fd].file.size

    def do_ftruncate(self, process: Process, fd: str, size: int) -> None:
        opened = self.get_open(process, fd)
        self.change(process, opened.file, opened, size, INFINITY)
        opened.file.size = size

    def do_truncate(self, process: Process, name: str, size: int) -> None:
        file = self.find(process, name)
        self.change(process, file, None, size, INFINITY)
        file.size = size

    def get_mapped(self, process: Process, name: str, offset: int, size: int) -> OpenFile:
        opened, start, end = self.get_map(process, name)
        require(start <= offset and offset + size <= min(end, opened.file.size),
                "outside the map or the file")
        return opened

    def do_load(self, process: Process, name: str, offset: int, size: int) -> None:
        self.observe(process, self.get_mapped(process, name, offset, size), offset, offset + size)

    def do_store(self, process: Process, name: str, _fill: str, offset: int, size: int) -> None:
        opened = self.get_mapped(process, name, offset, size)
        self.change(process, opened.file, opened, offset, offset + size)


def plan(steps: list[Step]) -> list[Planned]:
    """Check `steps`, and add the ending: everything is closed, and every host reads every name."""
    model = Model()
    planned = []

    def add(step: Step) -> None:
        try:
            planned.append(model.apply(step))
        except Improper as error:
            raise Improper(f'step {len(planned) + 1}, "{step}": {error}') from None

    for step in steps:
        add(step)
    while model.processes:
        waiting = model.waiter.process if model.waiter else None
        first = min(model.processes.values(), key=lambda process: process is waiting)
        add(make_step(first.name, "close_all"))
    for name, file in model.names.items():
        if file in model.files:
            model.files.remove(file)
            planned.append(Planned(make_step(file.creator_host + "0", "await_unlocked", name)))
        planned += [Planned(make_step(host + "0", "read_all", name)) for host in HOSTS]
    return [*planned, Planned(make_step("a0", "close_all"))]


def is_proper(steps: list[Step]) -> bool:
    try:
        plan(steps)
    except Improper:
        return False
    return True
