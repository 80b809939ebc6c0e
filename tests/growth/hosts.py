"""Distribution: publish, client mounts, sync clients and rollouts. The folder /app goes to the hosts."""
import itertools
import json
import os
import signal
import subprocess
import time

from .parts import CLIENTS, ENDPOINTS, PEERS, make_tree, name_of, saves
from .rows import group
from .web import web_rows
from .world import FLAT, LINEAR, Failure, Limit, World, anonymous_peak_mib, cpu_ms, field, spit

FILES = 1900  # one publish covers 20,000 files and folders
RSYNC = Limit(2)
WAIT = "$P wait --data m --timeout 5m"
REST = "sleep 1.5"  # a host then makes its checkpoint, and its commands no longer hold the files
SAVE = "date +%s%N >m/app/changed"
EDIT = "date +%s%N >local/changed"
PINS_ALL = "a rollout pins its whole folder"
NUMBERS = itertools.count(1)


def fails(command: str) -> str:
    return f"if {command}; then exit 1; fi"


def start(w: World, options: str = "") -> None:
    """Starts a member, and publishes the folder local."""
    w.start(f"{PEERS} --listen-hosts 127.0.0.1:2382 {options}")
    w.sh(f"mkdir -p local; {EDIT}; $P publish local m/app; umask 077\n"
         "$P host invite web --data m --prefix /app/ --uses 100000 >invitation")


def add_hosts(w: World, kinds: dict[str, str], mode: int = 0o755) -> dict[str, str]:
    """kinds has a title and a command for each. Returns the titles by the names of the hosts."""
    hosts = {}
    for title, command in kinds.items():
        name = f"host{next(NUMBERS)}"
        os.mkdir(name, mode)
        join = "" if "--endpoints" in command else "--join invitation"
        w.sh(f"$P {command} {join} --name {name} --data {name}.data {name}")
        w.settle()
        w.count(f"{title}: first copy", LINEAR, cpu_ms(w.daemons()[name]), "ms")
        w.count(f"{title}: memory", LINEAR, anonymous_peak_mib(w.daemons()[name]), "MiB")
        hosts[name] = title
    w.sh(f"{WAIT}; {REST}")
    return hosts


def remove_hosts(w: World, hosts: dict[str, str]) -> None:
    for name in hosts:
        w.sh(f"$P stop --data {name}.data; $P host revoke --data m --keep-invitation {name}; rm -r {name}.data")


def change_rows(w: World, hosts: dict[str, str]) -> None:
    w.row_of_each(hosts, "one change", FLAT, f"{SAVE}; {WAIT}; {REST}", 3)
    w.row_of_each(hosts, "50 changes in 5 s", FLAT, f"for i in {{1..50}}; do {SAVE}; sleep 0.1; done; {WAIT}; {REST}")


def scanning_rows(w: World, kinds: dict[str, str], mode: int = 0o755) -> None:
    """These kinds look at every file for each change, as rsync does."""
    hosts = add_hosts(w, kinds, mode)
    w.row_of_each(hosts, "one change", LINEAR, f"{SAVE}; {WAIT}; {REST}", 3)
    for title in kinds:
        w.compare(f"{title}: one change", "rsync -a", RSYNC, "rsync -a local/ copy/", 3)
    remove_hosts(w, hosts)


@group(FILES, "files to publish")
def publish(w: World, n: int) -> None:
    def round_trips(name: str, command: str) -> None:
        """Each response is a round trip. Pages of a thousand files add a few dozen."""
        member = w.daemons()["m"]
        writes = field(member, "io", "syscw")
        w.sh(command)
        w.count(f"{name}: writes of the member, plus 100", FLAT, field(member, "io", "syscw") - writes + 100)
    start(w)
    make_tree("local", n)
    w.sh("umask 077; $P host invite ci --data m --prefix /app/ --publish >credential\n"
         "$P host invite preview --data m --prefix /app/ --publish --read-only >read-only")
    w.row("publish, first", LINEAR, "$P publish local m/app")
    w.row("publish, no change", LINEAR, "$P publish local m/app", 2)
    w.row("publish, one change", LINEAR, f"{EDIT}; $P publish local m/app", 3)
    w.row("publish --dry-run", LINEAR, f"{EDIT}; $P publish --dry-run local m/app", 2)
    remote = f"{EDIT}; $P publish --join credential local /app"
    w.row("publish --join", LINEAR, remote, 3)
    for name in "publish, one change", "publish --join":
        w.compare(name, "rsync -ac", RSYNC, "rsync -ac local/ copy/", 4)
    round_trips("publish --join", remote)
    w.row("publish --dry-run, read-only", LINEAR, f"{EDIT}; $P publish --join read-only --dry-run local /app", 2)
    w.sh("mkdir local/paused; $P publish local m/app; $P rollout pause m/app/paused -m incident")
    w.row("publish --join, above a pause", LINEAR, remote, 2)
    w.row("rollout pause", FLAT, "$P rollout pause m/app -m incident")
    w.row("publish --join that a pause refuses", LINEAR, f"{EDIT}; {fails('$P publish --join credential local /app')}", 2)
    w.row("rollout resume", FLAT, "$P rollout resume m/app")
    w.sh("$P rollout resume m/app/paused; $P publish local m/app")
    w.sh("sed -i s/option_5/five/ local/*/*[05]0.conf")
    w.row("publish, 2 % changed", LINEAR, "$P publish local m/app")
    w.sh("sed -i s/option_6/six/ local/*/*[02468]0.conf")
    round_trips("publish --join --dry-run, 5 % changed", "$P publish --join credential --dry-run local /app")
    w.sh("mkdir b; umask 077; $P member invite --data m >member\n"
         "$P mount --data b.data --name b --join member --listen 127.0.0.1:2381 b")
    round_trips("publish --join of these, beside a lock", "flock m/probe/file $P publish --join credential local /app")
    w.sh("$P member remove --data m b")
    # The three lists of the history read the whole of each command that they show.
    web_rows(w, {"status": FLAT, "files?path=/app/": FLAT, "download?path=/app/changed": FLAT,
                 "diff?path=/app/&revision=now": LINEAR, "log?path=/app/": LINEAR, "commands?path=/app/": LINEAR,
                 "deleted?path=/app/": LINEAR})


