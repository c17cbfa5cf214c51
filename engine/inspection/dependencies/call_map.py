"""Follows the recorded connections from a service to all that is behind it. Nothing here connects."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import ip_address
from itertools import product
from typing import NamedTuple
from urllib.parse import urlsplit

import psutil

from engine import drivers, kinds
from engine.drivers.local import node_pids
from engine.errors import EngineError
from engine.host import processes
from engine.host.network import listening
from engine.host.sockets import address_owners, call_record
from engine.inspection import _places, workers
from engine.inspection._places import Places
from engine.inspection.dependency_settings import bootstrap
from engine.inspection.endpoint import Endpoint
from engine.inspection.members.local import is_cluster_software
from engine.probes.checks import advertised_addresses
from engine.target import WORKER, Node, Target, split_address

DNS = 53
WEB = (80, 443)  # ports that say nothing of the server behind them
MAX_PARTIES = 200
_NO_STORES = ("http", "grpc", "dns", WORKER)


@dataclass(eq=False)
class Party:
    """A known `service`, a new server with its `endpoints`, or a plain address."""

    name: str
    pids: Sequence[int] = ()
    service: Target | None = None
    endpoints: Sequence[Endpoint] = field(default_factory=list)
    is_worker: bool = False
    is_guess: bool = False  # it stays a plain address unless it answers as its endpoints say

    @property
    def keys(self) -> set[str]:
        """Returns the keys of the nodes that discovery would make of the party's endpoints."""
        return {Node("", e.address, "", *next(iter(e.driver.items()), ("", {}))).key for e in self.endpoints}

    @property
    def name_or_address(self) -> str:
        """Returns the party's name, or the address of a new server that has no name yet ("" without a port)."""
        return self.endpoints[0].address if self.endpoints else self.name

    @property
    def kind(self) -> str:
        return self.service.kind if self.service else next((e.kind for e in self.endpoints), "")


class Call(NamedTuple):
    caller: Party
    called: Party
    address: str
    over_socket: bool


def family_of(service: Target) -> list[int]:
    """Returns the pids of the service's nodes that are visible on this host, with their descendants."""
    return [pid for node in service.nodes for pid in _pids_of(node)]


def _pids_of(node: Node) -> list[int]:
    with suppress(EngineError, OSError, psutil.Error):
        if not isinstance(own := drivers.control(node), drivers.RemoteDriver) and own:
            return node_pids.pids_of(node)
        if not own and node.port and processes.is_this_host(node.host):
            pid = address_owners.server_at(*node.own_endpoint)
            return [pid, *processes.descendants(pid)] if pid and _places.is_server(pid) else []
    return []


