"""Waits for what another process does."""
import math
import time
from collections.abc import Callable, Iterator

FOREVER = math.inf  # the time limit of the whole test ends such a wait

Error = Callable[[str], BaseException]


class Wait:
    """How long a test waits, how long it pauses between two tries, and what it raises in the end.

    The first try is at once. The last one begins after the deadline, so a stall of the test itself
    cannot fail a wait. With pause_max_s, the pauses grow up to that, for tries that are expensive.
    """

    def __init__(self, seconds: float, pause_s: float, error: Error = AssertionError,
                 pause_max_s: float = 0) -> None:
        self.seconds, self.error = seconds, error
        self.pause_s, self.pause_max_s = pause_s, max(pause_s, pause_max_s)

    def tries(self) -> Iterator[None]:
        """Yields for each try, and ends when the time is up."""
        deadline, pause_s = time.monotonic() + self.seconds, self.pause_s
        while time.monotonic() < deadline:
            yield
            time.sleep(pause_s)
            pause_s = min(1.5 * pause_s, self.pause_max_s)
        yield

    def poll(self, what: str) -> Iterator[None]:
        """Like tries, but raises the error unless the caller leaves its loop in time."""
        yield from self.tries()
        raise self.error(f"{what}: not within {self.seconds} s")

    def holds(self, condition: Callable[[], object]) -> bool:
        """Returns whether condition becomes true in time."""
        return any(condition() for _ in self.tries())

    def until(self, what: str, condition: Callable[[], object]) -> None:
        """Raises the error unless condition becomes true in time."""
        for _ in self.poll(what):
            if condition():
                return
