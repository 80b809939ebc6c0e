"""usage: permissions.py REFERENCE WRITERS_MOUNT OTHERS_MOUNT COUNT FIRST_SEED

Plays seeded sequences in which one or two writers open, write and truncate a file, and change its mode, owner and ACL, while other
processes change these by path. Each is played on the mounts and in REFERENCE, a local folder, and the final rights are compared.
Fails if too many differ. Needs root. It prints the sequences that end with wider rights, and with V=1 also the narrower ones.
With FULL=1, a call also races with the replication of the one before it, so the result of a seed can vary.
"""
import collections
import errno
import multiprocessing
import os
import random
import struct
import sys
import tempfile
from multiprocessing.connection import Connection
from typing import Literal, NamedTuple, Optional

USERS, TEAM, ACL = (0, 1000, 1001), 2000, "system.posix_acl_access"
MODES = (0o600, 0o640, 0o644, 0o664, 0o666, 0o755, 0o2775, 0o4755, 0o6777)
OWNER, NAMED_USER, OWNING_GROUP, MASK, OTHERS = 1, 2, 4, 16, 32
# The two accounts, another member of their team, and a stranger, each with its groups.
OBSERVERS = {1000: (1000, TEAM), 1001: (1001, TEAM), 1002: (TEAM,), 1003: ()}
MAY_CHMOD = 8

Way = Literal["file", "path"]


class Step(NamedTuple):
    way: Way
    user: int
    verb: str
    arguments: tuple[int, ...] = ()

    def __str__(self) -> str:
        numbers = (format(number, "o" if self.verb in ("open", "chmod") else "d") for number in self.arguments)
        return " ".join([self.way, str(self.user), self.verb, *numbers])


class State(NamedTuple):
    mode: int
    uid: int
    gid: int
    acl: tuple[tuple[int, ...], ...] = ()

    def __str__(self) -> str:
        named = "".join(f" u:{user}:{bits}" for tag, bits, user in self.acl if tag == NAMED_USER)
        return f"{self.mode:o} {self.uid}:{self.gid}{named}"


def encode_acl(user: int, bits: int) -> bytes:
    entries = [(OWNER, 6, -1), (NAMED_USER, bits, user), (OWNING_GROUP, 4, -1), (MASK, bits | 4, -1), (OTHERS, 0, -1)]
    return struct.pack("I", 2) + b"".join(struct.pack("HHi", *entry) for entry in entries)


def perform(step: Step, path: str, file: int) -> int:
    """Returns the descriptor that the process has afterwards, or -1."""
    target: str | int = path if step.way == "path" else file
    if step.verb == "open":
        return os.open(path, step.arguments[0], 0o666)
    if target == -1:
        raise OSError(errno.EBADF, "the open has failed")
    if step.verb == "close":
        os.close(file)
        return -1
    if step.verb == "write":
        os.write(file, b"data\n")
    elif step.verb == "truncate":
        os.ftruncate(file, 2)
    elif step.verb == "chmod":
        os.chmod(target, *step.arguments)
    elif step.verb == "chown":
        os.chown(target, *step.arguments)
    elif step.verb == "setacl":
        os.setxattr(target, ACL, encode_acl(*step.arguments))
    else:
        os.removexattr(target, ACL)
    return file


def serve(pipe: Connection, user: int) -> None:
    os.setsid()  # the processes of one job would share their rewrites
    os.setgroups([TEAM])
    os.setgid(user)
    os.setuid(user)
    file = -1
    while True:
        step, path = pipe.recv()
        try:
            file = perform(step, path, file)
            pipe.send(0)
        except OSError as error:
            pipe.send(error.errno)


processes: dict[tuple[Way, int], Connection] = {}


def call(step: Step, path: str) -> int:
    """Performs step in the process of its way and user. Returns its errno."""
    if (step.way, step.user) not in processes:
        processes[step.way, step.user], there = multiprocessing.Pipe()
        multiprocessing.Process(target=serve, args=(there, step.user), daemon=True).start()
    pipe = processes[step.way, step.user]
    pipe.send((step, path))
    return int(pipe.recv())


def generate_change(chance: random.Random, way: Way, user: int) -> Step:
    verb = chance.choice(["chmod"] * 4 + ["chown"] * 2 + ["setacl"] * 2 + ["rmacl"])
    arguments: dict[str, tuple[int, ...]] = {
        "chmod": (chance.choice(MODES),),
        "chown": chance.choice([(chance.choice(USERS), -1), (-1, TEAM), (chance.choice(USERS),) * 2]),
        "setacl": (chance.choice(USERS[1:]), chance.choice((0, 4, 6))),
        "rmacl": (),
    }
    return Step(way, user, verb, arguments[verb])


