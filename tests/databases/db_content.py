"""What a transaction writes, and the invariant that every transaction must find.

Commit N sets "counter" to N, adds "commit/N" with a unique token, and overwrites slot N modulo
SLOTS with bytes that depend only on N. So the counter determines every slot, and a page of another
version shows wherever it is.
"""
from collections.abc import Iterable

from db_engines import Connection

SLOTS = 16
SMALL_SLOT_SIZE = 2 << 10  # mean sizes
LARGE_SLOT_SIZE = 60 << 10  # the file grows past 1 MiB, where concordfs starts to store chunks


def slot_value(number: int, slot_size: int) -> bytes:
    """Return the bytes of commit `number`: its 8-byte label, repeated.

    The large factor scatters the sizes of consecutive commits between 0 and twice `slot_size`.
    """
    return b"%07d " % number * (1 + number * 2654435761 % (slot_size // 4))


def read_counter(connection: Connection) -> int:
    value = connection.get("counter") or b""
    return int(value) if value.isdigit() else 0


def write_commit(connection: Connection, number: int, token: str, slot_size: int) -> None:
    connection.put("counter", b"%d" % number)
    connection.put(f"commit/{number:07}", token.encode())
    connection.put(f"slot/{number % SLOTS}", slot_value(number, slot_size))


def find_missing_commit(connection: Connection, tokens: dict[int, str], numbers: Iterable[int]) -> str | None:
    for number in numbers:
        found = connection.get(f"commit/{number:07}")
        if found != tokens[number].encode():
            return (f"lost commit or stale read: commit {number} was confirmed to {tokens[number]}, "
                    f"but its row is {found!r:.60} and the counter is {read_counter(connection)}")
    return None


def find_broken_invariant(connection: Connection, slot_size: int) -> str | None:
    counter = read_counter(connection)
    if connection.get(f"commit/{counter + 1:07}") is not None:
        return f"mixed versions: the counter is {counter}, but commit {counter + 1} exists"
    for number in range(max(1, counter - SLOTS + 1), counter + 1):
        found, wanted = connection.get(f"slot/{number % SLOTS}") or b"", slot_value(number, slot_size)
        if found != wanted:
            return (f"mixed versions: the counter is {counter}, so slot {number % SLOTS} must have {len(wanted)} "
                    f"bytes of commit {number}, but it has {len(found)} bytes, {found[:8]!r} to {found[-8:]!r}")
    return None


def find_problem(connection: Connection, tokens: dict[int, str], slot_size: int, thorough: bool) -> str | None:
    """Check an open transaction. `tokens` are the commits that were confirmed before it began."""
    numbers = sorted(tokens)
    problem = (find_missing_commit(connection, tokens, numbers if thorough else numbers[-3:])
               or find_broken_invariant(connection, slot_size))
    if problem or not thorough:
        return problem
    damage = connection.damage()
    return f"the integrity check fails: {damage}" if damage else None
