"""usage: stuck_etcd.py HOST:PORT FILE

Answers each gRPC call with the same page of a range: the key /abc/f, and more to come. Creates FILE when it listens.
"""
import pathlib
import socket
import sys

DATA, HEADERS, SETTINGS = 0, 1, 4
END_STREAM = ACK = 1
END_HEADERS = 4
PREFACE_SIZE = 24
# A RangeResponse: the header with cluster 1 and revision 2, one key of that revision, more, and the count 2.
PAGE = b"\x0a\x04\x08\x01\x18\x02" + b"\x12\x0e\x0a\x06/abc/f\x10\x02\x18\x02\x20\x01" + b"\x18\x01\x20\x02"


def frame(kind: int, flags: int, stream: bytes, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream + payload


def field(name: bytes, value: bytes) -> bytes:
    return bytes([0, len(name)]) + name + bytes([len(value)]) + value


def response(stream: bytes) -> bytes:
    return (frame(HEADERS, END_HEADERS, stream, field(b":status", b"200") + field(b"content-type", b"application/grpc"))
            + frame(DATA, 0, stream, len(PAGE).to_bytes(5, "big") + PAGE)
            + frame(HEADERS, END_HEADERS | END_STREAM, stream, field(b"grpc-status", b"0")))


def serve(connection: socket.socket) -> None:
    incoming = connection.makefile("rb")
    incoming.read(PREFACE_SIZE)
    connection.sendall(frame(SETTINGS, 0, bytes(4)))
    while head := incoming.read(9):
        incoming.read(int.from_bytes(head[:3], "big"))
        kind, flags, stream = head[3], head[4], head[5:]
        if kind == SETTINGS and not flags & ACK:
            connection.sendall(frame(SETTINGS, ACK, stream))
        elif kind == DATA and flags & END_STREAM:
            connection.sendall(response(stream))


host, port = sys.argv[1].split(":")
with socket.create_server((host, int(port))) as server:
    pathlib.Path(sys.argv[2]).touch()
    while True:
        with server.accept()[0] as accepted:
            try:
                serve(accepted)
            except ConnectionError:
                pass
