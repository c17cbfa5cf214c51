"""The packets of a node, disturbed by the kernel of this host: nftables, and traffic control."""

import contextlib
import ipaddress
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, dataclass
from typing import ClassVar

from engine.drivers import control
from engine.drivers.local import enclosure, followed_node, node_managers
from engine.drivers.local.node_pids import pids_of
from engine.drivers.shared import elector_cuts, peer_connections
from engine.drivers.shared.kernel_rules import SHAPED, Place, Shaper, connection_rules, rules
from engine.drivers.shared.queued_packets import QUEUED, QueuedPackets, resolved
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.host import actor, processes
from engine.host.actors import actor_notes
from engine.host.network import listening, networks, nft, packet_queue, shaping
from engine.host.network.ports import TCP, sockets
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect, ReadBack, Shaping
from engine.target.disturbances import LinkDisturbance, PacketDisturbance

WEB_PORTS = (80, 443)  # other programs of a host call them too
_ON_CALLS = "Inject the fault into another service's calls to it instead."
_NO_QUEUE = "Load the module nft_queue, and restart chaosboard."
_CANNOT_CHANGE = f"this kernel can't change the packets of a node. {_ON_CALLS}"


@dataclass(frozen=True)
class Kernel(QueuedPackets):
    """Packet faults by kernel rules. Included with nodes whose process runs on this host."""

    chosen: ClassVar[bool] = False
    shows_effect: ClassVar[bool] = True
    beside: ClassVar[tuple[str, ...]] = ("process", "systemd", "docker", "lab", "pod")

    def why_not_offered(self, capability: type) -> str:
        if why := super().why_not_offered(capability):
            return why
        has_netem = capability is not Shaping or ("netem" in shaping.kinds() and shaping.can_shape())
        return "" if has_netem else _CANNOT_CHANGE

    def defers(self, capability: type) -> bool:
        """Not every kernel has netem, so the packet queue comes first: a fault is then the same on all of them."""
        return capability is Shaping and packet_queue.available()

    def mechanism_for(self, how: PacketDisturbance) -> str:
        if shaping.NETEM_EFFECTS & set(how):
            return "netem"
        return "traffic control" if "rate" in how else "firewall rules"

    def why_not_inject(self, node: Node) -> str:
        own = control(node)
        return own.why_not_inject(node) if own else "The node has no driver."

    def victim(self, node: Node) -> str:
        try:
            pids = pids_of(node)
        except EngineError:
            return ""
        return f"the packets of {processes.describe(pids[0])}"

    # Packets, and of these single ports

    def capture_packets(self, node: Node, peers: Sequence[Node]) -> Captured:
        """Raises Refused where the node's packets look like those of others, Unreachable where it does not run."""
        pids = pids_of(node)
        namespace, place = networks.number(pids[0]), f"/proc/{pids[0]}/ns/net"
        networks.inside(place, nft.refuse_unreadable)
        here = networks.addresses(place)
        seen = {peer.name: _pids_or_none(peer) for peer in peers}
        theirs = {peer.name: _addresses(peer, seen[peer.name], namespace) for peer in peers}
        shared = networks.is_hosts(namespace) or any(_within(family, namespace) for family in seen.values())
        own = resolved(node) if shared else here
        alike = _alike(own, theirs) if shared else []
        redirected = [] if shared else [ports for _, *ports in networks.inside(place, nft.redirects)]
        captured: Captured = {
            "namespace": namespace,
            "pid": processes.identity(pids[0]),
            "pids": pids,
            "followed": {
                each.name: followed_node.capture(each, seen.get(each.name, pids))
                for each in (node, *(peer for peer in peers if _is_apart(peer, seen[peer.name], pids)))
            },
            "name": node.name,
            "shared": shared,
            "mine": own,
            "served": listening.addresses_at(_own_port(node), pids, here) if shared else [],
            "peers": theirs,
            "alike": _sharing(node.name, alike) if alike else "",
            "ports": networks.listening(pids, pids[0]) if shared else [],
            "manager_ports": networks.listening(node_managers.managers_of(pids), pids[0]) if shared else [],
            "port": _own_port(node),
            "listening": [] if shared else sorted({*sockets(pids[0], TCP).values()}),
            "forwarded": not shared and networks.is_forwarded(place, resolved(node)),
            "theirs": sorted({_own_port(peer) for peer in peers}),
            "bound": _bound([pids]),
            "bound_there": _bound(seen.values()) if all(seen.values()) else None,
            "spared": sorted({*networks.lifelines(pids[0])} - {proxy for _, proxy in redirected}),
            "redirected": redirected,  # [port, port of its link proxy]
            "endpoints": networks.own_endpoints(),
            "names": networks.name_servers() if shared else [],
        }
        _refuse_lifelines(captured)
        if (
            alike
            and all(_is_local(peer, seen[peer.name], namespace) for peer in peers)
            and all(peer.name in captured["followed"] for peer in peers)
            and packet_queue.available()
        ):
            captured["members"] = [
                peer_connections.member(node, pids, own),
                *(peer_connections.member(peer, seen[peer.name], theirs[peer.name]) for peer in peers),
            ]
        return captured

    def capture_enclosed(self, node: Node, peers: Sequence[Node], inside: Sequence[Node]) -> Captured:
        return enclosure.capture(node, self.capture_packets(node, peers), inside)

    def capture_queue(
        self, node: Node, peers: Sequence[Node], between: str, how: LinkDisturbance
    ) -> Captured | None:
        """None where traffic control can limit the bandwidth: it carries far higher rates than a process does."""
        if QUEUED.isdisjoint(how) or not packet_queue.available():
            return None
        captured = self.capture_packets(node, peers)
        if "rate" in how and _is_shapeable(captured):
            return None
        by_process = "members" in captured and between == "peers"
        place = _place(captured, {"between": "all" if by_process else between})
        needed = ("name", "namespace", "members", "followed")
        kept: Captured = {key: captured[key] for key in needed if key in captured}
        return {**kept, "between": between, "place": asdict(place)}

    def with_coordinators(self, node: Node, captured: Captured) -> Captured:
        """The ports of etcd are cut at every address, since Patroni would turn to another member."""
        pids = pids_of(node)
        of_manager = node_managers.capture(pids)
        found, spared = of_manager["coordinators"], WEB_PORTS if captured["shared"] else ()
        blocked = [address for address in found if split_address(address)[1] not in spared]
        if found and not blocked:
            raise Refused(
                f"Can't cut {node.name} off from the coordinator at {join(found)}: other programs call that port too.",
                "Set `coordinator: keep`, and add a second partition whose `to` names the coordinator.",
            )
        if not captured["shared"]:
            peers = set[str]().union(*captured["peers"].values())
            of_manager |= node_managers.capture_in_pod(pids, found, peers)
        return {
            **captured,
            **of_manager,
            "coordinators": blocked,
            **elector_cuts.capture(node, captured),
        }

    def tell_apart(self, captured: Captured, how: PacketDisturbance) -> None:
        asked = how.get("ports", [])
        if spared := sorted({*asked} & {*captured["spared"]}):
            raise Refused(_lifeline(f"Port {spared[0]}"))
        if unknown := [port for port in asked if not _may_be(port, captured, how["between"])]:
            ports = [str(port) for port in captured["bound"]]
            raise Refused(
                f"{captured['name']} does not listen on port {unknown[0]}, so nothing would be blocked.",
                f"It listens on {join(ports)}." if ports else "Start it and try again.",
            )
        _place(captured, how)

    def disturb_packets(self, captured: Captured, mark: str, how: PacketDisturbance, until: float) -> None:
        seconds = until - time.time()  # counted from when the rules are made, however long that takes
        place = _place(captured, how)
        if shaped := bool(SHAPED & set(how)):
            _refuse_shape(captured, how)
        if not (entry := networks.path(captured["namespace"])):
            raise Unreachable(f"The network of {captured['name']} is gone.", "The process may have exited.")
        if _by_connection(captured, how):
            fixed = peer_connections.fixed_flows(captured, how, _closed_to_all(captured, how))
            users, passing = (
                peer_connections.queued_users(captured),
                captured.get("enclosure", {}).get("addresses"),
            )
            table = connection_rules(place, how, seconds, fixed, users, passing)
            networks.inside(entry, lambda: nft.make(mark, table))
            actor.start(mark)
            networks.inside(entry, lambda: nft.renew(mark, seconds))  # the partition begins only now
            return

        def work() -> None:
            shaper = None
            nft.refuse_foreign(mark)
            if shaped:
                devices = shaping.make(mark, how)
                shaper = Shaper(f"{shaping.handle(mark) << 16 | 2:#x}", shaping.device(mark), tuple(devices))
            # To the rules, all that is not inside an enclosure is a client.
            picked: PacketDisturbance = {**how, "between": "clients"} if "enclosure" in captured else how
            nft.make(mark, rules(place, picked, seconds, shaper))

        networks.inside(entry, work)

    def block_connections(
        self, captured: Captured, mark: str, how: PacketDisturbance, alive: Callable[[], bool]
    ) -> None:
        """The work of the actor of a partition between nodes that share an address."""
        if entry := networks.path(captured["namespace"]):
            peer_connections.block(entry, captured, mark, how, alive)

    def packet_effect(self, captured: Captured, mark: str, how: PacketDisturbance) -> Effect:
        if not (entry := networks.path(captured["namespace"])):
            return Effect(False)
        if _by_connection(captured, how):
            return networks.inside(entry, lambda: peer_connections.effect(mark))
        effect = networks.inside(entry, lambda: _effect(mark, how))
        if effect.interrupted and not captured["shared"] and processes.status(captured["pid"]) == "gone":
            return Effect(False)  # the rules ended with the node, and a new network has reused the number
        return effect

    def undisturb_packets(self, captured: Captured, mark: str) -> None:
        if entry := networks.path(captured["namespace"]):
            if "members" in captured:
                networks.inside(entry, lambda: peer_connections.detach(mark))
            networks.inside(entry, lambda: nft.drop(mark) if captured["shared"] else _drop(mark))
        if "members" in captured:
            actor.end(mark)
            actor_notes.forget(mark)

    def undisturbed(self, captured: Captured, mark: str) -> ReadBack:
        name = captured["name"]
        if "members" in captured and (pids := actor.left(mark)):
            return ReadBack(
                False, f"the process that blocks the connections of {name} still runs: {join(pids)}"
            )
        if not (entry := networks.path(captured["namespace"])):
            return ReadBack(True, f"the network of {name} is gone, and its rules with it")
        tables = networks.inside(entry, lambda: nft.read(mark))
        # A shared network is never shaped, and loading pyroute2 would delay the end of the rollback.
        left = [] if captured["shared"] else networks.inside(entry, lambda: shaping.left(mark))
        if not all(nft.is_ours(table, mark) for table in tables):
            return ReadBack(None, f"nftables has a table {nft.table_of(mark)} that chaosboard did not make")
        if tables or left:
            what = [f"the table {nft.table_of(mark)}", *left] if tables else left
            return ReadBack(False, f"{join(what)} is still in the network of {name}")
        return ReadBack(True, "the firewall rules are removed")


