"""Prints each link of the given Markdown pages whose file or anchor does not exist.

usage: check_links.py PAGE..
"""
import re
import sys
from collections import Counter
from pathlib import Path

FENCE = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
CODE = re.compile(r"`[^`]*`")
HEADING = re.compile(r"^#+ +(.*)", re.MULTILINE)
TARGET = re.compile(r"\]\(([^)]*)\)")
WEB_ADDRESS = re.compile(r"[a-z]+:")


def read_prose(page: Path) -> str:
    return FENCE.sub("", page.read_text(encoding="utf-8"))


def find_anchors(page: Path) -> set[str]:
    """Derives the anchors from the headings as GitHub does, which numbers repeated ones."""
    anchors = set()
    seen: Counter[str] = Counter()
    for heading in HEADING.findall(read_prose(page)):
        name = re.sub(r"[^\w -]", "", TARGET.sub("", heading).lower()).replace(" ", "-")
        anchors.add(f"{name}-{seen[name]}" if seen[name] else name)
        seen[name] += 1
    return anchors


def target_exists(page: Path, target: str) -> bool:
    path, _, anchor = target.partition("#")
    file = page.parent / path if path else page
    if not anchor:
        return file.exists()
    return file.is_file() and anchor in find_anchors(file)


def main() -> int:
    dead = [
        f"{page}: {target}"
        for page in map(Path, sys.argv[1:])
        for target in TARGET.findall(CODE.sub("", read_prose(page)))
        if not WEB_ADDRESS.match(target) and not target_exists(page, target)
    ]
    for line in dead:
        print(line)
    return 1 if dead else 0


if __name__ == "__main__":
    sys.exit(main())
