"""Uses the page of "concordfs web" on the member a of three.

usage: page.py PROGRAM WORK

WORK has the folders of tests/mount/three.sh. The hosts web1 and web2 follow /app/, and the command
of web2 fails, with HTML, while /app/conf contains "broken". This test adds further hosts for a few
steps, and kills the members c and b.
"""

from __future__ import annotations

import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from urllib.parse import quote, urlsplit
from urllib.request import urlopen

from browser import PATIENCE_S, Browser
from harness.waiting import Wait

# Text that would run a script if the page treated it as markup, and a name that also needs quoting
# in a shell and a URL. ODD_SHOWN is how the page must show that name.
HTML = "<img src=x onerror=alert(1)><script>alert(2)<"
ODD_NAME = b"it's \"$(touch x)\" &=#%zz?\xff\xc3\n" + HTML.encode()
ODD_SHOWN = "it's \"$(touch x)\" &=#%zz?\\xff\\xc3\\x0a" + HTML
SEARCH_S = 1.5  # WEB_SEARCH_MS: a page ends early when its search has taken this long


def kill_keeper(mount: Path) -> None:
    lines = (mount / ".fs/status").read_text().splitlines()
    os.kill(int(dict(line.split(": ", 1) for line in lines)["keeper"]), signal.SIGKILL)


