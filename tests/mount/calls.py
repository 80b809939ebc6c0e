"""Counts the daemon's system calls and flushes for each small operation on a member that is alone.

usage: calls.py WORK FOLDER MOUNT PID

Needs the tree that requests.py has prepared. Calls whose number depends on timing do not count:
waits, wake-ups, those that fail, those for memory, and checks that are repeated after some time.
"""

import os
import re
import signal
import subprocess
import sys

from requests import FILES, KERNEL, OPERATIONS, TRIES, read_counter, run, set_environment

UNCOUNTED = ("%memory,%clock,futex,sched_yield,?epoll_wait,epoll_pwait,tgkill,"
             "sched_getaffinity,sched_setaffinity")

# name: (preparation, command, system calls, flushes)
LIMITS = {
    "cat": (*OPERATIONS["cat"], 12, 0),
    "missing": ("", f"for i in $(seq {FILES}); do [ ! -e tree/none ]; done", 2, 0),
    "echo": (*OPERATIONS["echo"], 38, 1),
    "tar x": (*OPERATIONS["tar x"], 40, 2),
}
CALLS_FACTOR = 1.1  # cached names and attributes expire in a slow run
# Extra calls for each file. On the kernel on which the limits were counted, they cover the start of
# the command. Other kernels send more requests, and have less in /proc.
CALLS_SLACK = 0.5 if os.uname().release.startswith(KERNEL) else 20
FLUSHES_SLACK = 0.2


def count_calls(command: str, daemon: str) -> int:
    trace = os.environ["WORK"] + "/calls"
    # -z leaves out failed calls, and -y names descriptors, by which wake-ups on an eventfd are
    # found.
    with subprocess.Popen(["strace", "-fzy", "-s0", "-e", f"trace=!{UNCOUNTED}", "-o", trace,
                           "-p", daemon], stderr=subprocess.PIPE, text=True) as tracer:
        try:
            assert tracer.stderr
            greeting = tracer.stderr.readline()
            assert "attached" in greeting, greeting
            run(command)
        finally:
            tracer.send_signal(signal.SIGINT)
            tracer.communicate()
    with open(trace, encoding="utf-8") as lines:
        return sum(1 for line in lines if re.match(r"\d+ +\w+\(", line) and "eventfd" not in line)


def measure(name: str, mount: str, daemon: str) -> tuple[float, float]:
    preparation, command = LIMITS[name][:2]
    run(preparation)
    before = read_counter(mount, "flushes")
    calls = count_calls(command, daemon)
    flushes = read_counter(mount, "flushes") - before
    run("rm -rf new")
    return calls / FILES, flushes / FILES


def main() -> int:
    work, folder, mount, daemon = sys.argv[1:]
    set_environment(work)
    os.chdir(folder)
    figures, failures = [], 0
    for name, (_, _, calls_max, flushes_max) in LIMITS.items():
        for _ in range(TRIES):
            calls, flushes = measure(name, mount, daemon)
            if (calls <= calls_max * CALLS_FACTOR + CALLS_SLACK
                    and flushes <= flushes_max + FLUSHES_SLACK):
                break
        else:
            print(f"wrong: {name} costs {calls:.1f} system calls and {flushes:.1f} flushes, "
                  f"above {calls_max} and {flushes_max}")
            failures += 1
        figures.append(f"{name} {calls:.1f}, {flushes:.1f}")
    print(f"figure: system calls and flushes a file: {'; '.join(figures)}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
