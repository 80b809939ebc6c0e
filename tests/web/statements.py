"""Checks that the page of "concordfs web" states nothing wrong during and after incidents.

usage: statements.py PROGRAM WORK PORT [CASE..]

Each case has a cluster of its own (scene.py), whose hosts connect to PORT. Without CASE, all run.
"""

from __future__ import annotations

import subprocess
import sys
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from browser import PATIENCE_S, Browser
from harness.waiting import Wait
from page import HTML
from scene import Scene

Case = Callable[[Scene], None]
CASES: dict[str, Case] = {}
CONTENT = "document.getElementById('content').innerHTML"


def case(function: Case) -> Case:
    CASES[function.__name__] = function
    return function


# ---- health ----


@case
def ends_healthy_at_a_newer_revision(scene: Scene) -> None:
    scene.add_host("web1")
    page = scene.open("cluster")
    page.wait_for(".healthy", "Healthy")
    page.disturb(hosts="hang")
    # The observer sees every state that the page shows, however briefly.
    page.evaluate(
        """window.claims = new Set();
        new MutationObserver(() => document.querySelector(".healthy, #state .applied") &&
          claims.add(Number(/revision (\\d+)/.exec(document.getElementById("state").textContent)[1])))
        .observe(document.body, {subtree: true, childList: true, characterData: true})"""
    )
    (scene.app / "bad").touch()
    revision = scene.revision()
    page.wait_for(".unknown", "The hosts are not known")
    assert all(claim < revision for claim in page.evaluate("[...claims]"))
    page.disturb()
    page.wait_for(".problems li", "failed on 1 host")


@case
def keeps_the_hosts_after_a_failed_request(scene: Scene) -> None:
    scene.add_host("web1")
    (scene.app / "bad").touch()
    page = scene.open("hosts")
    page.wait_for("tbody tr", "web1", "failed", "exit status 1")
    for fault, cause in (("fail", "Failed by the test"), ("lose", "cannot reach")):
        page.disturb(hosts=fault)
        page.wait_for("main", cause, "may be out of date")
        page.wait_for("tbody tr", "web1", "failed", "exit status 1")
    page.disturb()
    Wait(PATIENCE_S, 0.05).until("the mark ends", lambda: not page.texts(".outdated"))


@case
def keeps_a_file_after_a_failed_request(scene: Scene) -> None:
    page = scene.open("files?path=/app/conf")
    page.wait_for(".patch", "port = 80")
    page.disturb(files="fail")
    (scene.app / "conf").write_text("port = 81\n")
    assert "port = 80" in page.wait_for("main", "Failed by the test", "may be out of date")
    page.disturb()
    page.wait_for(".patch", "port = 81")
    assert not page.texts(".outdated")


@case
def shows_failed_hosts_in_the_header(scene: Scene) -> None:
    scene.add_host("web1")
    page = scene.open("history")
    page.wait_for("#state .applied", "healthy")
    (scene.app / "bad").touch()
    page.wait_for("#state .failed", "1 host failed")


@case
def raises_no_alarm_while_a_host_applies_a_change(scene: Scene) -> None:
    scene.add_host("web1")
    (scene.work / "busy").touch()
    (scene.app / "new").touch()
    scene.open("history").wait_for("#state .absent", "hosts behind")
    (scene.work / "busy").unlink()


# ---- rollouts ----


def publish_another(scene: Scene, name: str) -> None:
    """After other saves, the undo of a failure would wait 15 s for the rest of their job."""
    source = scene.work / "source"
    source.mkdir(exist_ok=True)
    (source / "conf").write_text("port = 80\n")
    (source / name).write_text("text\n")
    scene.run("publish", str(source), "/app")


@case
def links_to_all_revisions_of_a_rollout(scene: Scene) -> None:
    scene.add_host("web1")
    scene.run("rollout", "set", "/app", "--bake", "0")
    scene.run("rollout", "pause", "/app", "-m", "so that one attempt takes both")
    for name in ("bad", "harmless"):
        publish_another(scene, name)
    scene.run("rollout", "resume", "/app")
    page = scene.open("hosts")
    page.activate(".reasons li a:has(.failed)", "")
    page.wait_for("#content", "/app/bad", "/app/harmless")


@case
def links_to_what_an_earlier_attempt_has_left(scene: Scene) -> None:
    """The first attempt is not undone, because another change follows it. The second has both."""
    scene.add_host("web1")
    scene.run("rollout", "set", "/app", "--bake", "0")
    (scene.work / "busy").touch()
    publish_another(scene, "bad")
    Wait(PATIENCE_S, 0.05).until("the host has it", (scene.work / "web1/bad").exists)
    publish_another(scene, "harmless")
    (scene.work / "busy").unlink()
    page = scene.open("hosts")
    page.wait_for(".reasons li:nth-child(2)", "not undone")
    page.activate(".reasons li:first-child a:has(.failed)", "")
    page.wait_for("#content", "/app/bad", "/app/harmless")