class Test:
    """The steps share one cluster and one browser, and later ones use the files of earlier ones."""

    def __init__(self, program: Path, work: Path) -> None:
        self.program, self.work = program, work
        self.app = work / "b/mnt/app"
        self.has_quorum = True
        self.server, self.address = self.start_server(self.work / "a/mnt")
        self.browser = Browser(work / "browser")

    def start_server(self, place: Path, *wrapper: str) -> tuple[subprocess.Popen[str], str]:
        command = [*wrapper, str(self.program), "web", "--token-file", str(self.work / "token"), str(place)]
        server = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        assert server.stdout
        return server, server.stdout.readline().strip()

    def run(self, *words: str) -> str:
        command = [str(self.program), words[0], "--data", str(self.work / "a/data"), *words[1:]]
        return subprocess.run(command, check=True, capture_output=True).stdout.decode(errors="replace")

    def catch_up(self) -> None:
        """Saves go through member b, and the page does not wait for member a to apply them."""
        if self.has_quorum:
            self.run("get", "/app/conf")

    def open(self, view: str) -> Browser:
        self.catch_up()
        self.browser.open(f"{self.address}#/{view}")
        return self.browser

    def get(self, path: str, method: str = "GET", **headers: str) -> tuple[int, str]:
        connection = http.client.HTTPConnection(urlsplit(self.address).netloc, timeout=30)
        connection.request(method, path, headers=headers)
        response = connection.getresponse()
        assert "default-src 'none'" in response.headers["Content-Security-Policy"]
        return response.status, response.read().decode()

    def api(self, request: str) -> str:
        self.catch_up()
        return self.get(f"{urlsplit(self.address).path}api/{request}")[1]

    def reopen(self, view: str) -> Browser:
        """Loads the page anew, so that it shows nothing from earlier responses."""
        self.open(view).reload()
        return self.browser

    def await_state(self, name: str, state: str) -> None:
        def has_state() -> bool:
            hosts = json.loads(self.run("host", "list", "--json"))["hosts"]
            return any(host["name"] == name and host["state"] == state for host in hosts)

        Wait(PATIENCE_S, 0.1).until(f"{name} is {state}", has_state)

    def kill(self, member: str) -> None:
        os.kill(int((self.work / member / "pid").read_text()), signal.SIGKILL)

    def run_shown_command(self, name: str = "restore") -> None:
        """Runs the command that the page offers, as a user would paste it into a shell."""
        path = f"{self.program.parent}:{os.environ['PATH']}"
        command = self.browser.wait_for(".command code", f"concordfs {name}")
        subprocess.run(
            ["bash", "-c", command], check=True, cwd=self.work, env={"PATH": path}, capture_output=True
        )

    # ---- the steps ----

    def refuses_strangers(self) -> None:
        address = urlsplit(self.address)
        root, other = address.path, "/" + "0" * 32 + "/"
        # These are more idle connections than the server keeps (WAITING_MAX). They must not lock
        # out a user.
        idle = [socket.create_connection(("127.0.0.1", address.port or 0)) for _ in range(300)]
        # The path of the address is a secret token. A wrong token, Host or Origin is refused.
        for name in ("", "main.js", "api/status"):
            assert self.get(root + name)[0] == 200
            assert self.get(root + name, Host="localhost:8080")[0] == 200
            for path in ("/", other, root[:-2] + "/"):
                assert self.get(path + name)[0] == 403
            for host in ("example.org", "127.0.0.1.example.org", "localhost:1@example.org", ""):
                assert self.get(root + name, Host=host)[0] == 403
            for origin in ("http://example.org", "null", "http://127.0.0.1:1"):
                assert self.get(root + name, Origin=origin)[0] == 403
            assert self.get(root + name, "POST")[0] == 405
        assert self.get(root + "../../etc/passwd")[0] == 404
        assert self.get(root[:-1])[0] == 307
        assert "contains no files" in self.api("files?path=.concordfs/config/quota")
        for connection in idle:
            connection.close()

    def shows_the_cluster(self) -> None:
        page = self.open("cluster")
        page.wait_for(".healthy", "Healthy")
        page.wait_for(".figures", "3 of 3", "2 of 2", "never")
        self.run("snapshot", "save", str(self.work / "backup"))
        page.wait_for(".figures", "s ago")
        page.wait_for("tbody tr", "leader")
        page.wait_for(".legend", "revisions in the last hour")

    def doubts_without_responses(self) -> None:
        page = self.open("cluster")
        for name in ("status", "hosts"):
            claims = ".healthy, #state .applied" if name == "status" else ".healthy"
            doubts = f"!document.querySelector('{claims}') && document.querySelector('.unknown') !== null"
            for fault in ("hang", "lose", "fail"):
                page.wait_for(".healthy", "Healthy")
                page.disturb(**{name: fault})
                Wait(PATIENCE_S, 0.05).until(f"doubt if {name} requests {fault}", lambda: page.evaluate(doubts))
                page.disturb()
        page.disturb(hosts="hang")
        self.reopen("cluster").wait_for(".unknown", "The hosts are not known")
        assert not page.texts(".healthy")
        page.disturb()

    def adds_a_host(self) -> None:
        """Its probe fails while the file "down" exists, and its command runs while "busy" does."""
        (self.app.parent / "probed/inner").mkdir(parents=True)
        (self.work / "probed").mkdir()
        (self.work / "probed.inv").write_text(self.run("host", "invite", "probed", "--prefix", "/probed/"))
        subprocess.run(
            [str(self.program), "mount", "--join", "probed.inv", "--name", "probed", "--data", "probed.data"]
            + ["--on-change", f"while test -e {self.work}/busy; do sleep 0.1; done"]
            + ["--probe", f"! test -e {self.work}/down || {{ echo '{HTML}'; false; }}", "probed"],
            check=True,
            cwd=self.work,
        )
        self.await_state("probed", "applied")

    def warns_despite_slow_responses(self) -> None:
        page, warning = self.open("cluster"), ("failed on 1 host", "--probe failed", HTML)
        page.wait_for(".healthy", "Healthy")
        page.disturb(activity="hang")
        (self.work / "down").touch()
        self.run("put", "/probed/conf", "1")
        page.wait_for(".problems li", *warning)
        page.disturb(hosts="delay", activity="fail")
        self.reopen("cluster").wait_for(".problems li", *warning)
        page.wait_for(".card", "The saves are not known")
        page.disturb(hosts="fail")
        page.wait_for(".unknown", "Failed by the test")
        page.wait_for(".problems li", *warning)
        assert not page.texts(".healthy, main img, main script")
        page.disturb()

    def keeps_a_problem_during_a_save(self) -> None:
        def save_slowly(*warning: str) -> None:
            (self.work / "busy").touch()
            self.run("put", "/probed/conf", warning[0])
            self.await_state("probed", "late")
            page = self.reopen("cluster")
            page.wait_for(".problems li", *warning)
            assert not page.texts(".healthy, main img, main script")
            page.activate(".problems a", "Details")
            page.wait_for("tbody tr", "probed", "late", *warning[1:])
            (self.work / "busy").unlink()

        self.await_state("probed", "failed")
        save_slowly("1 host reports a problem", "--probe failed", HTML)
        (self.work / "down").unlink()
        self.run("put", "/probed/conf", "2")  # or the next probe could take 30 s
        self.await_state("probed", "applied")
        save_slowly("1 host has not applied the last change")
        self.await_state("probed", "applied")
        # A mount that loses its mount point is a problem that no command reports.
        inner = self.work / "probed/inner"
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", inner], check=True)
        (self.app.parent / "probed/inner").rmdir()
        Wait(PATIENCE_S, 0.1).until(
            "the problem", lambda: not inner.exists() and "removed the mount" in self.run("host", "list")
        )
        save_slowly("1 host reports a problem", "removed the mount")

    def removes_that_host(self) -> None:
        subprocess.run([self.program, "umount", self.work / "probed"], check=True)
        self.run("host", "revoke", "probed")

    def shows_a_stopped_host(self) -> None:
        def listed() -> list[str]:
            return self.run("host", "list", "--group", "stopping").splitlines()[1].split()

        mount = self.work / "stopping"
        mount.mkdir()
        self.run("put", "/stopping/conf", "1")
        (self.work / "stopping.inv").write_text(self.run("host", "invite", "stopping", "--prefix", "/stopping/"))
        command = [str(self.program), "mount", "--join", f"{mount}.inv", "--name=halted", f"--data={mount}.data"]
        subprocess.run([*command, mount], check=True)
        self.await_state("halted", "applied")
        subprocess.run([self.program, "umount", mount], check=True)
        Wait(PATIENCE_S, 0.1).until("the list says so", lambda: listed()[3] == "stopped")
        self.await_state("halted", "applied")  # the JSON keeps its released states
        self.browser.resize(390, 800)
        page = self.reopen("cluster")
        page.wait_for(".healthy", "Healthy")
        page.wait_for(".figures", "2 of 3", "1 stopped")
        page.activate(".figures a", "1 stopped")
        page.wait_for("tbody tr", "halted", "stopped")
        assert page.visible_text("tbody .badge") == "stopped"
        assert page.visible_text(".figures .stopped .value") == "1"
        self.browser.resize(1280, 800)
        self.run("put", "/stopping/conf", "2")
        self.open("hosts").wait_for("tbody tr", "halted", "absent", "it has stopped")
        assert listed()[3] == "absent" and listed()[-1] == "stopped"
        self.run("host", "forget", "halted")

    def keeps_the_filter_of_states(self) -> None:
        page = self.open("hosts?state=failed")
        page.wait_for(".state", "No host matches")
        page.type("find", "web")
        page.press_enter()
        assert page.evaluate("location.hash") == "#/hosts?find=web&state=failed"

    def shows_a_save(self) -> None:
        page = self.open("history")
        page.wait_for(".timeline li", "/app/conf")
        subprocess.run(["tee", self.app / "conf"], input=b"port = 81\n", capture_output=True)
        page.wait_for(".timeline > li:first-child", "root@b", "tee", "modified", "/app/conf")
        page.activate(".timeline > li:first-child a", "Revision")
        page.wait_for(".removed", "-port = 80")
        page.wait_for(".added", "+port = 81")
        page.activate("button", "Copy")
        # This matches both "Copied" and "Press Ctrl+C to copy it".
        page.wait_for("#notice", "op")
        self.run_shown_command("undo")
        assert (self.app / "conf").read_text() == "port = 80\n"

    def filters_and_compares(self) -> None:
        page = self.open("history")
        page.type("author", "TEE")
        page.type("path", "/app/")
        page.press_enter()
        page.wait_for(".timeline > li", "tee")
        assert len(page.texts(".timeline > li")) == 1
        assert page.evaluate("location.hash") == "#/history?path=/app/&author=TEE"
        assert len(json.loads(self.api("log?path=/app/&author=root@b%20tee"))["entries"]) == 1
        self.open("history?until=2001-01-01").wait_for(".state", "No change matches")
        self.open("history?since=no/time").wait_for(".state", "is not valid")
        today = time.strftime("%Y%m%d")
        self.open(f"history?since={today}").wait_for(".note", "is taken as a revision")
        self.open(f"files?at={today}").wait_for(".state", "is taken as a revision")
        self.open("history?path=/typo").wait_for(".state", "no such path")
        self.run("pin", "before", "/app")
        (self.app / "conf").write_text("port = 82\n")
        self.open("diff?path=/app/&from=before").wait_for(".added", "+port = 82")
        self.open("files?path=/app/").activate("td a", "before")
        page.activate("td a", "conf")
        page.wait_for(".patch", "port = 80")
        page.wait_for(".card", "Versions", "tee")

    def undoes_a_command(self) -> None:
        folder = self.app / "etc"
        (folder / "sub").mkdir(parents=True)
        for number in range(30):
            (folder / f"sub/{number:02}").write_text(f"text {number}\n")
        complete = (self.app.parent / ".fs/revision").read_text().strip()
        subprocess.run(["rm", "-r", folder], check=True)
        page = self.open("files?path=/app/")
        page.wait_for(".card", "Deleted", "etc/", "rm")
        page.activate("td a", "etc/")
        page.activate("td a", "sub/")
        page.wait_for("td a", "29")
        assert len(page.texts("td a")) == 30
        self.open("files?path=/app/etc/sub/07").activate("td a", "/app/etc/sub/07")
        page.wait_for(".patch", "text 7")
        self.open("history").activate(".timeline > li:first-child summary", "deleted 30 files")
        page.wait_for("details[open]", "/app/etc/sub/00", "concordfs undo")
        # These are the 30 files and their two folders.
        page.activate("details[open] a", "All 32 changes")
        page.wait_for(".removed", "-text 0")
        restore = json.loads(self.api("diff?command=now"))["files"][0]["commands"][0]["text"]
        assert restore.endswith(f" {complete} /app/etc"), restore
        self.run_shown_command("undo")
        assert len(list((folder / "sub").iterdir())) == 30
        assert not json.loads(self.api("deleted?path=/app/etc/"))["deleted"]

    def accepts_what_a_shell_has(self) -> None:
        (self.work / "link").symlink_to("a/mnt/app")
        for path in (f"{self.work}/a/mnt/app/conf", f"{self.work}/link/conf", "app/conf", "./app//conf"):
            assert json.loads(self.api(f"files?path={quote(path)}"))["path"] == "/app/conf", path
        assert "error" in json.loads(self.api(f"files?path={quote(str(self.work))}/token"))
        self.open("history?path=app/etc/").wait_for(".timeline", "deleted 30 files")
        page = self.open("files?path=/app/conf")
        page.wait_for(".card", "Versions")
        shown = page.texts("td.time")[0]
        assert json.loads(self.api(f"files?path=/app/conf&at={quote(shown)}"))["content"] == "port = 82\n"

    def downloads_a_version(self) -> None:
        path, content = self.app / 'a "page".html', HTML.encode() + bytes(range(256)) * 5000
        path.write_bytes(content)
        revision = (self.app.parent / ".fs/revision").read_text().strip()
        path.write_bytes(b"newer")
        view = f"files?path={quote('/app/' + path.name)}&at={revision}"
        page = self.open(view)
        page.wait_for("a[download]", "Download")
        address = page.evaluate("document.querySelector('a[download]').href")
        with urlopen(address, timeout=30) as response:
            assert response.read() == content
            assert response.headers.get_content_type() == "application/octet-stream"
            assert response.headers.get_content_disposition() == "attachment"
            assert response.headers.get_filename() == path.name
            assert "sandbox" in response.headers.get_all("Content-Security-Policy")
        path.chmod(0o600)
        page.wait_for(".withheld", "not world-readable")
        assert not page.texts("a[download]")
        # The path of the earlier link, after "http://HOST", no longer gives the file.
        assert self.get(address[address.index("/", 8) :])[0] == 403
        page.activate("button", "Show the content")
        page.wait_for("a[download]", "Download")
        with urlopen(page.evaluate("document.querySelector('a[download]').href"), timeout=30) as response:
            assert response.read() == content
        path.unlink()

    def shows_an_erased_version(self) -> None:
        folder = self.app / "leak"
        folder.mkdir()
        for name in ("token", "gone"):
            (folder / name).write_text("secret\n")
        old = (self.app.parent / ".fs/revision").read_text().strip()
        subprocess.run(["rm", folder / "gone"], check=True)
        subprocess.run(["sed", "-i", "s/secret/public/", folder / "token"], check=True)
        page = self.open(f"files?path=/app/leak/token&at={old}")
        page.wait_for(".patch", "secret")
        self.run("pin", "kept", old, "/app/leak")
        erase = [str(self.program), "erase", "--data", str(self.work / "a/data"), "--yes", "/app/leak"]
        assert subprocess.run(erase, capture_output=True, check=False).returncode == 1
        page.wait_for(".withheld", "the pin kept still shows it")
        page.wait_for("tbody tr", "created", "in pin kept")
        self.open("files?path=/app/leak/").wait_for("tbody tr", "gone", "in pin kept")
        self.open("history?path=/app/leak/").activate(".timeline > li:first-child a", "Revision")
        page.wait_for(".withheld", "the pin kept still shows it")
        assert not any("erased" in text for text in page.texts("main"))
        self.run("pin", "--delete", "kept", "/app/leak")
        self.run("erase", "--yes", "/app/leak")
        page = self.open(f"files?path=/app/leak/token&at={old}")
        page.wait_for(".withheld", "was erased by root@a")
        page.wait_for("tbody tr", "created", "erased")
        assert not page.texts("a[download]") and not page.texts(".command")
        status, body = self.get(f"{urlsplit(self.address).path}api/download?path=/app/leak/token&at={old}")
        assert status == 404 and "erased" in body
        self.open("files?path=/app/leak/").wait_for("tbody tr", "gone", "erased")
        self.open("history?path=/app/leak/&each=1").wait_for(".changes li", "created", "token", "erased")
        self.open("history?path=/app/leak/").activate(".timeline > li:first-child a", "Revision")
        page.wait_for(".body", "cannot be undone")
        page.wait_for(".remark", "the old content was erased")
        assert not page.texts(".command")

    def keeps_a_command_with_its_file(self) -> None:
        """A new file above the focused one must move neither the focus nor the open details."""
        folder = self.app / "live"
        folder.mkdir()
        self.run("pin", "empty", "/app")
        for name in ("b", "c"):
            (folder / name).write_text("text\n")
        page = self.open("diff?path=/app/live/&from=empty")
        page.wait_for(".card", "/app/live/c")
        page.activate("summary", "Restore only this")
        page.activate("details[open] button", "Copy")
        (folder / "a").write_text("text\n")
        page.wait_for(".card", "/app/live/a")
        assert page.evaluate("document.activeElement.previousSibling.textContent").endswith("/live/b")
        assert len(page.texts("details[open]")) == 1

    def offers_no_command_with_another_pin(self) -> None:
        """Two folders have a pin "twice". A command for the file would select the inner one."""
        self.run("pin", "twice", "/app/live")
        (self.app / "live/b").write_text("wanted\n")
        self.run("pin", "twice", "/app")
        (self.app / "live/b").write_text("broken\n")
        (file,) = json.loads(self.api("diff?path=/app/&from=twice"))["files"]
        assert "-wanted" in file["patch"] and not file["commands"]

    def stays_in_the_outer_pin(self) -> None:
        page = self.open("files?path=/app/&at=twice")
        page.activate("td a", "live")
        page.activate("td a", "b")
        page.wait_for(".patch", "wanted")
        page.activate(".aside a", "Compare with now")
        page.wait_for(".removed", "-wanted")
        assert not page.texts(".command")
        self.open("files?path=/app/live/b&at=twice").wait_for(".patch", "text")

    def names_what_a_rename_hides(self) -> None:
        (self.app / "live/c").rename(self.app / "live/d")
        (self.app / "live/b").rename(self.app / "live/c")
        self.open("history?path=/app/live/c").wait_for(".note", "omits what was at this path")

    def cuts_a_diff_between_lines(self) -> None:
        (self.app / "live/a").write_text("a whole line\n" * 10000)
        file = json.loads(self.api("diff?path=/app/live/a&from=empty"))["files"][0]
        assert file["isCut"] and file["patch"].endswith("+a whole line\n")

    def keeps_text_text(self) -> None:
        folder = self.app / "odd"
        folder.mkdir()
        path = folder / os.fsdecode(ODD_NAME)
        path.write_bytes(b"first\n")
        path.write_bytes(HTML.encode() + b" \xfe\x1b &amp;\n")
        page = self.open("files?path=/app/odd/")
        page.activate("td a", ODD_SHOWN)
        page.wait_for(".patch code", HTML + " \\xfe\\x1b &amp;")
        page.activate("button", "Open")  # the unchanged field keeps its bytes
        page.activate("td a", "modified")
        page.wait_for(".card", ODD_SHOWN, "+" + HTML)
        assert not page.texts("main img, main script")
        self.run_shown_command()
        # The file x would exist if the shell had run the $(touch x) in the name.
        assert path.read_bytes() == b"first\n" and not (self.work / "x").exists()

    def hides_private_files(self) -> None:
        (self.app / "closed").mkdir(0o700)
        for name in ("closed/key", "key"):
            (self.app / name).write_text("old-secret\n")
            (self.app / name).write_text("new-secret\n")
        revision = (self.app.parent / ".fs/revision").read_text().strip()
        (self.app / "key").chmod(0o600)
        self.run("put", ".concordfs/config/client_keys", "private")
        self.run("put", "/app/put", "put-secret")
        for request in ("files?path=/app/closed/key", "files?path=/app/put", "diff?from=1") + (
            f"files?path=/app/key&at={revision}",
            f"diff?revision={revision}",
            f"diff?command={revision}",
        ):
            assert "secret" not in self.api(request) and "error" not in json.loads(self.api(request))
        for view in ("files?path=/app/key", f"diff?revision={revision}"):
            self.open(view).activate("button", "Show the content")
            self.browser.wait_for(".patch", "new-secret")

    def hides_what_a_mask_hides(self) -> None:
        for mask in ("fmask=077", "dmask=077"):
            mount, data = self.work / mask, f"--data={self.work / mask}.data"
            mount.mkdir()
            subprocess.run([self.program, "mount", data, "-o", mask, mount], check=True)
            try:
                subprocess.run([self.program, "put", data, "/folder/key", "secret"], check=True)
                with subprocess.Popen([self.program, "web", mount], stdout=subprocess.PIPE) as server:
                    try:
                        assert server.stdout
                        address = server.stdout.readline().decode().strip()
                        with urlopen(f"{address}api/files?path=/folder/key", timeout=30) as response:
                            assert json.load(response)["withheld"] == "private"
                    finally:
                        server.terminate()
            finally:
                subprocess.run([self.program, "stop", mount], check=True)

    def is_careful_with_renames(self) -> None:
        (self.app / "key").rename(self.app / "moved")
        (self.app / "closed").rename(self.app.parent / "closed")
        page = self.open("history?each=1")
        page.activate(".timeline > li:first-child a", "Revision")
        page.wait_for(".card", "To make /app/closed", "--dry-run", "To delete /closed")
        self.open("files?path=/app/moved").wait_for("td", "modified as /app/key")
        page.activate("td a", "modified")
        page.wait_for(".withheld", "not world-readable")

    def names_the_new_place(self) -> None:
        for old, new in (("/app/key", "/app/moved"), ("/app/closed/", "/closed/"), ("/app/closed/key", "/closed/key")):
            page = self.open(f"files?path={old}")
            page.wait_for(".state", f"{old} was renamed to {new}")
        page.activate(".state a", "/closed/key")
        page.wait_for(".withheld", "not world-readable")

    def finds_a_file_with_a_final_slash(self) -> None:
        self.open("files?path=/app/conf/").wait_for(".patch", "port = 82")
        self.open("files?path=/app/conf/&at=before").wait_for(".patch", "port = 80")
        self.open("history?path=/app/conf/").wait_for(".timeline > li", "tee", "/app/conf")

    def shows_times_in_a_narrow_window(self) -> None:
        self.browser.resize(390, 800)
        page = self.open("files?path=/app/conf")
        page.wait_for(".card", "Versions")
        assert re.search(r"\d\d:\d\d:\d\d", page.visible_text("td"))
        self.browser.resize(1280, 800)

    def shows_odd_keys(self) -> None:
        for key in ("/keys/k", "/keys/k/", "/keys/k/below", "relative"):
            self.run("put", key, f"value of {key}")
        page = self.open("files?path=/keys/k/")
        page.activate("td a", "(empty name)")
        page.activate("button", "Show the content")
        page.wait_for(".patch", "value of /keys/k/")
        self.open("files?path=/keys/k").activate("td a", "created")
        page.wait_for(".command", "--dry-run")
        self.open("files?path=").wait_for("td a", "relative")

    def pages_long_lists(self) -> None:
        (self.app / "many").mkdir()
        for number in range(120):
            (self.app / f"many/{number:03}").symlink_to("x")
        page = self.open("files?path=/app/many/")
        page.activate(".pager a", "More names")
        page.wait_for("td a", "119")
        # A page has 100 names (NAMES_MAX).
        assert page.texts("td a") == [f"{number:03}" for number in range(100, 120)]

        def turn_page(view: str, link: str, full: range) -> int:
            """Returns the number of names on the first page."""
            started = time.monotonic()
            self.open(view).wait_for(".pager a", link)
            may_end_early = time.monotonic() - started >= SEARCH_S
            names = dict.fromkeys(re.findall(r"/app/many/(\d{3})", page.texts("body")[0]))
            shown = [int(name) for name in names]
            assert shown == list(full[: len(shown)] if may_end_early else full), shown
            page.activate(".pager a", link)
            return len(shown)

        # A page of history has 50 entries, newest first. One of a diff has 20: the folder and 19
        # links.
        count = turn_page("history?path=/app/many&each=1", "Older", range(119, 69, -1))
        page.wait_for(".timeline > li:first-child", f"/app/many/{119 - count:03}")
        count = turn_page("diff?path=/app/many&from=1", "More files", range(19))
        page.wait_for(".card", f"/app/many/{count:03}")

    def returns_to_the_same_place(self) -> None:
        page = self.open("files?path=/app/many/")
        page.activate("td a", "090")
        page.wait_for(".card", "Versions")
        # A click, like the end of scrolling, saves the position: here just before hashchange.
        page.evaluate("addEventListener('popstate', () => document.body.click(), {once: true})")
        page.evaluate("history.back()")
        page.wait_for("td a", "099")
        assert page.evaluate("scrollY") > 1000
        assert page.evaluate("document.activeElement.textContent") == "090"
        page.activate("td a", "091")
        page.wait_for(".card", "Versions")
        assert page.evaluate("scrollY") == 0

    def has_two_themes(self) -> None:
        page, colour = self.open("cluster"), "getComputedStyle(document.documentElement).backgroundColor"
        light = page.evaluate(colour)
        page.prefer("dark")
        assert page.evaluate(colour) != light
        page.activate("button[data-action=theme]", "")
        assert page.evaluate(colour) == light
        page.activate("button[data-action=theme]", "")
        page.prefer("light")
        assert page.evaluate(colour) == light

    def skims_a_large_change(self) -> None:
        (self.work / "large").mkdir()
        for number in range(1100):
            (self.work / f"large/{number:04}").touch()
        self.run("publish", "-m", HTML, str(self.work / "large"), "/large")
        self.open("history").wait_for(".timeline > li:first-child", HTML, "1,100 files")
        page = self.open("history?each=1")
        page.wait_for(".timeline > li:first-child", HTML, "and over 1,020 more changes")
        page.activate(".timeline > li:first-child a", "Revision")
        assert page.wait_for(".body .command code", "--dry-run").endswith(" /large")
        page.activate(".pager a", "More files")
        page.wait_for(".pager a", "First files")  # on a busy machine, a page has fewer files
        page.wait_for(".card", "/large/00")

    def undoes_all_of_a_large_change(self) -> None:
        """The offered restore must also cover the files beyond the first page of a change."""
        (self.work / "outer").mkdir()
        (self.work / "large").rename(self.work / "outer/first")
        for content, restored in (("1", "/outer"), ("2", "/outer/first/"), ("3", "/outer/")):
            for path in (self.work / "outer/first").iterdir():
                path.write_text(content)
            if content == "3":
                (self.work / "outer/last").touch()
            self.run("publish", str(self.work / "outer"), "/outer")
            (command,) = json.loads(self.api("diff?revision=now"))["commands"]
            assert command["path"] == restored

    def shows_a_change_of_the_root(self) -> None:
        self.app.parent.chmod(0o775)
        (root,) = json.loads(self.api("diff?revision=now"))["files"]
        assert ".: mode" in root["patch"] and root["commands"][0]["path"] == "/"
        before = str(json.loads(self.api("files"))["revision"])
        self.app.parent.chmod(0o755)
        (self.app.parent / "beside").touch()
        self.run("restore", before, "/")
        (command,) = json.loads(self.api("diff?revision=now"))["commands"]
        assert command["path"] == "/" and command["isDryRun"]

    def shows_a_failed_command(self) -> None:
        page = self.open("hosts")
        page.wait_for("tbody tr", "web2", "applied")
        (self.app / "conf").write_text("broken\n")
        page.wait_for("tbody tr:first-child", "web2", "failed", "exit status 7", HTML)
        assert not page.texts("main img, main script")
        self.open("cluster").wait_for(".problems li", "failed on 1 host", "concordfs host retry")

    def shows_a_warning(self) -> None:
        invitation = self.run("host", "invite", "synced", "--prefix", "/synced/")
        folder = self.work / "synced"
        folder.mkdir()
        (folder / "invitation").write_text(invitation)
        data, join = str(folder / "data"), str(folder / "invitation")
        once = [str(self.program), "sync", "--once", "--name=picky", "--data", data, "--join", join]
        for name in ("in/file", "<img src=x>"):
            self.run("put", f"/synced/{name}", "text")
            subprocess.run([*once, str(folder / "out"), "in/"], check=True)
        self.open("cluster").wait_for(".problems li", "1 host has warnings")
        page = self.open("hosts?find=warning:")
        page.wait_for("tbody tr", "picky", "warning: added outside the PATHs", "<img src=x>")
        assert len(page.texts("tbody tr")) == 1 and not page.texts("main img")
        self.run("put", f"/synced/in/{HTML}", "text")
        for _ in ("installs the file", "finds the edit"):
            subprocess.run([*once, str(folder / "out"), "in/"], check=True)
            (folder / "out/in" / HTML).write_text("edit")
        page.wait_for("tbody tr", "picky", f'warning: edited locally: "in/{HTML}"')
        assert not page.texts("main img, main script")
        self.run("host", "forget", "picky")

    def shows_rollouts(self) -> None:
        (self.app / "conf").write_text("port = 80\n")
        self.catch_up()
        self.run("wait")
        self.run("rollout", "set", "/app", "--steps", "1", "--bake", "1h")
        (self.app / "conf").write_text("port = 81\n")
        page = self.open("hosts")
        page.wait_for(".card", "Rollouts of /app/", "step 1 of 2, applied on 1 of 2 hosts; baking")
        page.wait_for("tbody tr", "held")
        self.open("cluster").wait_for(".rollout", "A rollout of /app/ is running", "step 1 of 2")
        page.activate(".rollout a", "Details")
        page.wait_for(".card", "Rollouts of /app/")
        self.run("rollout", "promote", "/app")
        self.run("rollout", "set", "/app", "--bake", "0")
        # Another process saves it, so that it is a command of its own however soon it follows.
        subprocess.run(["tee", self.app / "conf"], input=b"broken\n", capture_output=True)
        page.wait_for(".reasons li", "undone by revision", "web2", HTML)
        assert not page.texts("main img, main script")
        self.open("cluster").wait_for(".problems li", "A rollout of /app/ has failed", HTML)
        self.open("history").wait_for(".message", "rollback of revision", HTML)

    def marks_a_failed_rollout(self) -> None:
        page = self.open("hosts")
        page.wait_for(".card .aside > .badge.failed:first-child", "last rollout failed")
        assert "confirmed" not in page.texts(".badge")

    def offers_no_undo_of_an_undone_change(self) -> None:
        page, undone = self.open("history?path=/app/"), ".timeline > li:has(.badge.failed)"
        page.wait_for(f"{undone} .badge", "undone")
        page.wait_for(undone, "tee", "Its rollout was undone by revision")
        assert page.texts(".badge").count("undone") == 1 and not page.texts(f"{undone} .command")
        page.activate(f"{undone} > a", "Revision")
        page.wait_for(".body", "Its rollout was undone")
        assert not page.texts(".command")
        page.activate(".body a", "revision")
        page.wait_for(".body .message", "rollback of revision")
        self.open("history?path=/app/&each=1").wait_for(f"{undone} .badge", "undone")

    def fits_a_narrow_window(self) -> None:
        self.browser.resize(360, 700)
        odd = quote(b"/app/odd/" + ODD_NAME)
        is_cut = "[...document.querySelectorAll('.card')].some(card => card.scrollWidth > card.clientWidth)"
        files = ("files", "files?path=/app/conf", f"files?path={odd}")
        for view in ("cluster", "hosts", "history", "diff?from=1", *files):
            self.open(view).wait_for(".card")
            assert self.browser.evaluate("document.documentElement.scrollWidth") <= 360, view
            assert not self.browser.evaluate(is_cut), view
        self.browser.resize(900, 700)
        self.open("hosts").wait_for("td", "web2")
        assert self.browser.evaluate("document.querySelector('td').offsetWidth") > 150
        self.browser.resize(1280, 800)

    def warns_of_locked_out_hosts(self) -> None:
        problems = self.open("cluster").evaluate(
            "import('./problems.js').then(module =>"
            f" module.problemsOfHosts({self.api('status')}, [{{state: 'locked-out', problem: '', warnings: []}}]))"
        )
        assert "1 host is locked out" in str(problems), problems

    def explains_a_waiting_rollout(self) -> None:
        self.run("rollout", "set", "/app", "--steps", "typo", "--max-failures", "2%")
        self.run("put", "/app/conf", "port = 82")
        texts = ('host of the group "typo"', "concordfs rollout abort /app/ --data")
        self.open("cluster").wait_for(".problems li", *texts)
        self.open("hosts").wait_for(".card", "2% lets 0 of 2 connected hosts fail", *texts)
        self.run("rollout", "abort", "/app")
        self.run("wait")

    def shows_a_pause(self) -> None:
        self.run("put", "/other/conf", "1")
        self.run("rollout", "pause", "/other", "-m", HTML)
        page = self.open("cluster")
        page.wait_for(".problems li", "Paused: /other/ by", HTML)
        assert not page.texts("main img, main script")
        page = self.open("hosts")
        page.wait_for(".card", "Rollouts of /other/", HTML, "concordfs rollout resume /other/ --data")
        assert not page.texts("main img, main script")
        self.run("rollout", "resume", "/other")

    def shows_a_disconnected_host(self) -> None:
        # Kill the keeper first, or it would restart the daemon. The socket tells the daemon's pid.
        kill_keeper(self.work / "web1")
        with socket.socket(socket.AF_UNIX) as daemon:
            daemon.connect(str(self.work / "web1.data/sock"))
            os.kill(daemon.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED), signal.SIGKILL)
        subprocess.run(["fusermount3", "-uz", self.work / "web1"], check=True)
        self.open("hosts").wait_for(".card", "Rollouts of /app/", "1 disconnected")
        self.open("cluster").wait_for(".problems li", "1 host is disconnected", "host forget")

    def shows_lost_members(self) -> None:
        page = self.open("cluster")
        self.kill("c")
        page.wait_for(".problems li", "Member c has not responded", "concordfs member remove c --data")
        page.wait_for("tbody tr", "c", "missing")
        self.kill("b")
        self.has_quorum = False
        page.wait_for("#banner", "No quorum")
        page.wait_for(".problems li.urgent:first-child", "no quorum", "concordfs recover --data")
        self.open("hosts").wait_for(".state", "without a quorum")
        self.open("files?path=/app/conf").wait_for(".patch", "port = 81")
        self.open("history?since=1h").wait_for(".timeline > li", "/app/conf")

    def has_a_clean_console(self) -> None:
        assert not self.browser.errors, self.browser.errors
        assert all(url.startswith(self.address) for url in self.browser.requests)

    def survives_a_lost_connection(self) -> None:
        self.server.terminate()
        assert self.server.wait() == 0
        self.browser.wait_for("#banner", "Connection lost")
        self.server, address = self.start_server(self.work / "a/mnt")
        assert address == self.address
        self.browser.wait_for("#banner", "No quorum")
        self.kill("a")
        self.browser.wait_for("#banner", "The member does not respond")

    def shows_files_against_the_quota(self, mount: Path) -> None:
        """The quota is 1 MiB. Files and history together take 1.5 MiB, which is no problem."""
        for _ in range(3):
            (mount / "rewritten").write_bytes(os.urandom(512 << 10))
        self.browser.wait_for(".legend", "Files 512 KiB", "history 1 MiB")
        self.browser.wait_for(".split", "Quota", "512 KiB of 1 MiB")
        width = self.browser.evaluate("document.querySelector('.meter rect.series0').getAttribute('width')")
        assert round(float(width)) == 50, width
        assert not any("quota" in problem for problem in self.browser.texts(".problems li"))

    def shows_the_problems_of_status(self) -> None:
        """Uses a member of its own, because those of the cluster have no keeper."""
        mount, data, volume = self.work / "alone", self.work / "alone.data", self.work / "alone <img src=x>"
        mount.mkdir()
        volume.mkdir()
        subprocess.run([self.program, "mount", "--data", data, "-o", "restart=on", mount], check=True)
        try:
            self.server.terminate()
            self.server.wait()
            # As beside a container, the server sees the data folder at another path.
            move = 'mount --bind "$1" "$2"; mount -t tmpfs tmpfs "$1"; shift 2; exec "$@"'
            wrapper = ["unshare", "--mount", "sh", "-ec", move, "-", str(data), str(volume)]
            self.server, self.address = self.start_server(volume, *wrapper)
            page = self.open("cluster")
            page.wait_for(".healthy", "Healthy")
            kill_keeper(mount)
            page.wait_for(".problems li", "restarts the daemon after a crash has ended")
            page.wait_for("#state", "needs attention")
            (data / "conflicts").mkdir(exist_ok=True)
            (data / "conflicts/kept").touch()
            page.wait_for(".problems li", "1 file could not be saved", "concordfs conflicts --data")
            subprocess.run([self.program, "config", "set", "quota", "1M", "--data", data], check=True)
            self.shows_files_against_the_quota(mount)
            for size in (60000, 4000):
                for number in range(50):
                    put = [str(self.program), "put", f"--data={data}", f"/{size}-{number}"]
                    if subprocess.run(put, input=bytes(size), capture_output=True).returncode:
                        break
            command = f"concordfs config set quota SIZE --data '{volume}'"
            page.wait_for(".problems li.urgent:first-child", "The quota is full", "concordfs erase", command)
            page.wait_for(".split", "Quota", " KiB of 1 MiB")
            assert not page.texts("main img")
        finally:
            self.server.terminate()  # its namespace has a copy of the mount
            self.server.wait()
            subprocess.run([self.program, "stop", data], check=True)


