"""The namespaces of a lab: new networks, entering them, and a user namespace where there is no root."""

import contextlib
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Collection, Iterator
from pathlib import Path

import psutil

from engine.errors import EngineError, Refused
from engine.host.namespaces import NETWORK, OWN_NETWORK, USERS, setns, unshare
from engine.host.processes import Identity, identity, status

_RESTRICTIONS = {  # files by which a machine forbids user namespaces: the forbidding value, and the remedy
    "/proc/sys/kernel/unprivileged_userns_clone": ("0", "sysctl kernel.unprivileged_userns_clone=1"),
    "/proc/sys/kernel/apparmor_restrict_unprivileged_userns": (
        "1",
        "sysctl kernel.apparmor_restrict_unprivileged_userns=0",
    ),
    "/proc/sys/user/max_user_namespaces": ("0", "sysctl user.max_user_namespaces=10000"),
}
KILL_TIMEOUT = 5.0  # seconds for killed processes to be gone


def why_not(root: bool) -> str:
    """Why no network namespace can be made here, with root or without it; "" where one can."""
    if not os.path.exists(OWN_NETWORK):
        return "This system has no network namespaces; the lab's network needs Linux."
    if missing := [name for name in ("nsenter", "unshare") if shutil.which(name) is None]:
        return f"There is no {missing[0]} on this machine; install the package util-linux."
    result = subprocess.run(
        ["unshare", *([] if root else ["--user", "--map-root-user"]), "--net", "true"],
        capture_output=True,
        text=True,
    )
    return "" if result.returncode == 0 else _explain_refusal(root, result.stderr.strip())


def _explain_refusal(root: bool, error: str) -> str:
    if root:
        return f"This machine does not let chaosboard create a network namespace ({error}); a container may forbid it."
    for file, (value, remedy) in _RESTRICTIONS.items():
        with contextlib.suppress(OSError):
            if Path(file).read_text().strip() == value:
                return f"This machine forbids user namespaces without root ({file} is {value}): {remedy}."
    return f"This machine forbids user namespaces without root ({error})."


def new_network() -> int:
    """Creates a network namespace and returns its descriptor, without moving this thread."""
    own = os.open(OWN_NETWORK, os.O_RDONLY)
    try:
        unshare(NETWORK)
        with contextlib.suppress(OSError):  # neighbour discovery would only be noise
            Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")
        return os.open(OWN_NETWORK, os.O_RDONLY)
    finally:
        setns(own, NETWORK)
        os.close(own)


def own_network() -> int:
    """A descriptor of the network namespace in which this thread is."""
    return os.open(OWN_NETWORK, os.O_RDONLY)


def enter(network: int) -> None:
    """Moves this thread into the network namespace of a descriptor."""
    setns(network, NETWORK)


@contextlib.contextmanager
def inside(network: int) -> Iterator[None]:
    own = own_network()
    setns(network, NETWORK)
    try:
        yield
    finally:
        setns(own, NETWORK)
        os.close(own)


def enter_new_user_namespace() -> None:
    """Moves this process into a new user namespace, in which it is root and owns what it makes.

    Its network is a new and empty one too: into that of the host it could not come back.
    """
    uid, gid = os.geteuid(), os.getegid()
    try:
        unshare(USERS | NETWORK)
    except OSError:
        raise Refused(why_not(root=False) or "This process cannot enter a user namespace.") from None
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"0 {uid} 1")
    Path("/proc/self/gid_map").write_text(f"0 {gid} 1")


def inode_of(network: int) -> int:
    """The inode of a namespace, as in /proc/PID/ns/net."""
    return os.fstat(network).st_ino


def processes_in(networks: Collection[int]) -> list[Identity]:
    """The processes in the network namespaces with these inodes (those that may be seen)."""
    names, processes = {f"net:[{number}]" for number in networks}, []
    for pid in psutil.pids():
        with contextlib.suppress(OSError, EngineError):
            if os.readlink(f"/proc/{pid}/ns/net") in names:
                processes.append(identity(pid))
    return processes


def kill_all_in(networks: Collection[int], but: int = 0) -> list[Identity]:
    """Kills all processes in these namespaces, except this one and `but`; returns those that are still there."""
    end = time.monotonic() + KILL_TIMEOUT
    kept = {os.getpid(), but}
    networks = set(networks) - _host_namespace()
    while processes := [
        process for process in processes_in(networks) if process["pid"] not in kept and _is_alive(process)
    ]:
        for process in processes:
            with contextlib.suppress(OSError):
                os.kill(process["pid"], signal.SIGKILL)
        if time.monotonic() > end:
            break
        time.sleep(0.01)
    return processes


def _host_namespace() -> set[int]:
    """Returns the network namespace of the host's first process, whose processes must never be killed."""
    with contextlib.suppress(OSError):
        return {os.stat("/proc/1/ns/net").st_ino}
    return set()


def _is_alive(process: Identity) -> bool:
    return status(process) != "gone"