def _effect(mark: str, how: PacketDisturbance) -> Effect:
    """What the counters of `mark` show in the network namespace of this thread."""
    tables = nft.read(mark)
    if not tables:
        return Effect(False, interrupted=True)
    holds, packets = all(map(nft.is_live, tables)), sum(map(nft.counted, tables))
    if len(tables) == 1:  # no second table sends packets to a queueing discipline
        return Effect.counted(holds, packets, "packet")
    holds = holds and bool(shaping.left(mark))
    if "rate" in how:
        return Effect.counted(holds, min(packets, shaping.throttled(mark)), "packet")
    share = how.get("duplicate", how.get("reorder", how.get("corrupt", 1.0)))  # netem does not count these
    return Effect.counted(holds, int(packets * share), "packet", estimated=share < 1)


def _own_port(node: Node) -> int:
    return node.own_endpoint[1]


def _refuse_lifelines(captured: Captured) -> None:
    """Raises Refused where the node's port keeps this host or chaosboard reachable: it is never cut."""
    meant = {captured["port"], *captured["ports"]}
    if captured["shared"] and (both := sorted(meant & set(captured["spared"]))):
        raise Refused(
            _lifeline(f"Port {both[0]}, at which {captured['name']} is reached,"),
            "Check the address of the node.",
        )
    own = [(a, p) for a, p in captured["endpoints"] if a in captured["mine"] and p in meant]
    if any(a in captured["mine"] and p in meant for a, p in captured["names"]):
        raise Refused(_lifeline(f"{captured['name']} is the name server of this host, which"))
    if own:
        raise Refused(f"Can't block {captured['name']}: chaosboard uses its port {own[0][1]}.")


