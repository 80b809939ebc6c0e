"""The client of tests/script/credentials: credentials.py FOLDER ADDRESS simple|signed|restarted"""
import base64
import hmac
import http.client
import json
import sys
from pathlib import Path
from typing import Any

FOLDER, ADDRESS, MODE = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
EMPTY, INVALID = "user name is empty", "invalid auth token"
OLD, DENIED = "revision of auth store is old", "permission denied"
# The bcrypt hash of the password "new". Keys are in base64: "aw==" is "k", and "ay8x" is "k/1".
HASH_OF_NEW = b"$2b$04$K1tB955qGmj1IAOnxXTdRuuMXTxxak62FHG/E7Ex6c1q3JXRQilnm"
KEY = {"key": "aw=="}
NAME = {"name": "aw=="}
LEADER = {"leader": {"name": "aw==", "key": "ay8x", "rev": "1"}}
METHODS: dict[str, Any] = {
    "kv/range": KEY, "kv/put": KEY, "kv/deleterange": KEY, "kv/txn": {}, "kv/compaction": {},
    "watch": {"create_request": KEY},
    "lease/grant": {"TTL": 60}, "lease/revoke": {"ID": 1}, "lease/keepalive": {"ID": 1},
    "lease/timetolive": {"ID": 1}, "lease/leases": {},
    "lock/lock": NAME, "lock/unlock": KEY,
    "election/campaign": NAME, "election/leader": NAME, "election/observe": NAME,
    "election/proclaim": LEADER, "election/resign": LEADER,
    **{f"cluster/member/{name}": {} for name in "add remove update list promote".split()},
    **{f"maintenance/{name}": {} for name in
       "alarm status defragment hash hashkv snapshot transfer-leadership downgrade".split()},
    **{f"auth/{name}": {} for name in "enable disable status".split()},
    **{f"auth/user/{name}": {} for name in "add get list delete changepw grant revoke".split()},
    **{f"auth/role/{name}": {} for name in "add get list delete grant revoke".split()},
}
failures = 0


def post(path: str, body: Any, token: str = "") -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(ADDRESS, timeout=60)
    connection.request("POST", f"/v3/{path}", json.dumps(body),
                       {"Authorization": token} if token else {})
    return connection.getresponse()


def call(path: str, body: Any, token: str = "") -> str:
    """Returns the response, or the first message of a stream."""
    with post(path, body, token) as response:
        return response.readline().decode()


def expect(what: str, got: str, part: str) -> None:
    global failures
    if part not in got:
        failures += 1
        print(f"wrong: {what}: {got!r} has no {part!r}")


def change(path: str, body: Any, token: str = "") -> None:
    expect(path, call(path, body, token), '"header"')


def login(name: str, password: str = "pw") -> str:
    response = json.loads(call("auth/authenticate", {"name": name, "password": password}))
    return str(response.get("token", ""))


def expect_passwords(name: str, valid: list[str]) -> None:
    found = [password for password in ("", "pw", "new") if login(name, password)]
    expect(f"passwords of {name}", str(found), str(valid))


def sign(secret: bytes = b"not so secret", **claims: Any) -> str:
    """Returns a JWT for root, with claims added or replaced."""
    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    payload = json.dumps({"username": "root", "revision": 1000, **claims})
    text = encode(b'{"alg":"HS256"}') + "." + encode(payload.encode())
    return text + "." + encode(hmac.digest(secret, text.encode(), "sha256"))


def expect_refused(kind: str, token: str, error: str) -> None:
    for path, body in METHODS.items():
        expect(f"{path} with {kind}", call(path, body, token), f"etcdserver: {error}")


def add_user(name: str, role: str, token: str = "") -> None:
    change("auth/user/add", {"name": name, "password": "pw"}, token)
    change("auth/user/grant", {"user": name, "role": role}, token)


def check_credentials(root: str) -> None:
    tokens = {}
    for name in ("deleted", "replaced", "changed"):
        add_user(name, "root", root)
        tokens[name] = login(name)
        change("kv/put", KEY, tokens[name])
    for name in ("deleted", "replaced"):
        change("auth/user/delete", {"name": name}, root)
    add_user("replaced", "root", root)
    change("auth/user/changepw", {"name": "changed", "password": "new"}, root)
    table = [("no token", "", EMPTY), ("nonsense", "a.b.c", INVALID),
             ("a cut token", root[:-1], INVALID)]
    table += [(f"a {name} user", token, INVALID if MODE == "simple" else OLD)
              for name, token in tokens.items()]
    if MODE == "signed":
        change("kv/put", KEY, sign())
        table += [("an expired token", sign(exp=1), INVALID),
                  ("a negative expiry", sign(exp=-1), INVALID),
                  ("an expiry as text", sign(exp="1"), INVALID),
                  ("an early token", sign(nbf=1e12), INVALID),
                  ("another key", sign(b"other"), INVALID),
                  ("an unknown user", sign(username="nobody"), DENIED)]
    for row in table:
        expect_refused(*row)


def check_hashes(root: str) -> None:
    hashed = {"hashedPassword": base64.b64encode(HASH_OF_NEW).decode()}
    change("auth/user/add", {"name": "h", **hashed}, root)
    expect_passwords("h", ["new"])
    changes: list[tuple[dict[str, str], list[str]]] = [
        ({"password": "pw", **hashed}, ["pw"]), ({}, []), (hashed, ["new"])]
    for body, valid in changes:
        change("auth/user/changepw", {"name": "h", **body}, root)
        expect_passwords("h", valid)
    # Not base64; the base64 of "new", which is no hash; a hash without base64.
    for wrong in ("!", "bmV3", HASH_OF_NEW.decode()):
        response = call("auth/user/changepw", {"name": "h", "hashedPassword": wrong}, root)
        expect(wrong, response, "not a bcrypt hash")
    expect_passwords("h", ["new"])


def check_watches(root: str) -> None:
    """The end of the second watch shows that the member has checked both again."""
    change("auth/role/add", {"name": "reader"}, root)
    change("auth/role/grant", {"name": "reader", "perm": KEY}, root)
    watches = []
    for name in ("keeps", "loses"):
        add_user(name, "reader", root)
        watches.append(post("watch", {"create_request": KEY}, login(name)))
        expect(name, watches[-1].readline().decode(), '"created"')
    change("auth/user/changepw", {"name": "keeps", "password": "new"}, root)
    change("auth/user/revoke", {"name": "loses", "role": "reader"}, root)
    expect("a watch without its role", watches[1].readline().decode(), DENIED)
    future: dict[str, object] = {**KEY, "revision": 1000000, "serializable": True}
    expect("a future revision without the role", call("kv/range", future, login("loses")), DENIED)
    change("kv/put", KEY, root)
    expect("a watch after a new password", watches[0].readline().decode(), '"events"')


def main() -> None:
    if MODE == "restarted":
        change("kv/put", KEY, login("root"))
        expect_refused("a token from before", (FOLDER / "simple.token").read_text(), INVALID)
        return
    add_user("root", "root")
    change("auth/enable", {})
    root = login("root")
    (FOLDER / f"{MODE}.token").write_text(root)
    check_credentials(root)
    check_hashes(root)
    check_watches(root)


main()
sys.exit(failures > 0)
