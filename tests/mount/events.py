"""The situations of 51-events.sh.

usage: events.py local PROGRAM MOUNT        changes by the watcher's own host
       events.py foreign PROGRAM MOUNT      the same for foreign/conf, which another user owns
       events.py remote SOURCE MOUNT STALL  changes in SOURCE; MOUNT shows them, and has stall.so
"""

import ctypes
import os
import select
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from harness.waiting import Wait

# A *replay* is how the daemon causes an event for a change that the kernel has not seen
# (fs/kernel/README.md). Each situation begins in a new folder with the file conf.
WORDS = {0x2: "modify", 0x4: "attrib", 0x8: "close_write", 0x40: "moved_from", 0x80: "moved_to",
         0x100: "create", 0x200: "delete", 0x400: "delete_self"}
HEAD = struct.Struct("iIII")
WAIT_S = int(os.environ.get("WAIT_S", "60"))
LIBC = ctypes.CDLL(None)
MOUNT = Path(sys.argv[3])


def expect(what: str, got: object, wanted: object) -> None:
    assert got == wanted, f"{what}: {got!r} instead of {wanted!r}"


until = Wait(WAIT_S, 0.002).until


def sh(command: str, folder: Path = Path()) -> str:
    return subprocess.check_output(["sh", "-ec", command], cwd=folder, text=True,
                                   timeout=WAIT_S).strip()


class Watch:
    def __init__(self, path: str) -> None:
        self.fd: int = LIBC.inotify_init1(os.O_CLOEXEC)
        assert LIBC.inotify_add_watch(self.fd, path.encode(), sum(WORDS)) > 0

    def __del__(self) -> None:
        os.close(self.fd)

    def take(self) -> list[str]:
        """Returns the events so far."""
        data = os.read(self.fd, 65536) if select.select([self.fd], [], [], 0)[0] else b""
        events = []
        while data:
            _, mask, _, size = HEAD.unpack_from(data)
            name = data[HEAD.size:HEAD.size + size].rstrip(b"\0").decode()
            data = data[HEAD.size + size:]
            events += [f"{word} {name}".strip() for bit, word in WORDS.items() if mask & bit]
        return events

    def take_until(self, last: str) -> list[str]:
        events: list[str] = []
        while last not in events:
            assert select.select([self.fd], [], [], WAIT_S)[0], f"no {last} after {events}"
            events += self.take()
        return events


# ---- local changes ----


def settle() -> None:
    """Waits until the events of all earlier changes are delivered, which a put waits for too."""
    sh(f"{sys.argv[2]} put --data {MOUNT} /settle 1")


def put_command(name: str) -> str:
    return f"{sys.argv[2]} put --data {MOUNT} /{Path.cwd().name}/{name} 1"


def revision() -> int:
    return int((MOUNT / ".fs/revision").read_text())


