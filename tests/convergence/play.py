"""Plays the history of one seed: commits, failed rollouts, undos and crashes."""
import copy
import json
import os
import random
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from . import preview
from .author import PATHS, VERDICT, Author
from .commit import Commit, Rule
from .daemons import TIMEOUT_S, Client, Killer, Member, poll
from .judge import COVERAGE, Judge, compare_hosts
from .tree import Entry, Wrong, read_tree, write_entry

WAIT = "--ignore-absent", "--timeout", f"{TIMEOUT_S}s"


def require_none(who: str, differences: Iterable[str]) -> None:
    if lines := [f"{who}: {line}" for line in differences]:
        raise Wrong("\n".join(lines))


class Host(Client):
    def __init__(self, program: str, work: Path, name: str) -> None:
        super().__init__(program, work, name)
        self.judge = Judge()
        self.contents: set[str] = set()  # what the test has written there, and has not overwritten itself

    def write(self, path: str, entry: Entry, is_in_place: bool = False) -> None:
        if old := self.judge.tree.get(path):
            self.contents.discard(old.content)
        if is_in_place:
            (self.folder / path).write_text(entry.content)
        else:
            write_entry(self.folder / path, entry)
        self.judge.note_write(path, entry)
        self.contents.add(entry.content)

    def check(self, commit: Commit) -> None:
        tree = read_tree(self.folder)
        require_none(self.name, self.judge.judge(commit, tree))
        lost = self.contents - {"", *(entry.content for entry in tree.values())} - self.copies()
        require_none(self.name, (f"{content!r} is lost" for content in lost))


