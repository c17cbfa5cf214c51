"""Faults between nodes that share an address, whose packets look like those of their clients.

The fault's actor asks the kernel which process has opened each TCP connection, and lists those between the nodes in the
fault's table. A new connection waits in a packet queue for that answer. A listed one stays blocked after its process
has died, so the data in its send buffer does not arrive. A node's failover manager counts as a part of the node.
"""

import ipaddress
import select
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache, partial
from itertools import product

from engine.drivers.local import followed_node
from engine.drivers.local.followed_node import FollowedNode
from engine.drivers.local.node_managers import managers_of
from engine.drivers.shared.kernel_rules import Flow, Place
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host import actor
from engine.host.actors import actor_notes
from engine.host.namespaces import enter_network
from engine.host.network import listening, nft, packet_queue, ports, segments
from engine.host.network.segments import Ends
from engine.host.network.tcp_sockets import SYN_SENT, TIME_WAIT, Sockets
from engine.host.watchdog import Watchdog
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect
from engine.target.disturbances import PacketDisturbance

LOCAL = "local"  # in place of an address
ALL_PORTS = range(1 << 16)
MAX_HANG = 5  # seconds for which new connections may wait for an actor that hangs
INTERVAL = 0.5  # seconds between two searches for restarted nodes and their connections
MAX_KNOWN = 65_536  # sockets whose owner is remembered
MAX_BATCH = 64  # packets to read in a row

Listener = tuple[str, int]


def describe_member(node: Node, pids: list[int], addresses: Sequence[str]) -> Json:
    """Returns what the actor needs to know of a node. One that is down has no `pids`."""
    own_ports = {node.port, node.own_endpoint[1]}
    listeners = {(address, port) for address in addresses for port in own_ports}
    return {
        "name": node.name,
        "listeners": sorted({*listeners, *_bound_endpoints([*pids, *managers_of(pids)], ports.TCP, LOCAL)}),
        "datagrams": sorted(_bound_endpoints(pids, ports.UDP, "")),
    }


def _bound_endpoints(pids: list[int], tables: dict[str, str], wildcard: str) -> Iterator[Listener]:
    for endpoint in ports.held_by(pids, ports.endpoints(pids[0], tables)) if pids else ():
        host, port = split_address(listening.address_of(endpoint.replace("udp", "tcp")))
        is_wildcard = not endpoint.split()[1].partition(":")[0].strip("0")
        yield wildcard if is_wildcard else host, port


def fixed_flows(captured: Captured, how: PacketDisturbance, served: Sequence[Listener]) -> list[Flow]:
    """Returns the flows that static rules can block: the nodes' UDP gossip, and calls of remote electors.

    The listeners `served` are blocked for every caller.
    """
    own, *peers = captured["members"]
    hosts = [elector["host"] for elector in captured.get("electors", ()) if "host" in elector]
    arriving = [Flow("tcp", (host, 0), ("", port)) for host in hosts for port in captured["ports"]]
    arriving += [Flow(protocol, ("", 0), listener) for listener in served for protocol in ("tcp", "udp")]
    senders = [sender for peer in peers for sender in peer["datagrams"]]
    for sender, receiver in product(senders, own["datagrams"]):
        versions = {ipaddress.ip_address(host).version for host, _ in (sender, receiver) if host}
        is_meant = "ports" not in how or sender[1] in how["ports"] or receiver[1] in how["ports"]
        if is_meant and len(versions) < 2:
            arriving.append(Flow("udp", sender, receiver))
    leaving = [Flow(flow.protocol, flow.destination, flow.source) for flow in arriving]
    return {"to-node": arriving, "from-node": leaving, "both": arriving + leaving}[
        how.get("direction", "both")
    ]


