"""Makes mistakes among other writers on a nearly full quota, and undoes them.

In each round a loop damages some files, and an API client deletes a key. Meanwhile strangers write
into the same folder: the same user in another session and on another host, and other API clients.
Then a copy is refused for lack of space. The undos must repair both mistakes, and nothing else.
"""

import base64
import contextlib
import http.client
import json
import os
import random
import re
import shlex
import subprocess
from pathlib import Path

from differ.mounts import Mounts
from harness.daemons import pick_ports
from differ.program import HOSTS

from .commands import read_tree

BALLAST_BYTES = 8 << 20
USED_SHARE = 0.85
FILE_COUNT = 4
# The mistakes. They touch only the files own*, and strangers touch only other files.
LOOPS = ['for f in own*; do sed -i s/good/bad/ "$f"; chmod 600 "$f"; done',
         'for f in own*; do cp "$f" "$f.old"; echo bad >"$f"; done',
         'for f in own*; do mv "$f" "$f.off"; done',
         "ls own* | xargs -P 4 -n 1 sed -i s/good/bad/",
         "ls own* | xargs -P 4 -n 1 rm",
         "sed -i s/good/bad/ own*; rm own1; sed -i s/bad/worse/ own*"]
STRANGER = 'for i in 1 2 3; do echo new >"$0$i"; sed -i s/new/kept/ "$0$i"; done'


class ApiMounts(Mounts):
    """The first member also serves the etcd API."""

    api_port = 0

    def start_member(self, name: str, command: list[str]) -> None:
        if not self.api_port:
            # Choose a free port that is not among those of the three members.
            self.api_port = max(set(pick_ports(len(HOSTS) + 1)) - set(pick_ports(len(HOSTS))))
            command = [*command, "--listen-client", f"127.0.0.1:{self.api_port}", "--open-clients"]
        super().start_member(name, command)


class Failure(Exception):
    pass


class JobDay:
    def __init__(self, program: str, mounts: ApiMounts, seed: int) -> None:
        self.program = program
        self.mounts = mounts
        self.rng = random.Random(seed)
        self.top = mounts.path(HOSTS[0])
        self.kept_count = 0

    def call(self, *arguments: str) -> str:
        result = subprocess.run([self.program, *arguments], cwd=self.top, text=True, check=False,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if result.returncode:
            raise Failure(f"{shlex.join(arguments)}: {result.stdout}")
        return result.stdout

    def request(self, method: str, **fields: str) -> str:
        """Send a request on a new connection, and return its revision."""
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        connection = http.client.HTTPConnection("127.0.0.1", self.mounts.api_port, timeout=60)
        with contextlib.closing(connection):
            connection.request("POST", f"/v3/kv/{method}", json.dumps(body))
            answer = json.load(connection.getresponse())
        if "header" not in answer:
            raise Failure(f"{method} {fields}: {answer}")
        return str(answer["header"]["revision"])

    def read_status(self, name: str) -> int:
        return int(json.loads(self.call("status", "--json"))[name])

    def fill_quota(self) -> int:
        """Set the quota so that USED_SHARE of it is used, without any history. Return it."""
        Path(self.top, "ballast").write_bytes(self.rng.randbytes(BALLAST_BYTES))
        self.call("compact", Path(self.top, ".fs/revision").read_text().strip())
        quota = int(self.read_status("quota_used") / USED_SHARE)
        self.call("put", ".concordfs/config/quota", str(quota))
        return quota

    def make_mistakes(self, folder: str, loop: str) -> str:
        """Run `loop` and delete a key, among strangers. Return the revision of the deletion."""
        host, other = self.rng.sample(HOSTS, 2)
        scripts = [(host, loop, "loop"), (host, STRANGER, "session"), (other, STRANGER, "host")]
        writers = [subprocess.Popen(["sh", "-ec", script, name], start_new_session=True,
                                    cwd=f"{self.mounts.path(place)}/{folder}")
                   for place, script, name in scripts]
        try:
            self.request("put", key=f"/{folder}/order1", value="paid")
            deletion = self.request("deleterange", key=f"/{folder}/key")
            self.request("put", key=f"/{folder}/order2", value="paid")
        finally:
            statuses = [writer.wait() for writer in writers]
        if any(statuses):
            raise Failure(f"{loop}: the writers ended with {statuses}")
        return deletion

    def copy_too_much(self, source: Path) -> None:
        target = Path(self.mounts.path(self.rng.choice(HOSTS)), "dump")
        result = subprocess.run(["cp", source, target], capture_output=True, text=True,
                                check=False, env={**os.environ, "LC_ALL": "C"})
        if "No space left" not in result.stderr:
            raise Failure(f"a copy above the quota was not refused for it: {result}")
        target.unlink(missing_ok=True)

    def undo_loop(self, folder: str) -> None:
        """Undo the loop's last command, and then run the command that undo prints for the rest."""
        entries = map(json.loads, self.call("log", "--json", folder).splitlines())
        last = next(entry["revision"] for entry in entries
                    if any("/own" in change["path"] for change in entry["changes"]))
        paths = [folder] if self.rng.random() < 0.5 else []
        said = self.call("undo", str(last), *paths)
        offer = re.search("^to undo the rest .*: concordfs (.*)", said, re.MULTILINE)
        if not offer:
            raise Failure(f"undo does not offer the loop: {said}")
        self.call(*shlex.split(offer[1]))

    def run_round(self, folder: str, loop: str, dump: Path) -> None:
        os.mkdir(f"{self.top}/{folder}")
        for name in ["key", *(f"own{number}" for number in range(FILE_COUNT))]:
            Path(self.top, folder, name).write_text(f"good {name}\n")
        before = read_tree(self.top, folder)
        deletion = self.make_mistakes(folder, loop)
        others = {name: state for name, state in read_tree(self.top, folder).items()
                  if "/own" not in name}
        self.copy_too_much(dump)
        self.undo_loop(folder)
        self.call("undo", deletion)
        wanted, got = before | others, read_tree(self.mounts.path(self.rng.choice(HOSTS)), folder)
        for name in sorted({*wanted, *got}):
            if wanted.get(name) != got.get(name):
                raise Failure(f"{loop}: {name}: wanted {wanted.get(name)}, got {got.get(name)}")
        self.kept_count += len(others)

    def run(self, count: int) -> None:
        """Raise Failure at the first fault."""
        dump = Path(self.mounts.path("dump"))
        dump.write_bytes(self.rng.randbytes(2 * self.fill_quota()))
        loops = self.rng.sample(LOOPS, len(LOOPS))
        compacted = self.read_status("compacted")
        for number in range(count):
            self.run_round(f"job{number}", loops[number % len(loops)], dump)
            # A refused copy must not make the cluster delete history, which the undos need.
            if self.read_status("compacted") != compacted:
                raise Failure(f"round {number} has cost history")
        print(f"jobs: with {USED_SHARE:.0%} of the quota used, {count} loops and {count} API "
              f"requests were undone after refused copies; {self.kept_count} files of strangers "
              "stayed", flush=True)
