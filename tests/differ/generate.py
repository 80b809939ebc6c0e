"""Generates a proper program from a seed.

The generator proposes steps that are likely to be allowed, and the model rejects the others. Each
program gets its own mix of actions, so that rare combinations are dense in some programs.
"""

import random
from typing import Callable

from .locks import INFINITY, Lock
from .model import PAGE_SIZE, Improper, ImproperResult, Model, is_proper
from .program import FILLS, HOSTS, LOCK_OPS, Step, make_step
from .state import File, OpenFile, Process

MIB = 1 << 20
ATTEMPT_COUNT_MAX = 2000
# Each feature is in this share of the programs.
FEATURES = {"map": 0.6, "fork": 0.5, "rewrite": 0.5, "create": 0.3, "link": 0.3, "large": 0.2,
            "range": 0.7, "wait": 0.5, "sendfile": 0.5, "bystander": 0.7}


class Generator:
    def __init__(self, seed: int, without: list[str]) -> None:
        self.random = random.Random(seed)
        self.model = Model()
        self.steps: list[Step] = []
        self.counts: dict[str, int] = {}
        self.features = {name for name, share in FEATURES.items()
                         if self.chance(share) and name not in without}
        # The scale is the typical size of the files. Above 8 KiB, a small change is saved as an
        # edit, and above 1 MiB, a file is stored in chunks.
        scales = [60, 6000, 20000, 150000]
        self.scale = MIB if "large" in self.features else self.random.choice(scales)
        kinds = [["posix"], ["ofd"], ["posix", "ofd"]]
        # Some programs mostly lock a few small records, so that hosts share a page.
        self.record_size = 0
        if "range" in self.features and self.chance(0.4):
            self.record_size = self.random.choice([4, 10, min(1500, self.scale // 8)])
        else:
            kinds += [["flock"], list(LOCK_OPS)]
        self.kinds = self.random.choice(kinds)
        self.map_share = self.random.choice([0.3, 0.6, 0.9])
        self.process_count = self.random.randint(2, 4)

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def fresh(self, prefix: str) -> str:
        """Return a name that is not used yet, such as "d3" for the prefix "d"."""
        self.counts[prefix] = self.counts.get(prefix, 0) + 1
        return f"{prefix}{self.counts[prefix]}"

    def fill(self) -> str:
        return FILLS[len(self.steps) % len(FILLS)]

    def emit(self, process: str, op: str, *arguments: str | int) -> bool:
        """Add the step if the model allows it. Raise ImproperResult to abandon the action."""
        step = make_step(process, op, *arguments)
        try:
            self.model.apply(step)
        except ImproperResult:
            raise
        except Improper:
            return False
        self.steps.append(step)
        return True

    # Choices

    def pick_size(self) -> int:
        """Return a file size or offset, often next to a boundary."""
        near = self.random.choice([-1, 0, 0, 1, self.random.randint(-50, 50)])
        anywhere = self.random.randint(0, self.scale * 3 // 2)
        if self.scale == MIB and self.chance(0.5):
            return MIB + near * self.random.choice([1, 1, 100])
        if self.scale > PAGE_SIZE and self.chance(0.3):
            return max(0, anywhere // PAGE_SIZE * PAGE_SIZE + near)
        return anywhere if self.chance(0.85) else 0

    def pick_span(self, file: File, start: int, end: int) -> tuple[int, int]:
        """Return an offset and a size within [start, end), often where others have been."""
        if end == INFINITY:
            end = max(start, file.size) + self.random.choice([1, 20, 1 + self.pick_size() // 4])
        if self.chance(0.3):
            return start, end - start
        earlier = [step.numbers[0] for step in self.steps[-30:] if len(step.numbers) == 2]
        offset = self.random.choice([start, file.size - 10, file.size, MIB - 10, *earlier[-4:]])
        if not start <= offset < end or self.chance(0.2):
            offset = self.random.randrange(start, end)
        size = self.random.randint(1, self.random.choice([10, 30, 5000, end - offset]))
        return offset, min(size, end - offset)

    def pick_lock_range(self, process: Process, file: File) -> tuple[int, int]:
        """Return the offset and size of a lock. A size of 0 means to infinity."""
        if self.record_size and self.chance(0.85):
            # Six records lie around a page boundary, or at the end of a file that is too short. The
            # seventh choice is all that follows them.
            middle = min(self.scale // PAGE_SIZE * PAGE_SIZE, file.size - 3 * self.record_size)
            first = max(0, middle - 3 * self.record_size)
            index = self.random.randint(0, 6)
            return first + index * self.record_size, self.record_size if index < 6 else 0
        if "range" not in self.features or self.chance(0.3):
            return 0, 0
        others = [lock for lock in file.locks.held if lock.owner not in process.owners()]
        if others and self.chance(0.7):  # next to a lock of another process
            lock = self.random.choice(others)
            size = self.random.choice([5, 50, self.scale])
            if lock.end < INFINITY and (lock.start == 0 or self.chance(0.5)):
                return lock.end, self.random.choice([0, size])
            return max(0, lock.start - size), min(size, lock.start)
        offset, size = self.pick_span(file, 0, file.size or INFINITY)
        return offset, 0 if self.chance(0.4) else size

    def pick_name(self, file: File | None = None) -> str:
        names = [name for name, each in self.model.names.items() if file in (None, each)]
        return self.random.choice(names or ["f0"])

    def pick_fd(self, process: Process, wanted: Callable[[OpenFile], bool] = bool) -> str:
        """Return a descriptor, or one that the model rejects if there is none."""
        fds = [fd for fd, opened in process.fds.items() if wanted(opened)]
        return self.random.choice(fds or ["d0"])

    def pick_map(self, process: Process) -> str:
        return self.random.choice(list(process.maps) or ["m0"])

    def pick_flags(self, *given: str) -> str:
        modes = ["rdwr"] * 4 + ["wronly"] + ([] if "trunc" in given else ["rdonly"])
        shares = {"append": 0.2, "creat": 0.2, "sync": 0.08}
        extra = [flag for flag, share in shares.items() if self.chance(share) and flag not in given]
        return ",".join([self.random.choice(modes), *given, *extra])

    # Actions

    def start_process(self) -> None:
        name = self.random.choice(HOSTS) + self.fresh("")
        if "fork" in self.features and self.chance(0.4):  # relatives that share no descriptor
            self.emit(name, "fork", name[0] + self.fresh(""))
        flags = self.pick_flags(*([] if self.model.names and self.chance(0.8) else ["creat"]))
        if self.emit(name, "open", self.fresh("d"), self.pick_name(), flags):
            if "map" in self.features and self.chance(0.5):
                self.map(self.model.processes[name])

    def open(self, process: Process) -> None:
        if len(process.fds) < 5:
            flags = self.pick_flags(*(["creat", "excl"] if self.chance(0.05) else []))
            self.emit(process.name, "open", self.fresh("d"), self.pick_name(), flags)

    def create(self, process: Process) -> None:
        if len(self.model.files) < 2:
            extra = ["excl"] if self.chance(0.4) else ["trunc"] if self.chance(0.4) else []
            flags = self.pick_flags("creat", *extra)
            self.emit(process.name, "open", self.fresh("d"), self.fresh("f"), flags)

    def dup(self, process: Process) -> None:
        self.emit(process.name, "dup", self.fresh("d"), self.pick_fd(process))

    def close(self, process: Process) -> None:
        self.emit(process.name, "close", self.pick_fd(process))

    def fork(self, process: Process) -> None:
        if len(self.model.processes) <= self.process_count:
            self.emit(process.name, "fork", process.host + self.fresh(""))

    def exit(self, process: Process) -> None:
        self.emit(process.name, "exit")

    def map(self, process: Process) -> None:
        fd = self.pick_fd(process, OpenFile.can_read)
        if fd in process.fds and len(process.maps) < 3:
            offset = 0 if self.chance(0.8) else self.pick_size() // PAGE_SIZE * PAGE_SIZE
            size = self.random.choice([process.fds[fd].file.size, 2 * self.scale, 2 * self.scale])
            self.emit(process.name, "mmap", self.fresh("m"), fd, offset, size)

    def unmap(self, process: Process) -> None:
        self.emit(process.name, "munmap", self.pick_map(process))

    def msync(self, process: Process) -> None:
        self.emit(process.name, "msync", self.pick_map(process))

    def fsync(self, process: Process) -> None:
        self.emit(process.name, "fsync", self.pick_fd(process))

    def link(self, process: Process) -> None:
        if self.chance(0.25):
            self.emit(process.name, "unlink", self.pick_name())
        elif len(self.model.names) < 4:
            self.emit(process.name, "link", self.pick_name(), self.fresh("f"))

    def look(self, process: Process) -> None:
        """List the folder, or stat or copy a file without a lock, mostly as the bystander."""
        name = process.name if self.chance(0.2) else self.random.choice(HOSTS) + "0"
        if self.chance(0.3):
            self.emit(name, "list")
        else:
            op = "copy" if name != process.name and self.chance(0.6) else "stat"
            self.emit(name, op, self.pick_name())

    def emit_lock(self, process: Process, kind: str, fd: str, mode: str, offset: int,
                  size: int) -> bool:
        return self.emit(process.name, kind, fd, mode, *(() if kind == "flock" else (offset, size)))

    def acquire(self, process: Process, fd: str, mode: str, offset: int, size: int) -> bool:
        """Request a lock. If it conflicts, fail, wait, or have the holders release it first."""
        kind = self.random.choice(self.kinds)
        if kind == "flock":
            offset = size = 0
        _, opened, wanted = self.model.make_request(process, kind, fd, mode, offset, size)
        if opened.file.locks.conflicts(wanted):
            if self.chance(0.2):
                self.emit_lock(process, kind, fd, "try-" + mode, offset, size)
                return False
            if "wait" in self.features and self.chance(0.3):
                self.emit_lock(process, kind, fd, mode, offset, size)
                return False
            for lock in opened.file.locks.conflicts(wanted):
                self.release(opened.file, lock)
        if opened.file.locks.conflicts(wanted):
            return False
        return self.emit_lock(process, kind, fd, "try-" * self.chance(0.2) + mode, offset, size)

    def release(self, file: File, lock: Lock) -> None:
        """Make a holder give up all or part of `lock`, by unlock, downgrade, close or munmap."""
        holders = [each for each in self.model.processes.values() if lock.owner in each.owners()]
        if not holders:
            return
        process = self.random.choice(holders)
        fd = self.pick_fd(process, lambda each: each.file is file and lock.owner in (process, each))
        # Without a descriptor, only a map still keeps the open file and its lock.
        if fd not in process.fds:
            self.unmap(process)
        elif self.chance(0.15):
            self.emit(process.name, "close", fd)
        else:
            size = 0 if lock.end == INFINITY else lock.end - lock.start
            span = self.random.choice([(0, 0), (lock.start, size), (lock.start, size)])
            if "range" in self.features and self.chance(0.15):
                span = self.pick_span(file, lock.start, lock.end)
            is_downgrade = lock.exclusive and self.chance(0.15) and span != (0, 0)
            self.emit_lock(process, lock.kind, fd, "sh" if is_downgrade else "un", *span)

    def lock(self, process: Process) -> None:
        fd = self.pick_fd(process)
        if fd not in process.fds:
            return self.open(process)
        opened = process.fds[fd]
        mode = "ex" if self.chance(0.75 if opened.can_write() else 0.1) else "sh"
        if self.acquire(process, fd, mode, *self.pick_lock_range(process, opened.file)):
            for _ in range(self.random.randint(0, 3)):
                self.access(process)

    def unlock(self, process: Process) -> None:
        if held := self.held_by(process):
            self.release(*self.random.choice(held))

    def held_by(self, process: Process) -> list[tuple[File, Lock]]:
        owners = process.owners()
        return [(file, lock) for file in self.model.files for lock in file.locks.held
                if lock.owner in owners]

    def access(self, process: Process) -> None:
        """Read or change bytes that the process has locked. Try up to four steps."""
        held = self.held_by(process)
        for _ in range(4 if held else 0):
            file, lock = self.random.choice(held)
            is_change = lock.exclusive and self.chance(0.55)
            if process.maps and self.chance(self.map_share):
                if self.access_map(process, file, lock, is_change):
                    return
            elif (self.change if is_change else self.observe)(process, file, lock):
                return

    def access_map(self, process: Process, file: File, lock: Lock, is_change: bool) -> bool:
        name = self.pick_map(process)
        start = max(lock.start, process.maps[name].start)
        end = min(lock.end, process.maps[name].end, file.size)
        if start >= end:
            return False
        if is_change:
            return self.emit(process.name, "store", name, self.fill(),
                             *self.pick_span(file, start, end))
        return self.emit(process.name, "load", name, *self.pick_span(file, start, end))

    def pick_usable_fd(self, process: Process, file: File, mode: Callable[[OpenFile], bool]) -> str:
        """Prefer the open files with a pending O_TRUNC, since the model then rejects the others."""
        usable = file.truncators if file.truncators and self.chance(0.7) else file.opens
        return self.pick_fd(process, lambda each: each in usable and mode(each))

    def observe(self, process: Process, file: File, lock: Lock) -> bool:
        op = self.random.choice(["pread"] * 4 + ["read"] * 2 + ["fstat", "seek_end", "stat"]
                                + ["sendfile_from"] * 2 * ("sendfile" in self.features))
        if op == "stat":
            return self.emit(process.name, op, self.pick_name(file))
        if op in ("fstat", "seek_end"):
            return self.emit(process.name, op, self.pick_usable_fd(process, file, bool))
        fd = self.pick_usable_fd(process, file, OpenFile.can_read)
        offset, size = self.pick_span(file, lock.start, lock.end)
        if op != "read":
            return self.emit(process.name, op, fd, offset, size)
        if self.chance(0.4):
            self.emit(process.name, "seek", fd, offset)
        return self.emit(process.name, op, fd, size)

    def change(self, process: Process, file: File, lock: Lock) -> bool:
        op = self.random.choice(["pwrite"] * 4 + ["write"] * 4 + ["ftruncate"] * 2 + ["truncate"]
                                + ["sendfile_to"] * ("sendfile" in self.features))
        if op == "truncate":
            return self.emit(process.name, op, self.pick_name(file), self.pick_size())
        fd = self.pick_usable_fd(process, file, OpenFile.can_write)
        if op == "ftruncate":
            return self.emit(process.name, op, fd, self.pick_size())
        offset, size = self.pick_span(file, lock.start, lock.end)
        # Give an empty file some content, but keep files from growing far beyond the scale.
        size = min(size if file.size else size + self.pick_size(), self.scale * 3 // 2)
        if file.size > 2 * self.scale:
            size = min(size, 30)
        if op == "pwrite":
            return self.emit(process.name, op, fd, self.fill(), offset, size)
        if self.chance(0.3):
            self.emit(process.name, "seek", fd, offset)
        elif self.chance(0.3):
            self.emit(process.name, "seek_end", fd)
        return self.emit(process.name, op, fd, self.fill(), size)

    def rewrite(self, process: Process) -> None:
        """Open with O_TRUNC: as a holder's second descriptor, or before a lock."""
        old_fd = self.pick_fd(process)
        if old_fd not in process.fds:
            return
        file = process.fds[old_fd].file
        if self.chance(0.6) and not process.holds(file, True):
            if not self.acquire(process, old_fd, "ex", 0, 0):
                return
        fd = self.fresh("d")
        if self.emit(process.name, "open", fd, self.pick_name(file), self.pick_flags("trunc")):
            if "map" in self.features and self.chance(0.3):
                self.emit(process.name, "mmap", self.fresh("m"), fd, 0, 2 * self.scale)
            if self.chance(0.7):
                self.continue_rewrite(process.fds[fd])

    def continue_rewrite(self, opened: OpenFile) -> None:
        """Take the next step with an open file that had O_TRUNC: lock, access, sync or close it."""
        users = [each for each in self.model.processes.values() if opened in each.opens()]
        process = self.random.choice(users)
        fd = self.pick_fd(process, lambda each: each is opened)
        if fd not in process.fds:
            self.unmap(process)
        elif not process.holds(opened.file, True) or self.chance(0.1):
            self.acquire(process, fd, "ex", 0, 0)
        elif self.chance(0.6):
            self.access(process)
        else:
            self.emit(process.name, self.random.choice(["close", "close", "fsync"]), fd)

    # The program

    def pick_weights(self) -> dict[Callable[[Process], None], float]:
        """Return the actions of this program with their weights, each halved, kept or doubled."""
        actions: list[tuple[Callable[[Process], None], float, str]] = [
            (self.lock, 10, ""), (self.access, 14, ""), (self.unlock, 4, ""), (self.open, 3, ""),
            (self.close, 1, ""), (self.dup, 0.6, ""), (self.fsync, 0.6, ""), (self.exit, 0.5, ""),
            (self.fork, 1, "fork"), (self.map, 4, "map"), (self.unmap, 0.5, "map"),
            (self.msync, 0.8, "map"), (self.rewrite, 2.5, "rewrite"), (self.link, 1, "link"),
            (self.create, 0.5, "create"), (self.look, 4, "bystander")]
        return {action: weight * self.random.choice([0.5, 1, 2])
                for action, weight, feature in actions if not feature or feature in self.features}

    def act(self, weights: dict[Callable[[Process], None], float]) -> None:
        """Try one action. Pending truncations and a waiting lock get extra chances to end."""
        hidden = [opened for file in self.model.files for opened in file.truncators]
        waiter = self.model.waiter
        if len(self.model.processes) < self.process_count and self.chance(0.5):
            self.start_process()
        elif hidden and self.chance(0.5):
            self.continue_rewrite(self.random.choice(hidden))
        elif waiter and self.chance(0.2):
            file = waiter.opened.file
            self.release(file, file.locks.conflicts(waiter.lock)[0])
        elif self.model.processes:
            action = self.random.choices(list(weights), list(weights.values()))[0]
            action(self.random.choice(list(self.model.processes.values())))

    def generate(self) -> list[Step]:
        weights = self.pick_weights()
        step_count = self.random.randint(30, 110)
        if "create" not in self.features or self.chance(0.3):
            size = self.pick_size() + 6 * self.record_size
            self.emit(self.random.choice(HOSTS) + "0", "create", "f0", "z", size)
        for _ in range(ATTEMPT_COUNT_MAX):
            if len(self.steps) >= step_count:
                break
            try:
                self.act(weights)
            except ImproperResult:
                # The rejected step has changed the model, so rebuild it from the accepted steps.
                self.model = Model()
                for step in self.steps:
                    self.model.apply(step)
        # Closing everything at the end can break a rule too, so drop steps until it does not.
        while not is_proper(self.steps):
            self.steps.pop()
        return self.steps


def generate(seed: int, without: list[str]) -> list[Step]:
    return Generator(seed, without).generate()
