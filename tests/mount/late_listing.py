"""Changes files while their folder is being listed. The rest of the listing must not bring the old attributes back."""
import os
import sys

# The daemon reads this many names at once, but needs several responses to send them.
NAMES = [f"{number:03}" * 20 for number in range(250)]


def main() -> None:
    os.chdir(sys.argv[1])
    for name in NAMES:
        with open(name, "w", encoding="ascii") as file:
            file.write("old")
    last_unchanged, emptied, protected, deleted, renamed = NAMES[-5:]
    with os.scandir() as entries:
        next(entries).stat()
        os.truncate(emptied, 0)
        os.chmod(protected, 0o400)
        os.unlink(deleted)
        os.rename(renamed, "new")
        for entry in entries:
            if entry.name <= last_unchanged:
                entry.stat()  # makes the kernel ask for attributes with the next names
    print(os.stat(emptied).st_size, oct(os.stat(protected).st_mode & 0o777), os.path.exists(deleted), os.path.exists(renamed))


main()
