"""The ways in which programs replace a file, link or folder, for events.py.

Each runs in a folder of its own. `../../versions` has the files old and new, and two folders with such a file f.
"""
import enum
from dataclasses import dataclass

OLD, NEW = b"old\n" * 100, b"new\n" * 10_000

# $1 has the files old, new and new.tar. $2 is an empty folder to publish from, and $3 the program.
PRELUDE = """
exec 3>&1 4<&0 >/dev/null
old=$1/old new=$1/new archive=$1/new.tar source=$2 program=$3 versions=../../versions
pause() { echo >&3; read -r _ <&4; }
slowly() { head -c 20480 "$1"; pause; tail -c +20481 "$1"; }
publish() { "$program" publish "$source" .; }
undo() { "$program" undo . </dev/null; }
"""


@dataclass(frozen=True)
class Writer:
    name: str
    setup: str
    command: str
    on_disk: str = ""  # takes the place of a command that needs a mount
    watched: str = "f"  # the name whose events count
    path: str = "f"  # what a watcher then reads
    new: bytes = NEW

    @property
    def pauses(self) -> bool:
        return "slowly" in self.command or "pause" in self.command


FILE, SCRIPT, LINK = 'cp "$old" f', 'install "$old" f', "ln -s $versions/old f"
FOLDER = 'mkdir d; cp "$old" d/f'
MOVE_FILE, MOVE_LINK = 'cp "$new" n; mv n f', "ln -s $versions/new n; mv -T n f"
SOURCE_FILE, SOURCE_LINK = '; cp "$new" "$source/f"', '; ln -s $versions/new "$source/f"'
SED, EDITED = "sed -i s/old/new/ f", OLD.replace(b"old", b"new")

WRITERS = (
    Writer("rewrite", FILE, 'cat "$new" >f'),
    Writer("sed", FILE, SED, new=EDITED),
    Writer("mv", FILE, MOVE_FILE),
    Writer("install", FILE, 'install -m 644 "$new" f'),
    Writer("tar", FILE, 'tar xf "$archive"'),
    Writer("cp --remove-destination", FILE, 'cp --remove-destination "$new" f'),
    Writer("rm, write", FILE, 'rm f; cat "$new" >f'),
    Writer("rm, touch", FILE, "rm f; touch f", new=b""),
    Writer("sed of a script", SCRIPT, SED, new=EDITED),
    Writer("install of a script", SCRIPT, 'install "$new" f'),
    Writer("mv before close", FILE, '{ cat "$new"; mv n f; } >n'),
    Writer("slow rewrite", FILE, 'slowly "$new" >f'),
    Writer("slow mv", FILE, 'slowly "$new" >n; mv n f'),
    Writer("slow install", FILE, 'slowly "$new" | install -m 644 /dev/stdin f'),
    Writer("slow tar", FILE, 'slowly "$archive" | tar xf -'),
    Writer("slow cp --remove-destination", FILE, 'slowly "$new" | cp --remove-destination /dev/stdin f'),
    Writer("rm, slow write", FILE, 'rm f; slowly "$new" >f'),
    Writer("mv in a slow write", FILE, '{ head -c 4096 "$new"; sleep 1.5; mv n f; pause; tail -c +4097 "$new"; } >n'),
    Writer("mv beside a hard link", FILE, 'cp "$new" n; ln f f.old; pause; mv n f; rm f.old'),
    Writer("ln -sfn", LINK, "ln -sfn $versions/new f"),
    Writer("rm, ln", LINK, "rm f; ln -s $versions/new f"),
    Writer("ln -sf over a file", FILE, "ln -sf $versions/new f"),
    Writer("rm of a file, ln", FILE, "rm f; ln -s $versions/new f"),
    Writer("mv over a link", LINK, MOVE_FILE),
    Writer("install over a link", LINK, 'install -m 644 "$new" f'),
    Writer(
        "switch as by Kubernetes",
        'mkdir ..1; cp "$old" ..1/f; ln -s ..1 ..data; ln -s ..data/f f',
        'mkdir ..2; cp "$new" ..2/f; ln -s ..2 n; mv -T n ..data; rm -r ..1',
        watched="..data",
    ),
    Writer("mv of two folders", FOLDER, 'mkdir n; cp "$new" n/f; mv d o; mv n d', watched="d", path="d/f"),
    Writer("rm -r, mv", FOLDER, 'mkdir n; cp "$new" n/f; rm -r d; mv n d', watched="d", path="d/f"),
    Writer("publish", FILE + SOURCE_FILE, "publish", MOVE_FILE),
    Writer("publish of a link", LINK + SOURCE_LINK, "publish", MOVE_LINK),
    Writer("publish of a link over a file", FILE + SOURCE_LINK, "publish", MOVE_LINK),
    Writer("publish over a link", LINK + SOURCE_FILE, "publish", MOVE_FILE),
    Writer(
        "publish of a link to a folder",
        'ln -s $versions/old.d d; ln -s $versions/new.d "$source/d"',
        "publish",
        "ln -sfn $versions/new.d d",
        watched="d",
        path="d/f",
    ),
    Writer("undo of a rewrite", 'cp "$new" f; cp "$old" f', "undo", MOVE_FILE),
    Writer("undo of mv", 'cp "$new" f; cp "$old" t; mv t f', "undo", MOVE_FILE),
    Writer("undo of mv of a script", 'install "$new" f; install "$old" t; mv t f', "undo", MOVE_FILE),
    Writer("undo of mv of a link", "ln -s $versions/new f; ln -s $versions/old t; mv -T t f", "undo", MOVE_LINK),
    Writer(
        "undo of mv of two files",
        'mkdir t; cp "$new" f; cp "$new" g; cp "$old" t/f; cp "$old" t/g; mv t/f t/g .',
        "undo",
        MOVE_FILE,
    ),
    Writer("undo of ln -sfn", "ln -s $versions/new f; ln -sfn $versions/old f", "undo", MOVE_LINK),
    Writer("undo of ln -sf over a file", 'cp "$new" f; ln -sf $versions/old f', "undo", MOVE_FILE),
)


class Timing(enum.Enum):
    """When the daemons of the watching hosts are stopped, so that their replay lags behind the store."""

    PROMPT = "never"
    LAG = "until the writer has ended or pauses"
    LATE = "from before the pause to the end"
    INTERRUPTED = "from the pause to the end"


@dataclass(frozen=True)
class Case:
    writer: Writer
    timing: Timing
    folder: str

    @property
    def path(self) -> str:
        return f"{self.folder}/{self.writer.path}"


CASES = tuple(
    Case(writer, timing, f"{timing.name.lower()}/{number}")
    for timing in Timing
    for number, writer in enumerate(WRITERS)
    if writer.pauses or timing in (Timing.PROMPT, Timing.LAG)
)
