"""Follows the members that nodes name, and their connections on this host, until a cluster is complete.

A named member gets the login of the node that named it, with the same TLS settings, as from the system's own clients.
"""

import asyncio
import ipaddress
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import product

from engine import kinds
from engine.formats.json_object import Json
from engine.host.processes import is_local
from engine.inspection.endpoint import Endpoint, as_name
from engine.inspection.members import asking, helpers
from engine.inspection.members.found import Found
from engine.inspection.members.local import Local, serves
from engine.inspection.ports.protocols import Spoken, verifies
from engine.target import split_address
from engine.target.connection import MAX_HOSTS
from engine.target.reported_addresses import address_of, ips_of, named_addresses
from engine.wire import reason

MAX_PORTS = 4  # of one process or container that are tried


def prefer_local_endpoint(plain: Endpoint, local: Endpoint | None, spoken: Spoken) -> Endpoint:
    """Returns the local process or container if it is the server, and else `plain`. With TLS, it keeps the name in the
    certificate.
    """
    if not (local and serves(local, spoken.kind)):
        return plain
    if spoken.connection.get("tls") or verifies(spoken.connection):
        return replace(local, address=plain.address, known_at=(local.address, *local.known_at))
    return local


@dataclass
class Walk:
    """The nodes of one service, and their helpers, such as Sentinels."""

    local: Local
    nodes: list[Found] = field(default_factory=list)
    is_cut_short: bool = False
    fronts: list[Found] = field(
        default_factory=list
    )  # given addresses that lead to a node, but are not its own
    cluster_name: str = ""
    _names: dict[str, str] = field(
        default_factory=dict
    )  # by address or ID, from the members that were followed
    _tried: set[str] = field(default_factory=set)
    _skipped: set[str] = field(default_factory=set)
    _missed: dict[str, tuple[bool, str]] = field(
        default_factory=dict
    )  # whether it is a helper, and the reason

    async def add(self, new: Found) -> None:
        """Adds a node, or merges it with the same one at another address. The address with a driver wins, or else the one
        that the node advertises.
        """
        for same in [node for node in self.nodes if node.is_same(new)]:
            if new.given and not new.is_at(same.ips, same.endpoint.port):
                continue  # both may be balancers, which only the node's own address will show
            is_front = same.given and await same.is_in_front_of(new, self.name_of(new))
            if same not in self.nodes:
                continue
            if is_front:
                self.fronts.append(same)
            elif same.endpoint.driver or not (
                new.endpoint.driver or new.endpoint.address in new.told.own_addresses
            ):
                new = same
            self.nodes[self.nodes.index(same)] = new
            self.nodes = list(dict.fromkeys(self.nodes))
        if new not in self.nodes:
            self.nodes.append(new)

    def name_of(self, node: Found) -> str:
        """Returns what the cluster calls the node, which may not be a valid name."""
        keys = [node.told.node_id, node.endpoint.address, *node.endpoint.aliases]
        keys += [address_of(ip, node.endpoint.port) for ip in sorted(node.ips)]
        names = self._names | node.told.names
        return next((names[key] for key in keys if isinstance(names.get(key), str)), "")

    async def complete(self) -> None:
        """Adds the members that the known nodes name or are connected to, until no new one turns up."""
        await asyncio.gather(*(self._look_behind(node) for node in self.nodes if not node.endpoint.driver))
        followed: set[Found] = set()
        while node := next((node for node in self.nodes if node not in followed), None):
            followed.add(node)
            if node.spoken.membership and not node.told.role:  # it is in no cluster
                continue
            await self.follow_names(node)
            known = {other.endpoint.member for other in self.nodes}
            neighbors = [e for e in self.local.neighbors(node.endpoint) if e.member not in known]
            await asyncio.gather(*(self._try_neighbor(node, endpoint) for endpoint in neighbors))

    async def _look_behind(self, given: Found) -> None:
        """Asks a server at its own addresses, since the given one may be that of a balancer."""
        for name in given.told.own_addresses[:MAX_PORTS] if given.given else ():
            with suppress(OSError, ValueError):
                found = await self._find_member(given, name, is_related=False)
                if isinstance(found, Found) and found.is_same(given):
                    return await self.add(found)
        return None

    def unreached(self, *, of_helpers: bool) -> dict[str, str]:
        """Returns the members that nodes have named but that were not reached, each with the reason."""
        found = {address for node in self.nodes for address in node.told.own_addresses}
        for teller, node in product(self.nodes, repeat=2):
            found |= helpers.announced_names(teller.endpoint, teller.told, node.endpoint, node.spoken)
        return {
            name: why
            for name, (is_helper, why) in self._missed.items()
            if is_helper == of_helpers and name not in found
        }

    async def follow_names(self, teller: Found) -> None:
        self._names = teller.told.names | self._names
        self.cluster_name = self.cluster_name or as_name(teller.told.cluster_name)
        names = [name for name in (*teller.told.related, *teller.told.members) if self._may_try(name)]
        await asyncio.gather(*(self._try_name(teller, name) for name in names))

    def skip(self, name: str) -> None:
        """Leaves out a member that was found in another way."""
        self._skipped.add(name)

    def _may_try(self, name: str) -> bool:
        if name in self._tried or name in self._skipped:
            return False
        if len(self._tried) >= MAX_HOSTS:
            self.is_cut_short = True
            return False
        self._tried.add(name)
        return True

    async def _try_name(self, teller: Found, name: str) -> None:
        """Adds the member at an address that `teller` has named, or notes why it was not reached."""
        is_related, other = name in teller.told.related, ""
        try:
            why = await self._find_member(teller, name, is_related=is_related)
            if why and isinstance(why, str) and (other := _with_own_port(name, teller)):
                why = await self._find_member(teller, other, is_related=is_related)
            if isinstance(why, Found):
                return await self.add(why)
        except OSError as error:
            why = error.strerror or reason(error)
        except ValueError:
            why = "not a valid address"
        if why:
            self._missed[other or with_port(name, teller)] = teller.told.is_helper != is_related, why
        return None

    async def _find_member(self, teller: Found, name: str, *, is_related: bool) -> Found | str:
        """Returns the member at this address, or why there is none, or "" if the address is known already."""
        address = with_port(name, teller)
        if container := self.local.container_named(address, teller.endpoint):
            address = container.address
        ips, port = await ips_of(address), split_address(address)[1]
        if any(node.is_at(ips, port) for node in self.nodes):
            return ""
        local = container or self.local.at(ips, port)
        if address != name and not local and teller.endpoint.driver and any(map(is_local, ips)):
            return ""  # the guessed port is wrong, and the sockets show the right one
        if any(map(_is_loopback, ips)) and not _shares_loopback(teller, local):
            return "a loopback address of another host"
        connection = teller.spoken.connection | (teller.told.related_connection if is_related else {})
        kind, plain = teller.spoken.kind, Endpoint(teller.spoken.kind, address, "", address)
        ways = [prefer_local_endpoint(plain, local, teller.spoken)]
        if verifies(connection):  # a certificate seldom has the IP address by which a member is listed
            named = await named_addresses(address, self._guesses(name, teller))
            ways += [replace(ways[0], address=each, aliases=(address,)) for each in named]
        answers = await asyncio.gather(*(self._ask(way, kind, connection, ips) for way in ways))
        reasons = [_why_not_member(found, teller, is_related=is_related) for found in answers]
        return answers[reasons.index("")] if "" in reasons else reasons[-1]

    def _guesses(self, address: str, teller: Found) -> list[str]:
        """Returns the member's name, alone and in the domain of the server that listed it."""
        name = as_name((self._names | teller.told.names).get(address))
        _, dot, domain = split_address(teller.endpoint.address)[0].partition(".")
        return [name, name + dot + domain] if name else []

    async def _try_neighbor(self, node: Found, neighbor: Endpoint) -> None:
        """Adds a connected local server if it is a member that is not named, as when the node needs a login or knows only
        its peer port.
        """
        facts = kinds.facts_of(node.spoken.kind)
        is_peer = facts.meshed or not facts.replicator or self.local.replicates(node.endpoint, neighbor)
        connection = node.spoken.connection
        if not is_peer and node.told.related:
            if not (node.told.is_helper and self.unreached(of_helpers=False)):
                return
            connection = connection | node.told.related_connection  # it may be a server with an unknown name
        if not self._may_try(f"{neighbor.noun} {neighbor.member} {is_peer}"):
            return
        found = await self.at_client_port(neighbor, node.endpoint.own_port, node.spoken.kind, connection)
        if found is None:
            return
        is_related = found.told.is_helper != node.told.is_helper
        if is_related and node.told.related_ids:
            belongs = bool(helpers.announced_names(node.endpoint, node.told, found.endpoint, found.spoken))
        elif is_related:
            belongs = node.told.is_helper or not node.endpoint.names(neighbor).isdisjoint(found.told.related)
        else:
            belongs = is_peer
        if belongs and not _why_not_member(found, node, is_related=is_related):
            await self.add(found)

    async def at_client_port(self, server: Endpoint, like: int, kind: str, connection: Json) -> Found | None:
        for port in self.local.client_ports(server, like)[:MAX_PORTS]:
            found = await self._ask(port, kind, connection, frozenset({split_address(port.address)[0]}))
            if found.spoken.heard:
                return found
        return None

    async def _ask(self, endpoint: Endpoint, kind: str, connection: Json, ips: frozenset[str]) -> Found:
        spoken = await asking.check(endpoint, kind, connection)
        return Found(*await asking.with_membership(endpoint, spoken, any_software=True), ips)