class Play:
    def __init__(self, program: str, work: Path, seed: int) -> None:
        self.work, self.chance = work, random.Random(seed)
        self.author = Author(self.chance)
        self.member = Member(program, work, "member")
        self.veteran, self.skipper, self.late = (Host(program, work, name) for name in ("veteran", "skipper", "late"))
        self.hosts: list[Host] = []  # that have joined
        self.commit = Commit()
        self.story: list[str] = []

    def say(self, action: str, details: object = "") -> None:
        COVERAGE[action] += 1
        self.story.append(f"{action} {details}")

    def running(self) -> list[Host]:
        return [host for host in self.hosts if host.process]

    def end(self) -> None:
        for daemon in self.veteran, self.skipper, self.late, self.member:
            daemon.end()

    # --- the cluster ---

    def publish(self, commit: Commit, *options: str, status: int = 0) -> int:
        """Returns the revision."""
        source = self.work / "source"
        shutil.rmtree(source, ignore_errors=True)
        for path, entry in commit.files.items():
            write_entry(source / path, entry)
        if commit.rules:
            (source / ".concordfs-sync").write_text(self.chance.choice(["\n", "\r\n"]).join(map(str, commit.rules)))
        for written in source.rglob("*"):  # so that --preserve finds only new modes
            os.utime(written, (1, 1), follow_symlinks=False)
        paths = sorted(commit.files.keys() | self.commit.files.keys())
        changes = {path: commit.files.get(path) for path in paths if commit.files.get(path) != self.commit.files.get(path)}
        self.story.append(f"    publish {' '.join(options)} {changes}\n    rules {commit.rules}")
        options += ("--delete-folders", "--force-rules")  # a random commit may replace all folders, or change a new seed
        return int(json.loads(self.member.run("publish", source, "/app", "--preserve", "--json", *options, status=status).stdout)["revision"])

    def settle(self) -> None:
        """Waits until the running hosts have the present commit, and judges them."""
        for _ in poll("the hosts apply the commit"):
            listed = self.member.hosts()
            if all(host.has_started() and listed[host.name]["state"] == "applied" for host in self.running()):
                break
        for host in self.running():
            host.check(self.commit)

    @contextmanager
    def crashes(self, interrupted: Commit | None) -> Iterator[None]:
        """May kill a host while it installs. With the commit that is being published or undone, the skipper may stay down."""
        host, count = self.chance.choice(self.running()), self.chance.randint(1, 12 if interrupted else 24)
        stays_down = host is self.skipper and self.chance.random() < 0.5 and interrupted is not None
        if self.chance.random() >= 0.35:
            yield
            return
        self.say("a crash", f"of {host.name} after {count} changes{', for a while' if stays_down else ''}")
        killer = Killer(host, count, restarts=not stays_down)
        try:
            yield
            for _ in poll("the crash"):
                if not killer.is_alive() or self.member.hosts()[host.name]["state"] == "applied":
                    break
        finally:
            COVERAGE["a crash at work"] += not killer.is_alive()
            killer.finish()
        if stays_down and interrupted:
            host.judge.interrupted = interrupted
            self.author.note(interrupted)

    # --- actions ---

    def following(self) -> Commit:
        return self.author.following(self.commit, self.chance.randint(1, 5))

    def accept(self, commit: Commit) -> None:
        self.commit = commit
        self.author.note(commit)
        self.settle()

    def plain_commit(self) -> None:
        self.say("a commit")
        commit = self.following()
        with self.crashes(commit):
            self.publish(commit)
        self.accept(commit)

    def rollout(self) -> None:
        self.say("a rollout")
        commit = self.following()
        self.author.set_verdict(commit, "good")
        self.publish(commit, "--steps", "1,100%", "--bake", "0", "--wait", *WAIT)
        self.accept(commit)

    def failed_rollout(self) -> None:
        """Afterwards, the hosts must be as if nothing had happened."""
        self.say("a failed rollout")
        commit = self.following()
        self.author.set_verdict(commit, "bad")
        if self.chance.random() < 0.15:
            commit.rules.append(Rule(VERDICT, owner="no-such-user"))
        steps = self.chance.choice(["", "1,100%", "100%"])
        with self.crashes(None):
            self.publish(commit, *(("--steps", steps, "--bake", "0") if steps else ()), "--rollback", *WAIT, status=1)
        self.settle()

    def undo(self) -> None:
        """Afterwards, the hosts must be as before the commit, except for what a service has written meanwhile."""
        self.say("an undo")
        earlier, judges = self.commit, {host: copy.deepcopy(host.judge) for host in self.running()}
        commit = self.following()
        revision = self.publish(commit)
        self.commit = commit
        self.settle()
        if self.chance.random() < 0.3:
            self.rewrite_seed(judges)
        self.commit = earlier
        for host, judge in judges.items():
            host.judge = judge
        with self.crashes(commit):
            self.member.run("undo", str(revision), "/app")
        self.settle()

    def rewrite_seed(self, earlier: dict[Host, Judge] | None = None) -> None:
        host = self.chance.choice(self.running())
        paths = [path for path in PATHS if path in self.commit.files and not self.commit.manages(path)]
        if paths:
            path = self.chance.choice(paths)
            entry = replace(host.judge.tree[path], kind="file", content=self.author.text("service"), mode=0o600)
            self.say("a rewritten seed", f"{path} on {host.name}: {entry}")
            host.write(path, entry)
            self.author.contested.add(path)
            if earlier:
                earlier[host].note_write(path, entry)

    def edit(self) -> None:
        """A stopped skipper finds the edit only together with later commits."""
        host = self.chance.choice(self.hosts)
        path = self.chance.choice(sorted(filter(host.judge.commit.manages, host.judge.commit.files)))
        if host.judge.interrupted or host.judge.tree[path].kind != "file":
            return
        entry = replace(host.judge.tree[path], content=self.author.text("edit"))
        self.say("an edit", f"of {path} on {host.name}: {entry}")
        host.write(path, entry, is_in_place=True)
        if host.process:
            host.end()
            host.start()
            self.settle()

    def stop_or_start_skipper(self) -> None:
        if self.skipper.process:
            is_clean = self.chance.random() < 0.7
            self.say("the skipper stops", "" if is_clean else "by a kill")
            self.skipper.end(is_clean)
        else:
            self.say("the skipper starts")
            self.skipper.start()
            self.settle()

    def crash_member(self) -> None:
        self.say("a crash of the member")
        self.member.end()
        self.member.start()
        self.settle()

    # --- first syncs ---

    def dry_run(self, host: Host, options: list[str], status: int) -> dict[str, preview.Prediction]:
        before = read_tree(host.folder)
        output = host.run(*host.arguments, "--dry-run", *options, status=status).stdout
        if read_tree(host.folder) != before or host.data.exists() or host.reloads.exists() or host.name in self.member.hosts():
            raise Wrong(f"{host.name}: the dry run has left a trace")
        return preview.parse(output)

    def rejected_join(self, host: Host) -> None:
        free = sorted(path for path in self.commit.files if self.commit.manages(path) and "/" not in path)
        blocked = [path for path in self.chance.sample(free, min(2, len(free))) if path not in host.judge.tree]
        if not blocked:
            return
        self.say("a rejected first sync", f"of {host.name}, with folders at {blocked}")
        for path in blocked:
            write_entry(host.folder / path / "inside", Entry("file", "local\n", 0o644))
        before = read_tree(host.folder)
        rejected = {path for path, said in self.dry_run(host, [], 1).items() if said.word == "rejected"}
        host.run(*host.arguments, "--once", status=1)
        if rejected != set(blocked) or read_tree(host.folder) != before:
            raise Wrong(f"{host.name}: the dry run rejects {rejected}, and the sync leaves {read_tree(host.folder)}")
        for folder in *(host.folder / path for path in blocked), host.data:
            shutil.rmtree(folder, ignore_errors=True)

    def join(self, host: Host, share: float) -> None:
        for path, entry in self.author.local_files(host.name, share, self.commit).items():
            host.write(path, entry)
        if self.chance.random() < 0.2:
            self.rejected_join(host)
        options = ["--delete"] if host is self.late and self.chance.random() < 0.3 else []
        self.say("a first sync", f"of {host.name} {options}, which has {host.judge.tree}")
        before, predictions = read_tree(host.folder), self.dry_run(host, options, 0)
        host.run(*host.arguments, "--once", *options)
        require_none(host.name, preview.compare(predictions, before, read_tree(host.folder)))
        COVERAGE.update(f"predicted: {said.word}" for said in predictions.values())
        if options:
            host.judge = Judge()
            for path in before.keys() & {*self.commit.files, *self.commit.folders()}:
                host.judge.note_write(path, before[path])
        self.hosts.append(host)
        host.start()
        self.settle()

    # --- the whole ---

    def last_commit(self) -> None:
        """Without a rule, a file keeps the owner of the local file or seed that it has replaced. So this states those owners."""
        self.say("the last commit")
        commit = self.following()
        inherited = sorted((self.author.contested | self.author.taken) & commit.files.keys())
        commit.rules += [Rule("/" + path, owner="4244:4245") for path in inherited]
        self.publish(commit)
        self.accept(commit)

    def play(self, step_count: int) -> None:
        self.member.start()
        first = self.author.following(self.commit, 14)
        self.publish(first)
        self.accept(first)
        # One use for each host, so that neither a dry run nor a rejected start may keep one.
        invitation = self.member.run("host", "invite", "web", "--prefix", "/app/", "--uses", "3").stdout
        (self.work / "invitation").write_text(invitation)
        self.join(self.veteran, 0.7)
        self.join(self.skipper, 0.3)
        weights: dict[Callable[[], None], float] = {
            self.plain_commit: 12, self.failed_rollout: 5, self.undo: 5, self.rewrite_seed: 3, self.edit: 2,
            self.stop_or_start_skipper: 4, self.rollout: 1, self.crash_member: 0.3}
        late_step = self.chance.randrange(step_count // 3, step_count)
        for step in range(step_count):
            if step == late_step:
                self.join(self.late, self.chance.choice([0, 0.5]))
            if step == step_count // 4 and self.skipper.process:
                self.stop_or_start_skipper()
                self.plain_commit()
                self.plain_commit()
            self.chance.choices(list(weights), list(weights.values()))[0]()
        self.last_commit()
        if not self.skipper.process:
            self.stop_or_start_skipper()
        require_none("the end", compare_hosts(self.commit, {host.name: host.judge for host in self.hosts}))
