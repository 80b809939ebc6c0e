"""A new cluster of one member, with its hosts and its web page, for one case of a test."""

from __future__ import annotations

import json
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from browser import PATIENCE_S, Browser
from harness.waiting import Wait


class Scene:
    """The member has the file /app/conf. Closing cleanup stops all processes."""

    def __init__(self, program: Path, work: Path, port: int, page: Browser, cleanup: ExitStack) -> None:
        self.program, self.work, self.page, self.cleanup = program, work, page, cleanup
        self.root, self.app = work / "member", work / "member/app"
        self.mount("member", "--listen-hosts", f"127.0.0.1:{port}")
        self.app.mkdir()
        (self.app / "conf").write_text("port = 80\n")
        server = subprocess.Popen([program, "web", "--port=0", self.root], stdout=subprocess.PIPE, text=True)
        cleanup.enter_context(server)
        cleanup.callback(server.terminate)
        assert server.stdout
        self.address = server.stdout.readline().strip()

    def mount(self, name: str, *options: str) -> None:
        folder, data = self.work / name, self.work / f"{name}.data"
        folder.mkdir(parents=True)
        subprocess.run([str(self.program), "mount", f"--data={data}", *options, folder], check=True)
        self.cleanup.callback(subprocess.check_call, [self.program, "stop", data])

    def run(self, *words: str) -> str:
        command = [str(self.program), words[0], f"--data={self.work}/member.data", *words[1:]]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def invite(self, group: str) -> str:
        """Returns the option with which a host of /app/ joins."""
        invitation = self.work / f"{group}.inv"
        invitation.write_text(self.run("host", "invite", group, "--prefix", "/app/"))
        return f"--join={invitation}"

    def add_host(self, name: str, group: str = "web") -> None:
        """Its command fails while it has the file "bad", but first waits while work has "busy"."""
        command = f"while test -e {self.work}/busy; do sleep 0.05; done; ! test -e {self.work / name}/bad"
        self.mount(name, self.invite(group), f"--name={name}", f"--on-change={command}")
        self.await_state(name, "applied")

    def await_state(self, name: str, state: str) -> None:
        def has_state() -> bool:
            return any(host["name"] == name and host["state"] == state for host in self.api("hosts")["hosts"])

        Wait(PATIENCE_S, 0.1).until(f"{name} is {state}", has_state)

    def await_rollout(self, state: str) -> None:
        Wait(PATIENCE_S, 0.1).until(state, lambda: self.api("hosts")["rollouts"][0]["state"] == state)

    def api(self, request: str) -> Any:
        with urlopen(f"{self.address}api/{request}", timeout=PATIENCE_S) as response:
            return json.load(response)

    def revision(self) -> int:
        return int((self.root / ".fs/revision").read_text())

    def open(self, view: str) -> Browser:
        self.page.open(f"{self.address}#/{view}")
        return self.page
