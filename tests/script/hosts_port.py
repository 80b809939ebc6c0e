"""Holds idle connections to a member of tests/script/hosts-port while a command runs.

hosts_port.py silent|stalled PORT COUNT COMMAND..   stalled: after the first bytes of a handshake
"""
import resource
import socket
import subprocess
import sys


def main() -> int:
    kind, port, count, *command = sys.argv[1:]
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    peers = []
    for _ in range(int(count)):
        peers.append(socket.create_connection(("127.0.0.1", int(port)), 30))
        if kind == "stalled":
            # The type and version of a TLS record, without its length.
            peers[-1].sendall(b"\x16\x03\x01")
    return subprocess.call(command)


if __name__ == "__main__":
    sys.exit(main())
