"""Clients of the etcd API, through the JSON gateway and gRPC, with new connections each round."""
import json
import ssl
from base64 import b64encode
from contextlib import closing
from http.client import HTTPResponse, HTTPSConnection
from itertools import cycle
from random import Random
from typing import Any

from .cluster import Cluster, Member
from .world import PATIENCE_S, Failure, expect, wait_until

KEYS_PER_ROUND = 100
KEYS_PER_TRANSACTION = 10
SIZES = (15, 150, 500, 2000)  # random bytes of a value, which is twice as long in hex
LONG_LEASE_S, SHORT_LEASE_S = 3600, 2


def encode(data: bytes) -> str:
    return b64encode(data).decode()


def keys_of_round(number: int) -> dict[str, bytes]:
    """Return the range of the keys below /api/NUMBER/. "0" is the character after "/"."""
    return {"key": b"/api/%d/" % number, "range_end": b"/api/%d0" % number}


class Gateway(HTTPSConnection):
    def __init__(self, member: Member) -> None:
        # The certificates are issued by the shifted clock, and this process has the real one.
        # So only the gRPC clients, which run with the shifted clock, can verify them.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        super().__init__("127.0.0.1", member.client_port, timeout=PATIENCE_S, context=context)

    def fetch(self, path: str, body: object = None) -> HTTPResponse:
        self.request("POST" if body else "GET", path,
                     json.dumps(body, default=encode) if body else None)
        response = self.getresponse()
        if response.status != 200:
            raise Failure(f"{path} at port {self.port}: {response.status} {response.read()!r}")
        return response

    def call(self, method: str, **fields: object) -> Any:
        return json.load(self.fetch(f"/v3/{method}", fields))


class ApiLoad:
    def __init__(self, cluster: Cluster, random: Random) -> None:
        self.members = cluster.members
        self.random = random

    def play(self, number: int) -> None:
        first, second, third = self.random.sample(self.members, 3)
        with closing(Gateway(first)) as writer, closing(Gateway(second)) as reader, \
                closing(Gateway(third)) as watcher:
            stream = watcher.fetch("/v3/watch", {"create_request": keys_of_round(number)})
            expect("the watch is created", json.loads(stream.readline())["result"]["created"], True)
            abandoned = writer.call("lease/grant", TTL=SHORT_LEASE_S)["ID"]
            lease = writer.call("lease/grant", TTL=LONG_LEASE_S)["ID"]
            puts = self._write(writer, number, lease)
            items = reader.call("kv/range", **keys_of_round(number))["kvs"]
            expect("the range", {item["key"]: item["value"] for item in items}, dict(puts))
            events: list[tuple[str, str]] = []
            while len(events) < len(puts):
                events += [(event["kv"]["key"], event["kv"]["value"])
                           for event in json.loads(stream.readline())["result"]["events"]]
            expect("the events", events, puts)
            reader.call("lease/revoke", ID=lease)
            if number:
                deleted = reader.call("kv/deleterange", **keys_of_round(number - 1))["deleted"]
                # The other half was deleted with the lease of that round.
                expect("the keys without a lease", int(deleted), KEYS_PER_ROUND // 2)
            wait_until("the abandoned lease expires",
                       lambda: reader.call("lease/timetolive", ID=abandoned).get("TTL") == "-1")
        self._use_grpc(first, second, number)

    def _write(self, gateway: Gateway, number: int, lease: str) -> list[tuple[str, str]]:
        """Writes the keys in guarded transactions, and attaches every second one to the lease."""
        puts = []
        for first in range(0, KEYS_PER_ROUND, KEYS_PER_TRANSACTION):
            keys = [keys_of_round(number)["key"] + b"%d" % (first + index)
                    for index in range(KEYS_PER_TRANSACTION)]
            items = [(key, self.random.randbytes(self.random.choice(SIZES)).hex().encode())
                     for key in keys]
            revision = gateway.call("kv/put", key=keys[0], value=b"guard")["header"]["revision"]
            result = gateway.call(
                "kv/txn", compare=[{"key": keys[0], "target": "MOD", "mod_revision": revision}],
                success=[{"request_put": {"key": key, "value": value, "lease": attached}}
                         for (key, value), attached in zip(items, cycle((lease, "0")))])
            expect("the transaction succeeds", result.get("succeeded"), True)
            puts += [(keys[0], b"guard"), *items]
        return [(encode(key), encode(value)) for key, value in puts]

    def _use_grpc(self, writer: Member, reader: Member, number: int) -> None:
        def call(member: Member, command: str, *arguments: object) -> str:
            return member.world.concordfs(command, "--endpoints", member.endpoint, "--cacert",
                                          "ca.crt", *arguments).strip()

        call(writer, "put", "/round", number)
        expect("the value", call(reader, "get", "--print-value-only", "/round"), str(number))
        expect("the command under a lock", call(writer, "lock", f"/locks/{number}", "echo", "ran"),
               "ran")
