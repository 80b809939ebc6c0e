"""The oracles that hold at any time: files, pins, versions, hosts, backups and logs."""
import re
import shutil

from .cluster import CLIENT_MOUNT, ONCE_CLIENT, RESTORED, SYNC_CLIENT, soon
from .disk import ERASED, Reading, differences, read, read_tree, show
from .model import is_swap_file
from .world import World

ALARM = re.compile(r"diverge|crash|assert|check failed|signal \d|damage", re.IGNORECASE)


def check_files(world: World, members: list[str], prefix: str = "") -> None:
    for member in members:
        wrong = differences(read_tree(world.cluster.top(member)), world.model.contents())
        world.tally.cell(prefix + "current files", not wrong, member, wrong)


def check_versions(world: World, members: list[str], prefix: str = "") -> None:
    """Reads each span at its last revision, and at a random one."""
    for span in world.model.spans:
        for revision in sorted({world.random.choice(span.revisions), span.revisions[-1]}) if span.revisions else ():
            member = world.random.choice(members)
            got = read(world.cluster.snapshot(member, revision) / span.file.path)
            is_erased = revision in span.erased
            wanted: Reading = ERASED if is_erased else span.file.data
            world.tally.cell(prefix + ("erased version fails" if is_erased else "other version reads"), got == wanted,
                             f"{span.file.path} at {revision} on {member}: {show(got)}, not {show(wanted)}")


def check_pins(world: World) -> None:
    for name, pin in world.model.pins.items():
        folder = world.cluster.top(world.random.choice(world.cluster.members)) / pin.top
        for file in pin.files if folder.is_dir() else ():
            got = read(folder / ".snapshot" / name / file.path.removeprefix(pin.top + "/"))
            world.tally.cell("pin keeps its content", got == file.data, name, file.path, show(got))


def check_store(world: World, member: str) -> None:
    result = world.cluster.run("verify", "-q", "--data", world.cluster.data(member))
    world.tally.cell("verify", result.returncode == 0, result)
    result = world.cluster.run("log", "-p", world.cluster.top(member))
    world.tally.cell("log -p works", result.returncode == 0, result.stderr[-300:])


def check_hosts(world: World) -> None:
    """This includes a run of the sync client that is otherwise offline."""
    if not world.cluster.hosts:
        return
    world.cluster.sync(ONCE_CLIENT, "--once")
    contents = world.model.contents()
    synced = {path: data for path, data in contents.items() if not is_swap_file(path)}  # sync leaves those out
    for host, wanted in (ONCE_CLIENT, synced), (CLIENT_MOUNT, contents), (SYNC_CLIENT, synced):
        folder = world.cluster.folder(host)
        soon(lambda: host == ONCE_CLIENT or read_tree(folder) == wanted)
        wrong = differences(read_tree(folder), wanted)
        world.tally.cell("host converges", not wrong, host, wrong)


def check_backup(world: World) -> None:
    cluster, backup = world.cluster, world.cluster.work / "backup"
    cluster.must("snapshot", "save", "--data", cluster.data(world.random.choice(cluster.members)), backup)
    cluster.must("snapshot", "restore", "--data", cluster.data(RESTORED), backup)
    cluster.mount(RESTORED)
    check_files(world, [RESTORED], "backup: ")
    check_versions(world, [RESTORED], "backup: ")
    result = cluster.run("verify", "-q", cluster.folder(RESTORED))
    world.tally.cell("backup: verify", result.returncode == 0, result)
    cluster.must("umount", cluster.folder(RESTORED))
    shutil.rmtree(cluster.data(RESTORED))
    backup.unlink()


def check_logs(world: World) -> None:
    for member in world.cluster.members:
        lines = (world.cluster.data(member) / "log").read_text(errors="replace").splitlines()
        alarms = [line for line in lines if ALARM.search(line) and "marked it for replacement" not in line]
        world.tally.cell("no crash", bool(world.cluster.process_id(member)) and not alarms, member, alarms[:2])
