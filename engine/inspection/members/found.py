"""A server that the search for members has reached, and what tells it from a balancer in front of it."""

import asyncio
from dataclasses import dataclass

from engine.host.processes import is_local
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.protocols import Spoken
from engine.probes.membership import Membership
from engine.target import split_address
from engine.target.reported_addresses import are_several_hosts, named_addresses
from engine.wire.dial import is_address

LOCALHOST = frozenset({"127.0.0.1", "127.0.1.1", "::1"})


@dataclass(eq=False)
class Found:
    endpoint: Endpoint
    spoken: Spoken
    ips: frozenset[str] = frozenset()
    given: str = ""  # the address by which the user named it
    is_front: bool = False  # the given address is known to be that of a balancer or pooler

    @property
    def told(self) -> Membership:
        return self.spoken.membership or Membership()

    def is_at(self, ips: frozenset[str], port: int) -> bool:
        if self.given and are_several_hosts(self.ips):  # the name may stand for all members
            return False
        return self.endpoint.port == port and bool(self.ips & ips)

    def is_same(self, other: "Found") -> bool:
        if self.told.is_helper != other.told.is_helper:  # one container may run both
            return False
        if self.endpoint.driver and other.endpoint.driver:
            return self.endpoint.member == other.endpoint.member
        has_id = bool(self.told.node_id) and self.told.node_id == other.told.node_id
        return has_id or self.is_at(other.ips, other.endpoint.port)

    async def host_labels(self) -> list[str]:
        """Returns the first labels of the host's names: of the name that led to it, or else of its reverse name."""
        address = self.given or self.endpoint.address
        addresses = await named_addresses(address) or [address]
        hosts = (split_address(each)[0] for each in addresses)
        return [host.partition(".")[0].lower() for host in hosts if not is_address(host)]

    async def is_in_front_of(self, member: "Found", name: str) -> bool:
        """Tells whether this given address leads to the member through a balancer, a pooler or a virtual IP.

        Otherwise it is just another name of that member, which its cluster calls `name`.
        """
        if self.endpoint.noun == "container" or self.is_at(member.ips, member.endpoint.port):
            return False
        if self.is_front or self.endpoint.port != member.endpoint.own_port:
            return not self.endpoint.driver
        ips = self.ips | member.ips
        if ips & LOCALHOST and all(map(is_local, ips)):
            return False
        own, its = await asyncio.gather(self.host_labels(), member.host_labels())
        return set(own).isdisjoint([*its, name.lower()])
