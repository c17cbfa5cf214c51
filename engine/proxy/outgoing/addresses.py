"""The addresses of a destination, which change as its host names do."""

import time
from collections.abc import Iterable

from engine.host.dns import host_names
from engine.host.network.segments import pack_address
from engine.target import split_address

KEEP = 60.0  # seconds for which an address counts after its name has lost it: callers cache names


class Addresses:
    def __init__(self) -> None:
        self.numbers: set[tuple[bytes, int]] = set()  # with their ports
        self.names: dict[str, set[int]] = {}  # likewise
        self._asked: dict[str, str] = {}  # the names by what the caller asks its name servers
        self._found: dict[str, dict[bytes, float]] = {}  # by name, with when each was last seen

    def add(self, addresses: Iterable[str], pid: int) -> bool:
        """Adds the "host:port" addresses, and returns whether any is new. `pid` is a process of the caller."""
        before = len(self.numbers), sum(map(len, self.names.values()))
        for host, port in map(split_address, addresses):
            if number := pack_address(host):
                self.numbers.add((number, port))
            elif port not in (ports := self.names.setdefault(name := host.lower(), set())):
                ports.add(port)
                self._asked |= dict.fromkeys(host_names.full_names(pid, name), name)
        return before != (len(self.numbers), sum(map(len, self.names.values())))

    @property
    def named_ports(self) -> set[int]:
        return {port for ports in self.names.values() for port in ports}

    @property
    def ports(self) -> set[int]:
        return self.named_ports | {port for _, port in self.numbers}

    def has(self, address: bytes, port: int) -> bool:
        return (address, port) in self.numbers or any(
            port in ports and address in self._found.get(name, ()) for name, ports in self.names.items()
        )

    def is_named(self, asked: str) -> bool:
        return asked in self._asked

    def learn(self, name: str, addresses: set[bytes]) -> bool:
        """Stores the addresses of a name, and returns whether any is new. A failed lookup changes nothing."""
        before, now = self._found.get(name, {}), time.monotonic()
        if addresses:
            recent = {address: seen for address, seen in before.items() if now - seen < KEEP}
            self._found[name] = recent | dict.fromkeys(addresses, now)
        return bool(addresses - before.keys())

    def overhear(self, message: bytes) -> None:
        """Learns from a DNS response on its way to the caller: name servers may give each client other addresses."""
        asked, addresses = host_names.parse_response(message)
        if asked in self._asked:
            self.learn(self._asked[asked], addresses)

    def read_hosts_file(self, pid: int) -> None:
        for name in self.names:
            self.learn(name, host_names.in_hosts_file(pid, name))
