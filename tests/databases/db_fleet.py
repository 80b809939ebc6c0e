"""The three hosts of the soak, made by contrib/fleet.

Only child processes with a time limit access the mounts, so a mount that hangs cannot block the soak.
"""
import os
import re
import subprocess
from contextlib import suppress
from pathlib import Path

from db_records import HOSTS, Violation

SCRIPT = Path(__file__).resolve().parents[2] / "contrib" / "fleet"


class Fleet:
    def __init__(self, program: Path, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.mounts = folder / "fleet"
        self.data = self.mounts / ".fleet"
        self.previous_revision = ""

    def run(self, *command: str | Path, timeout_s: float = 120) -> str:
        """Return the output of `command`. Raise Violation if it fails."""
        output = self.folder / "command.out"
        text = " ".join(map(str, command))
        environment = os.environ | {"FLEET": str(self.mounts), "CONCORDFS": str(self.program)}
        with output.open("w") as file:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, env=environment,
                                       start_new_session=True)
        try:
            status = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise Violation(f'"{text}" did not end within {timeout_s} s') from None
        finally:
            process.kill()
        if status != 0:
            raise Violation(f'"{text}" ended with status {status}: {output.read_text().strip()}')
        return output.read_text().strip()

    def command(self, *arguments: str) -> str:
        return self.run("sh", SCRIPT, *arguments)

    def start(self) -> None:
        self.command(str(len(HOSTS)))

    def compact(self) -> None:
        """Delete the history before the previous call, so that it does not fill the quota."""
        mount = self.mounts / HOSTS[0]
        if self.previous_revision:
            self.run(self.program, "compact", "--data", mount, self.previous_revision)
        self.previous_revision = self.run("cat", mount / ".fs" / "revision")

    def check_logs(self) -> None:
        for host in HOSTS:
            log = (self.data / host / "log").read_text(errors="replace")
            if found := re.search(".*(Sanitizer|runtime error| crashed with SIG|assertion failed: ).*", log):
                raise Violation(f"the daemon of {host} reported: {found[0]}")

    def keep_evidence(self) -> None:
        """Copy the status, the database files and the data folders, as far as that is possible."""
        with suppress(Violation):
            (self.folder / "status").write_text(self.command("status") + "\n")
        for host in HOSTS:
            with suppress(Violation):
                self.run("cp", "-r", self.mounts / host, self.folder / f"files-{host}", timeout_s=10)
        for host in HOSTS:
            with suppress(Violation):
                self.command("kill", host)
                self.run("cp", "-r", "--sparse=always", self.data / host, self.folder / f"data-{host}")

    def remove(self) -> None:
        if (self.data / "hosts").exists():
            self.command("down")
