"""The kinds of change. Each begins and ends with the same files on the local disk and on all hosts."""
import os
import random
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from .content import NAMES, QUIET, WATCHED, Files, Generator, read_files
from .judge import Step
from .world import World, run

# Shell commands that change the file $2, given new content in $1.
RECREATION = 'install -m 644 "$1" "$2"'  # readers can find the file missing or short, as on a local disk
EDITS = (
    'cp "$1" "$2"',
    'cat "$1" >"$2"',
    'touch -d yesterday "$1" && cp -p "$1" "$2"',
    'head -n 1 "$1" >>"$2"',
    'head -n 1 "$1" | dd of="$2" conv=notrunc',
    RECREATION,
)
RENAMES = (
    'cp "$1" "$2.new" && mv "$2.new" "$2"',
    'cp "$1" "$2.new" && touch -d yesterday "$2.new" && mv "$2.new" "$2"',
    'cp "$1" "$2.new" && ln "$2" "$2.old" && mv "$2.new" "$2" && rm "$2.old"',
    'sed -i "1s/.*/$(head -n 1 "$1")/" "$2"',
    'rsync --ignore-times "$1" "$2"',
    'rsync --ignore-times --times "$1" "$2"',
)


class Changes:
    def __init__(self, world: World, chance: random.Random, generator: Generator) -> None:
        self.world, self.chance, self.generator = world, chance, generator
        self.states: list[Files] = []  # that a host may show during the change, in their order

    def play(self, change: str) -> None:
        self.states, self.world.recreated = [read_files(self.world.local)], []
        KINDS[change](self, change)
        self.world.settle()
        self.world.judge_reads(change, self.states)

    def _check_out(self, change: str, files: Files) -> Step:
        self.states.append(files)
        return self.world.check_out(change, files)

    def _publish(self, change: str, time_of: Callable[[str], int] | None = None) -> Step:
        """Publishes new content; with time_of, under --preserve."""
        step = self._check_out(change, self.generator.following(self.states[-1]))
        if time_of:
            for name in NAMES:
                os.utime(self.world.source / name, ns=(time_of(name),) * 2)
        options = ["--preserve"] if time_of else []
        self.world.command("publish", self.world.source, self.world.folder, *options)
        return step

    # --- programs on a member ---

    def _edit(self, change: str, commands: Sequence[str]) -> None:
        world = self.world
        world.write_source(self.generator.following(self.states[-1]))
        ways: dict[str, str] = {}
        for half in WATCHED, QUIET:
            ways.update(zip(half, self.chance.sample(commands, len(half))))
        for name in self.chance.sample(NAMES, len(NAMES)):
            for folder in world.local, world.folder:
                run("sh", "-ec", ways[name], "-", world.source / name, folder / name)
            self.states.append(read_files(world.local))
        world.recreated = [name for name in NAMES if ways[name] == RECREATION]
        world.observe(world.hosts, world.local_step(change, ways))

    def edit(self, change: str) -> None:
        self._edit(change, EDITS)

    def rename(self, change: str) -> None:
        self._edit(change, RENAMES)

    # --- commands ---

    def publish(self, change: str) -> None:
        self.world.observe(self.world.hosts, self._publish(change))

    def publish_during_reload(self, change: str) -> None:
        """The second change is made before the services of the clients have loaded the first."""
        world = self.world
        reloading = [host for host in world.clients if host.hook]
        first = self._publish(change)
        world.observe([host for host in world.hosts if host not in reloading], first)
        world.await_hooks(reloading)
        second = self._publish(change)
        world.observe([host for host in world.hosts if host not in reloading], second)
        world.observe(reloading, first)
        world.observe(reloading, second)

    def preserve(self, change: str) -> None:
        ages = dict(zip(self.chance.sample(NAMES, len(NAMES)), (0, 3600, 10**8) * len(NAMES)))
        step = self._publish(change, lambda name: time.time_ns() - ages[name] * 10**9)
        self.world.observe(self.world.hosts, step)

    def preserve_equal(self, change: str) -> None:
        """As from a reproducible build, whose files always have the same time."""
        step = self._publish(change, lambda name: (self.world.folder / name).stat().st_mtime_ns)
        self.world.observe(self.world.hosts, step)

    def _take_back(self, change: str, *arguments: str) -> None:
        step = self._check_out(change, self.states[0])
        self.world.command(change, *arguments, self.world.folder)
        self.world.observe(self.world.hosts, step)

    def undo(self, change: str) -> None:
        self.publish("publish")
        self._take_back(change)

    def undo_rename(self, change: str) -> None:
        """The undo renames the file back, and creates the replaced one again, in one revision."""
        world = self.world
        for name in self.chance.choice(WATCHED), self.chance.choice(QUIET):
            files = self.states[0] | {name: self.generator.following(self.states[0])[name]}
            step = self._check_out("rename", files)
            run("cp", world.source / name, world.folder / "new")
            run("mv", world.folder / "new", world.folder / name)
            world.observe(world.hosts, step)
            step = self._check_out(change, self.states[0])
            world.command("undo", world.folder)
            world.observe(world.hosts, step)
            run("rm", world.folder / "new")

    def restore(self, change: str) -> None:
        revision = self.world.revision()
        self.publish("publish")
        self._take_back(change, revision)

    # --- rollouts ---

    @contextmanager
    def _rollout(self, change: str) -> Iterator[Step]:
        """Publishes under a policy, and yields while the hooks of all clients run for that change."""
        world = self.world
        world.command("rollout", "set", world.folder, "--steps", "100%", "--bake", "0")
        first = self._publish(change)
        world.observe(world.members, first)
        world.await_hooks(world.clients)
        yield first
        world.settle()
        world.command("rollout", "unset", world.folder)

    def _publish_behind(self, change: str) -> Step:
        step = self._publish(change)
        self.world.observe(self.world.members, step)
        return step

    def _fail(self, step: Step) -> None:
        failing = self.chance.choice([host for host in self.world.clients if host.hook])
        self.world.observe(self.world.clients, step, failing)

    def _expect_return(self) -> None:
        """The clients may show the confirmed files before the newest."""
        self.states.insert(-1, self.states[0])

    def rollout_waits(self, change: str) -> None:
        with self._rollout(change) as first:
            second = self._publish_behind(change)
            self.world.observe(self.world.clients, first)
            self.world.observe(self.world.clients, second)

    def rollout_fails(self, change: str) -> None:
        with self._rollout(change) as mistake:
            self._fail(mistake)
            self.world.observe(self.world.hosts, self._check_out(change, self.states[0]))

    def rollout_is_corrected(self, change: str) -> None:
        with self._rollout(change) as mistake:
            correction = self._publish_behind(change)
            self._expect_return()
            self._fail(mistake)
            self.world.observe(self.world.clients, correction)

    def rollout_restarts(self, change: str) -> None:
        world = self.world
        with self._rollout(change) as mistake:
            world.command("rollout", "set", world.folder, "--bake", "1h")
            correction = self._publish_behind(change)
            self._expect_return()
            world.observe(world.clients, mistake)
            world.command("rollout", "restart", world.folder)
            world.command("rollout", "set", world.folder, "--bake", "0")
            world.observe(world.clients, correction)


KINDS: dict[str, Callable[[Changes, str], None]] = {
    "edit": Changes.edit,
    "rename": Changes.rename,
    "publish": Changes.publish,
    "publish during a reload": Changes.publish_during_reload,
    "preserve": Changes.preserve,
    "preserve equal": Changes.preserve_equal,
    "undo": Changes.undo,
    "undo of a rename": Changes.undo_rename,
    "restore": Changes.restore,
    "rollout waits": Changes.rollout_waits,
    "rollout fails": Changes.rollout_fails,
    "rollout is corrected": Changes.rollout_is_corrected,
    "rollout restarts": Changes.rollout_restarts,
}