@contextmanager
def rewriting(name: str) -> Iterator[None]:
    """Another process has written all of the new content, and closes the file afterwards."""
    with subprocess.Popen(["sh", "-c", f"exec 3>&1 >{name}; echo newer; echo >&3 & wait; read _"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        assert writer.stdout
        writer.stdout.readline()
        yield
    expect("the saved content", Path(name).read_text(), "newer\n")


def check_reload(name: str, look: Callable[[], object], old: object) -> None:
    """A service that calls look during a rewrite gets the result old. So it must get events again
    when the file is saved, or it would never load the new content."""
    folder, file = Watch(os.path.dirname(name)), Watch(name)
    with rewriting(name):
        expect("during the rewrite", look(), old)
        folder.take()
        file.take()
    events = folder.take_until("modify conf")
    look()
    settle()
    expect("the folder's events", sorted(events + folder.take()),
           ["close_write conf", "modify conf"])
    expect("the file's events", set(file.take()), {"close_write", "modify"})


def service_reads() -> None:
    check_reload("./conf", Path("conf").read_text, "old\n")


def service_stats() -> None:
    check_reload("./conf", lambda: os.stat("conf").st_size, 4)


def service_keeps_file_open() -> None:
    with open("conf", "rb") as reader:
        check_reload("./conf", lambda: os.pread(reader.fileno(), 9, 0), b"old\n")


def service_uses_hard_link() -> None:
    sh("mkdir a z; ln conf a/conf; ln conf z/conf")
    for name in "a/conf", "z/conf":
        sh("echo old >conf; cat conf")
        settle()
        check_reload(name, Path(name).read_text, "old\n")


def event_changes_nothing() -> None:
    watch = Watch(".")
    before = revision()
    with open("conf", "wb", buffering=0) as writer:
        writer.write(b"newer")
        os.utime(writer.fileno(), (7, 7))
        os.stat("conf")
        watch.take()
    watch.take_until("modify conf")
    expect("the time", os.stat("conf").st_mtime, 7)
    has_mark = "\ncallers:" in (MOUNT / ".fs/status").read_text()  # its removal is a revision
    assert revision() <= before + 1 + has_mark, "a further revision"


def nobody_looks() -> None:
    watch = Watch(".")
    for writer in "echo new", "/bin/echo new", "echo new | cat":
        sh(f"{writer} >conf")
        settle()
        expect(writer, watch.take(), ["modify conf", "close_write conf"])


def watch_on_earlier_node() -> None:
    for end in "rm conf", "echo >next; mv next conf":
        sh("echo old >conf")
        watch = Watch("conf")
        with open("conf", "rb"):
            sh("echo first >conf; cat conf")
        for command, wanted in [("echo later >conf; cat conf", {"modify", "close_write"}),
                                ("echo more >>conf", {"modify", "close_write"}),
                                ("chmod 600 conf", {"attrib"}),
                                (put_command("conf"), {"close_write"}),
                                (end, {"delete_self"})]:
            settle()
            watch.take()
            sh(command)
            settle()
            expect(f"missing after {command}", wanted - set(watch.take()), set())


def watch_outlives_daemon() -> None:
    for restart in f"{sys.argv[2]} upgrade {MOUNT}", f"kill -9 $(cat {MOUNT}/../data/lock)":
        watch = Watch(".")
        with rewriting("conf"):
            os.stat("conf")
            watch.take()
        sh(restart)
        watch.take_until("modify conf")
        sh(f"cat {MOUNT}/.fs/revision; {put_command('new')}")
        watch.take_until("close_write new")


# ---- remote changes ----


def source() -> Path:
    return Path(sys.argv[2], Path.cwd().name)


def count_requests() -> int:
    return int((MOUNT / ".fs/status").read_text().split("\nrequests: ")[1].split(",")[0])


def elsewhere(command: str) -> None:
    """Runs command in the source's copy of the working directory, and waits until it shows here."""
    mark = f"done-{time.monotonic_ns()}"
    sh(f"{command}; mkdir ../{mark}", source())
    until(mark, (MOUNT / mark).exists)


@contextmanager
def backlog() -> Iterator[None]:
    """Delays all replays until the block ends. A change in an unwatched folder makes the daemon
    search for watchers, stall.c holds that search, and later replays wait behind it."""
    hold, held = Path(sys.argv[4] + ".searches"), Path(sys.argv[4] + ".search")
    elsewhere("mkdir -p ../unwatched")
    os.stat("../unwatched")
    hold.touch()
    try:
        until("search", lambda: sh("touch ../unwatched/f", source()) or held.exists())
        yield
    finally:
        hold.unlink()
        held.unlink(missing_ok=True)


def reads_overtake_replays() -> None:
    watch = Watch(".")
    sh("cat conf")
    with backlog():
        elsewhere("echo newer >conf")
        expect("the file", sh("cat conf; stat -c %s conf"), "newer\n6")
        expect("events so far", watch.take(), [])
    expect("events", watch.take_until("close_write conf"), ["modify conf", "close_write conf"])


def folder_moves_during_search() -> None:
    elsewhere("mkdir a; echo 1 >a/f")
    watch = Watch(".")
    sh("cat a/f")
    with backlog():
        elsewhere("mv a b")
        expect("the file", sh("cat b/f"), "1")
    expect("events", watch.take_until("moved_to b")[-2:], ["moved_from a", "moved_to b"])


def late_rename_spares_next_file() -> None:
    elsewhere("echo first >next")
    watch = Watch(".")
    sh("cat conf next")
    with backlog():
        elsewhere("mv next conf; echo second >next")
        sh(f"cat {MOUNT}/.fs/revision conf next")
    watch.take_until("moved_to conf")
    expect("the files", sh("cat conf next"), "first\nsecond")


def check_mount_stays(command: str, event: str) -> None:
    """Mounts on new/below before the change that made this folder is replayed. The replay must
    cause event, and must not remove that mount."""
    watch = Watch(".")
    with backlog():
        elsewhere(f"{command}; mkdir end")
        until("folder", Path("new/below").exists)
        sh("mount -t tmpfs below new/below; touch new/below/own")
    events = watch.take_until("create end")
    assert event in events, events
    assert f" {Path.cwd()}/new/below " in Path("/proc/self/mountinfo").read_text(), "no mount"
    expect("the mount", sh("ls new/below; umount new/below"), "own")


def mount_below_new_folder() -> None:
    check_mount_stays("mkdir -p new/below", "create new")


def mount_below_renamed_folder() -> None:
    check_mount_stays("mkdir -p next/below; mv next new", "moved_to new")


def mount_below_replaced_folder() -> None:
    elsewhere("mkdir new; touch new/f")
    old = Watch("new")
    check_mount_stays("rm -r new; mkdir -p new/below", "create new")
    assert "delete f" in old.take(), "no event in the old folder"


def removed_folder_reports_its_files() -> None:
    elsewhere("mkdir gone; touch gone/f")
    watch, fd = Watch("gone"), os.open("gone", os.O_RDONLY)
    with backlog():
        elsewhere("rm -r gone")
        until("removal", lambda: os.fstat(fd).st_nlink == 0 and not os.path.exists("gone"))
        os.close(fd)
    assert "delete f" in watch.take_until("delete_self"), "no event for the file"


def unexposed_tree_costs_nothing() -> None:
    watch = Watch(".")
    sh("mkdir tree", source())
    watch.take_until("create tree")
    before = count_requests()
    sh("for i in $(seq 60); do echo >tree/$i; done; mkdir end", source())
    watch.take_until("create end")
    requests = count_requests() - before
    # Fewer than one for each of the 60 files, so they were not replayed.
    assert requests < 60, f"{requests} requests"


def replayed_folder_can_be_watched() -> None:
    outer = Watch(".")
    for name, look in ("found", ":"), ("listed", "ls -l"):
        sh(f"mkdir {name}", source())
        outer.take_until(f"create {name}")
        sh(look)
        inner = Watch(name)
        elsewhere(f"touch {name}/f")
        inner.take_until("create f")


def watch_beside_reader() -> None:
    watch = Watch("conf")
    with open("conf", "rb"):
        elsewhere("echo first >conf")
        watch.take_until("close_write")
        sh("cat conf")
    elsewhere("echo later >conf")
    watch.take_until("close_write")
    elsewhere("rm conf")
    watch.take_until("delete_self")


def watch_on_replaced_link() -> None:
    folder, first = Watch("."), Watch("conf")
    elsewhere("ln conf old; mkdir linked")
    folder.take_until("create linked")
    sh("cat conf")
    first.take()
    with backlog():
        elsewhere("echo new >new; mv new conf; rm old")
    first.take_until("attrib")


def ends_watches_of_open_files() -> bool:
    """Tests on a local disk whether the kernel sends delete_self when a file loses its last hard
    link, although it is still open by another name. Newer kernels wait for the close."""
    with tempfile.TemporaryDirectory() as folder, open(f"{folder}/first", "wb"):
        watch = Watch(f"{folder}/first")
        sh("ln first second; rm first second", Path(folder))
        return "delete_self" in watch.take()


def replaced_link_loses_last_name() -> None:
    """The mount finds out that the file is gone before it has reported the loss of a link."""
    folder = Watch(".")
    elsewhere("ln conf old; mkdir linked")
    folder.take_until("create linked")
    watch, fd = Watch("conf"), os.open("conf", os.O_PATH)
    links = None
    with backlog():
        elsewhere("echo new >new; mv new conf; rm old")
        with suppress(OSError):  # ESTALE, unless the kernel repeats the request
            links = os.fstat(fd).st_nlink
    # Such a kernel ends the watch as soon as it knows; see "inotify" in concordfs(7).
    if links != 0 or not ends_watches_of_open_files():
        watch.take_until("attrib")
    os.close(fd)
    watch.take_until("delete_self")


REPLACEMENT = ["moved_from .concordfs-new", "moved_to conf", "create conf"]


def replacement_is_no_deletion() -> None:
    sh("cat conf")
    folder, file = Watch("."), Watch("conf")
    with backlog():
        elsewhere("rm conf; echo new >conf")
    events = folder.take_until("close_write conf")
    expect("the first events", events[:3], REPLACEMENT)
    expect("a deletion", "delete conf" in events, False)
    file.take_until("attrib")
    expect("the folder", sh("ls -A; cat conf").split(), ["conf", "new"])


def unknown_link_is_replaced() -> None:
    """The mount has no node for the link, as when the kernel has forgotten it."""
    elsewhere("mkdir below; ln -s old below/conf")
    folder = Watch("below")
    with backlog():
        elsewhere("rm below/conf; ln -s new below/conf")
    expect("the events", folder.take_until("create conf")[-3:], REPLACEMENT)


def end_beside_reader() -> None:
    """entr watches a name again only after delete_self, and tail keeps calling fstat."""
    for edit in ":", "echo first >conf":
        elsewhere("echo old >conf")
        watch = Watch("conf")
        with open("conf", "rb") as reader:
            elsewhere(f"{edit}; touch conf")
            watch.take_until("close_write")
            sh("cat conf")
            with backlog():
                elsewhere("echo new >new; mv new conf")
                watch.take()
                expect("links", os.fstat(reader.fileno()).st_nlink, 0)
            has_ended = "delete_self" in watch.take_until("attrib")
            expect("links after the event", os.fstat(reader.fileno()).st_nlink, 0)
        if has_ended:
            expect("the kernel ends watches before the close", ends_watches_of_open_files(), True)
        else:
            watch.take_until("delete_self")


def watch_follows_into_unknown_folder() -> None:
    watch = Watch("conf")
    elsewhere("mkdir -p far/off; mv conf far/off; echo new >far/off/conf")
    watch.take_until("close_write")


SITUATIONS = {
    "local": [service_reads, service_stats, service_keeps_file_open, service_uses_hard_link,
              event_changes_nothing, nobody_looks, watch_on_earlier_node, watch_outlives_daemon],
    "remote": [reads_overtake_replays, folder_moves_during_search, late_rename_spares_next_file,
               mount_below_new_folder, mount_below_renamed_folder, mount_below_replaced_folder,
               removed_folder_reports_its_files, unexposed_tree_costs_nothing,
               replayed_folder_can_be_watched, watch_beside_reader,
               watch_on_replaced_link, replaced_link_loses_last_name, replacement_is_no_deletion,
               unknown_link_is_replaced, end_beside_reader, watch_follows_into_unknown_folder],
}


def enter_new_folder() -> None:
    """The folder has the file conf, and no event is pending."""
    if sys.argv[1] == "local":
        os.chdir(tempfile.mkdtemp(dir=MOUNT))
        sh("echo old >conf; cat conf")
        settle()
        return
    watch = Watch(str(MOUNT))
    folder = Path(tempfile.mkdtemp(dir=sys.argv[2]))
    sh(f"echo old >conf; mkdir ../{folder.name}.made", folder)
    watch.take_until(f"create {folder.name}.made")
    os.chdir(MOUNT / folder.name)


def main() -> int:
    if sys.argv[1] == "foreign":
        os.chdir(MOUNT / "foreign")
        service_reads()
        return 0
    failures = 0
    for situation in SITUATIONS[sys.argv[1]]:
        enter_new_folder()
        try:
            situation()
        except (AssertionError, subprocess.SubprocessError) as error:
            print(f"wrong: {situation.__name__}: {error}", flush=True)
            failures += 1
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
