"""Runs the pods of a Kubernetes manifest under podman, as a kubelet would.

It interprets commands, variables, volumes, security contexts and probes. Each pod has a network
namespace with a new address, which dnsmasq publishes. Nothing is restarted automatically.
"""
import http.client
import importlib
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

Spec = dict[str, Any]
NAMESPACE = "demo"
NETWORK = "192.0.2"
TIMEOUT_S = 120


def run(*command: str, timeout_s: int = TIMEOUT_S) -> str:
    return subprocess.run(command, check=True, text=True, stdin=subprocess.DEVNULL,
                          capture_output=True, timeout=timeout_s).stdout.strip()


def read_manifest(path: Path) -> dict[str, Spec]:
    """Returns the objects by their kind."""
    yaml = importlib.import_module("yaml")  # mypy has no stubs for it
    return {item["kind"]: item for item in yaml.safe_load_all(path.read_text())}


def expand(text: str, variables: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), text)


class Node:
    """podman, the network and the volumes. All files are in the folder work."""

    def __init__(self, work: Path) -> None:
        self.work = work
        self.secrets: dict[str, dict[str, str]] = {}
        self.records: dict[str, str] = {}
        self.last_host = 1
        self.podman = ["podman", f"--root={work}/storage", f"--runroot={work}/run",
                       f"--tmpdir={work}/tmp", f"--network-config-dir={work}/networks",
                       "--storage-driver=vfs", "--runtime=runc", "--cgroup-manager=cgroupfs",
                       "--events-backend=none"]
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "pods", "up", "address", "02:00:00:00:00:01", "type", "bridge")
        run("ip", "address", "add", f"{NETWORK}.1/24", "dev", "pods")
        (work / "resolv.conf").write_text(
            f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\n"
            f"nameserver {NETWORK}.1\noptions ndots:5\n")
        (work / "records").touch()
        run("dnsmasq", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/",
            "--user=root", f"--addn-hosts={work}/records", f"--pid-file={work}/dnsmasq.pid")

    def connect(self) -> str:
        """Creates a network namespace, and returns its address, which is also its name."""
        self.last_host += 1
        address, cable = f"{NETWORK}.{self.last_host}", f"pod{self.last_host}"
        run("ip", "netns", "add", address)
        run("ip", "link", "add", cable, "up", "master", "pods", "type", "veth",
            "peer", "name", "eth0", "netns", address)
        run("ip", "-n", address, "address", "add", f"{address}/24", "dev", "eth0")
        for device in "lo", "eth0":
            run("ip", "-n", address, "link", "set", device, "up")
        return address

    def publish(self, pod: "Pod", service: str) -> None:
        """Until this call, DNS has the address of the previous pod of that name, like a cache."""
        self.records[f"{pod.name}.{service}.{NAMESPACE}.svc.cluster.local"] = pod.address
        lines = [f"{address} {name}\n" for name, address in self.records.items()]
        (self.work / "records.new").write_text("".join(lines))
        (self.work / "records.new").rename(self.work / "records")
        os.kill(int((self.work / "dnsmasq.pid").read_text()), signal.SIGHUP)

    def claim(self, name: str) -> Path:
        return self.work / "claims" / name


