"""usage: pod_scenarios.py ARCHIVE MANIFESTS WORK      (through tests/image/run)

Follows contrib/doc/kubernetes.md with the image and the manifests. Each scenario continues with
the cluster that the previous one has left.
"""
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from pods import TIMEOUT_S, Node, Pod, read_manifest, run


def until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, f"not within {TIMEOUT_S} s: {what}"
        time.sleep(0.5)


class Cluster:
    """The pods of the StatefulSet by their ordinal, and the files that were saved in them."""

    def __init__(self, node: Node, manifests: Path) -> None:
        self.node, self.manifests = node, manifests
        objects = read_manifest(manifests / "members.yaml")
        self.spec = objects["StatefulSet"]["spec"]
        # This check behaves as Kubernetes does with these settings.
        assert self.spec["podManagementPolicy"] == "Parallel" and self.spec["replicas"] == 3
        assert objects["Service"]["spec"]["publishNotReadyAddresses"]
        assert objects["Service"]["metadata"]["name"] == self.spec["serviceName"]
        self.members: dict[int, Pod] = {}
        self.app: Pod | None = None
        self.saved: list[str] = []

    def start(self, *ordinals: int) -> None:
        for ordinal in ordinals:
            name, spec = f"concordfs-{ordinal}", self.spec["template"]["spec"]
            volume = self.spec["volumeClaimTemplates"][0]["metadata"]["name"]
            claim = {"name": volume, "persistentVolumeClaim": {"claimName": f"{volume}-{name}"}}
            self.members[ordinal] = Pod(self.node, name,
                                        spec | {"volumes": spec["volumes"] + [claim]})
        time.sleep(2)  # the members meet missing and outdated records first
        for ordinal in ordinals:
            self.node.publish(self.members[ordinal], self.spec["serviceName"])

    def start_pod(self, manifest: str) -> Pod:
        pod = read_manifest(self.manifests / manifest)["Pod"]
        return Pod(self.node, pod["metadata"]["name"], pod["spec"])

    def stop(self, *ordinals: int) -> None:
        for ordinal in ordinals:
            assert self.members.pop(ordinal).delete() == 0, "SIGTERM stops a member in order"

    def delete_with_volume(self, *ordinals: int) -> None:
        for ordinal in ordinals:
            self.members.pop(ordinal).delete()
            shutil.rmtree(self.node.claim(f"data-concordfs-{ordinal}"))

    def command(self, ordinal: int, *words: str) -> str:
        return self.members[ordinal].exec("concordfs", *words)

    def await_ready(self, *ordinals: int) -> None:
        for ordinal in ordinals:
            for kind in "startup", "readiness", "liveness":
                until(f"{kind} of {ordinal}", lambda: self.members[ordinal].passes(kind))

    def invite(self, ordinal: int, through: int, *options: str) -> None:
        name = f"concordfs-{ordinal}"
        invitation = self.command(through, "member", "invite", *options, name)
        self.node.secrets["concordfs-join"] = {name: invitation}

    def join(self, ordinal: int) -> None:
        self.start(ordinal)
        self.await_ready(ordinal)
        del self.node.secrets["concordfs-join"]

    def replace(self, ordinal: int, through: int) -> None:
        self.invite(ordinal, through, "--replace")
        self.delete_with_volume(ordinal)
        self.join(ordinal)

    def save(self, ordinal: int) -> None:
        """Saves one more file, and waits until the application has all of them."""
        name = f"file{len(self.saved):02}"
        self.command(ordinal, "put", f"/app/{name}", f"{name}\n")
        self.saved.append(name)
        until("the application has the files", self.is_delivered)

    def is_delivered(self) -> bool:
        return not self.app or self.app.exec("sh", "-c", "cat /config/*").split() == self.saved

    def check_complete(self) -> None:
        self.save(0)
        for ordinal in self.members:
            values = self.command(ordinal, "get", "--prefix", "--print-value-only", "/app/")
            assert values.split() == self.saved, values
        lines = self.command(0, "member", "list").splitlines()
        assert len(lines) == len(self.members) and all(" voter" in line for line in lines), lines

    def check_no_quorum(self, ordinal: int) -> None:
        pod = self.members[ordinal]
        until(f"{ordinal} responds", lambda: pod.passes("startup"))
        output = pod.exec("sh", "-c", "! concordfs put /refused value 2>&1")
        assert "leader" in output, output
        assert pod.passes("liveness") and not pod.passes("readiness")

    def check_refused(self, ordinal: int) -> None:
        pod = self.members[ordinal]
        assert pod.wait() == 1 and "this cluster exists" in pod.log()
        assert "starting the cluster" not in pod.log()


def install(cluster: Cluster) -> None:
    cluster.start(0, 1, 2)
    cluster.await_ready(0, 1, 2)
    status = cluster.members[0].exec("cat", "/proc/1/status")
    assert "Uid:\t65532\t65532" in status and "CapEff:\t0000000000000000" in status, status
    cluster.check_complete()
    for value in "old\n", "new\n":
        cluster.command(0, "put", "/other", value)
    assert "-old\n+new" in cluster.command(0, "diff", "--data", "/data/concordfs", "/other")


