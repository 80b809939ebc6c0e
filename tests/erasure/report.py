"""Reads what erase prints."""
import re
from pathlib import Path

from .cluster import Result


class Report:
    def __init__(self, result: Result, top: Path) -> None:
        self.status, self.output = result.returncode, result.stdout + result.stderr
        path = re.escape(f"{top}/") + r'([^"\n]*)'
        rows = self.find_pairs(rf"^ *[\d.]+ \w+ +(\d+)  {path}$")
        self.listed = {name for _, name in rows}
        self.losing = {name for version_count, name in rows if int(version_count)}
        self.to_repack = self.find(rf'"{path}" has the text among bytes that were overwritten')

        # These leave the status alone.
        self.only_named = (self.find(rf'"{path}" may be unrelated')
                           | self.find(rf'"{path}" have some of the same data'))

        # These give status 1.
        self.current = self.find(rf'"{path}" still contains the text')
        self.copies = self.find(rf'"{path}" still exists')
        self.moves = self.find_pairs(rf'"{path}" was moved or linked to "{path}"')
        self.links = self.find_pairs(rf'"{path}" has the hard link "{path}"')
        self.pins = self.find(r"^  - (\S+) of .*, from revision \d+$")
        self.unpacked = self.find(r'"/\w+/([^"]*)" keeps bytes that were overwritten')
        self.members = {part.partition(":")[0] for line in self.find(r"not scrubbed yet: (.*)")
                        for part in line.split("; ")}
        self.hosts = {name for line in self.find(r"client mounts that are NOT cleaned \(.*\): (.*)")
                      for name in line.split(", ")}

    def find(self, pattern: str) -> set[str]:
        return set(re.findall(pattern, self.output, re.MULTILINE))

    def find_pairs(self, pattern: str) -> set[tuple[str, str]]:
        return set(re.findall(pattern, self.output, re.MULTILINE))

    def is_interrupted(self) -> bool:
        return self.status != 0 and "not finished, so repeat" in self.output

    def reasons(self, ignores_absent: bool) -> list[str]:
        """Returns the kinds of its lines that call for status 1."""
        kinds = {"current file": self.current, "swap file": self.copies, "moved file": self.moves,
                 "hard link": self.links, "pin": self.pins, "repack": self.unpacked, "member": self.members,
                 "host": not ignores_absent and self.hosts}
        return [kind for kind, named in kinds.items() if named]