def start_a_bake(scene: Scene) -> None:
    scene.add_host("web1")
    scene.run("rollout", "set", "/app", "--bake", "1h")
    subprocess.run(["tee", scene.app / "conf"], input=b"port = 81\n", capture_output=True, check=True)
    scene.await_rollout("baking")


@case
def calls_an_undo_withdrawn(scene: Scene) -> None:
    start_a_bake(scene)
    scene.run("undo", "/app")
    page = scene.open("cluster")
    page.wait_for(".problems li", "A rollout of /app/ was withdrawn by root@")
    assert "has failed" not in page.texts("main")[0]
    scene.open("hosts").wait_for(".reasons li", "Withdrawn by root@")
    assert not page.texts(".card .badge.failed")


@case
def keeps_a_withdrawal_after_its_confirmation(scene: Scene) -> None:
    scene.add_host("web1")
    scene.run("rollout", "set", "/app", "--bake", "1h")
    publish_another(scene, "harmless")
    scene.await_rollout("baking")
    scene.run("undo", "/app")
    scene.await_rollout("confirmed")
    scene.open("cluster").wait_for(".problems li", "A rollout of /app/ was withdrawn by root@")


@case
def calls_an_abort_stopped(scene: Scene) -> None:
    start_a_bake(scene)
    scene.run("rollout", "abort", "/app", "-m", HTML)
    page = scene.open("cluster")
    page.wait_for(".problems li", "A rollout of /app/ was stopped by root@", HTML)
    assert "has failed" not in page.texts("main")[0] and not page.texts("main img, main script")
    scene.open("hosts").wait_for(".card", "last rollout stopped", "Stopped by root@", HTML)
    assert not page.texts(".card .badge.failed, main img, main script")
    assert "has failed" not in scene.open("history").wait_for(".timeline", "Its rollout was undone")


@case
def names_who_has_ended_a_pause(scene: Scene) -> None:
    """/app/ has a policy, and /other/ has none."""
    (scene.root / "other").mkdir()
    scene.run("rollout", "set", "/app")
    for folder in ("/app", "/other"):
        scene.run("rollout", "pause", folder, "-m", "an incident")
        scene.run("rollout", "resume", folder, "-m", HTML)
    page = scene.open("hosts")
    for folder in ("/app/", "/other/"):
        page.wait_for(".card", f"Rollouts of {folder}", "resumed by root@", HTML, "paused by root@", ": an incident")
    assert len(page.texts(".actions li")) == 4 and not page.texts("main img, main script")


