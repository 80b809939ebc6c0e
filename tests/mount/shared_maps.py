"""usage: shared_maps.py MOUNT

Prints "yes" if the kernel allows shared mappings of the mount's files, and "no" if it does not, as
before Linux 6.6. Fails unless the error and the status are those that concordfs(7) describes.
"""
import ctypes
import errno
import mmap
import os
import sys
from pathlib import Path


def are_possible(mount: str | Path) -> bool:
    """Maps a file of .fs, which is opened like any other, so that the probe saves nothing."""
    # Python's mmap refuses to map more than the size, and these files show none.
    libc = ctypes.CDLL(None, use_errno=True)
    libc.mmap.restype = ctypes.c_ssize_t
    libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, *[ctypes.c_int] * 3, ctypes.c_int64]
    with Path(mount, ".fs/revision").open("rb") as file:
        address = libc.mmap(None, 1, mmap.PROT_READ, mmap.MAP_SHARED, file.fileno(), 0)
        is_mapped, error = bool(address != -1), ctypes.get_errno()
        if is_mapped:
            libc.munmap(ctypes.c_void_p(address), ctypes.c_size_t(1))
    assert is_mapped or error == errno.ENODEV, f"mmap: {os.strerror(error)}"
    is_reported = "\nshared mappings: no " in Path(mount, ".fs/status").read_text()
    assert is_reported != is_mapped, "the status is wrong about shared mappings"
    return is_mapped


if __name__ == "__main__":
    print("yes" if are_possible(sys.argv[1]) else "no")