def _lifeline(what: str) -> str:
    return f"{what} keeps this host or chaosboard reachable, so chaosboard won't inject faults into it."


def _may_be(port: int, captured: Captured, between: str) -> bool:
    """Whether a cut of the port can hit packets: the node or a peer has it, or peers are on other hosts."""
    if port in (*captured["bound"], captured["port"]):
        return True
    bound = captured["bound_there"]
    return between != "clients" and (bound is None or port in (*bound, *captured["theirs"]))


def _bound(families: Iterable[list[int]]) -> list[int]:
    return sorted({port for pids in families for port in networks.bound(pids, pids[0])})


def _drop(mark: str) -> None:
    nft.drop(mark)
    shaping.drop(mark)


def _is_shapeable(captured: Captured) -> bool:
    """Whether traffic control reaches the node's packets alone, and replaces no queueing discipline of others."""
    if captured["shared"] or captured["forwarded"] or not shaping.can_shape():
        return False
    entry = networks.path(captured["namespace"])
    return bool(entry) and networks.inside(entry, shaping.is_free)


def _refuse_shape(captured: Captured, how: PacketDisturbance) -> None:
    """Raises Refused where traffic control would inject another fault than the packet queue does."""
    name = captured["name"]
    if captured["shared"]:
        raise Refused(
            f"{name} shares its network with other processes, and the fault would hit all of them.", _NO_QUEUE
        )
    if captured.get("forwarded"):
        raise Refused(
            f"Clients reach {name} through its loopback device, where traffic shaping is not possible.",
            _NO_QUEUE,
        )
    if "corrupt" in how and how.get("between") == "clients":
        raise Refused(
            "Can't corrupt data with netem: the receiver would discard the packets because of their wrong checksums.",
            _NO_QUEUE,
        )
    if how.get("direction", "both") != "both":
        raise Refused("This kernel can't delay only one direction.", "Remove `direction`.")
    if how.get("distribution", "uniform") != "uniform" and how.get("jitter"):
        raise Refused("This kernel supports only uniform jitter.", "Remove `distribution`.")
    if not shaping.can_shape():
        raise Refused("This kernel can't shape the traffic of a node.", _NO_QUEUE)


