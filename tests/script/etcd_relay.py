"""Relays gRPC between two ports of the loopback interface, and interferes with the requests.

usage: etcd_relay.py PORT SERVER_PORT FOLDER

Like etcd's gRPC proxy, it drops the progress requests of a watch, and then creates FOLDER/dropped.
Before it passes on message N of a connection, it runs the program FOLDER/before-N, if there is one.
"""

import contextlib
import pathlib
import socket
import subprocess
import sys
import threading

PREFACE_SIZE = 24
FRAME_HEADER_SIZE = 9
DATA = 0
# The five bytes of a gRPC message header, and a WatchRequest with an empty field 3.
PROGRESS_REQUEST = b"\0\0\0\0\2\x1a\0"


def pass_requests(client: socket.socket, server: socket.socket, folder: pathlib.Path) -> None:
    count = 0
    with contextlib.suppress(OSError), client.makefile("rb") as frames:
        server.sendall(frames.read(PREFACE_SIZE))
        while len(header := frames.read(FRAME_HEADER_SIZE)) == FRAME_HEADER_SIZE:
            payload = frames.read(int.from_bytes(header[:3], "big"))
            if header[3] == DATA and payload == PROGRESS_REQUEST:
                (folder / "dropped").touch()
                continue
            if header[3] == DATA and payload:
                count += 1
                if (program := folder / f"before-{count}").exists():
                    subprocess.run([program], check=False)
            server.sendall(header + payload)
    with contextlib.suppress(OSError):
        server.shutdown(socket.SHUT_RDWR)


def pass_responses(client: socket.socket, server: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := server.recv(65536):
            client.sendall(data)
        client.shutdown(socket.SHUT_RDWR)


def main() -> None:
    folder = pathlib.Path(sys.argv[3])
    with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
        (folder / "listening").touch()
        while True:
            client = listener.accept()[0]
            server = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=pass_requests, args=(client, server, folder)).start()
            threading.Thread(target=pass_responses, args=(client, server)).start()


main()