@case
def shows_pauses_in_local_time(scene: Scene) -> None:
    """/app/ has a policy, but no change waits. /other/ has no policy."""
    (scene.root / "other").mkdir()
    scene.run("rollout", "set", "/app")
    for folder in ("/app", "/other"):
        scene.run("rollout", "pause", folder, "-m", "an incident")
    scene.page.call("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
    scene.cleanup.callback(scene.page.call, "Emulation.setTimezoneOverride", timezoneId="")
    page = scene.open("cluster")
    for folder in ("/app/", "/other/"):
        page.wait_for(".problems li", f"Paused: {folder} by root@", " +0530: an incident")
    scene.open("hosts")
    for folder in ("/app/", "/other/"):
        page.wait_for(".card", f"Rollouts of {folder}", " +0530: an incident", "concordfs rollout resume")
    assert page.texts(".card .badge") == ["paused", "paused"]
    scene.open("cluster").wait_for(".summary:not(:has(.unknown))", "Paused")
    assert len(page.texts(".problems li")) == 2 and not page.texts(".rollout")


# ---- hosts ----


@case
def counts_hosts_with_warnings(scene: Scene) -> None:
    scene.add_host("web1")
    once = [str(scene.program), "sync", "--once", "--name=picky", f"--data={scene.work}/picky", scene.invite("sync")]
    subprocess.run([*once, scene.work / "out", "conf"], check=True)
    (scene.app / "unwanted").touch()
    subprocess.run([*once, scene.work / "out", "conf"], check=True)
    page = scene.open("hosts")
    page.activate(".figures a", "with warnings1")
    page.wait_for("#content:has(.warned[aria-current]) tbody tr", "picky", "warning:")
    assert len(page.texts("tbody tr")) == 1


@case
def finds_a_part_of_a_group(scene: Scene) -> None:
    scene.add_host("web1", "web-eu")
    scene.add_host("db1", "db")
    page = scene.open("hosts?group=B-E")
    page.wait_for("tbody tr", "web1")
    assert len(page.texts("tbody tr")) == 1


# ---- files and history ----


@case
def shows_the_diffs_of_a_copied_folder(scene: Scene) -> None:
    source = scene.work / "source"
    (source / "sub").mkdir(parents=True)
    for name in ("kept", "edited", "sub/inner", "key"):
        (source / name).write_text(f"text of {name}\n")
    (source / "key").chmod(0o600)
    subprocess.run(["cp", "-a", source, scene.app / "copy"], check=True)
    revision = scene.revision()
    (scene.app / "copy/edited").write_text("later\n")
    page = scene.open(f"diff?command={revision}")
    for name in ("kept", "edited", "sub/inner"):
        page.wait_for(".added", f"+text of {name}")
    assert len(page.texts(".withheld")) == 1 and "text of key" not in page.texts("main")[0]
    (scene.app / "copy").chmod(0o700)
    assert "text of" not in str(scene.api(f"diff?command={revision}")["files"])


@case
def hides_what_only_a_closed_folder_has_had(scene: Scene) -> None:
    folder = scene.app / "closed"
    folder.mkdir(0o700)
    first = scene.revision()
    for name in ("replaced", "deleted", "restricted"):
        (folder / name).write_text("secret\n")
    scene.run("pin", "closed", "/app")
    (folder / "replaced").write_text("public\n")
    (folder / "deleted").unlink()
    (folder / "restricted").chmod(0o600)
    folder.chmod(0o755)
    (folder / "deleted").write_text("public\n")
    for at in ("closed", *range(first, scene.revision() + 1)):
        requests = [f"files?path=/app/closed/{name}&at={at}" for name in ("replaced", "deleted", "restricted")]
        for request in (*requests, f"diff?path=/app/&from={at}", f"diff?revision={at}", f"diff?command={at}"):
            assert "secret" not in str(scene.api(request)), request
    scene.open("files?path=/app/closed/replaced&at=closed").wait_for(".withheld", "not world-readable")


@case
def marks_an_earlier_deletion(scene: Scene) -> None:
    def create_and_delete(text: str) -> None:
        (scene.app / "folder").mkdir()
        for name in ("twice", "folder/inner"):
            (scene.app / name).write_text(text)
        subprocess.run(["rm", "-r", scene.app / "twice", scene.app / "folder"], check=True)

    subprocess.run(["rm", scene.app / "conf"], check=True)
    create_and_delete("old")
    for number in range(20):
        (scene.app / str(number)).touch()
        subprocess.run(["rm", scene.app / str(number)], check=True)
    create_and_delete("new")
    page, rows = scene.open("files?path=/app/"), []
    while True:  # a page also ends when its search takes long
        page.wait_for(".card", "Deleted")
        rows += page.texts("tbody td:first-child")
        if "conf" in rows:
            break
        shown = page.evaluate(CONTENT)
        page.activate(".pager a", "Older deletions")
        Wait(PATIENCE_S, 0.05).until("the next page", lambda: page.evaluate(CONTENT) != shown)
    assert [row for row in rows if not row.isdigit()] == [
        "folder/", "twice", "folder/ (an earlier deletion)", "twice (an earlier deletion)", "conf"
    ], rows


@case
def points_to_a_restore_if_content_is_erased(scene: Scene) -> None:
    (scene.app / "token").write_text("secret\n")
    subprocess.run(["rm", scene.app / "conf", scene.app / "token"], check=True)
    revision = scene.revision()
    scene.run("erase", "--yes", "/app/token")
    page = scene.open(f"diff?command={revision}")
    page.wait_for(".body", "cannot be undone", "Restore this state")
    page.activate(".body a", "the folder as it was")
    page.wait_for("td a", "conf")
    assert page.wait_for("details", "Restore this state", "concordfs restore").endswith(" /app/Copy")


@case
def leads_out_of_a_pin(scene: Scene) -> None:
    (scene.app / "pinned/sub").mkdir(parents=True)
    (scene.app / "pinned/sub/file").touch()
    scene.run("pin", "release", "/app/pinned")
    for crumb, name, is_pinned in (("All keys", "/", False), ("app/", "conf", False), ("pinned/", "sub", True)):
        page = scene.open("files?path=/app/pinned/sub/file&at=release")
        page.activate(".crumbs a", crumb)
        page.wait_for(".card:has(.crumbs) td a", name)
        assert bool(page.texts(".aside .badge")) == is_pinned


@case
def keeps_long_line_numbers_whole(scene: Scene) -> None:
    for last in ("old", "new " * 50):
        (scene.app / "long").write_text("line\n" * 20000 + f"{last}\n")
    scene.page.resize(390, 800)
    scene.cleanup.callback(scene.page.resize, 1280, 800)
    page = scene.open(f"diff?revision={scene.revision()}")
    page.wait_for(".added", "20001")
    assert page.evaluate(
        """[...document.querySelectorAll(".patch span:not(:empty)")].every(cell => {
          const range = document.createRange();
          range.selectNodeContents(cell);
          return range.getClientRects().length === 1 && cell.scrollWidth <= cell.clientWidth;
        }) && [...document.querySelectorAll(".card")].every(card => card.scrollWidth <= card.clientWidth)"""
    )


def main() -> None:
    program, work, port = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])
    page, failed = Browser(work / "browser"), []
    try:
        for name in sys.argv[4:] or CASES:
            print("it", name.replace("_", " "), flush=True)
            try:
                with ExitStack() as cleanup:
                    scene = Scene(program, work / name, port, page, cleanup)
                    cleanup.callback(page.open, "about:blank")
                    page.errors.clear()
                    CASES[name](scene)
                    assert not page.errors, page.errors
            except (AssertionError, subprocess.CalledProcessError):
                traceback.print_exc()
                failed.append(name)
    finally:
        page.close()
    sys.exit(f"failed: {' '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