def main() -> None:
    test = Test(Path(sys.argv[1]), Path(sys.argv[2]))
    try:
        for step in (
            test.refuses_strangers,
            test.shows_the_cluster,
            test.doubts_without_responses,
            test.adds_a_host,
            test.warns_despite_slow_responses,
            test.keeps_a_problem_during_a_save,
            test.removes_that_host,
            test.shows_a_stopped_host,
            test.keeps_the_filter_of_states,
            test.shows_a_save,
            test.filters_and_compares,
            test.undoes_a_command,
            test.accepts_what_a_shell_has,
            test.downloads_a_version,
            test.keeps_a_command_with_its_file,
            test.offers_no_command_with_another_pin,
            test.stays_in_the_outer_pin,
            test.names_what_a_rename_hides,
            test.cuts_a_diff_between_lines,
            test.keeps_text_text,
            test.hides_private_files,
            test.hides_what_a_mask_hides,
            test.is_careful_with_renames,
            test.names_the_new_place,
            test.finds_a_file_with_a_final_slash,
            test.shows_times_in_a_narrow_window,
            test.shows_odd_keys,
            test.pages_long_lists,
            test.returns_to_the_same_place,
            test.has_two_themes,
            test.skims_a_large_change,
            test.undoes_all_of_a_large_change,
            test.shows_a_change_of_the_root,
            test.shows_an_erased_version,
            test.shows_a_failed_command,
            test.shows_rollouts,
            test.marks_a_failed_rollout,
            test.offers_no_undo_of_an_undone_change,
            test.explains_a_waiting_rollout,
            test.shows_a_pause,
            test.fits_a_narrow_window,
            test.warns_of_locked_out_hosts,
            test.shows_a_warning,
            test.shows_a_disconnected_host,
            test.shows_lost_members,
            test.has_a_clean_console,
            test.survives_a_lost_connection,
            test.shows_the_problems_of_status,
        ):
            print("it", step.__name__.replace("_", " "), flush=True)
            step()
    finally:
        test.server.kill()
        test.browser.close()


if __name__ == "__main__":
    main()
