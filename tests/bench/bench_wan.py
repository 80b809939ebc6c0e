"""Measures what everyday jobs cost for each file, on one mount of three distant members.

The members reach each other through a proxy that delays each byte by half the round trip. Needs
root, git and tar, and uses nginx and rsync if they are installed. BENCH_DIR chooses the disk.

  requests   FUSE requests
  rounds     requests to the leader before a read (ReadIndex), including renewals of read leases
  entries    Raft entries
  flushes    of this member's log
  ms, trips  elapsed time, and the same in round trips; both include the CPU and the disk
"""

import argparse
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from three_mounts import Cluster, isolate, program_path, shell, wait_until, work_folder

LEADER, FOLLOWER = 1, 2
FILES_PER_FOLDER = 25
EXPIRY_S = 1.1  # the pause before a job, in which read leases and cached names expire
COUNTERS = ("requests", "read_rounds", "entries", "flushes", "term")

# $M is the mount, $L a local folder, and $R a revision.
TREE_JOBS = {
    "ls -lR": "cd $M/tree; ls -lR",
    "git status": "cd $M/tree; git --no-optional-locks --git-dir $L/git --work-tree . status -s",
    "grep -r": "cd $M/tree; grep -r default .",
    "nginx -t": "nginx -qt -e /dev/null -c $L/nginx.conf",
    "rsync -a, no change": "rsync -a $M/tree/ $L/tree/",
    "cp -a snapshot": "cp -a $M/.snapshot/$R/tree $L/copy",
    "cp -a, not as root": "setpriv --reuid nobody --regid 65534 --clear-groups "
                          "cp -a $M/.snapshot/$R/tree $L/user",
    "cp -r": "cp -r $L/tree $M/new",
    "rm -r": "rm -r $M/new",
    "tar x": "mkdir $M/tar; tar -C $M/tar -xf $L/tree.tar",
}
# Each of these runs for a few files $F, with a pause before each.
SINGLE_JOBS = {"cat": "cat $F", "echo": "(echo text >$F)"}
SINGLE_FILES, SINGLE_PAUSE_S = 10, 0.05


def make_tree(local: Path, files: int) -> None:
    """Makes tree/sites/gN/site-M.conf, with an archive and a git index outside of it."""
    for number in range(files):
        folder = local / f"tree/sites/g{number // FILES_PER_FOLDER}"
        folder.mkdir(parents=True, exist_ok=True)
        (folder / f"site-{number}.conf").write_text(
            f"map $host $site{number} {{ default {number}; }}\n" + "# filler\n" * 24)
    shell("""cd $L; chmod 755 .; find tree -exec touch -d 2020-01-01 {} +
             tar -C tree -cf tree.tar sites; git init -q --bare git
             cd tree; export GIT_DIR=../git GIT_WORK_TREE=.
             git config core.checkStat minimal; git config core.trustctime false
             git add .; git -c user.name=t -c user.email=t@localhost commit -qm t""", {"L": local})