class CallMap:
    """Finds who calls whom in a recording. `listed` are the service and its known dependencies, and `others` all known
    services.

    `advertised` has further addresses of services, by their names.
    """

    def __init__(
        self,
        record: call_record.Record,
        listed: Sequence[Target],
        others: Sequence[Target],
        advertised: Mapping[str, Sequence[str]] = {},
    ) -> None:
        self._record, self._advertised = record, advertised
        self.parties: list[Party] = []
        self._known = list({each.name: each for each in (*listed, *others)}.values())
        self._places, self._called = Places(record), dict[tuple[object, ...], Party | None]()
        self._connects = [each for each in record.connects if not _is_of_host(each)]
        for service in listed:
            self._party_for_service(service)
        self._connects += [self._places.as_seen(each) for each in self._connects if not each.lineage]
        self._connects += list(self._places.standbys(self._connects))
        self.calls = self._follow_calls()
        if self._add_workers():
            self.calls = self._follow_calls()

    @property
    def unseen(self) -> list[str]:
        """Returns the names of the applications whose processes can't be found on this host."""
        applications = (
            p for p in self.parties if p.service and (p is self.parties[0] or p.service.depends_on)
        )
        return [party.name for party in applications if not party.pids]

    @property
    def managers(self) -> list[Endpoint]:
        """Returns the endpoints of the new servers' failover managers, to which no call may have been recorded."""
        servers = [party for party in self.parties if party.endpoints and party.endpoints[0].noun == "pid"]
        return [endpoint for party in servers for endpoint in self._places.manager(party.pids)]

    @property
    def missed(self) -> int:
        """Returns how many addresses were called only by processes that could not be identified."""
        found = {(each.host, each.port) for each in self._connects if each.lineage}
        lost = (each for each in self._connects if not each.lineage and not self._places.is_refused(each))
        entry = {node.port for node in self._known[0].nodes_and_entry}
        return len({(each.host, each.port) for each in lost if each.port not in entry} - found)

    def unheard(self) -> Iterator[tuple[Party, Party]]:
        """Yields each caller and listed dependency between which no call was seen, although a Unix socket may hide one."""
        on_sockets = {pid for each in self._record.listeners if each.path for pid in each.pids}
        seen = {(call.caller, call.called) for call in self.calls}
        for caller, called in product(
            self.parties if not (self._record.is_sampled or self.missed) else (), self.parties
        ):
            is_listed = caller.service and caller.pids and called.name in caller.service.depends_on
            is_direct = (
                called.service
                and called.kind != WORKER
                and not any(node.upstream for node in called.service.nodes)
            )
            if (
                is_listed
                and is_direct
                and (caller, called) not in seen
                and on_sockets.intersection(called.pids)
            ):
                yield caller, called

    def _follow_calls(self) -> list[Call]:
        """Returns the calls of all parties, and repeats until no new party turns up."""
        while True:
            size, calls = len(self.parties), []
            owners = self._owners()
            configured = [each for party in self.parties for each in self._places.configured(party.pids)]
            for connect in (*self._connects, *configured):
                caller = _caller(connect, owners)
                if caller and (called := self._resolve(caller, connect)) and called is not caller:
                    calls.append(Call(caller, called, self._places.address(connect), not connect.port))
            if len(self.parties) == size:
                return calls

    def _owners(self) -> dict[int, Party]:
        """Returns the party of each pid. A process that is in several belongs to the smallest."""
        by_size = sorted(self.parties, key=lambda party: len(party.pids))
        return {pid: party for party in reversed(by_size) for pid in party.pids}

    def _resolve(self, caller: Party, connect: call_record.Connect) -> Party | None:
        key = caller, connect.network, connect.host, connect.port, connect.name
        if key not in self._called and len(self.parties) < MAX_PARTIES:
            self._called[key] = self._party_at(caller, connect)
        return self._called.get(key)

    def _party_at(self, caller: Party, connect: call_record.Connect) -> Party | None:
        """Returns the party that the connection reaches, or None if it is no dependency, such as a call within a cluster."""
        places = self._places
        own = caller.service.depends_on if caller.service else ()
        for service in sorted(self._known, key=lambda each: each.name not in own):
            managers = (urlsplit(url).netloc for url in service.connection.manager if urlsplit(url).hostname)
            addresses = (*_addresses(service), *self._advertised.get(service.name, ()), *managers)
            if any(places.leads_to(connect, address) for address in addresses):
                return self._party_for_service(service)
        if kinds.facts_of(
            caller.kind
        ).advertises:  # it calls the other nodes of its cluster, on any of their ports
            return None
        listener, address = places.listener(connect), places.address(connect)
        if listed := next((name for name in own if places.leads_to(connect, name)), ""):
            return self._party_for_address(listed)
        if listener and (not {*listener.pids}.isdisjoint(caller.pids) or _is_port_mapper(listener)):
            return caller
        if endpoints := places.endpoints(connect):
            return (
                None
                if self._is_peer_port(caller, endpoints[0])
                else self._party_for_endpoints(endpoints, listener)
            )
        if (
            not connect.port
            or (not listener and places.has_other_family(connect))
            or _is_peer(caller, connect)
            or places.is_socket_pair(connect)
        ):
            return None
        party = self._party_for_address(address)
        if not party.endpoints and (endpoint := self._guess_cluster_endpoint(caller, connect, address)):
            party.endpoints, party.is_guess = [endpoint], True
        return party

    def _is_peer_port(self, caller: Party, called: Endpoint) -> bool:
        """Returns whether a node calls a cluster peer's internal port. A replica calls the lowest, that for clients."""
        if not (caller.pids and is_cluster_software(called)) or called.kind not in ("", caller.kind):
            return False
        pids = _places.pids_of_endpoint(called)
        if not pids or listening.of_process(pids[0]).program != listening.of_process(caller.pids[0]).program:
            return False
        ports = (each.port for each in self._record.listeners if each.port and {*each.pids} & {*pids})
        return not kinds.facts_of(called.kind).replicator or any(port < called.own_port for port in ports)

    def _guess_cluster_endpoint(
        self, caller: Party, connect: call_record.Connect, address: str
    ) -> Endpoint | None:
        """Returns an endpoint for a remote server that sends its clients to others, so that all must be one dependency.

        It has the usual port of its kind, or a port that the caller's settings list for that kind.
        """
        settings = bootstrap.of_processes(connect.lineage or caller.pids)
        ports = {split_address(listed)[1]: kind for kind, addresses in settings for listed in addresses}
        kind = advertised_addresses.kind_at(connect.port) or (
            ports.get(connect.port, "") if connect.port not in WEB else ""
        )
        if not kinds.facts_of(kind).advertises or self._places.is_refused(connect):
            return None
        return Endpoint(
            kind, address, f"{kind} {connect.port} {connect.name.partition('.')[2]}", address, kind=kind
        )

    def _party_for_endpoints(
        self, endpoints: Sequence[Endpoint], listener: call_record.Listener | None
    ) -> Party:
        first, at = endpoints[0], {e.address for e in endpoints} - {""}
        pids = _places.pids_of_endpoint(first) or (listener.pids if listener else [])
        for service in self._known:
            is_portless = not at and any(node.portless for node in service.nodes)
            if at & set(_addresses(service)) or (is_portless and not {*pids}.isdisjoint(family_of(service))):
                return self._party_for_service(service)
        new = Party(first.service, pids, endpoints=endpoints)
        return next((party for party in self.parties if party.keys & new.keys), None) or self._add(new)

    def _party_for_service(self, service: Target) -> Party:
        known = next((party for party in self.parties if party.service is service), None)
        return known or self._add(Party(service.name, family_of(service), service))

    def _party_for_address(self, address: str) -> Party:
        return next((party for party in self.parties if party.name == address), None) or self._add(
            Party(address)
        )

    def _add(self, party: Party) -> Party:
        self.parties.append(party)
        return party

    def _add_workers(self) -> bool:
        """Adds the workers that are connected to a store of the application, and are known or run its code. Returns
        whether it found any.
        """
        size, owners = len(self.parties), self._owners()
        known = {pid: s for s in self._known if s.kind == WORKER for pid in family_of(s) if pid not in owners}
        for connect, users in self._other_store_connections(owners):
            if service := next(filter(None, map(known.get, connect.lineage)), None):
                self._party_for_service(service).is_worker = True
            elif any(_runs_code_of(connect.lineage[0], user.pids[0]) for user in users) and (
                endpoints := self._places.worker(connect.lineage[0])
            ):
                self._party_for_endpoints(endpoints, None).is_worker = True
        return len(self.parties) > size

    def _other_store_connections(
        self, owners: dict[int, Party]
    ) -> Iterator[tuple[call_record.Connect, set[Party]]]:
        """Yields each connection to a store from a process of no party, with the parties that use that store."""
        stores = {
            call.called for call in self.calls if call.called.kind not in _NO_STORES or call.over_socket
        }
        for store in stores:
            users = {call.caller for call in self.calls if call.called is store}
            ways = {key[2:4] for key, party in self._called.items() if party is store}
            for connect in self._connects:
                if (
                    connect.lineage
                    and not _caller(connect, owners)
                    and os.getpid() not in connect.lineage[:1]
                ):
                    listener = self._places.listener(connect)
                    if (
                        not {*listener.pids}.isdisjoint(store.pids)
                        if listener and store.pids
                        else connect[2:4] in ways
                    ):
                        yield connect, users


