"""Prints the inotify events in a folder and its present subfolders, until "end" is created."""

import ctypes
import os
import struct
import sys

NAMES = {0x2: "MODIFY", 0x4: "ATTRIB", 0x8: "CLOSE_WRITE", 0x100: "CREATE", 0x200: "DELETE"}
HEAD = struct.Struct("iIII")


def main(top: str) -> None:
    libc = ctypes.CDLL(None)
    fd = libc.inotify_init()
    folders = {libc.inotify_add_watch(fd, path.encode(), sum(NAMES)): path
               for path, _, _ in os.walk(top)}
    print("ready", flush=True)
    while True:
        data = os.read(fd, 65536)
        while data:
            watch, mask, _, size = HEAD.unpack_from(data)
            name = data[HEAD.size:HEAD.size + size].rstrip(b"\0").decode()
            data = data[HEAD.size + size:]
            path = os.path.relpath(os.path.join(folders[watch], name), top)
            if name:
                print(NAMES[mask & sum(NAMES)], path, flush=True)
            if path == "end":
                return


main(sys.argv[1])
