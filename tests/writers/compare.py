"""Runs a program on each layout, in a controller process, and returns the first difference."""

import contextlib
import gc
import os
import pickle
import resource
import select
import shutil
import signal
import tempfile
import traceback
import uuid

from differ.mounts import Members, Places
from differ.processes import prepare_process
from differ.rights import become_user, give_to_user
from differ.worker import reap_children

from .difference import Difference, Inconclusive, Mismatch
from .edits import Edit, edit_mapped
from .process import fork
from .program import Program, Step, format_lines, walk
from .races import Log, Race
from .readers import Readers
from .reference import DISK_TIMEOUT, Reference, run_on_disk
from .rewrites import Creation, Rewrite
from .rules import STRANGERS, has_outage
from .session import CreatingSession, Session
from .shell import make_script, session_command
from .sight import adapt, sight_of
from .subject import Subject

MESSAGE_SIZE_MAX = 1 << 16
REPEATS_MAX = 20
DESCRIPTORS_MAX = 4096


class Controller:
    """Sends its position before each step, so that the parent can name a call that hangs."""

    def __init__(self, program: Program, places: Places, folder: str, channel: int) -> None:
        self.sight = sight_of(places.rights)
        self.program = adapt(program, self.sight)
        self.places = places
        self.folder = folder
        self.channel = channel
        self.references: dict[int, Reference] = {}
        self.layout = ""
        self.line = 0
        self.delay: Difference | None = None  # is reported unless another difference follows

    def note_delay(self, mismatch: Mismatch) -> None:
        self.delay = self.delay or Difference(self.layout, self.line, "delayed", str(mismatch))

    def note_step(self, step: Step) -> None:
        self.line = step.line
        self.send((self.layout, self.line))

    def send(self, message: object) -> None:
        os.write(self.channel, pickle.dumps(message))

    def write(self, writer: Step, readers: Readers) -> None:
        """Run a writer on the mounts. Its reference run on the local disk is made only once."""
        is_new = readers.subject.current is None
        if writer.line not in self.references:
            self.send(("disk", writer.line))
            self.references[writer.line] = run_on_disk(writer, is_new, self.folder)
            self.note_step(writer)
        kind = Creation if is_new else Rewrite
        # An outage is the last step, and kills the daemon of the writer before it.
        is_fatal = has_outage(self.program) and writer is self.program[-2]
        reference = self.references[writer.line]
        kind(writer, reference, readers, self.note_step, is_fatal).run(self.folder)

    def perform(self, step: Step, subject: Subject, readers: Readers) -> None:
        if step.op in STRANGERS:
            subject.change(step.op, step.get("HOST"), step.data())
        elif step.op == "look":
            subject.look("content", step.get("HOST"), step.get("STYLE"), subject.current)
        elif step.op in ("shell", "process"):
            self.write(step, readers)
        elif step.op == "session":
            kind = CreatingSession if subject.current is None else Session
            kind(step, subject, self.folder, self.note_step).run()
            readers.finish_all()  # they cannot follow a file that was replaced
        elif step.op == "edit":
            readers.finish_on(step.get("HOST"))
            Edit(step, subject).run()
        elif step.op == "mapped":
            readers.finish_on(step.get("HOST"))
            edit_mapped(step, subject)
        elif step.op in ("race", "log"):
            (Race if step.op == "race" else Log)(step, subject, self.folder).run()
        elif step.op == "descriptors":
            subject.spare_count = step.number("DESCRIPTORS")
        elif step.op != "outage":
            readers.perform(step)

    def run_once(self, mounts: list[str]) -> None:
        subject = Subject(mounts, uuid.uuid4().hex[:12], self.places.timeout, self.sight,
                          self.note_delay)
        readers = Readers(subject)
        for step in self.program:
            self.note_step(step)
            self.perform(step, subject, readers)
        readers.finish_all()

    def run_in_time(self, mounts: list[str]) -> None:
        """Repeat a run with a new file while it is too slow to be conclusive.

        If every run is, the mount is the cause, and the last one reports its difference.
        """
        for _ in range(REPEATS_MAX):
            with contextlib.suppress(Inconclusive):
                return self.run_once(mounts)
        return self.run_once(mounts)

    def find_difference(self) -> Difference | None:
        try:
            for self.layout, mounts in self.places.layouts.items():
                self.run_in_time(mounts)
        except Mismatch as mismatch:
            return Difference(self.layout, self.line, mismatch.kind, str(mismatch)[:1000])
        except OSError as error:
            place = traceback.extract_tb(error.__traceback__)[-1].name
            return Difference(self.layout, self.line, "error", f"{error.strerror} in {place}")
        return self.delay

    def run(self) -> None:
        gc.disable()
        prepare_process()
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_DFL)
        os.environ["PATH"] = os.defpath
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS_MAX, DESCRIPTORS_MAX))
            os.chdir(self.folder)
            become_user(self.places.rights)
            self.send(self.find_difference())
        except RuntimeError as error:
            self.send(str(error))
        except Exception:
            self.send(traceback.format_exc(limit=-4))


def await_result(channel: int, places: Places) -> Difference | None:
    """Read the controller's messages until its result, and report a hang if it falls silent.

    A tuple is its position, a string an error of the tool, and anything else the result. The limit
    is doubled, so that the controller's own limits expire first.
    """
    layout, line = next(iter(places.layouts)), 0
    while select.select([channel], [], [],
                        2 * (DISK_TIMEOUT if layout == "disk" else places.timeout))[0]:
        if not (packet := os.read(channel, MESSAGE_SIZE_MAX)):
            return Difference(layout, line, "error", "a signal ended the controller")
        message = pickle.loads(packet)
        if message is None or isinstance(message, Difference):
            return message
        if isinstance(message, str):
            raise RuntimeError(message)
        layout, line = message
    if layout == "disk":
        raise RuntimeError(f"step {line} hangs on the local disk")
    return Difference(layout, line, "hang", "a call does not return")


def run_controller(program: Program, places: Places, folder: str) -> Difference | None:
    ours, theirs = os.pipe2(os.O_DIRECT | os.O_CLOEXEC)  # O_DIRECT keeps messages apart
    pid = fork(Controller(program, places, folder, theirs).run)
    os.close(theirs)
    try:
        return await_result(ours, places)
    finally:
        os.kill(pid, signal.SIGKILL)
        os.close(ours)


def compare(program: Program, places: Places) -> Difference | None:
    """A program with an outage gets three members of its own, so that it disturbs no other."""
    folder = tempfile.mkdtemp(dir=places.disk)
    give_to_user(places.rights, folder)
    members = Members(folder, folder, places.rights)
    try:
        if has_outage(program):
            command = ["env", "CONCORDFS_TEST_SMALL_SEGMENTS=yes", *places.command]
            places = places._replace(layouts=members.start_layouts(["three"], command))
        return run_controller(program, places, folder)
    finally:
        members.close()
        reap_children()
        shutil.rmtree(folder, ignore_errors=True)


def format_report(program: Program, difference: Difference | None) -> str:
    """Return the program in its text form, with the difference and the scripts in comments."""
    lines = list(format_lines(program))
    if difference:
        lines.insert(difference.line, f"#   {difference.summary()}")
    lines += [f"# step {step.line}: {make_script(step)}" for step in walk(program)
              if step.op == "shell"]
    lines += [f"# step {step.line}: {session_command(step, session.get('SHELL'))}"
              for session in program for step in session.children
              if step.op in ("command", "next", "other")]
    return "\n".join(lines) + "\n"
