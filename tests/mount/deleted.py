"""usage: deleted.py PROGRAM MOUNT. Deleted and replaced files stay as they are through upgrades."""
import mmap
import os
import random
import subprocess
import sys
import tempfile

import shared_maps

program, mount = sys.argv[1:]
os.chdir(mount)
MIB = 1 << 20
wanted: dict[int, bytearray] = {}  # by descriptor: the content that it must read


def run(command: str, *words: str) -> None:
    subprocess.run([program, command, "--data", mount, *words], check=True, stdout=subprocess.DEVNULL)


def write(file: int, offset: int, size: int) -> None:
    data = random.randbytes(size)
    assert os.pwrite(file, data, offset) == size
    content = wanted[file]
    content.extend(bytes(max(0, offset - len(content))))
    content[offset:offset + size] = data


def make(name: str, size: int, flags: int = os.O_RDWR) -> int:
    """Saves a file, and opens it again."""
    data = random.randbytes(size)
    with open(name, "wb") as output:
        output.write(data)
    file = os.open(name, flags)
    wanted[file] = bytearray(data)
    return file


def create(name: str) -> int:
    file = os.open(name, os.O_RDWR | os.O_CREAT)
    wanted[file] = bytearray()
    return file


def compact() -> None:
    """Makes a new revision, and deletes all history before it, with the deleted files."""
    with open("other", "w") as file:
        file.write(str(random.random()))
    with open(".fs/revision") as file:
        run("compact", file.read().strip())


def compare(when: str) -> None:
    for file, content in wanted.items():
        status = os.fstat(file)
        assert (status.st_size, status.st_nlink) == (len(content), 0), (when, file, status)
        assert os.pread(file, len(content) + 1, 0) == content, (when, file)


# One open file of each kind loses its name: new and saved, small and in chunks, for reading and for
# writing, deleted and replaced, and mapped.
never_saved, empty, uploaded = create("never-saved"), create("empty"), create("uploaded")
write(never_saved, 0, 100)
write(uploaded, 0, 4 * MIB)
small, large = make("small", 1000), make("large", 3 * MIB)
reader, large_reader = make("reader", 1000, os.O_RDONLY), make("large-reader", 2 * MIB, os.O_RDONLY)
os.rename("reader", "large-reader")
for name in "never-saved", "empty", "uploaded", "small", "large", "large-reader":
    os.unlink(name)
write(small, 500, 1000)
write(large, MIB, 10)
write(large, 5 * MIB, 10)
os.fchmod(small, 0o604)
temporary = tempfile.TemporaryFile(dir=".")
mapped = temporary.fileno()
wanted[mapped] = bytearray()
write(mapped, 0, 3 * 4096)
memory = mmap.mmap(mapped, 0) if shared_maps.are_possible(mount) else None

for step in range(3):
    if memory:
        memory[step] = wanted[mapped][step] = step
    run("upgrade")
    if memory:
        memory.flush()
    compare(f"after upgrade {step}")
    assert os.fstat(small).st_mode & 0o777 == 0o604
    for file in never_saved, uploaded, small, large:
        write(file, len(wanted[file]) - 10, 20)
        os.fsync(file)
    compact()
    compare(f"after compaction {step}")

if memory:
    memory.close()
temporary.close()
for file in wanted.keys() - {mapped}:
    os.close(file)
os.unlink("other")
