"""Faults between nodes that share an address, whose packets look like those of their clients.

The fault's actor asks the kernel which process has opened each TCP connection, and lists those between the nodes in the
fault's table. A new connection waits in a packet queue for that answer. A listed one stays blocked after its process
has died, so the data in its send buffer does not arrive.
"""

import ipaddress
import select
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache
from itertools import product

from engine.drivers._kernel_rules import Flow, Place
from engine.drivers._local.node_pids import callers_of
from engine.errors import EngineError
from engine.host import actor, listening, nft, packet_queue, ports, segments
from engine.host.namespaces import enter_network
from engine.host.segments import Ends
from engine.host.tcp_sockets import Sockets
from engine.json_object import Json
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect
from engine.target.disturbances import PacketDisturbance

LOCAL, ANYWHERE = "local", "anywhere"  # in place of an address
INTERVAL = 0.5  # seconds between two searches for restarted nodes and their connections
MAX_KNOWN = 65_536  # sockets whose owner is remembered
MAX_BATCH = 64  # packets to read in a row

Listener = tuple[str, int]


def member(node: Node, pids: list[int], addresses: Sequence[str]) -> Json:
    """Returns what the actor needs to know of a node. One that is down has no `pids`."""
    own_ports = {node.port, split_address(node.own_address)[1]}
    listeners = {(address, port) for address in addresses for port in own_ports}
    return {
        "node": [node.name, node.own_address, node.control, node.control_params],
        "listeners": sorted({*listeners, *_bound(pids, ports.TCP, LOCAL)}),
        "datagrams": sorted(_bound(pids, ports.UDP, "")),
    }


def _bound(pids: list[int], tables: dict[str, str], wildcard: str) -> Iterator[Listener]:
    for endpoint in ports.held_by(pids, ports.endpoints(pids[0], tables)) if pids else ():
        host, port = split_address(listening.address_of(endpoint.replace("udp", "tcp")))
        is_wildcard = not endpoint.split()[1].partition(":")[0].strip("0")
        yield wildcard if is_wildcard else host, port


def fixed_flows(captured: Captured, how: PacketDisturbance) -> list[Flow]:
    """What needs no actor: gossip between the UDP ports of the nodes, and calls of electors on other hosts."""
    own, *peers = captured["members"]
    hosts = [elector["host"] for elector in captured.get("electors", ()) if "host" in elector]
    arriving = [Flow("tcp", (host, 0), ("", port)) for host in hosts for port in captured["ports"]]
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

    def __init__(
        self, opener: Json, listeners: Sequence[Listener], requests: str, how: PacketDisturbance
    ) -> None:
        from engine.proxy.outgoing.caller import Caller  # its package loads the whole proxy

        self._opener = opener
        self.listeners = {(host, port) for host, port in listeners if port in how.get("ports", [port])}
        self._requests, self._direction = requests, how.get("direction", "both")
        self.caller = Caller([], whole=False)

    def find_processes(self) -> None:
        if "pid" in self._opener:
            self.caller.pids = [self._opener["pid"]]
            return
        name, address, control, parameters = self._opener["node"]
        node = Node(name, address, control=control, control_params=parameters)
        try:
            self.caller.pids = callers_of(node, [f"{host}:{port}" for host, port in self.listeners])
        except EngineError:  # the node is down
            self.caller.pids = []

    def leads_to(self, ends: Ends) -> bool:
        address = ipaddress.ip_address(ends.destination)
        hosts = [str(address), ANYWHERE] + [LOCAL] * (address.is_loopback or ends.source == ends.destination)
        return any((host, ends.destination_port) in self.listeners for host in hosts)

    def blocked(self, ends: Ends) -> Iterator[Ends]:
        if self._direction in ("both", self._requests):
            yield ends
        if self._direction != self._requests:
            yield ends.reversed()


def _routes(captured: Captured, how: PacketDisturbance) -> list[_Route]:
    own, *peers = captured["members"]
    coordinators = [(ANYWHERE, split_address(address)[1]) for address in captured.get("coordinators", ())]
    electors = [elector for elector in captured.get("electors", ()) if "pid" in elector]
    routes = [
        _Route(own, [listener for peer in peers for listener in peer["listeners"]], "from-node", how),
        _Route(own, coordinators, "from-node", {"direction": how.get("direction", "both")}),
        *(_Route(opener, own["listeners"], "to-node", how) for opener in (*peers, *electors)),
    ]
    return [route for route in routes if route.listeners]


def watched_ports(captured: Captured, how: PacketDisturbance) -> list[int]:
    return sorted({port for route in _routes(captured, how) for _, port in route.listeners})