def _pids_or_none(peer: Node) -> list[int]:
    """As `pids_of`; empty where the node is on another host, or down."""
    try:
        return pids_of(peer)
    except EngineError:
        return []


def _within(pids: list[int], namespace: int) -> bool:
    try:
        return bool(pids) and networks.number(pids[0]) == namespace
    except EngineError:
        return False


def _is_apart(peer: Node, theirs: list[int], own: list[int]) -> bool:
    """Whether the peer has other processes of this host than the node, now or when it is back."""
    return theirs[0] != own[0] if theirs else peer.control in ("process", "systemd")


def _is_local(peer: Node, pids: list[int], namespace: int) -> bool:
    """Whether the peer's processes can be seen in that network, now or when it is back."""
    return _within(pids, namespace) if pids else peer.control in ("process", "systemd")


def _by_connection(captured: Captured, how: PacketDisturbance) -> bool:
    """A node that is cut off from all others must not call its peers either, which its own ports can't prevent."""
    between = how.get("between", "peers")
    has_peers = between == "peers" or (between == "all" and "ports" not in how)
    return "members" in captured and bool(how.get("cut")) and has_peers


def _closed_to_all(captured: Captured, how: PacketDisturbance) -> list[tuple[str, int]]:
    """Returns the addresses and ports of a node that is cut off from its clients too."""
    addresses = sorted({*captured["mine"], *captured["served"]}) if how.get("between") == "all" else []
    return [(address, port) for address in addresses for port in _own_ports(captured, how)]


def _own_ports(captured: Captured, how: PacketDisturbance) -> list[int]:
    """A partition includes the manager's ports, at which the other members ask whether the leader is still there."""
    return sorted({*captured["ports"], *(captured.get("manager_ports", ()) if how.get("cut") else ())})