class _Route:
    """The connections that a node or an elector opens to some listeners. `requests` is the direction in which it sends."""

    is_rescanned = True  # whether the owner of an open connection tells that it has got past the queue

    def __init__(
        self,
        opener: FollowedNode,
        listeners: Collection[Listener],
        requests: str,
        direction: str,
        leak: str,
    ) -> None:
        from engine.proxy.outgoing.caller import Caller  # its package loads the whole proxy

        self._caller = partial(Caller, whole=False)
        self.opener, self.listeners = opener, listeners
        self.followed = [opener]
        self.leak = leak  # what the report says if such a connection gets through
        self._requests, self._direction = requests, direction

    @property
    def _pids(self) -> list[int]:
        return self.opener.pids

    def owned(self, inodes: Collection[int]) -> set[int]:
        """Returns those of the sockets that the calling node owns, also right after it has restarted."""
        if newcomers := self.opener.newcomers():
            for pid in set(self._caller(newcomers).owners(inodes).values()):
                self.opener.examine(pid)
        return self._caller(self._pids).owned(inodes)

    def leads_to(self, ends: Ends) -> bool:
        address = ipaddress.ip_address(ends.destination)
        hosts = [str(address)] + [LOCAL] * (address.is_loopback or ends.source == ends.destination)
        return any((host, ends.destination_port) in self.listeners for host in hosts)

    def blocked_directions(self, ends: Ends) -> Iterator[Ends]:
        if self._direction in ("both", self._requests):
            yield ends
        if self._direction != self._requests:
            yield ends.reversed()


class _CoordinatorRoute(_Route):
    """All calls of a node's manager but those to members, since it turns to any server of its store that it knows."""

    def __init__(self, node: FollowedNode, captured: Captured, direction: str) -> None:
        known = [split_address(address) for address in captured["coordinators"]]
        leak = f"{captured['name']} still reached its coordinator"
        super().__init__(node, known, "from-node", direction, leak)
        self._passing = {*captured["member_ports"], *captured["spared"]}

    @property
    def _pids(self) -> list[int]:
        return self.opener.managers

    def leads_to(self, ends: Ends) -> bool:
        return self._passing.isdisjoint((ends.source_port, ends.destination_port))


class _RouteOut(_Route):
    """All calls of an enclosed node but those to the nodes inside. Its `listeners` are those that it may call."""

    def __init__(self, node: FollowedNode, captured: Captured) -> None:
        (own,), enclosure = captured["members"], captured["enclosure"]
        known = (*own["listeners"], *enclosure["listeners"], *captured["endpoints"], *captured["names"])
        super().__init__(
            node, {*map(tuple, known)}, "from-node", "both", f"{own['name']} still called outside"
        )
        self._own_ports, self._spared = {port for _, port in own["listeners"]}, set(captured["spared"])
        self._passing = set(enclosure["addresses"])

    def leads_to(self, ends: Ends) -> bool:
        is_spared = not self._spared.isdisjoint((ends.source_port, ends.destination_port))
        is_inside = segments.text_of(ends.destination) in self._passing or super().leads_to(ends)
        return not (ends.source_port in self._own_ports or is_spared or is_inside)


class _RouteIn(_Route):
    """The connections of this host to an enclosed node, except those that a node inside opens."""

    is_rescanned = False  # a connection that is closing has no owner, which would count as outside

    def __init__(self, node: FollowedNode, captured: Captured) -> None:
        (own,) = captured["members"]
        listeners = {*map(tuple, own["listeners"])}
        super().__init__(node, listeners, "to-node", "both", f"a client still reached {own['name']}")
        self.followed += map(FollowedNode, captured["enclosure"]["followed"])

    def owned(self, inodes: Collection[int]) -> set[int]:
        """Returns the sockets among these that no node inside the enclosure owns."""
        return {*inodes} - self._caller([pid for node in self.followed for pid in node.pids]).owned(inodes)


