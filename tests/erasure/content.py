"""Makes the content of files. It has unique tokens, which stand for secrets."""
import re
import string
from random import Random

TOKEN_SIZE = 20
LINE_SIZE = TOKEN_SIZE + 1
BOUNDARY = 256 * 1024  # chunks end at its multiples
SIZE_WEIGHTS = {0: 1, LINE_SIZE: 6, 900: 2, 1100: 2, 8000: 2, 9000: 4, 70000: 3, 300000: 1, 1048576: 1, 1200000: 2}
HUGE_SIZE_WEIGHTS = {2500000: 1, 5000000: 0.5}


class Content:
    def __init__(self, random: Random, is_small: bool) -> None:
        self.random = random
        self.weights: dict[int, float] = {**SIZE_WEIGHTS, **({} if is_small else HUGE_SIZE_WEIGHTS)}
        self.tokens: set[bytes] = set()
        self.seams: list[bytes] = []  # texts that were written in two parts
        self.found: dict[bytes, set[bytes]] = {}

    def token(self) -> bytes:
        token = "".join(self.random.choices(string.ascii_letters + string.digits, k=TOKEN_SIZE)).encode()
        self.tokens.add(token)
        return token

    def of_size(self, size: int) -> bytes:
        """Returns random bytes, with tokens at both ends, in the middle, and across each boundary."""
        if size <= LINE_SIZE:
            return self.token() + b"\n" if size else b""
        data = bytearray(self.random.randbytes(size))
        crossing = [end - self.random.randrange(1, TOKEN_SIZE) for end in range(BOUNDARY, size, BOUNDARY)]
        for offset in 0, size // 2, size - TOKEN_SIZE, *crossing:
            data[offset:offset + TOKEN_SIZE] = self.token()
        return bytes(data)

    def of_any_size(self) -> bytes:
        return self.of_size(self.random.choices(list(self.weights), list(self.weights.values()))[0])

    def note_seam(self, data: bytes, offset: int) -> None:
        if TOKEN_SIZE // 2 <= offset <= len(data) - TOKEN_SIZE // 2:
            self.seams.append(around(data, offset))

    def tokens_in(self, data: bytes) -> set[bytes]:
        if data not in self.found:
            words = re.findall(rb"[A-Za-z0-9]{%d,}" % TOKEN_SIZE, data)
            self.found[data] = {word[at:at + TOKEN_SIZE] for word in words for at in range(len(word) - TOKEN_SIZE + 1)}
        return self.found[data] & self.tokens


def around(data: bytes, offset: int) -> bytes:
    return data[offset - TOKEN_SIZE // 2:offset + TOKEN_SIZE // 2]
