"""The requests of the web page."""
import http.client
import os
import subprocess
import urllib.parse

from harness.waiting import FOREVER, Wait

from .world import Failure, Limit, World, cpu_ms, slurp

TIMES = 10  # the CPU time of children has a resolution of 10 ms


def web_rows(w: World, requests: dict[str, Limit]) -> None:
    def used_ms() -> float:
        """A child of the server answers each request."""
        children = f"/proc/{server.pid}/task/{server.pid}/children"
        Wait(FOREVER, 0.01).until("the children end", lambda: not slurp(children))
        ticks = sum(map(int, slurp(f"/proc/{server.pid}/stat").rsplit(")", 1)[1].split()[13:15]))
        return ticks * 1000 / os.sysconf("SC_CLK_TCK") + cpu_ms(server.pid)

    def work() -> tuple[float, float]:
        before = used_ms()
        for _ in range(TIMES):
            connection = http.client.HTTPConnection(page.netloc, timeout=120)
            connection.request("GET", f"{page.path.rstrip('/')}/api/{request}")
            response = connection.getresponse()
            body = response.read()
            connection.close()
            if response.status != 200 or body.startswith(b'{"error"'):
                raise Failure(f"{request}: {body[:300]!r}")
        return used_ms() - before, 0

    with subprocess.Popen([os.environ["P"], "web", "--port", "0", "m"], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as server:
        try:
            assert server.stdout
            page = urllib.parse.urlsplit(next(word for word in server.stdout.readline().split() if "://" in word))
            for request, limit in requests.items():
                w.note(f"web, {TIMES} times: {request}", limit, w.sample(work))
        finally:
            server.terminate()
