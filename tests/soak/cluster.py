"""Three members with mounts, and their certificates."""
import ssl
from concurrent.futures import ThreadPoolExecutor

from harness.daemons import founders

from .world import Daemon, World, wait_until

NAMES = "abc"
LIFETIME_DAYS = 90  # of certificates, invitations and credentials
PEER_PORT, HOSTS_PORT, CLIENT_PORT = 23800, 23820, 23790  # of the first member
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


class Member(Daemon):
    def __init__(self, world: World, index: int) -> None:
        name = NAMES[index]
        self.client_port = CLIENT_PORT + index
        self.endpoint = f"127.0.0.1:{self.client_port}"
        self.certificate = world.folder / f"{name}.crt"
        self.key = world.folder / f"{name}.key"
        peers = founders({peer: f"127.0.0.1:{PEER_PORT + i}" for i, peer in enumerate(NAMES)})
        super().__init__(
            world, name, "mount", "--cluster", peers, "--listen-client", self.endpoint,
            "--open-clients", "--listen-hosts", f"127.0.0.1:{HOSTS_PORT + index}",
            "--cert", self.certificate, "--key", self.key,
            "--peer-cert", self.certificate, "--peer-key", self.key, "--peer-ca", "ca.crt")

    def concordfs(self, *arguments: object) -> str:
        return self.world.concordfs(*arguments, "--data", self.data)

    def issue_certificate(self, keeps_key: bool) -> None:
        key = ("-key", self.key) if keeps_key else (*NEW_KEY, "-keyout", "new.key")
        self.world.run("openssl", "req", "-x509", *key, "-subj", f"/CN={self.name}", "-days",
                       LIFETIME_DAYS, "-CA", "ca.crt", "-CAkey", "ca.key", "-out", "new.crt",
                       "-addext", "basicConstraints=CA:FALSE",
                       "-addext", "extendedKeyUsage=serverAuth,clientAuth",
                       "-addext", f"subjectAltName=DNS:{self.name},IP:127.0.0.1")
        if not keeps_key:
            (self.world.folder / "new.key").rename(self.key)
        (self.world.folder / "new.crt").rename(self.certificate)

    def shows_certificate(self) -> bool:
        shown = ssl.get_server_certificate(("127.0.0.1", self.client_port))
        return shown == self.certificate.read_text()

    def is_healthy(self) -> bool:
        return self.world.attempt(self.world.program, "health", self.data).returncode == 0


class Cluster:
    def __init__(self, world: World) -> None:
        self.members = [Member(world, index) for index in range(len(NAMES))]
        # Two members run all the time, so that their growth shows. The third is stopped at each
        # renewal.
        *self.permanent, self.rebooted = self.members
        world.run("openssl", "req", "-x509", *NEW_KEY, "-subj", "/CN=authority", "-days", 3650,
                  "-keyout", "ca.key", "-out", "ca.crt")
        for member in self.members:
            member.issue_certificate(keeps_key=False)
        with ThreadPoolExecutor() as pool:
            list(pool.map(Member.start, self.members))
        self.await_health()
        # A busy machine must not cause elections, which may fail a call of the etcd API.
        self.members[0].concordfs("put", ".concordfs/config/election", 2000)

    def await_health(self) -> None:
        for member in self.members:
            wait_until(f"{member.name} is healthy", member.is_healthy)

    def renew(self, keeps_keys: bool) -> None:
        """Renews all certificates while one member is stopped."""
        self.rebooted.stop()
        for member in self.members:
            member.issue_certificate(keeps_keys)
        self.rebooted.start()
        self.await_health()
        for member in self.members:
            wait_until(f"{member.name} shows its new certificate", member.shows_certificate)