def prepare(cluster: Cluster, mount: Path, local: Path) -> dict[str, object]:
    """Copies the tree into the cluster. Returns the variables of the jobs."""
    variables: dict[str, object] = {"M": mount, "L": local}
    cluster.work.chmod(0o755)
    shell("cp -a $L/tree $M; rm -rf $L/copy $L/user; install -d -o nobody $L/user", variables)
    temporary = " ".join(f"{kind}_temp_path {local}/t;"
                         for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (local / "nginx.conf").write_text(
        f"pid {local}/pid; error_log /dev/null; events {{}} http {{ access_log off; {temporary}"
        f" variables_hash_max_size 65536; include {mount}/tree/sites/*/*.conf; }}\n")
    return {**variables, "R": (mount / ".fs/revision").read_text().strip()}


def try_to_lead(cluster: Cluster) -> bool:
    if not cluster.leads(LEADER):
        subprocess.run([cluster.program, "member", "--data", cluster.data(LEADER), "transfer",
                        f"m{LEADER}"], capture_output=True)
    return cluster.leads(LEADER)


def read_counters(cluster: Cluster, host: int) -> dict[str, int]:
    text = (cluster.mount(host) / ".fs/status").read_text() + cluster.metrics(host)
    return {name: int(re.findall(rf"^(?:concordfs_)?{name}(?::|_total) (\d+)", text, re.M)[0])
            for name in COUNTERS}


def measure(cluster: Cluster, host: int, job: str, files: int,
            variables: dict[str, object]) -> dict[str, float]:
    """Runs a job. Returns the counters and the time in ms for each file."""
    command, paused_s = TREE_JOBS.get(job), 0.0
    if command is None:
        files, paused_s = SINGLE_FILES, SINGLE_FILES * SINGLE_PAUSE_S
        command = (f"for i in $(seq {files}); do F=$M/tree/sites/g0/site-$i.conf; "
                   f"sleep {SINGLE_PAUSE_S}; {SINGLE_JOBS[job]}; done")
    time.sleep(EXPIRY_S)
    wait_until(f"m{LEADER} leads", lambda: try_to_lead(cluster))
    # Reading the counters makes requests too. Two readings show how many to subtract.
    first, before = read_counters(cluster, host), read_counters(cluster, host)
    began = time.monotonic()
    shell(command, variables)
    elapsed_s = time.monotonic() - began - paused_s
    after = read_counters(cluster, host)
    after["requests"] -= before["requests"] - first["requests"]
    return {"ms": elapsed_s * 1000 / files,
            **{name: (after[name] - before[name]) / files for name in COUNTERS}}


def run_jobs(cluster: Cluster, side: str, rtt_ms: float, local: Path,
             options: argparse.Namespace) -> None:
    host = LEADER if options.on == "leader" else FOLLOWER
    variables = prepare(cluster, cluster.mount(host), local)
    cluster.set_round_trip(rtt_ms)
    for job in [*TREE_JOBS, *SINGLE_JOBS]:
        if not job.startswith(tuple(options.jobs.split(","))) or not shutil.which(job.split()[0]):
            continue
        each = measure(cluster, host, job, options.files, variables)
        trips = f"{each['ms'] / rtt_ms:.2f}" if rtt_ms else "-"
        print(f"{rtt_ms:4g} {cluster.reads:7} {side:9} {job:20} {each['requests']:8.1f}",
              *(f"{each[name]:7.2f}" for name in ("read_rounds", "entries", "flushes", "ms")),
              f"{trips:>7}" + ("  (an election)" if each["term"] else ""), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=program_path)
    parser.add_argument("baseline", type=program_path, nargs="?", help="another build")
    parser.add_argument("--rtt", default="0,2,20", help="round trips in ms")
    parser.add_argument("--reads", default="strict,lease")
    parser.add_argument("--files", type=int, default=100)
    parser.add_argument("--jobs", default="", help="beginnings of names; rm -r needs cp -r")
    parser.add_argument("--on", choices=("follower", "leader"), default="follower")
    options = parser.parse_args()
    if options.files <= SINGLE_FILES:
        parser.error(f"--files must be above {SINGLE_FILES}")
    isolate()
    sides = {"ours": options.program}
    if options.baseline:
        sides["baseline"] = options.baseline
    print(" rtt reads   build     for each file       ",
          "requests  rounds entries flushes      ms   trips")
    with work_folder() as local:
        make_tree(Path(local), options.files)
        for rtt_ms in map(float, options.rtt.split(",")):
            for reads in options.reads.split(","):
                for side, program in sides.items():
                    with tempfile.TemporaryDirectory(dir=local) as work:
                        cluster = Cluster(program, Path(work), reads=reads, has_proxy=rtt_ms > 0)
                        with cluster.running():
                            run_jobs(cluster, side, rtt_ms, Path(local), options)


if __name__ == "__main__":
    main()
