"""Network namespaces of this host: which process is in which, their ports and addresses, and work inside one."""

import contextlib
import fcntl
import ipaddress
import os
import shutil
import socket
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

import psutil

from engine import state
from engine.errors import EngineError, Fix, Refused, Unreachable
from engine.host import processes
from engine.host.namespaces import enter_network, in_thread
from engine.host.network import nft, ports
from engine.host.process_tracking import host_snapshot
from engine.host.restarting import kernel_attributes
from engine.records.causes import Cause, Reason
from engine.runtime import container_flags, installation
from engine.state import CONTAINER, PART

T = TypeVar("T")
_NAMED_NAMESPACES = ("run/netns", "run/docker/netns")  # folders of namespaces that exist without processes
_NET_ADMIN = 12  # the capability's number
_NS_GET_USERNS = 0xB701  # see ioctl_ns(2)
_SO_NETNS_COOKIE = 71  # from Linux 5.14 on
REMEDY = "Run chaosboard as root, or inside the user namespace of the node."


def namespace_inode(pid: int | str = "self") -> int:
    """The inode of the network namespace of `pid`. Raises Unreachable."""
    try:
        return os.stat(f"/proc/{pid}/ns/net").st_ino
    except OSError as error:
        raise Unreachable(f"The network of pid {pid} can't be accessed: {error.strerror}.") from None


def is_in_other_network(pid: int) -> bool:
    """Whether `pid` is known to be in another network namespace than this process."""
    with contextlib.suppress(Unreachable):
        return namespace_inode(pid) != namespace_inode()
    return False


def path(namespace: int, but: Iterable[int] = ()) -> str:
    """Returns a file for entering the network namespace with this inode, or "" if only the processes `but` keep it."""
    pids = (pid for pid in psutil.pids() if pid not in but)
    places = [Path("/proc/self/ns/net"), *(Path(f"/proc/{pid}/ns/net") for pid in pids)]
    for folder in _NAMED_NAMESPACES:
        with contextlib.suppress(OSError):
            places += list(Path("/", folder).iterdir())
    for place in places:
        with contextlib.suppress(OSError):
            if place.stat().st_ino == namespace:
                return str(place)
    return ""


def all_namespaces() -> dict[int, str]:
    """A path to each network namespace that has a process, by inode."""
    networks: dict[int, str] = {}
    for pid in psutil.pids():
        with contextlib.suppress(OSError):
            place = Path(f"/proc/{pid}/ns/net")
            networks.setdefault(place.stat().st_ino, str(place))
    return networks


def inode_or_zero(pid: int | str) -> int:
    """Returns the inode of the network namespace of `pid`, or 0 if it can't be seen."""
    with contextlib.suppress(Unreachable):
        return namespace_inode(pid)
    return 0


def refuse_last_in_namespace(namespace: int, family: list[int]) -> None:
    """Raises Refused if the network namespace would vanish when the processes `family` end."""
    if namespace not in (0, inode_or_zero("self")) and not path(namespace, family):
        raise Refused(
            f"Stopping pid {family[0]} would delete its network namespace, so the process "
            "could not be restarted there.",
            "Give the namespace a name (`ip netns attach NAME PID`), or let another process stay in it.",
        )


def read_cookie(place: str) -> int:
    """Returns an ID of the namespace at `place` that the kernel never reuses, unlike its inode, or 0 if it is unknown."""

    def ask_socket() -> int:
        with socket.socket() as asked:
            return int.from_bytes(asked.getsockopt(socket.SOL_SOCKET, _SO_NETNS_COOKIE, 8), sys.byteorder)

    with contextlib.suppress(OSError, Refused):
        return inside(place, ask_socket)
    return 0


def path_for_restart(namespace: int, cookie: int = 0) -> str:
    """Returns the file by which a restarted process enters its network again, or "" for this process's network. Raises
    Unreachable if it is gone.
    """
    if namespace in (0, inode_or_zero("self")):
        return ""
    place = path(namespace)
    if not place or (cookie and read_cookie(place) not in (0, cookie)):
        raise Unreachable(
            "The process was not restarted, because its network namespace is gone.",
            "Start it by hand in the right network.",
        )
    return place


def inside(place: str, work: Callable[[], T]) -> T:
    """Runs `work` in a new thread in the network namespace at `place`, and returns its result.

    Raises Refused where the namespace cannot be entered, and whatever `work` raises.
    """

    def enter_and_work() -> T:
        try:
            enter_network(place)
        except OSError as error:
            message = f"The network namespace at {place} cannot be entered: {error.strerror}."
            raise Refused(message, REMEDY) from None
        return work()

    return in_thread(enter_and_work)


def why_not_change() -> str:
    """Why nothing can be changed in the networks of this host; "" where it can be tried."""
    return str(_missing_rights() or "")


