"""The commands for keys, users and members."""
from .parts import CLIENTS, ENDPOINTS, PEERS, join_row, loop, make_tree
from .rows import group
from .world import FLAT, LINEAR, World


def until_output(command: str, lines: int = 1) -> str:
    """Returns a command that runs one which does not end, until that has printed some lines."""
    return f"coproc {{ exec {command}; }}; head -n {lines} <&$COPROC; kill $COPROC_PID; wait"

PAUSES_MAX = 64


@group(10000, "keys")
def keys(w: World, n: int) -> None:
    w.start(CLIENTS)
    first = w.revision() + 1
    w.row("bench fill", LINEAR, f"$P bench fill {ENDPOINTS} --clients 16 --total {n} --keys {n}")
    for way, server in ("socket", "--data m"), ("port", ENDPOINTS):
        w.row(f"{way}: put, get and del", FLAT, f"$P put {server} /k v; $P get {server} /k; $P del {server} /k", 3)
        w.row(f"{way}: txn", FLAT, f"printf '\\nput /t v\\n\\n' | $P txn {server}", 3)
        w.row(f"{way}: ls beside them", FLAT, f"$P ls {server} /", 3)
        w.row(f"{way}: lock", FLAT, f"$P lock {server} name -- true", 3)
        w.row(f"{way}: elect", FLAT, until_output(f"$P elect {server} name me"), 3)
        w.row(f"{way}: alarm list", FLAT, f"$P alarm {server} list", 3)
        w.row(f"{way}: get --prefix", LINEAR, f"$P get {server} --prefix /bench/")
        w.row(f"{way}: watch of all changes", LINEAR,
              until_output(f"$P watch {server} --prefix --rev {first} /bench/", 3 * n))
    w.row("import", LINEAR, f"$P import {ENDPOINTS} --data new; rm -r new")
    w.row("del --prefix", LINEAR, "$P del --data m --prefix /bench/")
    w.row("compact --scrub", LINEAR, "$P compact --data m --scrub --yes", probes=False)


@group(30, "leases, users, roles or invitations")
def records(w: World, n: int) -> None:
    w.start(f"{PEERS} --listen-hosts 127.0.0.1:2382")
    w.row("lease grant", LINEAR, loop(n, "$P lease --data m grant 600"))
    w.row("lease list", LINEAR, "$P lease --data m list", 3)
    w.row("role add", LINEAR,
          loop(n, "$P role --data m add r$i; $P role --data m grant-permission r$i read /r$i/ --prefix"))
    w.row("user add", LINEAR,
          loop(n, "$P user --data m add --no-password u$i; $P user --data m grant-role u$i r$i"))
    w.row("user list", LINEAR, "$P user --data m list", 3)
    w.sh("$P user --data m add --no-password root")
    w.row("auth enable and disable", FLAT, "$P auth --data m enable; $P auth --data m disable", 3)
    w.row("host invite", LINEAR, loop(n, "$P host invite --data m g$i --prefix /g$i/"))
    w.row("host invitations", LINEAR, "$P host invitations --data m", 3)
    w.row("rollout set, n/10 times", LINEAR, loop(max(1, n // 10), "mkdir m/g$i; $P rollout set m/g$i"))
    pauses = min(max(1, n // 10), PAUSES_MAX)
    w.row("rollout pause, n/10 times", LINEAR, loop(pauses, "$P rollout pause m/g$i -m incident"))
    w.row("rollout status of all", LINEAR, "$P rollout status --data m", 3)
    w.row("100 saves beside them", FLAT, loop(100, "echo $i >m/file"), 3)
    w.row("rollout resume, n/10 times", LINEAR, loop(pauses, "$P rollout resume m/g$i"))
    w.row("host invite --read-only", FLAT, "$P host invite --data m ci --prefix /g1/ --publish --read-only", 3)


@group(2000, "files on a member that is managed")
def members(w: World, n: int) -> None:
    w.start(f"{PEERS} -o restart=on")
    make_tree("local", n)
    w.sh("$P publish local m/t; find m/t -ls")
    w.row("upgrade", LINEAR, "$P upgrade m", probes=False)
    join_row(w)
    w.row("member list", FLAT, "$P member list --data m", 3)
    w.row("config", FLAT, "$P config set --data m history 90d; $P config --data m", 3)
    w.row("conflicts", FLAT, "$P conflicts --data m", 3)
    w.row("stop", LINEAR, "$P stop n", probes=False)
    back = "$P mount --data n.data n; cat n/probe/file; $P stop n"
    w.row("rebuild", LINEAR, f"$P rebuild --data n.data; {back}", probes=False)
    w.row("rejoin", LINEAR,
          f"$P member invite --data m --replace n | $P rejoin --data n.data --learner; {back}", probes=False)
    w.sh("$P stop m")
    w.row("recover", LINEAR, "$P recover --yes --data m.data", probes=False)
    w.row("serve", LINEAR, "$P serve --data m.data; $P get --data m.data /probe/file", probes=False)
