#!/usr/bin/env python3
"""Runs a command on a pseudo-terminal, prints what remains on the screen, and returns its status."""
import argparse
import contextlib
import fcntl
import os
import pty
import re
import signal
import struct
import sys
import termios


def render(output: str, columns: int) -> str:
    """Applies line wraps and the sequences that erase progress. Colours are dropped."""
    rows = [""]
    row = column = 0
    for token in re.findall(r"\x1b\[[0-9]*[mAK]|.", output, re.DOTALL):
        if token == "\r":
            column = 0
        # ESC [A moves the cursor up, and ESC [K erases the rest of the line.
        elif token == "\x1b[A":
            row -= 1
        elif token == "\x1b[K":
            rows[row] = rows[row][:column]
        elif len(token) == 1:
            if token == "\n" or column == columns:
                rows.append("")
                row, column = row + 1, 0
            if token != "\n":
                rows[row] = rows[row][:column] + token + rows[row][column + 1:]
                column += 1
    return "\n".join(rows).rstrip("\n")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--columns", type=int, default=80)
    parser.add_argument("--rows", type=int, default=24)
    parser.add_argument("--raw", help="a file that gets every byte of the output")
    parser.add_argument("--interrupt", help="press Ctrl-C once this text has appeared")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    child, terminal = pty.fork()
    if child == 0:
        fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("4H", options.rows, options.columns, 0, 0))
        signal.signal(signal.SIGINT, signal.SIG_DFL)  # a background job ignores it
        os.execvp(options.command[0], options.command)
    signal.alarm(120)  # a command that hangs fails its test
    output = b""
    with contextlib.suppress(OSError):  # EIO: the command has closed the terminal
        while chunk := os.read(terminal, 65536):
            output += chunk
            if options.interrupt and options.interrupt.encode() in output:
                os.write(terminal, b"\x03")
                options.interrupt = None
    if options.raw:
        with open(options.raw, "wb") as file:
            file.write(output)
    print(render(output.decode(), options.columns))
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    # Like a shell, report a signal as 128 plus its number.
    return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main())
