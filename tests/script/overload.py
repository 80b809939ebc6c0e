"""Clients for tests/script/overload. All counts and times are bounded.

overload.py unread ADDRESS SOCKET COMMAND..  runs COMMAND while clients send without reading
overload.py tls ADDRESS COUNT                prints how many simultaneous TLS clients are served
"""
import asyncio
import contextlib
import resource
import socket
import ssl
import subprocess
import sys
import time
from typing import Union


def field(number: int, value: bytes) -> bytes:
    """Encodes a protobuf field of fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    """Encodes an HTTP/2 frame. Kinds: 0 DATA, 1 HEADERS, 4 SETTINGS. Flags: 1 END_STREAM, 4
    END_HEADERS."""
    head = len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big")
    return head + payload


def grpc(method: bytes, message: bytes, calls: int, announced: int = 0) -> bytes:
    """Returns a connection's bytes. With announced, the messages stay incomplete."""
    pairs = [(b":method", b"POST"), (b":scheme", b"http"), (b":authority", b"member"),
             (b":path", b"/etcdserverpb." + method), (b"content-type", b"application/grpc")]
    headers = b"".join(bytes([0, len(n)]) + n + bytes([len(v)]) + v for n, v in pairs)
    data = b"\0" + (announced or len(message)).to_bytes(4, "big") + message
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") + b"".join(
        frame(1, 4, i, headers) + frame(0, 0 if announced else 1, i, data)
        for i in range(1, 2 * calls, 2))


def post(path: bytes, body: bytes) -> bytes:
    return b"POST /v3/%s HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (path, len(body), body)


def unread(address: tuple[str, int], path: str, command: list[str]) -> int:
    one, everything = field(1, b"/big/1"), field(1, b"/big/") + field(2, b"/big0")
    # A watch from revision 1. own is the same range in the protocol of the member's socket, and
    # json is that range in base64.
    watch = field(1, everything + b"\x18\x01")
    own = field(1, everything)
    json = b'"key":"L2JpZy8=","range_end":"L2JpZzA="'
    # Each row has the number of connections, their target, and what each one sends.
    kinds: list[tuple[int, Union[tuple[str, int], str], bytes]] = [
        (20, address, grpc(b"KV/Range", everything, 100)),
        (4, address, grpc(b"KV/Range", one, 500)),
        (4, address, grpc(b"KV/RangeStream", everything, 500)),
        (20, address, grpc(b"Watch/Watch", watch, 100)),
        (20, address, grpc(b"KV/Put", bytes(16000), 500, 1500000)),
        (4, address, grpc(b"Maintenance/Snapshot", b"", 20)),
        (100, address, b"GET /metrics HTTP/1.1\r\n\r\n" * 20000),
        (60, address, post(b"kv/range", b"{%s}" % json) * 20),
        (60, address, post(b"watch", b'{"create_request":{%s,"start_revision":1}}' % json * 50)),
        (200, address, post(b"kv/put", b" " * 2700000)[:-1]),
        (30, path, (len(own).to_bytes(4, "little") + own) * 100),
        (10, path, grpc(b"KV/Range", everything, 100)),
    ]
    clients: dict[socket.socket, memoryview] = {}
    for count, target, data in kinds:
        for _ in range(count):
            client = socket.socket(socket.AF_UNIX if target == path else socket.AF_INET)
            client.connect(target)
            client.setblocking(False)
            clients[client] = memoryview(data)

    def send() -> None:
        for client, rest in clients.items():
            with contextlib.suppress(OSError):
                clients[client] = rest[client.send(rest[:262144]):]
        time.sleep(0.05)

    for _ in range(60):
        send()
    with subprocess.Popen(["timeout", "60", *command]) as process:
        while process.poll() is None:
            send()
        return process.returncode


async def tls(address: tuple[str, int], count: int) -> int:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    writers = []  # all connections stay open

    async def one() -> bool:
        try:
            reader, writer = await asyncio.open_connection(*address, ssl=context)
            writers.append(writer)
            writer.write(b"GET /version HTTP/1.1\r\nHost: member\r\n\r\n")
            return b" 200 " in await reader.readline()
        except OSError:
            return False

    return sum(await asyncio.wait_for(asyncio.gather(*[one() for _ in range(count)]), 120))


def main() -> int:
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    host, port = sys.argv[2].split(":")
    if sys.argv[1] == "unread":
        return unread((host, int(port)), sys.argv[3], sys.argv[4:])
    print(asyncio.run(tls((host, int(port)), int(sys.argv[3]))))
    return 0


sys.exit(main())
