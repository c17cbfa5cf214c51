"""A network segment: each node has a network namespace, an address and a virtual cable (veth) to the switch.

The switch's ends of the cables are in a namespace of their own, the hub. Clients of the nodes use one more port,
`clients`: with root it is this host itself, which gets a device and an address in the segment; without root it is a
namespace like those of the nodes. Each namespace is marked with an address on its loopback device that is derived
from the lab's folder.
"""

import hashlib
import ipaddress
import socket
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from engine.errors import EngineError
from engine.lab import namespaces

CLIENTS = "clients"
_FIRST_NETWORK, _LAST_NETWORK = 209, 249  # 10.209.x.0/24 to 10.249.x.0/24: where few networks are
_LOCK = "\0chaosboard-lab-segment"  # an abstract socket: one lab of a host chooses its network at a time
_CLIENTS_HOST = 254  # the last byte of the address of `clients`
LOCK_TIMEOUT = 10.0  # seconds to wait for another lab that is being built


@dataclass(frozen=True)
class Seat:
    """A port: `space` is a descriptor of its namespace, `device` the switch's end of the cable, `far` the other."""

    name: str
    address: str
    mac: str
    device: str
    far: str
    space: int
    own: bool = True  # whether its namespace was made for the lab


@dataclass(frozen=True)
class Segment:
    folder: Path
    network: str
    hub: int
    seats: list[Seat] = field(default_factory=list)

    @property
    def networks(self) -> dict[str, int]:
        """The inodes of the namespaces that were made for the lab."""
        spaces = {seat.name: seat.space for seat in self.seats if seat.own} | {"hub": self.hub}
        return {name: namespaces.inode_of(space) for name, space in spaces.items()}

    def address(self, name: str) -> str:
        return next(seat.address for seat in self.seats if seat.name == name)


def mark(folder: Path) -> str:
    """The address of 127.0.0.0/8 that marks the namespaces of the lab in `folder`."""
    a, b, c = _digest(folder)[:3]
    return f"127.{128 + a % 126}.{b}.{1 + c % 254}"


def is_in_lab(pid: int, folder: Path) -> bool:
    """Whether `pid` is in a namespace with the mark of the lab in `folder`."""
    with suppress(OSError):
        return f" {mark(folder)}\n" in Path(f"/proc/{pid}/net/fib_trie").read_text()
    return False


def device_of(folder: Path) -> str:
    """The name of the lab's device on this host."""
    return f"cb{_digest(folder).hex()[:8]}"


def build(folder: Path, names: Sequence[str], root: bool) -> Segment:
    """Makes the namespaces and cables; raises EngineError where no network is free."""
    with _hold_host_lock():
        network = _find_free_network(folder)
        segment = Segment(folder, str(network), _create_marked_namespace(folder))
        for i, name in enumerate(names, start=1):
            _add_seat(segment, name, str(network[i]), i, _create_marked_namespace(folder), "e0")
        space, far = (
            (namespaces.own_network(), device_of(folder))
            if root
            else (_create_marked_namespace(folder), "e0")
        )
        _add_seat(segment, CLIENTS, str(network[_CLIENTS_HOST]), _CLIENTS_HOST, space, far, own=not root)
    return segment


def _add_seat(
    segment: Segment, name: str, address: str, number: int, space: int, far: str, own: bool = True
) -> None:
    from pyroute2 import IPRoute

    digest = _digest(segment.folder)
    mac, other = (f"02:cb:{digest[0]:02x}:{digest[1]:02x}:{side}:{number:02x}" for side in ("00", "01"))
    device = f"s{number}"
    alias = f"chaosboard lab {segment.folder}"[:250]
    with namespaces.inside(segment.hub), IPRoute() as route:
        route.link(
            "add",
            ifname=device,
            kind="veth",
            address=other,
            peer={"ifname": far, "address": mac, "net_ns_fd": space},
        )
        route.link("set", index=route.link_lookup(ifname=device)[0], state="up")
    with namespaces.inside(space), IPRoute() as route:
        with suppress(OSError):
            Path(f"/proc/sys/net/ipv6/conf/{far}/disable_ipv6").write_text("1")
        index = route.link_lookup(ifname=far)[0]
        route.link("set", index=index, ifalias=alias)
        route.addr("add", index=index, address=address, prefixlen=24)
        route.link("set", index=index, state="up")
    segment.seats.append(
        Seat(name=name, address=address, mac=mac, device=device, far=far, space=space, own=own)
    )


def _create_marked_namespace(folder: Path) -> int:
    """Creates a network namespace with the lab's mark, and returns its descriptor."""
    from pyroute2 import IPRoute

    space = namespaces.new_network()
    with namespaces.inside(space), IPRoute() as route:
        loopback = route.link_lookup(ifname="lo")[0]
        route.link("set", index=loopback, state="up")
        route.addr("add", index=loopback, address=mark(folder), prefixlen=32)
    return space


def _find_free_network(folder: Path) -> ipaddress.IPv4Network:
    """A network that no route of this host but the default one leads to."""
    taken = list(_routed_networks())
    for candidate in _candidates(folder):
        if not any(candidate.overlaps(network) for network in taken):
            return candidate
    raise EngineError("No private network of 10.209.0.0/24 to 10.249.255.0/24 is free on this machine.")


def _candidates(folder: Path) -> Iterator[ipaddress.IPv4Network]:
    digest = int.from_bytes(_digest(folder)[:4], "big")
    span = (_LAST_NETWORK - _FIRST_NETWORK + 1) * 256
    for i in range(span):
        second, third = divmod((digest + i) % span, 256)
        yield ipaddress.IPv4Network(f"10.{_FIRST_NETWORK + second}.{third}.0/24")


def _routed_networks() -> Iterator[ipaddress.IPv4Network]:
    from pyroute2 import IPRoute

    with IPRoute() as route:
        for entry in route.get_routes(family=socket.AF_INET):
            if entry["dst_len"] and (destination := entry.get("dst")):
                yield ipaddress.IPv4Network(f"{destination}/{entry['dst_len']}", strict=False)


def _digest(folder: Path) -> bytes:
    return hashlib.sha256(str(folder).encode()).digest()


@contextmanager
def _hold_host_lock() -> Iterator[None]:
    """Holds a lock of this host, which ends with this process at the latest."""
    end = time.monotonic() + LOCK_TIMEOUT
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as lock:
        while True:
            try:
                lock.bind(_LOCK)
                break
            except OSError:
                if time.monotonic() > end:
                    raise EngineError("Another lab is being created on this host.", "Try again.") from None
                time.sleep(0.02)
        yield
