"""Makes changes on the local disk and in the cluster, and follows them to the consumers of each host."""
import os
import stat
import subprocess
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from harness import daemons
from harness.waiting import Wait

from .content import Files, read_files
from .hosts import TIMEOUT_S, Hook, Host, Served, Stuck
from .judge import Difference, Judge, Step
from .signs import Consumer, Sign

GIT_ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}

poll = Wait(TIMEOUT_S, 0.02, Stuck).poll


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    return daemons.run(command, TIMEOUT_S, Stuck, env=env).stdout.strip()


def shows(host: Host, files: Files) -> bool:
    """The mode counts too, because install(1) sets it in a later revision than the content."""
    try:
        modes = ((host.folder / name).stat().st_mode for name in files)
        return read_files(host.folder) == files and all(mode & stat.S_IROTH for mode in modes)
    except FileNotFoundError:
        return False


class World:
    """The folders in work are those of check.sh. tick_s is the resolution of times for the consumers."""

    def __init__(self, program: str, work: Path, tick_s: float) -> None:
        self.program, self.work, self.tick_s = program, work, tick_s
        self.folder = work / "a/mnt/app"
        self.source, self.local = work / "source", work / "local"
        self.judge = Judge()
        self.patience_s = 30.0
        self.recreated: list[str] = []  # may be missing, short or private during this change
        self.members: list[Host] = []
        self.clients: list[Host] = []
        self.source.mkdir()
        self.local.mkdir()
        self._git(self.local, "init")

    def start(self, files: Files, kinds: Sequence[type[Consumer]]) -> None:
        self.judge.add_versions(files)
        self._check_out(files)
        self.command("publish", self.source, self.folder)
        self.settle()
        self.reference = Host("local", self.local, None, kinds, self.work)
        for name, mount in ("writer", self.work / "a/mnt"), ("member", self.work / "b/mnt"):
            if mount.exists():
                self.members.append(Host(name, mount / "app", Hook(mount), kinds, self.work))
        for name in "client", "plain-client", "hidden-client", "sync":
            hook = None if name == "plain-client" else Hook(self.work / name)
            self.clients.append(Host(name, self.work / name, hook, kinds, self.work))
        for host in self.reference, *self.hosts:
            host.reload()
        time.sleep(self.tick_s)

    def stop(self) -> None:
        for host in self.reference, *self.hosts:
            host.stop()

    @property
    def hosts(self) -> list[Host]:
        return self.members + self.clients

    # --- the local disk ---

    def _git(self, tree: Path, *arguments: str, index: str = "index") -> str:
        folder = self.work / "git"
        paths = {"GIT_DIR": str(folder), "GIT_WORK_TREE": str(tree), "GIT_INDEX_FILE": str(folder / index)}
        identity = "-c", "user.name=test", "-c", "user.email=test@example.org"
        return run("git", "-C", tree, *identity, *arguments, env=GIT_ENVIRONMENT | paths)

    def write_source(self, files: Files) -> None:
        for name, content in files.items():
            (self.source / name).write_bytes(content)

    def _check_out(self, files: Files) -> None:
        self.write_source(files)
        (self.work / "git/source").unlink(missing_ok=True)  # git must not trust the times
        self._git(self.source, "add", ".", index="source")
        tree = self._git(self.source, "write-tree", index="source")
        self._git(self.local, "checkout", "--force", self._git(self.local, "commit-tree", "-m", "next", tree))
        if read_files(self.local) != files:
            raise Stuck("git has not checked the files out")

    def local_step(self, change: str, ways: dict[str, str]) -> Step:
        """Records what the consumers of the local disk make of its present files."""
        step = Step(change, read_files(self.local), self.reference.reload(), ways)
        self.judge.add_versions(step.files)
        self.reference.restart_outdated(step.reference, step.files)
        time.sleep(self.tick_s)
        return step

    def check_out(self, change: str, files: Files) -> Step:
        """Puts files on the local disk with "git checkout", and into the source of "publish"."""
        self._check_out(files)
        return self.local_step(change, {})

    # --- the cluster ---

    def command(self, *arguments: str | Path) -> str:
        return run(self.program, *arguments)

    def revision(self) -> str:
        return (self.folder.parent / ".fs/revision").read_text().strip()

    def end_hooks(self, hosts: Sequence[Host], failing: Host | None = None) -> None:
        time.sleep(self.tick_s)
        for host in hosts:
            if host.hook:
                host.hook.end(1 if host is failing else 0)

    def end_running_hooks(self) -> None:
        self.end_hooks([host for host in self.hosts if host.hook and host.hook.is_running()])

    def await_hooks(self, hosts: Sequence[Host]) -> None:
        for _ in poll("the hooks start"):
            if all(host.hook.is_running() for host in hosts if host.hook):
                return

    def settle(self) -> None:
        """Waits until all hosts have applied the newest revision, and no rollout runs."""
        command = self.program, "wait", "--data", self.folder.parent, "--timeout", f"{TIMEOUT_S}s"
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as wait:
            while wait.poll() is None:
                self.end_running_hooks()
            if wait.returncode:
                raise Stuck(f"wait: {wait.communicate()[0]}")

    def _reload_if_arrived(self, host: Host, step: Step) -> Served | None:
        if not host.hook:
            return host.reload() if shows(host, step.files) else None
        if not host.hook.is_running():
            return None
        served = host.reload()  # first, so that no read of ours refreshes a cache
        if shows(host, step.files):
            return served
        for contents in served.values():
            for name in self.recreated:
                contents.pop(name, None)
        mixtures = [x for x in self.judge.compare(host.name, step, served) if x.is_mixture]
        # The host shows another state than that of step, so its own sizes decide on an exception.
        self.judge.record([replace(x, size=(host.folder / x.name).stat().st_size) for x in mixtures])
        self.end_hooks([host])
        return None

    def _judge(self, host: Host, step: Step, served: Served) -> None:
        """A hook reloads only once, but events may come later, and a host without a hook is polled."""

        def may_be_late(difference: Difference) -> bool:
            return difference.sign is Sign.INOTIFY or not (host.hook or difference.is_mixture)

        differences = list(self.judge.compare(host.name, step, served))
        final = [x for x in differences if not may_be_late(x)]

        def has_late() -> bool:
            return any(may_be_late(x) and not x.excuse() for x in differences)

        if has_late():
            for _ in Wait(self.patience_s, 0.05).tries():
                served = host.reload()
                differences = list(self.judge.compare(host.name, step, served))
                if not has_late():
                    break
            else:
                self.patience_s = 3  # the test has failed, and need not be slow too
        self.judge.record(final + differences)
        self.judge.count(step)
        host.restart_outdated(served, step.files)

    def observe(self, hosts: Sequence[Host], step: Step, failing: Host | None = None) -> None:
        """Judges each host when it has the files of step.

        The hooks end only when all hosts are judged, so that no rollout moves on meanwhile.
        """
        waiting = list(hosts)
        for _ in poll(f"{step.change}: the files arrive"):
            for host in list(waiting):
                if served := self._reload_if_arrived(host, step):
                    self._judge(host, step, served)
                    waiting.remove(host)
            if not waiting:
                break
        self.end_hooks(hosts, failing)

    def judge_reads(self, change: str, states: Sequence[Files]) -> None:
        """Judges what the scanners have read since the last call, while the files went through states."""
        for host in self.hosts:
            reads = [read for read in host.scanner.call("take_reads") if read[0] not in self.recreated]
            self.judge.record(list(self.judge.compare_reads(host.name, change, states, reads)))
            self.judge.noticed[Sign.ORDER] += len(reads)
