"""Reads mounts and data folders."""
import errno
import os
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

ERASED = "ENODATA"
RESERVE = "reserve"  # a large file in each data folder that only holds space

Reading = bytes | str  # the content, or the name of the error


def read(path: Path, size: int = -1) -> Reading:
    try:
        with open(path, "rb") as file:
            return file.read(size)
    except OSError as error:
        return errno.errorcode[error.errno or errno.EIO]


def list_files(top: Path) -> list[Path]:
    return [Path(folder, name) for folder, _, names in os.walk(top) for name in names]


def read_tree(top: Path) -> dict[str, Reading]:
    return {str(path.relative_to(top)): read(path) for path in list_files(top)}


def show(reading: Reading | None) -> str:
    return f"{len(reading)} B {reading[:12]!r}" if isinstance(reading, bytes) else str(reading)


def differences(got: Mapping[str, Reading], wanted: Mapping[str, Reading]) -> list[str]:
    return [f"{path}: {show(got.get(path))}, not {show(wanted.get(path))}"
            for path in sorted({*got, *wanted}) if got.get(path) != wanted.get(path)]


def find_tokens(tokens: Iterable[bytes], folders: list[Path]) -> list[tuple[str, bytes]]:
    """Returns each file that has one of the tokens, with that token."""
    output = subprocess.run(["grep", "-raoF", "-D", "skip", f"--exclude={RESERVE}", "-f", "-", *folders],
                            input=b"\n".join(tokens), capture_output=True, check=False).stdout
    lines = (line.rpartition(b":") for line in sorted(set(output.splitlines())))
    return [(os.fsdecode(path), token) for path, _, token in lines]


def find_text(text: bytes, folders: list[Path]) -> list[tuple[str, bytes]]:
    """The same for one text, which may have line ends."""
    paths = (path for folder in folders for path in list_files(folder) if path.name != RESERVE and path.is_file())
    return [(str(path), text) for path in paths if isinstance(data := read(path), bytes) and text in data]