def generate(seed: int) -> tuple[Optional[State], list[Step]]:
    """Returns the state of the file at the start, if it exists, and the steps."""
    chance = random.Random(seed)
    owner = chance.choice(USERS[1:])
    colleague = sum(USERS) - owner
    first = None if chance.random() < .2 else State(chance.choice(MODES), owner, owner)
    writers = [chance.choice((owner, owner, owner, 0, colleague))]
    if first and chance.random() < .25:
        writers.append(chance.choice([user for user in USERS if user != writers[0]]))
    flags = [os.O_TRUNC, 0] if first else [os.O_CREAT | os.O_TRUNC, os.O_CREAT | os.O_EXCL]
    steps = [Step("file", user, "open", (os.O_WRONLY | chance.choice(flags),)) for user in writers]
    for _ in range(chance.randint(3, 7)):
        kind = chance.random()
        if kind < .3:
            steps.append(Step("file", chance.choice(writers), chance.choice(["write"] * 4 + ["truncate"])))
        elif kind < .65:
            steps.append(generate_change(chance, "file", chance.choice(writers)))
        else:
            steps.append(generate_change(chance, "path", chance.choice((0, 0, 0, owner, colleague))))
    chance.shuffle(writers)
    return first, steps + [Step("file", user, "close") for user in writers]


def play(first: Optional[State], steps: list[Step], path: str, others_path: str) -> list[int]:
    if first:
        with open(path, "w") as file:
            file.write("old\n")
        os.chown(path, first.uid, first.gid)
        os.chmod(path, first.mode)
    errors = []
    for step in steps:
        errors.append(call(step, others_path if step.way == "path" else path))
        if step.way == "path" and not os.environ.get("FULL"):
            os.path.exists(path + ".none")  # a lookup waits until the writers' host has every change
    return errors


def read_state(path: str) -> State:
    attr = os.stat(path)
    acl = os.getxattr(path, ACL) if ACL in os.listxattr(path) else b""
    return State(attr.st_mode & 0o7777, attr.st_uid, attr.st_gid, tuple(struct.iter_unpack("HHi", acl[4:])))


def bits_of(state: State, user: int) -> int:
    if user == state.uid:
        return MAY_CHMOD | 7
    mask = state.mode >> 3 & 7
    entries = {(tag, who): bits for tag, bits, who in state.acl}
    if mask and (NAMED_USER, user) in entries:
        return entries[NAMED_USER, user] & mask
    return entries.get((OWNING_GROUP, -1), 7) & mask if state.gid in OBSERVERS[user] else state.mode & 7


def set_ids_of(state: State) -> set[tuple[int, int]]:
    """Returns the identities that the file runs with."""
    return {(bits, who) for bits, who in ((0o4000, state.uid), (0o2010, state.gid)) if state.mode & bits == bits}


def compare(got: State, wanted: State) -> list[str]:
    if got == wanted:
        return ["same"]
    if set_ids_of(got) - set_ids_of(wanted) or got.mode & ~wanted.mode & 0o6000:
        return ["wider", "set-ID"]
    return ["wider" if any(bits_of(got, user) & ~bits_of(wanted, user) for user in OBSERVERS) else "narrower"]


def main() -> None:
    reference, mount = (tempfile.mkdtemp(dir=folder) for folder in sys.argv[1:3])
    others = os.path.join(sys.argv[3], os.path.basename(mount))
    count, first_seed = map(int, sys.argv[4:])
    os.chmod(reference, 0o777)
    os.chmod(mount, 0o777)
    counts: collections.Counter[str] = collections.Counter()
    for seed in range(first_seed, first_seed + count):
        first, steps = generate(seed)
        errors = play(first, steps, f"{mount}/{seed}", f"{others}/{seed}")
        # Another host does not have a new file before its first save, and says so.
        unseen = errno.ENOENT if others != mount and not first else None
        played = [(step, error) for step, error in zip(steps, errors) if error != unseen]
        expected = play(first, [step for step, _ in played], f"{reference}/{seed}", f"{reference}/{seed}")
        got, wanted = read_state(f"{mount}/{seed}"), read_state(f"{reference}/{seed}")
        verdicts = compare(got, wanted)
        counts.update(verdicts)
        if "wider" in verdicts or (got != wanted and os.environ.get("V")):
            print(seed, *verdicts, f"| from {first} | wanted {wanted} | got {got} |", "; ".join(
                f"{step}" + (f" [errno {error}, wanted {other}]" if error != other else "")
                for (step, error), other in zip(played, expected) if not (error and other)))
    print(f"{count} sequences from {first_seed}:", ", ".join(f"{counts[name]} {name}" for name in ("same", "narrower", "wider", "set-ID")))
    limits_percent = {"wider": 2, "narrower": 6, "set-ID": 0} if others == mount else {"wider": 2, "narrower": 13}
    sys.exit(any(counts[name] * 100 > limit * count for name, limit in limits_percent.items()))


if __name__ == "__main__":
    main()