class Traffic:
    """Chooses the packets that a fault in a queue hits: those of the node's clients, of its peers, or of all."""

    def __init__(self, captured: Captured, place: Place, direction: str) -> None:
        self._between, self._direction = captured["between"], direction
        self._served = {(segments.packed(address), port) for address in place.own for port in place.ports}
        self._routes = _routes(captured, {"direction": direction})
        self._opener = lru_cache(MAX_KNOWN)(self._find_opener)
        self.peer_ports = [] if self._between == "clients" else watched_ports(captured, {})
        _follow(self._routes)

    @cached_property
    def _sockets(self) -> Sockets:
        """Opened at the first packet, when the actor has entered the node's network."""
        return Sockets()

    def includes(self, ends: Ends) -> bool:
        for opened in (ends, ends.reversed()):
            if (socket := self._sockets.find(opened)) and (route := self._opener(opened, socket.inode)):
                return self._between != "clients" and ends in route.blocked(opened)
        is_request = ends[2:] in self._served and self._direction != "from-node"
        is_response = ends[:2] in self._served and self._direction != "to-node"
        return self._between != "peers" and (is_request or is_response)

    def _find_opener(self, ends: Ends, inode: int) -> _Route | None:
        return next((r for r in self._routes if inode and r.leads_to(ends) and r.caller.owned([inode])), None)


class _Blocklist:
    """The sets of blocked connections in the table of `mark`."""

    def __init__(self, mark: str, routes: Sequence[_Route]) -> None:
        self._table, self._routes = nft.table_of(mark), routes
        self._sockets, self._session = Sockets(), nft.Session()
        self._listed: set[Ends] = set()

    def add_open(self, watched: Sequence[int]) -> None:
        inodes = {socket.inode: ends for ends, socket in self._sockets.open_to(watched)}
        self._change("add", self._between_nodes(inodes) - self._listed)

    def add_new(self, ends: Ends) -> None:
        """A client may get the port of a blocked connection that has ended, which then leaves the list."""
        socket = self._sockets.find(ends)
        blocked = self._between_nodes({socket.inode: ends} if socket else {})
        self._change("add", blocked - self._listed)
        self._change("delete", ({ends, ends.reversed()} & self._listed) - blocked)

    def _between_nodes(self, inodes: dict[int, Ends]) -> set[Ends]:
        blocked: set[Ends] = set()
        for route in self._routes:
            if candidates := [inode for inode, ends in inodes.items() if route.leads_to(ends)]:
                blocked.update(*(route.blocked(inodes[inode]) for inode in route.caller.owned(candidates)))
        return blocked

    def _change(self, verb: str, changed: set[Ends]) -> None:
        if changed:
            lines = (f"{verb} element inet {self._table} {_element(ends)}" for ends in changed)
            self._session.order("\n".join(lines))
            self._listed ^= changed


def _element(ends: Ends) -> str:
    source, destination = ipaddress.ip_address(ends.source), ipaddress.ip_address(ends.destination)
    return f"blocked{source.version} {{ {source} . {ends.source_port} . {destination} . {ends.destination_port} }}"


def block(
    place: str, captured: Captured, mark: str, how: PacketDisturbance, alive: Callable[[], bool]
) -> None:
    """Keeps the table of `mark` in the network namespace at `place` up to date while `alive()`."""
    routes, watched = _routes(captured, how), watched_ports(captured, how)
    _follow(routes)
    enter_network(place)
    queue, blocklist = packet_queue.Queue(), _Blocklist(mark, routes)
    queue.attach(mark)
    blocklist.add_open(watched)
    actor.acting()
    while alive():
        end = time.monotonic() + INTERVAL
        while (left := end - time.monotonic()) > 0 and select.select([queue.socket], [], [], left)[0]:
            for packet in queue.receive(MAX_BATCH):
                if segment := segments.read(packet.data):
                    blocklist.add_new(segment.ends)
                queue.accept(packet)
        blocklist.add_open(watched)


def effect(mark: str) -> Effect:
    """Reads only parts of the table, since libxtables may print a warning when it lists the rule of a queue."""
    if not nft.marks().get(mark):
        return Effect(False, interrupted=True)
    table = nft.table_of(mark)
    holds = nft.is_live(nft.order(f"list set inet {table} live")) and bool(actor.left(mark))
    return Effect.counted(holds, nft.counted(nft.order(f"list chain inet {table} hit")), "packet")


def detach(mark: str) -> None:
    """Lets new connections pass the queue by, so that none is lost with the actor."""
    if nft.marks().get(mark):
        with suppress(EngineError):  # the table has no queue, or is gone
            nft.order(f"flush chain inet {nft.table_of(mark)} {packet_queue.CHAIN}")


def _follow(routes: Sequence[_Route]) -> None:
    for route in routes:
        route.find_processes()
    threading.Thread(target=_follow_restarts, args=[routes], daemon=True).start()


def _follow_restarts(routes: Sequence[_Route]) -> None:
    """Runs in a thread, since a driver may take its time and clients wait in the queue."""
    while True:
        time.sleep(INTERVAL)  # no event tells of a restart
        for route in routes:
            with suppress(OSError):
                route.find_processes()
