"""usage: db_worker.py create|work|check FOLDER DATABASE HOST NAME SLOT-SIZE PAUSE-MS CONNECTIONS SEED

One process that uses one database on one host. db_soak.py starts it.

    create  creates the database
    work    runs transactions until the soak stops it
    check   checks the whole database once
"""
import os
import random
import resource
import sys
import time
from contextlib import suppress
from pathlib import Path

from db_content import SLOTS, find_problem, read_counter, write_commit
from db_engines import DATABASES, ERRORS, Connection, is_busy, is_corruption
from db_records import EXIT_VIOLATION, HOSTS, Control, Ledger, Phase, Violation

TURN_S = 2.5  # for how long one host uses a single-host database
TURN_GAP_S = 0.5  # the end of a turn, in which the host closes the database


def log(text: str) -> None:
    print(f"{time.strftime('%T')} {text}", flush=True)


class Worker:
    def __init__(self, folder: str, database: str, host: str, name: str, slot_size: str, pause_ms: str,
                 connections: str, seed: str) -> None:
        self.folder = Path(folder)
        self.database = DATABASES[database]
        self.host = host
        self.name = name
        self.slot_size = int(slot_size)
        self.pause_s = int(pause_ms) / 1000
        self.connection_count = int(connections)
        self.rng = random.Random(seed)
        self.mount = self.folder / "fleet" / host
        self.ledger = Ledger(self.folder, database)
        self.connections: list[Connection] = []
        self.locked_since = 0.0  # no lock of this process is older
        self.checked_repairs = -1  # Control.repairs when it last checked its whole database
        self.attempts = 0
        self.parent = os.getppid()

    def control(self) -> Control:
        if os.getppid() != self.parent:
            sys.exit("the soak has ended")
        return Control.load(self.folder)

    def disconnect(self) -> None:
        for connection in self.connections:
            with suppress(*ERRORS):
                connection.close()
        self.connections = []

    def report_read(self, problem: str | None) -> None:
        """Raise Violation for a wrong read, unless it was made under a lock that may have expired."""
        if problem is None:
            return
        if self.locked_since > self.control().locks_lost_until.get(self.host, 0):
            raise Violation(problem)
        log(f"excused: {problem}")

    def begin(self, connection: Connection, write: bool, thorough: bool = False) -> str | None:
        """Begin a transaction and check what it sees. Return a problem that was excused."""
        self.ledger.refresh()
        connection.begin(write)
        problem = find_problem(connection, self.ledger.tokens, self.slot_size, thorough)
        self.report_read(problem)
        return problem

    def wait_for_fault(self) -> None:
        """If a fault of this host is being prepared, keep the transaction open until a random phase of it."""
        control = self.control()
        if control.target != self.host or control.phase != Phase.PREPARING:
            return
        until = self.rng.choice((Phase.STARTING, Phase.ACTIVE, Phase.REPAIRED, Phase.REPAIRED))
        log(f"waiting inside a transaction until the fault is {until.name.lower()}")
        (self.folder / "waiting" / self.name).touch()
        while (now := self.control()).phase < until and now.repairs == control.repairs and not now.stop:
            time.sleep(0.05)
        time.sleep(self.rng.uniform(0, 0.2))

    def write(self, writer: Connection, readers: list[Connection]) -> None:
        """Make one commit. `readers` have open read transactions, which end before the commit.

        After each repair, the first write checks the whole database. A wrong read may be excused,
        but a commit that is based on it is not.
        """
        repairs = self.control().repairs
        problem = self.begin(writer, write=True, thorough=repairs != self.checked_repairs)
        waits_early = self.rng.random() < 0.5
        if waits_early:
            self.wait_for_fault()
        number = read_counter(writer) + 1
        self.attempts += 1
        token = f"{self.host}.{os.getpid()}.{self.attempts}"
        write_commit(writer, number, token, self.slot_size)
        for reader in readers:
            reader.rollback()
        if not waits_early:
            self.wait_for_fault()
        writer.commit()
        self.ledger.append(number, token, self.name, repairs)
        log(f"committed: {number} {token}")
        if problem:
            raise Violation(f"commit {number} was confirmed after a wrong read: {problem}")
        self.checked_repairs = repairs

    def transact(self) -> None:
        """Run a read, a write, or a write that overlaps with a read on another connection."""
        # With a rollback journal, locks end with each transaction. With shared memory, they last as
        # long as the connections.
        if not self.connections or not self.database.is_single_host:
            self.locked_since = time.monotonic()
        if not self.connections:
            self.connections = self.database.connect(self.mount, self.connection_count, self.rng)
        connection, *others = self.rng.sample(self.connections, len(self.connections))
        if self.rng.random() < 0.25:
            self.begin(connection, write=False)
            connection.rollback()
            return
        readers = others[:1] if self.rng.random() < 0.3 else []
        for reader in readers:
            self.begin(reader, write=False)
        self.write(connection, readers)

    def handle_error(self, error: Exception) -> None:
        """Treat corruption as a wrong read. Close the connections, unless a rollback is enough."""
        if is_corruption(error):
            self.report_read(f"the database is corrupt: {error}")
        log(f"{'busy' if is_busy(error) else 'failed'}: {error}")
        if is_busy(error) and not self.database.is_single_host:
            with suppress(*ERRORS):
                for connection in self.connections:
                    connection.rollback()
                return
        self.disconnect()

    def try_transaction(self) -> None:
        try:
            self.transact()
        except ERRORS as error:
            self.handle_error(error)

    def has_turn(self) -> bool:
        turn, elapsed = divmod(time.monotonic(), TURN_S)
        return HOSTS[int(turn) % len(HOSTS)] == self.host and elapsed < TURN_S - TURN_GAP_S

    def use_in_turns(self) -> None:
        # An attempt out of turn tests that the filesystem keeps a second host out.
        if self.has_turn() or self.rng.random() < 0.02:
            self.try_transaction()
        if not self.has_turn():
            self.disconnect()
        time.sleep(self.rng.uniform(0.05, 0.5))

    def use_continuously(self) -> None:
        self.try_transaction()
        control = self.control()
        # The soak waits for this worker before and after a fault, so it pauses less then.
        is_awaited = control.repairs != self.checked_repairs or control.phase == Phase.PREPARING
        time.sleep(self.rng.uniform(0, self.pause_s * (1 if is_awaited else 2)))

    def work(self) -> None:
        while not self.control().stop:
            if self.database.is_single_host:
                self.use_in_turns()
            else:
                self.use_continuously()

    def create(self) -> None:
        self.connections = self.database.connect(self.mount, 1, self.rng, create=True)
        self.connections[0].begin(write=True)
        for number in range(1, SLOTS + 1):
            write_commit(self.connections[0], number, "creator", self.slot_size)
        self.connections[0].commit()
        # One transaction has filled all slots. Its last number stands for it.
        self.ledger.append(SLOTS, "creator", self.name, 0)

    def check(self) -> None:
        while not self.try_check():
            self.control()  # exits if the soak has ended
            time.sleep(0.5)

    def try_check(self) -> bool:
        self.locked_since = float("inf")  # nothing is excused
        try:
            self.connections = self.connections or self.database.connect(self.mount, 1, self.rng)
            self.begin(self.connections[0], write=False, thorough=True)
        except ERRORS as error:
            self.handle_error(error)
            return False
        return True


def main() -> None:
    if len(sys.argv) != 10 or sys.argv[1] not in ("create", "work", "check"):
        sys.exit(__doc__)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    worker = Worker(*sys.argv[2:])
    try:
        {"create": worker.create, "work": worker.work, "check": worker.check}[sys.argv[1]]()
    except Violation as violation:
        log(str(violation))
        os._exit(EXIT_VIOLATION)  # closing the database could change the evidence
    worker.disconnect()


if __name__ == "__main__":
    main()
