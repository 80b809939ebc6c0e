"""concordfs erase. Its scrub rewrites the whole store, and so would hide the cost of all other steps."""
import os
import socket
import subprocess

from . import hosts
from .parts import loop, make_tree, repeat, text_of
from .rows import group
from .world import FLAT, LINEAR, Failure, World, slurp, spit

SECRET = "/t/d000/secret"
LARGE = "head -c 5M /dev/urandom"
COMPACTION = 3  # the field of SocketRequest (proto/schema/kv.proto) that requests a scrub


def receive(connection: socket.socket) -> bytes:
    """Returns one message behind its size, or nothing at the end."""
    size = connection.recv(4, socket.MSG_WAITALL)
    return size and size + connection.recv(int.from_bytes(size, "little"), socket.MSG_WAITALL)


def erase_without_scrub(key: str) -> None:
    """Relays the requests of the command to the member, and hangs up when it requests the scrub."""
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as member:
        listener.settimeout(60)
        listener.bind("relay/sock")
        listener.listen()
        member.connect("m.data/sock")
        with subprocess.Popen([os.environ["P"], "erase", "--data", "relay", "--yes", key]):
            with listener.accept()[0] as command:
                while (request := receive(command)) and request[4] >> 3 != COMPACTION:
                    member.sendall(request)
                    command.sendall(receive(member))
    os.unlink("relay/sock")
    if not request:
        raise Failure(f"erase has requested no scrub: {slurp('errors')}")


def one_file_rows(w: World, where: str) -> None:
    def save(number: int) -> None:
        spit(f"m{SECRET}", text_of(number))
    w.row(f"10 times erase -n of one file, {where}", FLAT, loop(10, f"$P erase -n m{SECRET}"), 3)
    w.row(f"10 times erase of it, no scrub, {where}", FLAT, repeat(10, save, lambda _: erase_without_scrub(SECRET)), 3)
    w.sh(f"$P erase -n m{SECRET} | grep 'erase 0 old'; echo leak >m{SECRET}; echo new >m{SECRET}")


@group(1000, "edited files")
def erasures(w: World, n: int) -> None:
    w.start()
    make_tree("m/t", n)
    w.sh(f"mkdir relay; echo leak >m{SECRET}; {LARGE} >m/early; sed -i s/option_5/five/ m/t/*/*")
    one_file_rows(w, "beside them")
    w.sh(f"{LARGE} >m/late; rm m/early m/late")
    w.row("10 times erase -n of a large file, after them", FLAT, loop(10, "$P erase -n m/late"), 3)
    w.row("10 times erase -n of one that outlasted them", FLAT, loop(10, "$P erase -n m/early"), 3)
    w.row("erase -n of the folder", LINEAR, "$P erase -n m/t", 3)
    w.row("erase -n of the mount", LINEAR, "$P erase -n m", 3)
    w.sh("$P pin kept m/t; $P pin released m/t; $P pin --delete released m/t")
    one_file_rows(w, "in pins")
    # Each append to a file above 8 KiB stores a chunk.
    spit("m/log", "x" * 10000)
    w.row("as many appends to a large file", LINEAR, repeat(n, lambda number: spit("m/log", text_of(number), "a")))
    one_file_rows(w, "beside chunks")
    w.row("erase -n of the large file", LINEAR, "$P erase -n m/log", 3)
    w.row("erase -n --containing, of the mount", LINEAR, "echo option_5 | $P erase -n --containing - m", 3)
    w.row("the same for a text that nothing has", LINEAR, "echo nowhere | $P erase -n --containing - m", 3)
    # Last, because each of the files then needs the whole revision in which it has lost its link.
    w.sh("r=$(cat m/.fs/revision); cp -al m/t m/links; $P restore --force $r m/links")
    w.row("erase -n of the folder, after the loss of links", LINEAR, "$P erase -n m/t", 3)
    w.row("erase of the folder, no scrub", LINEAR, lambda: erase_without_scrub("/t"))
    w.sh("$P pin --delete kept m/t")
    w.row("erase of one file, with its scrub", LINEAR, f"echo >m{SECRET}; $P erase --yes m{SECRET}", probes=False)


@group(1000, "files in one folder, and as many older ones")
def erasures_after_compaction(w: World, n: int) -> None:
    """The backend still has the rows that the compaction has deleted, and a seek passes them all."""
    w.start()
    os.mkdir("flat")
    for number in range(2 * n):
        spit(f"flat/{number % 2}-{number}", text_of(number))
    w.sh("rsync -a --exclude '1-*' flat/ m/t; r=$(cat m/.fs/revision); rsync -a flat/ m/t\n"
         "mv m/t m/u; rm -r m/u; $P compact --data m $r")
    w.settle()
    w.row("erase -n of the folder", LINEAR, "$P erase -n m/u", 3)


@group(2, "erasures in a row")
def erasures_with_a_host(w: World, n: int) -> None:
    hosts.start(w)
    hosts.add_hosts(w, {"client mount": "mount"})
    w.row("each waits for the host's new copy", LINEAR,
          loop(n, f"{hosts.SAVE}; $P erase --yes m/app/changed | grep 'cleaned 1 of 1'"), probes=False)
