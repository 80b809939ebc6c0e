"""Client mounts and sync clients: direct changes, rollouts, and hosts that come and go."""
import json
import os
import shutil
import signal
from pathlib import Path
from random import Random
from typing import Any

from .cluster import LIFETIME_DAYS, Cluster
from .world import PATIENCE_S, Daemon, Tree, World, expect, expect_tree, wait_until

CHANGES_PER_ROUND = 4
BUNDLE_SIZE = 300000
PODS_PER_ROUND = 2
BAD_CHANGE_PERIOD = 5  # rounds
DEPARTURES = ("stop", "crash", "forget", "revoke")
# /live has no policy, so its hosts get each change at once. /app has one.
INVITATIONS = {
    "live": ("--prefix", "/live/", "--uses", 1000),
    "app": ("--prefix", "/app/", "--uses", 1000),
    "pods": ("--prefix", "/app/", "--uses", 1000, "--ephemeral"),
}
CHATTY_RELOAD = ("--on-change", "seq -f %0100g 30")  # fills the log several times in an hour
APP_COMMANDS = ("--check", 'test ! -e "$CONCORDFS_CANDIDATE/bad"', "--check-uses-candidate",
                "--on-change", "true", "--probe", "true")


class FleetLoad:
    def __init__(self, world: World, cluster: Cluster, random: Random) -> None:
        self.world = world
        self.random = random
        self.admin = cluster.permanent[0]
        self.renewals = 0
        self.confirmed: Tree = {}  # the last good files of /app
        for folder in "live", "app":
            (self.admin.files / folder).mkdir()
        self._invite()
        self.live = [self._enrol(f"live-{command}", command, "live", *CHATTY_RELOAD)
                     for command in ("mount", "sync")]
        self.app = [self._enrol(f"app-{command}", command, "app", *APP_COMMANDS)
                    for command in ("mount", "sync")]
        self.permanent = self.live + self.app
        self.spare = self._enrol("spare", "mount", "app", *APP_COMMANDS)
        self.spare.stop()
        self.admin.concordfs("rollout", "set", "/app", "--steps", "1,100%", "--bake", "1s")

    def renew(self) -> None:
        """Replaces the invitations and the credential, and every second time the fleet key.

        One renewal announces a new key, and the next one drops the old key.
        """
        self.renewals += 1
        self.admin.concordfs("host", "rekey", *([] if self.renewals % 2 else ["--finish"]))
        self._invite()

    def list_hosts(self) -> Any:
        return json.loads(self.admin.concordfs("host", "list", "--json"))["hosts"]

    def await_hosts(self) -> None:
        names = {host.name for host in self.permanent}
        wait_until("the hosts are connected", lambda: names <= {
            host["name"] for host in self.list_hosts() if host["connected"]})

    def change_directly(self, number: int) -> None:
        """Changes a folder without a policy, and waits until its hosts have stored each change."""
        random = Random(number)  # self.random belongs to the thread of roll_out
        for change in range(CHANGES_PER_ROUND):
            tree = {"bundle": random.randbytes(BUNDLE_SIZE), f"{number}/{change}": b"%d" % change}
            self.admin.concordfs("publish", self._write_source("live", tree), "/live", "--wait")
            for host in self.live:
                expect_tree(host.files, tree)

    def roll_out(self, number: int) -> None:
        """Stages a change while a new host and the spare one are present."""
        departure = DEPARTURES[number % len(DEPARTURES)]
        command = "sync" if departure == "crash" else self.random.choice(("mount", "sync"))
        visitor = self._enrol(f"visitor-{number}", command, "app", *APP_COMMANDS)
        self.spare.start()
        self._publish(number)
        for host in *self.app, visitor, self.spare:
            expect_tree(host.files, self.confirmed)
        self.spare.stop()
        self._dismiss(visitor, departure)
        for index in range(PODS_PER_ROUND):
            pod = self._enrol(f"pod-{number}-{index}", "sync", "pods", "--once")
            expect_tree(pod.files, self.confirmed)
            self._discard(pod)

    def _invite(self) -> None:
        def save(file: str, *arguments: object) -> None:
            path = self.world.folder / f"{file}.inv"
            path.touch(0o600)
            path.write_text(
                self.admin.concordfs("host", "invite", *arguments, "--ttl", f"{LIFETIME_DAYS}d"))

        for group, options in INVITATIONS.items():
            save(group, group, *options)
        save("ci", f"ci-{self.renewals}", "--prefix", "/app/", "--publish")

    def _enrol(self, name: str, command: str, group: str, *options: str) -> Daemon:
        host = Daemon(self.world, name, command, *options)
        host.start("--join", f"{group}.inv")
        return host

    def _write_source(self, name: str, tree: Tree) -> Path:
        source = self.world.folder / f"source-{name}"
        shutil.rmtree(source, ignore_errors=True)
        for path, content in tree.items():
            (source / path).parent.mkdir(parents=True, exist_ok=True)
            (source / path).write_bytes(content)
        return source

    def _publish(self, number: int) -> None:
        """Publishes to /app and waits. A change with the file "bad" fails --check."""
        is_bad = number % BAD_CHANGE_PERIOD == 2
        tree = {"main.conf": self.random.randbytes(500),
                "bad" if is_bad else f"sites/{number}.conf": self.random.randbytes(500)}
        self.world.concordfs("publish", "--join", "ci.inv", self._write_source("app", tree), "/app",
                             "--wait", "--ignore-absent", "--timeout", f"{PATIENCE_S}s",
                             status=1 if is_bad else 0)
        if not is_bad:
            self.confirmed = tree
        expect_tree(self.admin.files / "app", self.confirmed)

    def _dismiss(self, host: Daemon, departure: str) -> None:
        def entries() -> list[Any]:
            return [entry for entry in self.list_hosts() if entry["name"] == host.name]

        if departure == "crash":
            os.kill(host.pid, signal.SIGKILL)
        else:
            host.stop()
        wait_until(f"{host.name} is absent", lambda: not entries()[0]["connected"])
        if departure in ("forget", "revoke"):
            options = ["--keep-invitation"] * (departure == "revoke")
            self.admin.concordfs("host", departure, host.name, *options)
            expect(f"the entries of {host.name}", entries(), [])
        self._discard(host)

    def _discard(self, host: Daemon) -> None:
        shutil.rmtree(host.data)
        shutil.rmtree(host.files)
