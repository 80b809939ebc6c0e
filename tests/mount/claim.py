"""usage: claim.py JOBS FOLDER..

Workers, two in each FOLDER, claim jobs by renaming them without replacing, as mv -n does. All
FOLDERs show the same files. Prints each job that did not have one winner and only ENOENT besides:
mv -n takes EEXIST for success.
"""

import ctypes
import errno
import multiprocessing
import os
import sys

AT_FDCWD, RENAME_NOREPLACE = -100, 1
JOBS, FOLDERS = int(sys.argv[1]), sys.argv[2:] * 2
libc = ctypes.CDLL(None, use_errno=True)
context = multiprocessing.get_context("fork")
together = context.Barrier(len(FOLDERS))


def claim(folder: str, job: int) -> str:
    source, target = f"{folder}/new/{job}", f"{folder}/taken/{job}"
    while not os.path.exists(source):  # reads=local may lag
        pass
    together.wait()
    if libc.renameat2(AT_FDCWD, source.encode(), AT_FDCWD, target.encode(), RENAME_NOREPLACE) == 0:
        return "won"
    return errno.errorcode[ctypes.get_errno()]


def claim_all(folder: str) -> list[str]:
    return [claim(folder, job) for job in range(JOBS)]


def main() -> None:
    for name in ("new", "taken"):
        os.mkdir(f"{FOLDERS[0]}/{name}")
    for job in range(JOBS):
        path = f"{FOLDERS[0]}/new/{job}"
        if job % 4:
            os.mknod(path)
        else:
            os.mkdir(path)
    with context.Pool(len(FOLDERS)) as pool:
        for job, results in enumerate(zip(*pool.map(claim_all, FOLDERS, chunksize=1))):
            if sorted(results) != ["ENOENT"] * (len(FOLDERS) - 1) + ["won"]:
                print(job, results)


main()