@group(FILES, "files, 10 folders deep, on client mounts")
def mounts(w: World, n: int) -> None:
    make_tree("local/a/b/c/d/e/f/g/h/i", n)
    start(w, CLIENTS)
    change_rows(w, add_hosts(w, {"mount": "mount", "mount --check": "mount --check true",
                                 "mount --on-change --probe": "mount --on-change true --probe true",
                                 "mount of etcd": f"mount {ENDPOINTS} -o prefix=/app/"}))


@group(FILES, "files in one folder on sync clients")
def syncs(w: World, n: int) -> None:
    make_tree("local", n, lambda number: f"f{number:06}")
    start(w, CLIENTS)
    hosts = add_hosts(w, {"sync": "sync", "sync --on-change": "sync --on-change true"})
    change_rows(w, hosts)
    remove_hosts(w, hosts)
    spit("m/app/.concordfs-sync", "*  owner=1:1\n")
    scanning_rows(w, {"sync with rules": "sync"})
    w.sh("rm m/app/.concordfs-sync; chmod 700 m/app")
    scanning_rows(w, {"sync of a private folder": "sync"}, 0o700)


@group(FILES, "files on sync clients with commands")
def checks(w: World, n: int) -> None:
    make_tree("local", n)
    start(w)
    scanning_rows(w, {"sync --check": "sync --check true", "sync --delete": "sync --delete",
                      "sync --check-uses-candidate": "sync --check true --check-uses-candidate",
                      "sync --render": "sync --render 'cp $CONCORDFS_SOURCE/changed $CONCORDFS_CANDIDATE'"})


@group(FILES, "files for sync --once")
def once(w: World, n: int) -> None:
    make_tree("local", n)
    start(w)
    sync = "$P sync --once --join invitation --name once --data once.data once"
    w.row("the first run", LINEAR, f"mkdir once; {sync}")
    w.compare("the first run", "rsync -a", RSYNC.known("it also stores two copies, and flushes each file"),
              "rsync -a local/ copy/")
    written = field("self", "io", "wchar")  # includes that of ended children
    w.row("one change", LINEAR, f"{SAVE}; {sync}", 3)
    w.count("one change: bytes written", FLAT, (field("self", "io", "wchar") - written) / 3 / 1024, "KiB")
    w.compare("one change", "rsync -a", RSYNC, "rsync -a local/ copy/", 3)
    w.sh("$P sync --data once.data once")
    for what, step in ("one file", n), ("5 % of the files", 20):
        names = [name_of(number) for number in range(0, n, step)]
        for name in names:
            spit(f"once/{name}", "edited")
        w.row(f"repair of {what}", LINEAR,
              f"$P host retry --force once; until cmp local/{names[-1]} once/{names[-1]}; do sleep 0.2; done")