def _addresses(peer: Node, pids: list[int], shared: int) -> list[str]:
    """The addresses from which the peer sends: all of its own network namespace, else that of its address."""
    with contextlib.suppress(EngineError):  # the peer has just ended: use its address
        if pids and networks.number(pids[0]) not in (networks.number(), shared):
            return networks.addresses(f"/proc/{pids[0]}/ns/net") or resolved(peer)
    return resolved(peer)


def _alike(own: list[str], peers: dict[str, list[str]]) -> list[str]:
    """Addresses of peers that the node has too, or that every process of the host may send from (loopback)."""
    addresses = {a for theirs in peers.values() for a in theirs}
    return sorted(a for a in addresses if a in own or ipaddress.ip_address(a).is_loopback)


def _sharing(name: str, alike: list[str]) -> str:
    return (
        f"{name} and its peers share the network of one host, at {join(alike)}. "
        "This fault needs a network for each node, as in containers."
    )


def _served(captured: Captured) -> tuple[int, ...]:
    """The port of the node's address; all its ports where that is one that the container's engine has published."""
    port, bound = captured["port"], captured["bound"]
    return (port,) if port in bound or not bound else tuple(bound)


def _client_ports(captured: Captured, how: PacketDisturbance) -> tuple[int, ...]:
    """A partition leaves clients no other way in, such as a second port or the proxy of a service mesh."""
    others = captured.get("listening", ()) if how.get("cut") else ()
    return tuple(sorted({*_served(captured), *others}))


def _place(captured: Captured, how: PacketDisturbance) -> Place:
    """Whose packets to disturb. Raises Refused where those of node, peers and clients look the same."""
    electors = {elector["host"] for elector in captured.get("electors", ()) if "host" in elector}
    enclosed = captured.get("enclosure")
    theirs = enclosed["addresses"] if enclosed else sorted(electors.union(*captured["peers"].values()))
    spared, asked = tuple(captured["spared"]), tuple(how.get("ports", ()))
    endpoints = tuple((a, p) for a, p in (*captured.get("endpoints", ()), *captured.get("names", ())))
    called = set(captured.get("coordinators", ()))
    if api_server := captured.get("api_server"):  # by its address, since backups use the port of HTTPS too
        theirs.append(split_address(api_server)[0])
    coordinators = tuple(sorted({split_address(a)[1] for a in called - {api_server}}))
    if not captured["shared"]:
        reaches_clients = captured.get("forwarded") and how.get("between", "peers") != "peers"
        meant = asked or (_client_ports(captured, how) if how.get("between") == "clients" else ())
        return Place(
            peers=tuple(theirs),
            own=tuple(captured["mine"]),
            ports=meant + tuple(proxy for port, proxy in captured.get("redirected", ()) if port in meant),
            forwarded=(asked or _served(captured)) if reaches_clients else (),
            spared=spared,
            shared=False,
            endpoints=endpoints,
            theirs=asked,
            coordinators=coordinators,
            reserved=(captured["status_port"], captured["kubelet"]) if "kubelet" in captured else None,
        )
    if _by_connection(captured, how) and (
        (watched := peer_connections.watched_ports(captured, how)) or enclosed
    ):
        return Place(peers=(), own=(), ports=tuple(watched), spared=spared, shared=True, endpoints=endpoints)
    between, own = how.get("between", "peers"), captured["mine"]
    alike = _alike(own, captured["peers"])
    if alike and between == "peers":
        raise Refused(captured["alike"])
    ports = [captured["port"]] if between == "clients" else _own_ports(captured, how)
    if not ports:
        raise Refused(
            f"{captured['name']} shares its network with other processes, and listens on no known port.",
            "Wait until the process listens on its port, or give it its own network namespace.",
        )
    peers = () if alike else tuple(theirs)  # on one host, only the port tells clients from peers
    known = sorted({*captured.get("theirs", ()), *_own_ports(captured, how)})
    if asked:
        ports, known = [p for p in asked if p in (captured["port"], *captured["bound"])], list(asked)
    if alike or between == "clients":  # clients may know another of its addresses, as ::1 for localhost
        own = sorted({*own, *captured.get("served", ())})
    return Place(
        peers=peers,
        own=tuple(own),
        ports=tuple(ports),
        spared=spared,
        shared=True,
        endpoints=endpoints,
        theirs=tuple(known),
        coordinators=() if alike else coordinators,
    )