def _is_of_host(connect: call_record.Connect) -> bool:
    """Returns whether the connection goes to a name server, or a link-local address such as a cloud's metadata service."""
    return connect.port == DNS or bool(connect.port and ip_address(connect.host).is_link_local)


def _caller(connect: call_record.Connect, owners: dict[int, Party]) -> Party | None:
    """Returns the party whose process opened the connection. A child of chaosboard has none, unless it is a node."""
    for pid in connect.lineage:
        if pid == os.getpid():
            break
        if pid in owners:
            return owners[pid]
    return None


def _addresses(service: Target) -> list[str]:
    return [address for node in service.nodes_and_entry for address in drivers.addresses(node)]


def _is_port_mapper(listener: call_record.Listener) -> bool:
    """Returns whether the listener is `epmd`, which an Erlang node such as RabbitMQ starts outside its own processes."""
    with suppress(psutil.Error):
        return any(psutil.Process(pid).name() == "epmd" for pid in listener.pids[:1])
    return False


def _is_peer(caller: Party, connect: call_record.Connect) -> bool:
    """Returns whether the connection goes to the host of one of the caller's own nodes, in a service on several hosts."""
    nodes = caller.service.nodes if caller.service else ()
    return len({node.host for node in nodes}) > 1 and any(
        node.host in (connect.host, connect.name) for node in nodes
    )


def _has_terminal(pid: int) -> bool:
    """Returns whether the process has a terminal. It avoids psutil, which knows only the terminals from before its first
    call.
    """
    with open(f"/proc/{pid}/stat", "rb") as stat:
        return stat.read().rpartition(b")")[2].split()[4] != b"0"


def _runs_code_of(pid: int, other: int) -> bool:
    """Returns whether two processes seem to be one application: they share a runtime, and a directory or a user of their
    own.

    In a terminal it may be a person's console or script, so only the name of a worker counts there.
    """
    with suppress(psutil.Error, OSError):
        one, two = psutil.Process(pid), psutil.Process(other)
        if len({re.split(r"[^a-z]", os.path.basename(each.exe()))[0] for each in (one, two)}) > 1:
            return False
        if listening.is_protected(pid, processes.holders()):
            return False
        user = one.uids().real
        is_own_user = user not in (0, os.getuid()) and user in {
            each.uids().real for each in (two, *two.children())
        }
        is_beside = one.cwd() == two.cwd() != "/"
        if workers.is_named_worker(one.cmdline()):
            return is_beside or is_own_user
        return is_beside and not _has_terminal(pid)
    return False
