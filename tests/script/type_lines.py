"""usage: type_lines.py SHELL SETUP SEPARATOR LINE..

Runs the command SETUP in an interactive bash, zsh or fish. Then it types each LINE, a tab and "X",
and prints the arguments of the completed line. The line does not run: printf is put before it.
"""
import os
import pty
import re
import sys

NO_CONFIGURATION = {"bash": "--norc", "zsh": "--no-rcs", "fish": "--no-config"}


def run(terminal: int, line: str) -> list[str]:
    """Types a line, and returns the arguments that printf got."""
    # The terminal echoes the line, but only its execution prints "42END".
    os.write(terminal, line.encode() + b"; printf '%sEND\\n' 42\n")
    output = b""
    # Keys that arrive before the next prompt would be edited by the terminal instead of the shell.
    while not re.search(b"42END.*READY", output, re.DOTALL):
        output += os.read(terminal, 4096)
    return re.findall("\2(.*?)\3", output.decode(errors="replace"))


def main(shell: str, setup: str, separator: str, *lines: str) -> None:
    child, terminal = pty.fork()
    if not child:
        os.environ.update(TERM="dumb", INPUTRC="/dev/null")
        os.execvp(shell, [shell, NO_CONFIGURATION[shell], "-i"])
    prompt = "function fish_prompt; echo READY; end" if shell == "fish" else "PS1=READY"
    run(terminal, f"{prompt}; {setup}")
    for line in lines:
        # Ctrl-A (\1) and Ctrl-E (\5) move to the start and end of the line. printf puts each word
        # between \2 and \3, and the first word is the command.
        print(*run(terminal, line + "\tX\1printf '\\002%s\\003' \5")[1:], sep=separator, flush=True)
    os.write(terminal, b"exit\n")
    os.waitpid(child, 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