def refusal() -> Refused | None:
    """Returns why this host can't make firewall rules, with the remedy, or None if it can."""
    if missing := _missing_rights():
        return missing
    if nft.why_not_available():
        fix = Fix("install", "apt-get install libnftables1") if shutil.which("apt-get") else None
        return Refused("Network faults need libnftables.", "Install the nftables package.", fix=fix)
    return None


def _missing_rights() -> Refused | None:
    if not Path("/proc/self/ns/net").exists():
        return Refused("This fault needs Linux.", "Put chaosboard's link proxy in front of the node instead.")
    if remedy := container_flags.remedy(container_flags.NETWORK):
        return Refused("Network faults need more privileges.", remedy)
    if kernel_attributes.has_capability(_NET_ADMIN):
        return None
    if os.geteuid() == 0:
        return Refused("Network faults need more privileges.", "Give chaosboard the capability NET_ADMIN.")
    fix = Fix("root", installation.up_as_root(state.root()))
    return Refused(Reason("Network faults need root.", Cause.NEEDS_ROOT), "Run chaosboard as root.", fix=fix)


@host_snapshot.once
def addresses(place: str) -> list[str]:
    """The addresses of the devices in a namespace, without loopback ones."""

    def list_addresses() -> list[str]:
        texts = [a.address.partition("%")[0] for group in psutil.net_if_addrs().values() for a in group]
        return sorted({text for text in texts if _is_address(text) and not _is_loopback(text)})

    return inside(place, list_addresses)


def _is_address(text: str) -> bool:
    with contextlib.suppress(ValueError):
        return bool(ipaddress.ip_address(text))
    return False


def _is_loopback(text: str) -> bool:
    return ipaddress.ip_address(text).is_loopback


def listening_ports(pids: Iterable[int], namespace_of: int) -> list[int]:
    """The TCP ports on which `pids` listen in the network namespace of the process `namespace_of`."""
    return ports.held_by(pids, ports.sockets(namespace_of, ports.TCP))


def bound_ports(pids: Iterable[int], namespace_of: int) -> list[int]:
    """Returns the TCP ports on which `pids` listen, and their UDP ports that take datagrams from any sender."""
    return ports.held_by(pids, ports.sockets(namespace_of, ports.TCP | ports.UDP))


def lifeline_ports(pid: int) -> list[int]:
    """Returns the ports in the network of `pid` that keep this host and chaosboard reachable. Faults spare them."""
    namespace, pids = namespace_inode(pid), []
    for process, name in processes.each_with("name"):
        with contextlib.suppress(OSError, psutil.Error, EngineError):
            if namespace_inode(process.pid) != namespace:
                continue
            if name in processes.HOST_LIFELINES or PART in process.environ():
                pids.append(process.pid)
    for _, host, port in processes.own_services():
        if processes.is_local(host):
            pids += processes.listeners(port)
    return listening_ports(pids, pid)


def own_endpoints() -> list[tuple[str, int]]:
    """(address, port) of the servers that chaosboard itself uses: packets to and from them are never blocked.

    Raises Refused where the name of one cannot be resolved, as it could not be spared.
    """
    endpoints = []
    for name, host, port in processes.own_services():
        try:
            addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        except OSError as error:
            raise Refused(
                f"Can't resolve {host} from chaosboard's own {name}: {error.strerror}. The fault might block that connection.",
                f"Use an IP address in {name}.",
            ) from None
        endpoints += [(str(info[4][0]), port) for info in addresses]
    return sorted(set(endpoints))


def name_servers() -> list[tuple[str, int]]:
    """(address, port) of the name servers of this host."""
    servers = []
    with contextlib.suppress(OSError), open("/etc/resolv.conf") as lines:
        for words in map(str.split, lines):
            if (
                words[:1] == ["nameserver"]
                and len(words) > 1
                and _is_address(address := words[1].partition("%")[0])
            ):
                servers.append((address, 53))
    return servers


def is_forwarded(place: str, reached_at: Iterable[str]) -> bool:
    """Whether clients arrive on the loopback device of the namespace at `place`.

    Rootless Podman and Docker forward a port of the host's loopback address that way.
    """
    if not any(map(_is_loopback, reached_at)):
        return False
    with (
        contextlib.suppress(OSError),
        open(place) as namespace,
        open(fcntl.ioctl(namespace, _NS_GET_USERNS)) as owner,
    ):
        return os.fstat(owner.fileno()).st_ino != os.stat("/proc/self/ns/user").st_ino
    return False


def is_host_namespace(namespace: int) -> bool:
    """Whether a namespace is that of this process or of the host's first process, which others share."""
    if CONTAINER in os.environ:  # both are in the pod
        return False
    with contextlib.suppress(Unreachable):
        if namespace_inode(1) == namespace:
            return True
    return namespace_inode() == namespace
