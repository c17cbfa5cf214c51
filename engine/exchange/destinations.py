"""Where the traffic goes that a fault of another tool hits, and the `to` that hits no more than that."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from engine.exchange.parts import NotKept
from engine.target import Node, Target, join_address, split_address
from engine.target.destination import Destination

MAX_ADDRESSES = 50
_HOST = re.compile(r"[A-Za-z0-9][\w.-]{0,252}|[0-9A-Fa-f:]{2,39}", re.ASCII)
_ONE_ADDRESS = re.compile(r"(?<=\.)(\d+)/32\Z|/128\Z")


@dataclass(frozen=True)
class Peers:
    """Hosts and ports as a file names them, in its `keys`."""

    keys: str
    hosts: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()
    addresses: tuple[str, ...] = ()  # "host:port"

    @classmethod
    def read(cls, keys: str, hosts: Sequence[str], ports: Sequence[str] = ()) -> "Peers":
        """Parses hosts, which may have a port, and ports. Raises NotKept for a range or an exclusion."""
        plain = [_ONE_ADDRESS.sub(r"\1", host) for host in hosts]
        addresses = [host for host in plain if re.fullmatch(r"[^:]+:\d+", host)]
        for port in (*ports, *(address.rpartition(":")[2] for address in addresses)):
            if not re.fullmatch(r"\d{1,5}", port, re.ASCII) or not 0 < int(port) < 65536:
                raise NotKept(f"can't limit it by {keys}: {port[:40]} isn't one port.")
        for host in plain:
            if not _HOST.fullmatch(host.rpartition(":")[0] if host in addresses else host):
                raise NotKept(f"can't limit it by {keys}: {host[:40]} isn't one host.")
        if len(plain) * max(len(ports), 1) > MAX_ADDRESSES:
            raise NotKept(f"can't limit it by {keys}: they have more than {MAX_ADDRESSES} addresses.")
        alone = tuple(host for host in plain if host not in addresses)
        return cls(keys, alone, tuple(map(int, ports)), tuple(addresses))

    def to(
        self, caller: Target | None, services: Sequence[Target], picked: Sequence[Node]
    ) -> tuple[str, str]:
        """Returns the fault's parameter `to` for these peers, and a note. Raises NotKept if no port is known. `picked`
        are further nodes, which the file selects as pods.
        """
        others = [service for service in services if not caller or service.name != caller.name]
        addresses = [
            *self.addresses,
            *(join_address(host, port) for host in self.hosts for port in self.ports),
        ]
        found = (
            {}
            if self.hosts and self.ports
            else {s.name: self._matching_nodes(s, caller, picked) for s in others}
        )
        whole = [s.name for s in others if s.nodes and len(found.get(s.name, ())) == len(s.nodes)]
        addresses += [node.address for nodes in found.values() for node in nodes if node.address]
        if not addresses:
            what = "a service that it depends on" if self.ports else "a service"
            raise NotKept(
                f"can't limit it by {self.keys}. Add the destination as {what}, or give host and port."
            )
        if len(whole) == 1 and len(addresses) == len(found[whole[0]]):
            to = whole[0]
        else:
            first, *more = addresses = list(dict.fromkeys(addresses))
            to = Destination(f"{first} and {len(more)} more" if more else first, tuple(addresses)).text()
        return to, f"{self.keys}: the imported fault hits only TCP calls to {Destination.read(to).name}."

    def _matching_nodes(self, service: Target, caller: Target | None, picked: Sequence[Node]) -> list[Node]:
        nodes = [node for node in service.nodes if node.address]
        if self.ports:
            called = caller is not None and service.name in caller.depends_on
            return [node for node in nodes if called and split_address(node.address)[1] in self.ports]
        return [n for n in nodes if n in picked or not _names(service, n).isdisjoint(self.hosts)]


def _names(service: Target, node: Node) -> set[str]:
    """Returns the names by which callers know the node, including its service's in Compose and Kubernetes."""
    names = {service.name, split_address(node.address)[0]}
    if node.control == "kubernetes":
        name = f"{service.name}.{node.control_params.get('namespace', 'default')}"
        names |= {name, f"{name}.svc", f"{name}.svc.cluster.local"}
    return names
