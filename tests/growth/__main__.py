"""Measures how costs grow with the size of the data. README.md explains the table."""
import argparse
import importlib
import os
import resource
import subprocess
import sys
import tempfile

from .rows import GROUPS, judge
from .world import Failure, spit

for module in "files", "history", "erase", "commands", "hosts":
    importlib.import_module(f"growth.{module}")


def print_group(name: str, scale: float) -> list[str]:
    """Returns the verdicts."""
    size = max(1, int(GROUPS[name].size * scale))
    title = f"{name}: {size:,} and {10 * size:,} {GROUPS[name].unit}"
    print(f"\n{title:64}    usual  10 times      ratio  limit        daemon  command     wait", flush=True)
    try:
        verdicts = judge(GROUPS[name].body, size)
    except (Failure, OSError) as error:
        print(f"  {' '.join(str(error).split())}  WRONG")
        return ["WRONG"]
    for verdict in verdicts:
        row, sample = verdict.row, verdict.row.sample
        figures = f"{sample.daemon_mib:5.0f} MiB {sample.own_mib:4.0f} MiB {sample.wait_ms:5.0f} ms" if sample else ""
        print(f"  {verdict.name:62} {verdict.base:8.0f} {row.cost:9.0f} {row.unit:3} {verdict.ratio:6.1f} "
              f"{row.limit.ratio:6g} {verdict.word:5}{figures}")
        if verdict.word == "known":
            print(f"      {row.limit.reason}")
    return [verdict.word for verdict in verdicts]


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/growth/run", description=__doc__)
    parser.add_argument("--scale", type=float, default=1, help="multiplies all sizes")
    parser.add_argument("program")
    parser.add_argument("groups", nargs="*", metavar="group", help=f"default: all of {', '.join(GROUPS)}")
    arguments = parser.parse_args()
    for name in set(arguments.groups) - set(GROUPS):
        parser.error(f'there is no group "{name}"; --help lists them')
    os.umask(0o022)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory(prefix="concordfs-growth-") as top:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g,nr_inodes=2m,mode=755", "tmpfs", top], check=True)
        os.environ.update(P=os.path.abspath(arguments.program), LC_ALL="C", HOME=top, TMPDIR=top,
                          GIT_CONFIG_NOSYSTEM="1")
        spit(f"{top}/.gitconfig", "[user]\nname = a\nemail = a@example.org\n[gc]\nauto = 0\n")
        try:
            words = [word for name in arguments.groups or GROUPS for word in print_group(name, arguments.scale)]
        finally:
            subprocess.run(["umount", "-l", top], check=True)
    print(f"\nbench-growth: {len(words)} rows, {words.count('known')} known, {words.count('WRONG')} wrong")
    return 1 if "WRONG" in words else 0


sys.exit(main())
