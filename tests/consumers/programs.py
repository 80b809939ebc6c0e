"""Real programs as consumers. The servers listen on loopback, which is the only interface."""
import http.client
import ipaddress
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

from .content import Files, find_tokens
from .hosts import Stuck
from .signs import Consumer, Sign
from .world import poll, run

PORT = 8053
APACHE_MODULES = "/usr/lib/apache2/modules"


class Make(Consumer):
    sign = Sign.BUILT

    def reload(self) -> Files:
        (self.scratch / "Makefile").write_text(f"%: {self.folder}/%\n\tcat $< >$@\n")
        run("env", "-u", "MAKEFLAGS", "make", "-r", "-C", self.scratch, *self.names)
        return {name: (self.scratch / name).read_bytes() for name in self.names}


class Server(Consumer):
    def __init__(self, folder: Path, scratch: Path) -> None:
        super().__init__(folder, scratch)
        # Many servers start at once, so each takes the loopback address of its process id.
        self.address = str(ipaddress.ip_address("127.1.0.0") + os.getpid())
        run("ip", "address", "replace", self.address, "dev", "lo")  # named listens only on those it finds
        self.log, configuration = scratch / "log", scratch / "conf"
        configuration.write_text(self.configuration())
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                self.command(configuration), stdout=log, stderr=log, start_new_session=True
            )
        for _ in poll(f"{type(self).__name__} starts"):
            if self.process.poll() is not None:
                raise Stuck(f"{type(self).__name__} has ended: {self.log.read_text()}")
            if self.is_ready():
                break

    def configuration(self) -> str:
        raise NotImplementedError

    def command(self, configuration: Path) -> list[str | Path]:
        raise NotImplementedError

    def is_ready(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((self.address, PORT)) == 0

    def close(self) -> None:
        self.process.terminate()
        self.process.wait()


class Bind(Server):
    """Each file is a zone. Without recursion and validation, named does not prime the root servers."""

    sign = Sign.LOADED
    view = staticmethod(find_tokens)

    def configuration(self) -> str:
        zones = (f'zone "{x}.test" {{ type primary; file "{self.folder}/{x}"; }};' for x in self.names)
        return f"""
            options {{
                directory "{self.scratch}"; pid-file none; session-keyfile none;
                listen-on port {PORT} {{ {self.address}; }}; listen-on-v6 {{ none; }};
                recursion no; dnssec-validation no; notify no;
            }};
            controls {{ }};
            {" ".join(zones)}
        """

    def command(self, configuration: Path) -> list[str | Path]:
        return ["named", "-g", "-d", "1", "-4", "-n", "1", "-c", configuration]

    def _loads(self) -> int:
        """Returns how many loads have ended. named logs "running" before its zones are reloaded."""
        log = self.log.read_text()
        zones = re.findall(r"\.test/IN: (loaded serial|skipping load|not loaded)", log)
        return min(log.count(" running\n"), len(zones) // len(self.names))

    def is_ready(self) -> bool:
        return self._loads() > 0

    def reload(self) -> Files:
        before = self._loads()
        self.process.send_signal(signal.SIGHUP)
        for _ in poll("named reloads"):
            if self._loads() > before:
                break
        questions = [word for name in self.names for word in (f"{name}.test", "TXT")]
        records = run("dig", "-r", f"@{self.address}", "-p", str(PORT), "+noall", "+answer", *questions)
        lines = records.splitlines()
        return {
            name: find_tokens(" ".join(x for x in lines if x.startswith(f"{name}.")).encode())
            for name in self.names
        }


class WebServer(Server):
    def get(self, name: str, headers: dict[str, str]) -> tuple[http.client.HTTPResponse, bytes]:
        connection = http.client.HTTPConnection(self.address, PORT, timeout=60)
        try:
            connection.request("GET", f"/{name}", headers=headers)
            response = connection.getresponse()
            if response.status not in (200, 304):
                raise OSError(f"status {response.status}")
            return response, response.read()
        except http.client.HTTPException as error:
            raise OSError(repr(error)) from error
        finally:
            connection.close()


class Nginx(WebServer):
    """It validates its cached descriptor at each request, so that the test need not wait for that."""

    sign = Sign.DESCRIPTOR

    def configuration(self) -> str:
        kinds = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"
        return f"""
            daemon off; pid {self.scratch}/pid; events {{ }}
            http {{
                access_log off; {" ".join(f"{kind}_temp_path {self.scratch}/temp;" for kind in kinds)}
                sendfile on; open_file_cache max=100 inactive=1h; open_file_cache_valid 0;
                server {{ listen {self.address}:{PORT}; root {self.folder}; }}
            }}
        """

    def command(self, configuration: Path) -> list[str | Path]:
        return ["nginx", "-e", "stderr", "-c", configuration]

    def serve(self, name: str) -> bytes:
        return self.get(name, {})[1]


class Apache(WebServer):
    """Apache, and a browser that revalidates its copy with one header."""

    validator: str
    condition: str

    def __init__(self, folder: Path, scratch: Path) -> None:
        super().__init__(folder, scratch)
        self.conditions: dict[str, dict[str, str]] = {}

    def configuration(self) -> str:
        return f"""
            LoadModule mpm_prefork_module {APACHE_MODULES}/mod_mpm_prefork.so
            LoadModule authz_core_module {APACHE_MODULES}/mod_authz_core.so
            ServerName localhost
            Listen {self.address}:{PORT}
            User nobody
            Group nogroup
            PidFile pid
            ErrorLog log
            StartServers 1
            MinSpareServers 1
            DocumentRoot {self.folder}
        """

    def command(self, configuration: Path) -> list[str | Path]:
        return ["apache2", "-DFOREGROUND", "-d", self.scratch, "-f", configuration]

    def serve(self, name: str) -> bytes:
        response, content = self.get(name, self.conditions.get(name, {}))
        if response.status == 200:
            self.loaded[name] = content
            self.conditions[name] = {self.condition: response.headers[self.validator]}
        return self.loaded[name]


class ApacheETag(Apache):
    sign = Sign.STAMP
    validator, condition = "ETag", "If-None-Match"


class ApacheDate(Apache):
    sign = Sign.LOADED
    validator, condition = "Last-Modified", "If-Modified-Since"


PROGRAMS = (Bind, Make, Nginx, ApacheETag, ApacheDate)
