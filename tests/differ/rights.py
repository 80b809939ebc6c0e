"""The rights of the daemons, which determine what /proc shows them of the programs."""

import contextlib
import os
import shutil
import stat
import subprocess
from pathlib import Path

from .worker import checked, libc

ROOT, NO_PTRACE, YAMA, PID_NAMESPACE = RIGHTS = ("root", "no-ptrace", "yama", "pid-namespace")
NOBODY = 65534
CLONE_NEWNS = 0x20000
PR_SET_DUMPABLE = 4
FUSE = "/dev/fuse"
PTRACE_SCOPE = Path("/proc/sys/kernel/yama/ptrace_scope")


def call(*command: str) -> None:
    if status := subprocess.call(command):
        raise RuntimeError(f'"{" ".join(command)}" ended with status {status}')


def user_prefix(rights: str) -> list[str]:
    """Return the words that run a command as the user of the mounts."""
    if rights != YAMA:
        return []
    return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]


def give_to_user(rights: str, path: str) -> None:
    if rights == YAMA:
        os.chown(path, NOBODY, NOBODY)


def become_user(rights: str) -> None:
    """Become the user of the mounts, if that is not root.

    A change of the uid hides a process in /proc from its new user, so it is made dumpable again.
    """
    if rights == YAMA:
        os.setgroups([])
        os.setgid(NOBODY)
        os.setuid(NOBODY)
        checked(libc.prctl(PR_SET_DUMPABLE, 1, 0, 0, 0))


def enter_mount_namespace() -> None:
    checked(libc.unshare(CLONE_NEWNS))
    call("mount", "--make-rprivate", "/")


def share_mounts(folder: str, cleanup: contextlib.ExitStack) -> None:
    """Make the mounts that daemons create in `folder` visible to this process.

    A daemon in a PID namespace needs its own /proc, and so runs in another mount namespace.
    """
    enter_mount_namespace()
    call("mount", "--bind", "--make-shared", folder, folder)
    cleanup.callback(call, "umount", "--lazy", folder)


def provide_fuse(folder: str, cleanup: contextlib.ExitStack) -> None:
    """Enter a new mount namespace, in which the user can open /dev/fuse."""
    enter_mount_namespace()
    call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder)  # $TMPDIR may have nodev
    cleanup.callback(call, "umount", "--lazy", folder)
    device = os.path.join(folder, "fuse")
    os.mknod(device, stat.S_IFCHR | 0o600, os.stat(FUSE).st_rdev)
    give_to_user(YAMA, device)
    call("mount", "--bind", device, FUSE)
    cleanup.callback(call, "umount", "--lazy", FUSE)


def provide_yama(folder: str) -> list[str]:
    """Return the variables that preload yama.c, unless the kernel has ptrace_scope=1 itself."""
    if PTRACE_SCOPE.exists() and int(PTRACE_SCOPE.read_text()) == 1:
        return []
    library = os.path.join(folder, "yama.so")
    source = str(Path(__file__).with_name("yama.c"))
    call("cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, source)
    give_to_user(YAMA, library)
    return [f"LD_PRELOAD={library}",
            f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"]


def prepare_daemon(rights: str, program: str, folder: str,
                   cleanup: contextlib.ExitStack) -> list[str]:
    """Return the command that runs `program` with `rights`. Its mounts must be below `folder`."""
    if rights == ROOT:
        return [program]
    if rights == NO_PTRACE:
        return ["setpriv", "--bounding-set=-sys_ptrace", "--inh-caps=-sys_ptrace", program]
    if rights == PID_NAMESPACE:
        share_mounts(folder, cleanup)
        return ["unshare", "--pid", "--kill-child", "--mount-proc", "--propagation=unchanged",
                program]
    tools = os.path.join(folder, "tools")
    os.mkdir(tools)
    provide_fuse(tools, cleanup)
    copy = shutil.copy(program, tools)  # the build folder may be private
    give_to_user(rights, copy)
    return [*user_prefix(rights), "env", *provide_yama(tools), copy]