class Pod:
    """A pod whose init containers have run, and whose other containers have been started."""

    def __init__(self, node: Node, name: str, spec: Spec) -> None:
        self.node, self.name, self.spec = node, name, spec
        self.address = node.connect()
        self.folder = node.work / "pods" / name
        self.volumes = {volume["name"]: self._make_volume(volume) for volume in spec["volumes"]}
        self.main: str = spec["containers"][0]["name"]
        self.containers: dict[str, Spec] = {}
        for container in spec.get("initContainers", []):
            self._start(container, detach=container.get("restartPolicy") == "Always")
        for container in spec["containers"]:
            self._start(container, detach=True)

    def _make_volume(self, volume: Spec) -> Path:
        path: Path = self.folder / volume["name"]
        if "persistentVolumeClaim" in volume:
            path = self.node.claim(volume["persistentVolumeClaim"]["claimName"])
            (path / "lost+found").mkdir(parents=True, exist_ok=True)
        elif "secret" in volume:
            secret = volume["secret"]
            assert secret.get("optional") or secret["secretName"] in self.node.secrets
            (path / "..data").mkdir(parents=True)
            for key, value in self.node.secrets.get(secret["secretName"], {}).items():
                (path / "..data" / key).write_text(value)
                (path / key).symlink_to(f"..data/{key}")
        else:
            path.mkdir(parents=True)
            path.chmod(0o777)
        # Some storage drivers do this at every start, whatever fsGroupChangePolicy says.
        run("chgrp", "-R", str(self.spec["securityContext"]["fsGroup"]), str(path))
        run("chmod", "-R", "g+rwX", str(path))
        run("find", str(path), "-type", "d", "-exec", "chmod", "g+s", "{}", "+")
        return path

    def _variables(self, container: Spec) -> dict[str, str]:
        fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE}
        variables: dict[str, str] = {}
        for item in container.get("env", []):
            variables[item["name"]] = (expand(item["value"], variables) if "value" in item
                                       else fields[item["valueFrom"]["fieldRef"]["fieldPath"]])
        return variables

    def _security_options(self, container: Spec) -> list[str]:
        context = self.spec["securityContext"] | container["securityContext"]
        options = [f"--user={context['runAsUser']}:{context['runAsGroup']}",
                   f"--group-add={context['fsGroup']}"]
        options += [f"--cap-drop={name}" for name in context["capabilities"]["drop"]]
        if context.get("readOnlyRootFilesystem"):
            options += ["--read-only", "--read-only-tmpfs=false"]
        if not context["allowPrivilegeEscalation"]:
            options.append("--security-opt=no-new-privileges")
        return options

    def _start(self, container: Spec, detach: bool) -> None:
        self.containers[container["name"]] = container
        variables = self._variables(container)
        options = [f"--name={self._id(container['name'])}", f"--hostname={self.name}",
                   f"--detach={detach}", "--pull=never", "--log-driver=k8s-file",
                   "--http-proxy=false", f"--cgroup-parent=/{self.node.work.name}",
                   f"--network=ns:/run/netns/{self.address}",
                   f"--volume={self.node.work}/resolv.conf:/etc/resolv.conf:ro"]
        options += self._security_options(container)
        options += [f"--env={name}={value}" for name, value in variables.items()]
        for mount in container["volumeMounts"]:
            mode = "ro" if mount.get("readOnly") else "rw"
            options.append(f"--volume={self.volumes[mount['name']]}:{mount['mountPath']}:{mode}")
        words = [expand(word, variables)
                 for word in container.get("command", []) + container.get("args", [])]
        if "command" in container:
            options.append(f"--entrypoint={words.pop(0)}")
        run(*self.node.podman, "run", *options, container["image"], *words)

    def _id(self, container: str) -> str:
        return f"{self.name}.{container or self.main}"

    def exec(self, *command: str, container: str = "", timeout_s: int = TIMEOUT_S) -> str:
        return run(*self.node.podman, "exec", self._id(container), *command, timeout_s=timeout_s)

    def log(self, container: str = "") -> str:
        return subprocess.check_output([*self.node.podman, "logs", self._id(container)],
                                       text=True, stderr=subprocess.STDOUT)

    def passes(self, kind: str, container: str = "") -> bool:
        """Runs a probe once; kind is startup, liveness or readiness."""
        spec = self.containers[container or self.main]
        probe = spec[f"{kind}Probe"]
        timeout_s = probe.get("timeoutSeconds", 1)
        try:
            if "exec" in probe:
                self.exec(*probe["exec"]["command"], container=container, timeout_s=timeout_s)
                return True
            ports = {port["name"]: port["containerPort"] for port in spec["ports"]}
            connection = http.client.HTTPConnection(self.address, ports[probe["httpGet"]["port"]],
                                                    timeout=timeout_s)
            connection.request("GET", probe["httpGet"]["path"])
            return 200 <= connection.getresponse().status < 400
        except (OSError, subprocess.SubprocessError):
            return False

    def wait(self) -> int:
        """Returns the exit status of the main container, when it has ended."""
        return int(run(*self.node.podman, "wait", self._id(self.main)))

    def restart(self) -> None:
        """Starts the main container again after its end."""
        run(*self.node.podman, "start", self._id(self.main))

    def delete(self) -> int:
        """Stops the pod with SIGTERM, and returns the exit status of the main container."""
        ids = [self._id(name) for name in self.containers]
        grace_s = self.spec.get("terminationGracePeriodSeconds", 30)
        run(*self.node.podman, "stop", f"--time={grace_s}", *ids)
        status = self.wait()
        run(*self.node.podman, "rm", *ids)
        run("ip", "netns", "delete", self.address)
        shutil.rmtree(self.folder, ignore_errors=True)
        return status
