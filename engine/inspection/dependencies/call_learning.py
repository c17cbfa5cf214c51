"""Learns the dependencies of a service from its traffic.

with watch_calls(service, others) as watch:
    ...  # send requests
learnt = learn(watch)
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import product
from typing import NamedTuple

from engine.errors import Refused
from engine.formats.text import count, join
from engine.host.process_tracking import host_snapshot
from engine.host.restarting import kernel_attributes
from engine.host.sockets import call_record
from engine.inspection import discovery
from engine.inspection.dependencies.call_map import CallMap, Party, family_of
from engine.inspection.dependencies.followers import with_followers
from engine.inspection.discovery import Discovered
from engine.probes.checks import advertised_addresses
from engine.target import Target, split_address

NET_RAW = 13  # the capability
SAMPLED = "Short connections may have been missed. Run chaosboard as root to see them."
UNSEEN = "The calls of "
BUSY = "Short connections may have been missed: the host was busy, or doesn't let chaosboard run at real-time priority."


class Dependency(NamedTuple):
    """A call that was seen. `name` is that of a known service, of `found`, or else the same as `address`."""

    caller: str
    name: str
    address: str  # `host:port` as the caller knows it, or the path of a Unix socket
    over_socket: bool = False
    is_listed: bool = False  # in the caller's `depends_on`
    found: Discovered | None = None  # a server of this host that is no known service
    is_worker: bool = False  # the caller is a worker that shares this store or queue with the service


@dataclass(frozen=True)
class Learnt:
    """`services` are the watched one and all behind it, with each seen call in `depends_on`. `found` are the new ones."""

    dependencies: tuple[Dependency, ...] = ()
    notes: tuple[str, ...] = ()
    services: tuple[Target, ...] = ()
    found: tuple[Discovered, ...] = ()
    unheard: tuple[Dependency, ...] = ()  # listed, with a Unix socket, and surely not called over TCP


@dataclass
class Watch:
    service: Target
    others: Sequence[Target]
    is_on: bool = False  # some of their processes are on this host
    record: call_record.Record | None = None  # after the block; None if nothing could be watched


@contextmanager
def watch_calls(
    service: Target, others: Sequence[Target] = (), *, first: Callable[[], object] = lambda: None
) -> Iterator[Watch]:
    """Records the connections of the service during the block, without sending or changing anything. `others` are all
    known services, listed by it or not.

    `first` is called while the watcher's process starts, and is not watched.
    """
    watch = Watch(service, [other for other in others if other.name != service.name])
    with ExitStack() as stack:
        watcher = None
        with suppress(OSError):
            watcher = stack.enter_context(closing(call_record.Watcher()))
        first()
        with suppress(OSError), host_snapshot.taken():
            if watcher and (
                pids := [pid for each in _service_and_dependencies(watch) for pid in family_of(each)]
            ):
                watcher.begin(pids)
                watch.is_on = True
        yield watch
        watch.record = watcher.end() if watcher and watch.is_on else None


def _service_and_dependencies(watch: Watch) -> list[Target]:
    """Returns the service and all that it is known to depend on."""
    known, listed = {other.name: other for other in watch.others}, [watch.service]
    for service in listed:
        listed += [known.pop(name) for name in service.depends_on if name in known]
    return listed


@host_snapshot.taken()
def learn(watch: Watch, *, ask: bool = True) -> Learnt:
    """Returns the dependencies that the recorded connections show. With `ask`, it connects to each new server to learn
    its kind and its followers.

    It asks the listed services for their advertised addresses, and connects to no other port.
    """
    record, listed = watch.record or call_record.Record(), _service_and_dependencies(watch)
    calls = CallMap(record, listed, watch.others, _advertised_addresses(listed) if record.connects else {})
    found = _discover_new_services(calls, (watch.service, *watch.others), ask=ask)

    def name_of(party: Party) -> str:
        return found[party].service.name if party in found else party.name_or_address

    needs = {
        name_of(party): list(party.service.depends_on if party.service else ()) for party in calls.parties
    }
    dependencies: dict[tuple[str, str], Dependency] = {}
    parts = {party for party, one in found.items() if _is_part_of(party, one)}
    for call in sorted(calls.calls, key=lambda call: (not call.over_socket, call.called in parts)):
        caller, name = name_of(call.caller), name_of(call.called)
        if not (caller and name):  # a process without a port that is no service
            continue
        is_listed = bool(call.caller.service and name in call.caller.service.depends_on)
        if (caller, name) not in dependencies and (is_listed or caller not in _behind(name, needs)):
            dependencies[caller, name] = Dependency(
                caller,
                name,
                call.address,
                call.over_socket,
                is_listed,
                found.get(call.called),
                call.caller.is_worker,
            )
            if not is_listed:
                needs[caller].append(name)
    described = {party: found[party].service if party in found else party.service for party in calls.parties}
    services = {s.name: replace(s, depends_on=tuple(needs[s.name])) for s in described.values() if s}
    new = {one.service.name: replace(one, service=services[one.service.name]) for one in found.values()}
    order = list(needs)
    return Learnt(
        tuple(sorted(dependencies.values(), key=lambda each: (order.index(each.caller), each.name))),
        (
            *_notes(watch, calls),
            *(f"{name}: {one.advice}" for name, one in new.items() if one.roles and one.advice),
        ),
        tuple(services.values()),
        tuple(new.values()),
        tuple(Dependency(a.name, b.name, "", over_socket=True, is_listed=True) for a, b in calls.unheard()),
    )


def _advertised_addresses(services: Sequence[Target]) -> dict[str, list[str]]:
    told = {}
    for service in services:
        with suppress(Refused):  # a fault on the calls to it says why
            told[service.name] = advertised_addresses.find_advertised(service)
    return told


def _behind(name: str, needs: dict[str, list[str]]) -> list[str]:
    """Returns the service and all that it needs, directly or indirectly. A call from these back to it, such as a webhook,
    is no dependency.
    """
    names = [name]
    for each in names:
        names += [other for other in needs.get(each, ()) if other not in names]
    return names


def _discover_new_services(calls: CallMap, known: Sequence[Target], *, ask: bool) -> dict[Party, Discovered]:
    """Discovers the called servers that are not known yet, by party. Servers that were started alike form one service."""
    parties = [party for party in calls.parties if ask or not party.is_guess]
    endpoints = [replace(e, calls=frozenset()) for party in parties for e in party.endpoints]
    called = {endpoint.key for endpoint in endpoints}
    endpoints += [replace(e, calls=frozenset()) for e in calls.managers if e.key not in called]
    found, services = {}, []
    discovered = discovery.of_endpoints(endpoints, ask=ask)
    if ask:
        discovered = _add_followers(discovered, known)
    taken = {each.name for each in known}
    stores = {one.service.entry: one.service.name for one in discovered if one.service.entry}
    for one in discovered:
        name, behind = one.service.name, stores.get(one.service.nodes[0].address)
        name = discovery.free_name(f"{behind}-{name}" if behind and name in taken else name, taken)
        taken.add(name)
        services.append(one := replace(one, service=replace(one.service, name=name)))
        keys = {node.key for node in one.service.nodes}
        for party in parties:
            is_known = one.answers or one.missing or not party.is_guess
            if party not in found and is_known and not keys.isdisjoint(party.keys):
                found[party] = one
    for party, one in product(parties, services):
        if party not in found and _is_part_of(party, one):
            found[party] = one
    return found


def _add_followers(called: Sequence[Discovered], known: Sequence[Target]) -> tuple[Discovered, ...]:
    """Gives each store its followers. No node belongs to two services."""
    services = list(called)
    for i, one in enumerate(called):
        others = (*known, *(other.service for other in services if other is not one))
        services[i] = with_followers(one, {node.address for other in others for node in other.nodes})
    return tuple(services)


def _is_part_of(party: Party, one: Discovered) -> bool:
    """Returns whether the party's port is a further port of the discovered service, such as its manager's API."""
    hosts = {node.host for node in one.service.nodes}
    return any(
        e.address and e.own_port in one.other_ports and split_address(e.address)[0] in hosts
        for e in party.endpoints
    )


def _notes(watch: Watch, calls: CallMap) -> Iterator[str]:
    if unseen := calls.unseen:
        yield f"{UNSEEN}{join(unseen)} were not watched: chaosboard can't find their processes on this host."
    elif watch.record is None:
        yield "The calls were not watched: the kernel does not list its sockets."
    if watch.record and watch.record.is_sampled:
        yield BUSY if kernel_attributes.has_capability(NET_RAW) else SAMPLED
    elif calls.missed:
        yield f"Short connections may have been missed: the caller of {count(calls.missed, 'address')} was not found."