def with_port(name: str, teller: Found) -> str:
    """Returns the name with a port, by default that of the node which told it."""
    return name if name.rpartition(":")[2].isdecimal() else f"{name}:{teller.endpoint.own_port}"


def _with_own_port(name: str, teller: Found) -> str:
    """Returns a portless name with the server's own port, if the user's address has another one, as a balancer's may.
    Else "".
    """
    own = next(iter(teller.told.own_addresses), "") if teller.given and not teller.endpoint.driver else ""
    address, guess = f"{name}:{own.rpartition(':')[2]}", with_port(name, teller)
    return address if own and guess not in (name, address) else ""


def _why_not_member(found: Found, teller: Found, *, is_related: bool) -> str:
    has_same_login = not (is_related and teller.told.is_helper)
    if not found.spoken.heard or (has_same_login and teller.spoken.well and not found.spoken.well):
        return found.spoken.problem or "no answer"
    if not found.spoken.membership:
        return found.spoken.problem if teller.told.cluster and not is_related else ""
    is_other = not found.told.role or (not is_related and found.told.cluster != teller.told.cluster)
    return "the server there is not in this cluster" if is_other and teller.told.role else ""


def _is_loopback(ip: str) -> bool:
    address = ipaddress.ip_address(ip)
    return address.is_loopback or address.is_unspecified


def _shares_loopback(teller: Found, named: Endpoint | None) -> bool:
    """Returns whether a loopback address that `teller` names means this host. A container may name another one's
    published port.
    """
    if teller.endpoint.noun == "container":
        return named is not None and (named.noun, named.project) == ("container", teller.endpoint.project)
    return any(map(is_local, teller.ips))