def _routes(captured: Captured, how: PacketDisturbance) -> list[_Route]:
    """Returns the sets of connections that the fault affects, one for each caller."""
    own, *peers = captured["members"]
    name, direction = own["name"], how.get("direction", "both")
    node = FollowedNode(captured["followed"][name])
    if "enclosure" in captured:
        return [_RouteIn(node, captured), _RouteOut(node, captured)]
    openers = {peer["name"]: captured["followed"][peer["name"]] for peer in peers}
    for elector in captured.get("electors", ()):
        if "pid" in elector:
            openers[f"the elector at {elector['name']}"] = followed_node.capture(None, [elector["pid"]])

    def affected_listeners(members: Sequence[Json]) -> set[Listener]:
        listeners = (listener for member in members for listener in member["listeners"])
        return {(host, port) for host, port in listeners if port in how.get("ports", [port])}

    routes = [
        _Route(node, affected_listeners(peers), "from-node", direction, f"{name} still reached another node")
    ]
    routes += [
        _Route(
            FollowedNode(opener),
            affected_listeners([own]),
            "to-node",
            direction,
            f"{who} still reached {name}",
        )
        for who, opener in openers.items()
    ]
    routes = [route for route in routes if route.listeners]
    return (
        [*routes, _CoordinatorRoute(node, captured, direction)] if captured.get("manager_users") else routes
    )


def watched_ports(captured: Captured, how: PacketDisturbance) -> list[int]:
    routes = (route for route in _routes(captured, how) if not isinstance(route, _RouteOut))
    return sorted({port for route in routes for _, port in route.listeners})


def queued_users(captured: Captured) -> list[int]:
    """Returns the users whose new connections wait in the queue, whichever port they call."""
    return list(captured.get("users") or captured.get("manager_users", ()))


class Traffic:
    """Chooses the packets that a fault in a queue hits: those of the node's clients, of its peers, or of all."""

    def __init__(self, captured: Captured, place: Place, direction: str) -> None:
        self._between, self._direction = captured["between"], direction
        self._served = {
            (segments.pack_address(address), port) for address in place.own for port in place.ports
        }
        self._routes = _routes(captured, {"direction": direction})
        self._opener = lru_cache(MAX_KNOWN)(self._find_opener)
        self.peer_ports = [] if self._between == "clients" else watched_ports(captured, {})
        _start_following_nodes(self._routes)

    @cached_property
    def _sockets(self) -> Sockets:
        """Opened at the first packet, when the actor has entered the node's network."""
        return Sockets()

    def includes(self, ends: Ends) -> bool:
        for opened in (ends, ends.reversed()):
            if (socket := self._sockets.find(opened)) and (route := self._opener(opened, socket.inode)):
                return self._between != "clients" and ends in route.blocked_directions(opened)
        is_request = ends[2:] in self._served and self._direction != "from-node"
        is_response = ends[:2] in self._served and self._direction != "to-node"
        return self._between != "peers" and (is_request or is_response)

    def _find_opener(self, ends: Ends, inode: int) -> _Route | None:
        return next((r for r in self._routes if inode and r.leads_to(ends) and r.owned([inode])), None)


class _Blocklist:
    """The sets of blocked connections in the table of `mark`. `leak` says what has got past them, if anything has."""

    def __init__(self, mark: str, routes: Sequence[_Route]) -> None:
        self._table, self._routes = nft.table_of(mark), routes
        self._sockets, self._session = Sockets(), nft.Session()
        self._listed: set[Ends] = set()
        self._opening: dict[
            Ends, _Route
        ] = {}  # listed at their first packet, so their handshake must never end
        self.leak = ""

    def add_open(self, watched: Collection[int], *, is_first: bool = False) -> None:
        """Blocks the open connections between the nodes. After the first call, an unlisted one is a leak."""
        sockets = dict(self._sockets.open_to(watched))
        routes = [route for route in self._routes if is_first or route.is_rescanned]
        for ends, route in _match_routes(routes, {s.inode: ends for ends, s in sockets.items()}):
            if unlisted := {*route.blocked_directions(ends)} - self._listed:
                self._change("add", unlisted)
                if not is_first and sockets[ends].state != SYN_SENT:
                    self.leak = route.leak

    def add_new(self, ends: Ends) -> None:
        """Blocks a new connection between nodes. Unblocks a client that reuses a blocked connection's port."""
        socket = self._sockets.find(ends)
        blocked: set[Ends] = set()
        self._opening.pop(ends, None)
        for _, route in _match_routes(self._routes, {socket.inode: ends} if socket else {}):
            blocked.update(route.blocked_directions(ends))
            if not self._sockets.find(ends.reversed()):  # else an earlier connection has left a socket there
                self._opening[ends] = route
        self._change("add", blocked - self._listed)
        self._change("delete", ({ends, ends.reversed()} & self._listed) - blocked)

    def verify(self) -> None:
        """Notes a leak if a blocked connection has completed its handshake, even if it has closed since."""
        for ends, route in list(self._opening.items()):
            own, far = self._sockets.find(ends), self._sockets.find(ends.reversed())
            if (own and own.state != SYN_SENT) or (far and far.state == TIME_WAIT):
                self.leak = route.leak
            if not own:
                del self._opening[ends]
        self.leak = next((route.leak for route in self._routes if route.opener.was_missed), self.leak)

    def _change(self, verb: str, changed: set[Ends]) -> None:
        if changed:
            lines = (f"{verb} element inet {self._table} {_element(ends)}" for ends in changed)
            self._session.order("\n".join(lines))
            self._listed ^= changed


