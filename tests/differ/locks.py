"""The locks of one file, as Linux keeps them."""

from typing import Container, NamedTuple

INFINITY = 1 << 62


class Lock(NamedTuple):
    """A lock on [start, end). A process owns a POSIX lock; an open file owns the other kinds."""

    kind: str
    owner: object
    exclusive: bool
    start: int
    end: int

    def has_owner_of(self, other: "Lock") -> bool:
        return self.kind == other.kind and self.owner is other.owner

    def excludes(self, other: "Lock") -> bool:
        """Check for a conflict. Linux itself ignores those of flock(2) with fcntl(2)."""
        overlaps = self.start < other.end and other.start < self.end
        return overlaps and (self.exclusive or other.exclusive) and not self.has_owner_of(other)

    def is_whole(self) -> bool:
        return self.exclusive and self.start == 0 and self.end == INFINITY


class LockTable:
    def __init__(self) -> None:
        self.held: list[Lock] = []
        # Locks that ended with the last reference to an open file. FUSE reports that in the
        # background, so they may still exist until a conflicting lock has been granted.
        self.ending: list[Lock] = []

    def conflicts(self, wanted: Lock) -> list[Lock]:
        return [lock for lock in self.held if lock.excludes(wanted)]

    def may_be_busy(self, wanted: Lock) -> bool:
        return any(lock.excludes(wanted) for lock in self.ending)

    def covers(self, owners: Container[object], exclusive: bool, start: int, end: int) -> bool:
        """Check whether the locks of `owners` together cover [start, end)."""
        for lock in self.held:
            if lock.start <= start < lock.end and lock.exclusive >= exclusive:
                if lock.owner in owners:
                    start = lock.end
        return start >= end

    def grant(self, wanted: Lock) -> None:
        self.unlock(wanted)
        self.held.append(wanted)
        self.held.sort(key=lambda lock: lock.start)
        self.ending = [lock for lock in self.ending
                       if not (lock.excludes(wanted) and is_same_family(lock, wanted))]

    def unlock(self, span: Lock) -> None:
        kept = []
        for lock in self.held:
            if not lock.has_owner_of(span):
                kept.append(lock)
                continue
            if lock.start < span.start:
                kept.append(lock._replace(end=min(lock.end, span.start)))
            if lock.end > span.end:
                kept.append(lock._replace(start=max(lock.start, span.end)))
        self.held = sorted(kept, key=lambda lock: lock.start)

    def drop(self, owner: object) -> None:
        self.ending += [lock for lock in self.held if lock.owner is owner and lock.kind != "posix"]
        self.held = [lock for lock in self.held if lock.owner is not owner]


def is_same_family(one: Lock, other: Lock) -> bool:
    """flock(2) is one family. POSIX and OFD locks, both of fcntl(2), are the other."""
    return (one.kind == "flock") == (other.kind == "flock")
