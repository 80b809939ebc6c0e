"""Checks the states of hosts on the page of "concordfs web": on a way back, and after a restart.

usage: host_states.py PROGRAM WORK

WORK has the member a, and its sync clients h1 to h3 of /app/. Their reloads last while the file
"gate" exists. This test ends all three. STEPS selects steps by their names.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from browser import PATIENCE_S, Browser
from harness.waiting import Wait

HOSTS = ("h1", "h2", "h3")
RECONNECT_S = 10  # STANDING_RECONNECT_MS


class Test:
    def __init__(self, program: str, work: Path) -> None:
        self.program, self.work = program, work
        self.server = subprocess.Popen([program, "web", work / "a"], stdout=subprocess.PIPE, text=True)
        assert self.server.stdout
        self.address = self.server.stdout.readline().strip()
        self.browser = Browser(work / "browser")

    def run(self, *words: str, data: str = "a") -> str:
        command = [self.program, *words, "--data", str(self.work / data)]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout

    def open(self, view: str) -> Browser:
        """Loads the page anew, so that it shows nothing from earlier responses."""
        self.browser.open("about:blank")
        self.browser.open(f"{self.address}#/{view}")
        return self.browser

    def having(self, content: str) -> set[str]:
        return {name for name in HOSTS if (self.work / name / "conf").read_text() == content}

    def shows_a_way_back(self) -> None:
        wait = Wait(PATIENCE_S, 0.1)
        self.run("rollout", "set", "/app", "--steps", "2,100%", "--bake", "1h", "--max-parallel", "1")
        self.run("put", "/app/conf", "bad")
        wait.until("the bake", lambda: "2 of 3 hosts; baking" in self.run("rollout", "status", "/app"))
        (spared,), reached = self.having("old"), self.having("bad")
        (self.work / "gate").touch()
        self.run("rollout", "abort", "/app")
        wait.until("the first wave", lambda: len(self.having("bad")) == 1)
        (second,) = self.having("bad")
        (first,) = reached - {second}
        page = self.open("hosts")
        for name, state in ((first, "going-back"), (second, "keeps-change"), (spared, "held")):
            page.wait_for("tbody tr", name, state)
            assert page.visible_text(f".figures .{state} .value") == "1"
        (self.work / "gate").unlink()
        self.run("wait")
        page.wait_for(".figures .applied", "3")
        assert not page.texts(".keeps-change, .going-back")

    def keeps_a_stop_across_a_restart(self) -> None:
        def records() -> bytes:
            command = [self.program, "get", "--prefix", ".concordfs/fleet/host/", f"--data={self.work}/a"]
            return subprocess.run(command, check=True, capture_output=True).stdout

        wait = Wait(PATIENCE_S, 0.1)
        self.run("wait")
        enrolled = max(host["enrolled"] for host in json.loads(self.run("host", "list", "--json"))["hosts"])
        wait.until("the stop is later than the enrolment", lambda: time.time() > enrolled + 3)
        before, stop_ms = records(), time.time() * 1000
        self.run("stop", data="h1.data")
        wait.until("the stop is stored", lambda: records() != before)
        # Unlike running hosts, these cannot return before the page has been read.
        for name in HOSTS[1:]:
            os.kill(int((self.work / f"{name}.data/lock").read_text()), signal.SIGKILL)
        self.run("stop")
        started = time.monotonic()
        self.run("serve")

        page = self.open("cluster")
        problems = page.wait_for(".problems", "host")
        if time.monotonic() - started < RECONNECT_S:
            assert "2 hosts may be reconnecting" in problems and "host forget" not in problems, problems
        self.open("hosts").wait_for("tbody tr", "h1")
        assert "stopped" in page.texts("tbody .badge"), page.texts("tbody tr")
        hosts = page.evaluate("fetch('api/hosts').then(response => response.json())")["hosts"]
        assert [host["seen"] > stop_ms - 1000 for host in hosts if host["name"] == "h1"] == [True], hosts
        self.open("cluster").wait_for(".problems", "2 absent hosts", "host forget")


def main() -> None:
    test = Test(sys.argv[1], Path(sys.argv[2]))
    try:
        for step in (test.shows_a_way_back, test.keeps_a_stop_across_a_restart):
            if step.__name__ in os.environ.get("STEPS", step.__name__):
                print("it", step.__name__.replace("_", " "), flush=True)
                step()
    finally:
        test.server.kill()
        test.browser.close()


if __name__ == "__main__":
    main()
