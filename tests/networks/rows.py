"""The rows of the matrix: each way in which the near host connects. All keep the default timeouts."""
from collections.abc import Callable
from pathlib import Path

from .conditions import NAME, PEER_PORT, Condition
from .hosts import Wrong, until_right
from .world import World, check_equal, check_file, check_value

INVITE_HOST = "host invite web --prefix /app/"


def prepare(world: World, invite: str = "") -> None:
    world.start_server()
    if invite:
        world.invite(invite)
    world.begin()


def get(world: World) -> None:
    prepare(world)
    check_equal("the value", world.start(f"get --endpoints {world.endpoints()} --print-value-only /app/conf"), "one")


def publish(world: World) -> None:
    prepare(world, "host invite ci --prefix /app/ --publish")
    Path("folder/conf").write_text("two")
    world.start("publish --join invitation folder /app")
    check_value(world.far, "a", "two")


def import_keys(world: World) -> None:
    prepare(world)
    world.start(f"import --endpoints {world.endpoints()} --data b")
    world.near.run("serve --data b")
    check_value(world.near, "b", "one")


def join(world: World, has_listen: bool = False) -> None:
    prepare(world, "member invite")
    address = f"{world.condition.near_address}:{PEER_PORT}"
    world.start("serve --data b --name b --join invitation --learner" + f" --listen {address}" * has_listen)
    members = world.far.run("member list --data a")
    if address not in members.split():
        raise Wrong(f"no member has the address {address}: {' '.join(members.split())}")
    until_right(lambda: check_value(world.near, "b", "one"))


def members(world: World, is_restart: bool = False) -> None:
    cluster = f"--cluster a={NAME}:{PEER_PORT},b={world.condition.near_address}:{PEER_PORT}"
    world.far.run(f"serve --data a --name a --listen [::]:{PEER_PORT} {cluster}")
    if is_restart:
        world.near.run(f"serve --data b --name b {cluster}")
        until_right(lambda: world.near.run("put --data b /app/conf one"))
        world.near.run("stop --data b")
    world.begin()
    world.near.run(f"serve --data b --name b {cluster}")
    until_right(lambda: world.near.run("put --data b /app/conf two"))


def mount(world: World) -> None:
    prepare(world, INVITE_HOST)
    world.start("mount --data b --join invitation folder", undo="umount folder")
    check_file("folder/conf", "one")
    world.check_follows("folder/conf")


def mount_restart(world: World) -> None:
    world.start_server()
    world.invite(INVITE_HOST)
    world.near.run("mount --data b --join invitation folder")
    world.near.run("umount folder")
    world.begin()
    world.near.run("mount --data b folder")
    world.check_follows("folder/conf")


def sync(world: World) -> None:
    prepare(world, INVITE_HOST)
    world.start("sync --data b --join invitation folder", undo="stop folder")
    check_file("folder/conf", "one")
    world.check_follows("folder/conf")


def sync_once(world: World) -> None:
    prepare(world, INVITE_HOST)
    world.start("sync --once --data b --join invitation folder")
    check_file("folder/conf", "one")


def etcd_mount(world: World) -> None:
    prepare(world)
    world.start(f"mount --data b --endpoints {world.endpoints()} -o prefix=/app/ folder", undo="umount folder")
    check_file("folder/conf", "one")
    world.check_follows("folder/conf")


ROWS: dict[str, Callable[[World], None]] = {
    "get": get,
    "publish": publish,
    "import": import_keys,
    "join": join,
    "join_listen": lambda world: join(world, has_listen=True),
    "members": members,
    "member_restart": lambda world: members(world, is_restart=True),
    "mount": mount,
    "mount_restart": mount_restart,
    "sync": sync,
    "sync_once": sync_once,
    "etcd_mount": etcd_mount,
}


def applies(row: str, condition: Condition) -> bool:
    if condition.has_temporary_address:  # only a join chooses its own address
        return row == "join"
    if condition.has_balancer_endpoint:  # a member has no list of endpoints
        return not row.startswith(("join", "member"))
    return True