@group(FILES, "files in a rollout")
def rollouts(w: World, n: int) -> None:
    def quota_kib() -> float:
        status = subprocess.run([os.environ["P"], "status", "--json", "m"], capture_output=True, check=True)
        return int(json.loads(status.stdout)["quota_used"]) / 1024
    make_tree("local", n)
    start(w)
    command = "--on-change '! test -e \"$CONCORDFS_MOUNT/bad\"'"
    hosts = add_hosts(w, {"mount": f"mount {command}", "mount --check": f"mount --check true {command}",
                          "sync": f"sync {command}"})
    member = {"m": "member"}
    w.row("publish --wait", LINEAR, f"{EDIT}; $P publish --wait local m/app", 2)
    w.row_of_each(hosts, "publish --rollback that fails", FLAT,
                  f"touch local/bad; {fails('$P publish --rollback local m/app')}; {WAIT}; {REST}", 2)
    w.sh(f"$P rollout set m/app --steps 100% --bake 0; {WAIT}")
    good = f"{SAVE}; {WAIT}; {REST}"
    bad = f"touch m/app/bad; {fails(WAIT)}; {REST}; {WAIT}"
    w.row_of_each(hosts, "a rollout", FLAT, good, 2)
    quota = quota_kib()
    w.row_of_each(member, "a rollout", FLAT.known(PINS_ALL), good)
    w.count("the quota of a rollout", FLAT.known(PINS_ALL), quota_kib() - quota, "KiB")
    w.row("rollout status", FLAT, "$P rollout status m/app", 3)
    w.row_of_each(hosts, "a rollout that fails", FLAT, bad, 2)
    w.sh("$P rollout set m/app --steps 99%,100% --bake 1h; rm local/bad; sed -i s/option_5/five/ local/*/*\n"
         "$P publish local m/app; timeout 300 bash -c 'until $P rollout status m/app | grep baking; do sleep 0.5; done'\n"
         f"{REST}")
    w.row_of_each(hosts, "going back from a change of all files", LINEAR, f"$P rollout abort m/app; {WAIT}; {REST}")


@group(300, "new files at once")
def bursts(w: World, n: int) -> None:
    """A daemon that is behind handles several changes at once, so their cost varies with the load."""
    start(w)
    daemons = add_hosts(w, {"mount": "mount", "mount --check": "mount --check true", "sync": "sync"}) | {"m": "member"}
    make_tree("new", n, lambda number: f"f{number:06}")
    w.row_of_each(daemons, "cp -r", Limit(40), f"cp -r new m/app/copied; {WAIT}")
    w.row_of_each(daemons, "rm -r", Limit(40), f"rm -r m/app/copied; {WAIT}")
    w.sh(f"$P publish new m/outside; $P rollout set m/app --steps 100% --bake 0; {WAIT}")
    w.row_of_each(daemons, "a new folder in a rollout", LINEAR, f"mv m/outside m/app/new; {SAVE}; {WAIT}")


def wave_rows(w: World, n: int) -> None:
    """The limit is a percentage, so the number of waves is the same at both sizes."""
    def bake_on(count: int) -> None:
        w.sh(f"{SAVE}; timeout 300 bash -c "
             f"'until $P rollout status m/app | grep \"on {count} of {n} hosts; baking\"; do sleep 0.5; done'")
    w.sh(f"{WAIT}; $P rollout set m/app --max-parallel 20%")
    w.row("a rollout in waves", LINEAR, f"{SAVE}; {WAIT}")
    w.sh("$P rollout set m/app --steps 100% --bake 1h")
    for option in "", " --at-once":
        bake_on(n)
        w.row(f"rollout abort{option}, with a limit", LINEAR, f"$P rollout abort{option} m/app; {WAIT}")
    w.sh("$P rollout set m/app --steps 1,100%")
    for option in "", " --at-once":
        bake_on(1)
        w.row(f"rollout promote{option}, with a limit", LINEAR, f"$P rollout promote{option} m/app; {WAIT}")
    bake_on(1)
    w.row("rollout pause and resume", LINEAR, "$P rollout pause m/app -m incident; $P rollout resume m/app", 3)


@group(100, "simulated hosts")
def fleet(w: World, n: int) -> None:
    """The cost of the hosts themselves is not counted."""
    make_tree("local", 10)
    start(w)
    with open("invitation") as file:
        command = [os.environ["GENERATOR"], "change", file.read().strip(), str(n), "-", "-", "-", "-"]
    began = cpu_ms(w.daemons()["m"])
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env=os.environ | {"BENCH_ROUNDS": "0"}) as generator:
        assert generator.stdout
        if "measured\n" not in generator.stdout:
            raise Failure("the simulated hosts did not join")
        w.count("all join", LINEAR, cpu_ms(w.daemons()["m"]) - began, "ms")
        time.sleep(2)
        w.row("5 s without a change", LINEAR, "sleep 5", probes=False)
        w.row("a change, and wait", LINEAR, f"{SAVE}; {WAIT}", 3)
        w.row("publish --wait", LINEAR, f"{EDIT}; $P publish --wait local m/app", 3)
        w.row("100 saves outside their folder", FLAT, saves(100, "m/other"), 3)
        w.row("host list", LINEAR, "$P host list --data m", 3)
        w.row("status", FLAT, "$P status m", 3)
        web_rows(w, {"hosts": LINEAR, "status": FLAT})
        w.sh("$P rollout set m/app --steps 1,10%,100% --bake 0")
        w.row("a rollout of three steps", LINEAR, f"{SAVE}; {WAIT}", 3)
        w.row("a rollout that fails on the last host", LINEAR, f"echo -n broken >m/app/changed; {fails(WAIT)}")
        wave_rows(w, n)
        generator.send_signal(signal.SIGSTOP)  # or the row would count the handshakes of hosts that try again
        w.row("host revoke --group", LINEAR, "$P host revoke --data m --group web")
        generator.kill()