def run_sidecar(cluster: Cluster) -> None:
    invitation = cluster.command(0, "host", "invite", "app", "--prefix", "/app/",
                                 "--uses", "10000", "--ttl", "90d", "--ephemeral")
    cluster.node.secrets["app-invitation"] = {"invitation": invitation}
    app = cluster.app = cluster.start_pod("sidecar.yaml")
    assert cluster.is_delivered()
    until("the sidecar is healthy", lambda: app.passes("liveness", "sync"))
    cluster.save(1)
    until("the hook has run", lambda: "the files have changed\n" in app.log("sync"))


def restart_one_by_one(cluster: Cluster) -> None:
    for ordinal in 2, 1, 0:
        cluster.stop(ordinal)
        cluster.save((ordinal + 1) % 3)
        cluster.start(ordinal)
        cluster.await_ready(ordinal)
    cluster.check_complete()


def restart_all_with_client_port(cluster: Cluster) -> None:
    cluster.stop(0, 1, 2)
    cluster.spec["template"]["spec"]["containers"][0]["args"] += [
        "--listen-client=0.0.0.0:2379", "--advertise-client=http://$(POD).$(DOMAIN):2379"]
    cluster.start(0, 1, 2)
    cluster.await_ready(0, 1, 2)
    cluster.check_complete()
    assert cluster.command(0, "get", "--endpoints", "concordfs-1.concordfs:2379", "/app/file00")


def lose_volume(cluster: Cluster) -> None:
    cluster.delete_with_volume(2)
    cluster.start(2)
    cluster.check_refused(2)
    cluster.save(0)
    cluster.replace(2, through=0)
    cluster.check_complete()


def lose_first_volume_while_others_are_down(cluster: Cluster) -> None:
    cluster.stop(1, 2)
    cluster.delete_with_volume(0)
    cluster.start(0)
    cluster.check_no_quorum(0)
    cluster.start(1)  # with the vote of 0, it would have a quorum
    cluster.check_refused(0)
    cluster.members[0].restart()
    cluster.check_no_quorum(1)
    cluster.check_refused(0)
    cluster.start(2)
    cluster.await_ready(1, 2)
    cluster.replace(0, through=1)
    cluster.check_complete()


def lose_volume_of_replacement(cluster: Cluster) -> None:
    cluster.delete_with_volume(0)
    cluster.start(0)
    pod = cluster.members[0]  # it keeps waiting, because most first members have been replaced
    until("it is told what to do", lambda: "replace only this member" in pod.log())
    pod.exec("sh", "-c", "! concordfs put /refused value")
    assert not pod.passes("readiness") and "starting the cluster" not in pod.log()
    cluster.replace(0, through=2)
    cluster.check_complete()


def grow_and_shrink(cluster: Cluster) -> None:
    cluster.invite(3, 0)
    cluster.join(3)
    cluster.check_complete()
    cluster.command(0, "member", "remove", "concordfs-3")
    cluster.delete_with_volume(3)
    cluster.check_complete()


def rebuild_from_first(cluster: Cluster, *command: str) -> None:
    repair = cluster.start_pod("repair.yaml")
    repair.exec("concordfs", *command)
    repair.delete()
    cluster.start(0, 1, 2)
    cluster.await_ready(0)
    for ordinal in 1, 2:
        cluster.replace(ordinal, through=0)
    cluster.command(0, "host", "adopt")
    cluster.check_complete()


def lose_two_volumes(cluster: Cluster) -> None:
    cluster.stop(0)
    cluster.delete_with_volume(1, 2)
    cluster.start(1, 2)
    cluster.check_no_quorum(1)
    cluster.delete_with_volume(1, 2)
    rebuild_from_first(cluster, "recover", "--yes")


def restore_backup(cluster: Cluster) -> None:
    cluster.command(0, "snapshot", "save", "/tmp/backup")
    backup = (cluster.members[0].volumes["tmp"] / "backup").read_bytes()
    cluster.delete_with_volume(0, 1, 2)
    cluster.node.claim("data-concordfs-0").mkdir()
    (cluster.node.claim("data-concordfs-0") / "backup").write_bytes(backup)
    rebuild_from_first(cluster, "snapshot", "restore", "--data", "/data/concordfs",
                       "--name", "concordfs-0", "/data/backup")


def main(archive: str, manifests: str, work: str) -> None:
    cluster = Cluster(Node(Path(work)), Path(manifests))
    try:
        run(*cluster.node.podman, "load", "--input", archive)
        for scenario in (install, run_sidecar, restart_one_by_one, restart_all_with_client_port,
                         lose_volume, lose_first_volume_while_others_are_down,
                         lose_volume_of_replacement, grow_and_shrink, lose_two_volumes,
                         restore_backup):
            scenario(cluster)
            print("PASS:", scenario.__name__.replace("_", " "), flush=True)
    except (AssertionError, subprocess.SubprocessError) as error:
        for pod in cluster.members.values():
            print(f"--- {pod.name}\n{pod.log()}")
        if cluster.app:
            print(f"--- the sidecar\n{cluster.app.log('sync')}")
        print("FAIL:", getattr(error, "stderr", None) or error, flush=True)
        raise


if __name__ == "__main__":
    main(*sys.argv[1:])
