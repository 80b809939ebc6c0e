"""The resolver's files and the name servers of the near host."""
import socket
import struct
import threading
import time
from pathlib import Path

from .conditions import FAR, NAME, Condition
from .hosts import Host

LIVE_SERVER, DEAD_SERVER = "127.0.0.53", "127.0.0.54"
HEADER_SIZE = 12
FAMILIES = {1: socket.AF_INET, 28: socket.AF_INET6}  # by the type of a record
FOUND, NO_SUCH_NAME = 0x8180, 0x8183
NAME_OF_QUESTION = 0xC000 | HEADER_SIZE
ENCODED_NAME = b"".join(bytes([len(label)]) + label.encode() for label in NAME.split(".")) + b"\0"


def family_of(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def encode_record(kind: int, address: str) -> bytes:
    packed = socket.inet_pton(family_of(address), address)
    return struct.pack("!HHHIH", NAME_OF_QUESTION, kind, 1, 60, len(packed)) + packed


def encode_response(query: bytes, addresses: tuple[str, ...]) -> bytes:
    """Returns the response of a server that knows only NAME, or no name if addresses is empty."""
    question = query[HEADER_SIZE:query.index(0, HEADER_SIZE) + 5]
    kind = int.from_bytes(question[-4:-2], "big")
    known = addresses if question[:-4] == ENCODED_NAME else ()
    records = [encode_record(kind, address) for address in known if family_of(address) == FAMILIES.get(kind)]
    header = query[:2] + struct.pack("!5H", FOUND if known else NO_SUCH_NAME, 1, len(records), 0, 0)
    return header + question + b"".join(records)


def bind_server(address: str) -> socket.socket:
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((address, 53))
    return server


def replace_file(host: Host, name: str, text: str, source: str = "") -> None:
    path = Path(source or name)
    path.write_text(text)
    host.mount("--bind", str(path), f"/etc/{name}")


def local_names() -> str:
    return f"127.0.0.1 localhost {socket.gethostname()}\n"


def name_far_host(far: Host) -> None:
    """Lets the far host resolve its own name under every condition."""
    replace_file(far, "hosts", f"{local_names()}{FAR} {NAME}\n", "far-hosts")


class Names:
    def __init__(self, near: Host) -> None:
        self.condition = Condition()
        self.first_query_s: float | None = None  # since the condition was applied
        self.live, self.dead = bind_server(LIVE_SERVER), bind_server(DEAD_SERVER)
        if Path("/run/nscd").is_dir():  # it would look names up outside the cell
            near.mount("-t", "tmpfs", "tmpfs", "/run/nscd")
        replace_file(near, "nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")
        replace_file(near, "hosts", local_names())
        replace_file(near, "resolv.conf", f"nameserver {LIVE_SERVER}\n")
        replace_file(near, "gai.conf", "")
        threading.Thread(target=self.serve, daemon=True).start()

    def apply(self, condition: Condition) -> None:
        self.condition = condition
        if len(condition.addresses) > 1:
            self.fix_order(condition.addresses)
        if condition.has_dead_name_server:
            Path("resolv.conf").write_text(f"nameserver {DEAD_SERVER}\nnameserver {LIVE_SERVER}\n")
        self.first_query_s = None

    def fix_order(self, addresses: tuple[str, ...]) -> None:
        """Keeps the resolver from sorting addresses, which could hide the one that a condition is about."""
        mapped = (address if ":" in address else f"::ffff:{address}" for address in addresses)
        lines = (f"precedence {address}/128 {100 - place}\n" for place, address in enumerate(mapped))
        Path("gai.conf").write_text("".join(lines))
        found = tuple(entry[4][0] for entry in socket.getaddrinfo(NAME, None, type=socket.SOCK_STREAM))
        assert found == addresses, f"the resolver returns {found}"

    def hang(self) -> None:
        """Makes each lookup fail after 150 s."""
        Path("resolv.conf").write_text(f"nameserver {DEAD_SERVER}\noptions timeout:30 attempts:5\n")

    def missing_for_s(self) -> float:
        elapsed_s = time.monotonic() - self.first_query_s if self.first_query_s else 0
        return max(0, self.condition.name_missing_s - elapsed_s)

    def serve(self) -> None:
        while True:
            query, client = self.live.recvfrom(512)
            self.first_query_s = self.first_query_s or time.monotonic()
            response = encode_response(query, () if self.missing_for_s() else self.condition.addresses)
            threading.Timer(self.condition.lookup_s, self.live.sendto, (response, client)).start()