def _match_routes(routes: Sequence[_Route], inodes: dict[int, Ends]) -> Iterator[tuple[Ends, _Route]]:
    for route in routes:
        if candidates := [inode for inode, ends in inodes.items() if inode and route.leads_to(ends)]:
            yield from ((inodes[inode], route) for inode in route.owned(candidates))


def _element(ends: Ends) -> str:
    source, destination = ipaddress.ip_address(ends.source), ipaddress.ip_address(ends.destination)
    return f"blocked{source.version} {{ {source} . {ends.source_port} . {destination} . {ends.destination_port} }}"


def block(
    place: str, captured: Captured, mark: str, how: PacketDisturbance, alive: Callable[[], bool]
) -> None:
    """Keeps the table of `mark` in the network namespace at `place` up to date while `alive()`."""
    routes, watchdog = _routes(captured, how), Watchdog()
    watched = ALL_PORTS if queued_users(captured) else watched_ports(captured, how)
    _start_following_nodes(routes)
    enter_network(place)
    queue, blocklist = packet_queue.Queue(), _Blocklist(mark, routes)
    queue.attach(mark)
    blocklist.add_open(watched, is_first=True)
    actor.acting()
    while alive():
        watchdog.feed(MAX_HANG)
        end = time.monotonic() + INTERVAL
        while (left := end - time.monotonic()) > 0 and select.select([queue.socket], [], [], left)[0]:
            for packet in queue.receive(MAX_BATCH):
                if segment := segments.read(packet.data):
                    blocklist.add_new(segment.ends)
                queue.accept(packet)
        blocklist.add_open(watched)
        blocklist.verify()
        if blocklist.leak and not actor_notes.read(mark):
            actor_notes.write(mark, {"leak": blocklist.leak})


def effect(mark: str) -> Effect:
    """Returns a partition's effect from its counters. It avoids listing the queue's rule, which may warn."""
    if not nft.marks().get(mark):
        return Effect(False, interrupted=True)
    table = nft.table_of(mark)
    holds = nft.is_live(nft.order(f"list set inet {table} live")) and bool(actor.describe_processes(mark))
    if leak := actor_notes.read(mark).get("leak"):
        return Effect(holds, leak, enough=False, leaked=True)
    return Effect.counted(holds, nft.packet_count(nft.order(f"list chain inet {table} hit")), "packet")


def detach(mark: str) -> None:
    """Makes new connections bypass the packet queue, so that none is lost when the actor ends."""
    if nft.marks().get(mark):
        with suppress(EngineError):  # the table has no queue, or is gone
            nft.order(f"flush chain inet {nft.table_of(mark)} {packet_queue.CHAIN}")


def _start_following_nodes(routes: Sequence[_Route]) -> None:
    openers = {node for route in routes for node in route.followed}
    for opener in openers:
        opener.search()
    threading.Thread(target=_follow_restarts, args=[openers], daemon=True).start()


def _follow_restarts(openers: Collection[FollowedNode]) -> None:
    """Keeps searching for the nodes' processes. It has its own thread, since clients wait in the queue."""
    while True:
        time.sleep(INTERVAL)  # no event tells of a restart
        for opener in openers:
            with suppress(OSError):
                opener.search()
