"""usage: ctrl_c.py same|own RUNNER..

Runs "RUNNER -- JOB" on a terminal, and prints the signals that JOB receives. JOB stays in the same
process group, or makes its own. This types Ctrl-C, and then sends SIGTERM, SIGINT and SIGTERM to
RUNNER. Equal signals merge while they are pending, so each step waits for the one before it.
"""
import os
import pty
import re
import signal
import sys
from pathlib import Path

from harness.waiting import FOREVER, Wait


def job(group: str) -> None:
    awaited = {signal.SIGINT, signal.SIGTERM}
    signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
    if group == "own":
        os.setpgid(0, 0)
    print("READY", flush=True)
    terminations = 0
    while terminations < 2:
        number = signal.Signals(signal.sigwait(awaited))
        terminations += number == signal.SIGTERM
        print(number.name, flush=True)


def await_delivery(process: int) -> None:
    status = Path(f"/proc/{process}/status")
    Wait(FOREVER, 0.02).until("the signal arrives", lambda: re.search(r"ShdPnd:\s0+\n", status.read_text()))


def main(group: str, *words: str) -> None:
    runner, terminal = pty.fork()
    if not runner:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        os.execvp(words[0], [*words, "--", sys.executable, __file__, group])
    output = ""

    def expect(word: str, count: int = 1) -> None:
        nonlocal output
        while output.count(word) < count:
            output += os.read(terminal, 4096).decode()

    expect("READY")
    # The runner cannot pass its SIGINT on before the job has taken that of the terminal.
    os.kill(runner, signal.SIGSTOP)
    os.waitpid(runner, os.WUNTRACED)
    os.write(terminal, b"\3")
    expect("SIGINT" if group == "same" else "^C")
    os.kill(runner, signal.SIGCONT)
    await_delivery(runner)
    os.kill(runner, signal.SIGTERM)
    expect("SIGTERM")
    os.kill(runner, signal.SIGINT)
    await_delivery(runner)
    os.kill(runner, signal.SIGTERM)
    expect("SIGTERM", 2)
    os.waitpid(runner, 0)
    print(*re.findall("SIG[A-Z]+", output))


if __name__ == "__main__":
    if len(sys.argv) == 2:
        job(sys.argv[1])
    else:
        main(*sys.argv[1:])
