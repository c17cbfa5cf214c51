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
from engine.drivers.shared.queued_packets import QUEUED, QueuedPackets, resolve_node_ips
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
        """Returns whether to prefer the packet queue to netem, so that a fault is the same on all kernels."""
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
        """Records the addresses and ports that identify the node's packets. Raises Refused if they can't be told from
        others, Unreachable if it is down.
        """
        pids = pids_of(node)
        namespace, place = networks.namespace_inode(pids[0]), f"/proc/{pids[0]}/ns/net"
        networks.inside(place, nft.refuse_unreadable)
        here = networks.addresses(place)
        seen = {peer.name: _local_pids_or_empty(peer) for peer in peers}
        theirs = {peer.name: _source_addresses(peer, seen[peer.name], namespace) for peer in peers}
        shared = networks.is_host_namespace(namespace) or any(
            _is_in_namespace(family, namespace) for family in seen.values()
        )
        own = resolve_node_ips(node) if shared else here
        alike = _ambiguous_addresses(own, theirs) if shared else []
        redirected = [] if shared else [ports for _, *ports in networks.inside(place, nft.redirects)]
        captured: Captured = {
            "namespace": namespace,
            "pid": processes.identity(pids[0]),
            "pids": pids,
            "followed": {
                each.name: followed_node.capture(each, seen.get(each.name, pids))
                for each in (
                    node,
                    *(peer for peer in peers if _has_own_processes(peer, seen[peer.name], pids)),
                )
            },
            "name": node.name,
            "shared": shared,
            "mine": own,
            "served": listening.addresses_at(_own_port(node), pids, here) if shared else [],
            "peers": theirs,
            "alike": _shared_network_message(node.name, alike) if alike else "",
            "ports": networks.listening_ports(pids, pids[0]) if shared else [],
            "manager_ports": networks.listening_ports(node_managers.managers_of(pids), pids[0])
            if shared
            else [],
            "port": _own_port(node),
            "listening": [] if shared else sorted({*sockets(pids[0], TCP).values()}),
            "forwarded": not shared and networks.is_forwarded(place, resolve_node_ips(node)),
            "theirs": sorted({_own_port(peer) for peer in peers}),
            "bound": _bound_ports([pids]),
            "bound_there": _bound_ports(seen.values()) if all(seen.values()) else None,
            "spared": sorted({*networks.lifeline_ports(pids[0])} - {proxy for _, proxy in redirected}),
            "redirected": redirected,  # [port, port of its link proxy]
            "endpoints": networks.own_endpoints(),
            "names": networks.name_servers() if shared else [],
        }
        _refuse_vital_ports(captured)
        if (
            alike
            and all(_is_local(peer, seen[peer.name], namespace) for peer in peers)
            and all(peer.name in captured["followed"] for peer in peers)
            and packet_queue.available()
        ):
            captured["members"] = [
                peer_connections.describe_member(node, pids, own),
                *(
                    peer_connections.describe_member(peer, seen[peer.name], theirs[peer.name])
                    for peer in peers
                ),
            ]
        return captured

    def capture_enclosed(self, node: Node, peers: Sequence[Node], inside: Sequence[Node]) -> Captured:
        return enclosure.capture(node, self.capture_packets(node, peers), inside)

    def capture_queue(
        self, node: Node, peers: Sequence[Node], between: str, how: LinkDisturbance
    ) -> Captured | None:
        """Records which packets to queue. Returns None if there is no queue or traffic control fits better, as it carries
        higher rates.
        """
        if QUEUED.isdisjoint(how) or not packet_queue.available():
            return None
        captured = self.capture_packets(node, peers)
        if "rate" in how and _is_shapeable(captured):
            return None
        by_process = "members" in captured and between == "peers"
        place = _select_packets(captured, {"between": "all" if by_process else between})
        needed = ("name", "namespace", "members", "followed")
        kept: Captured = {key: captured[key] for key in needed if key in captured}
        return {**kept, "between": between, "place": asdict(place)}

    def with_coordinators(self, node: Node, captured: Captured) -> Captured:
        """Adds the node's coordinators to a partition. All etcd members are blocked, or Patroni would use another."""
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
        """Raises Refused if firewall rules can't single out the requested traffic, or a port is protected."""
        asked = how.get("ports", [])
        if spared := sorted({*asked} & {*captured["spared"]}):
            raise Refused(_vital_port_message(f"Port {spared[0]}"))
        if unknown := [port for port in asked if not _can_port_match(port, captured, how["between"])]:
            ports = [str(port) for port in captured["bound"]]
            raise Refused(
                f"{captured['name']} does not listen on port {unknown[0]}, so nothing would be blocked.",
                f"It listens on {join(ports)}." if ports else "Start it and try again.",
            )
        _select_packets(captured, how)

    def disturb_packets(self, captured: Captured, mark: str, how: PacketDisturbance, until: float) -> None:
        seconds = until - time.time()  # counted from when the rules are made, however long that takes
        place = _select_packets(captured, how)
        if shaped := bool(SHAPED & set(how)):
            _check_can_shape(captured, how)
        if not (entry := networks.path(captured["namespace"])):
            raise Unreachable(f"The network of {captured['name']} is gone.", "The process may have exited.")
        if _must_block_by_connection(captured, how):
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

        def install_rules() -> None:
            shaper = None
            nft.refuse_foreign(mark)
            if shaped:
                devices = shaping.make(mark, how)
                shaper = Shaper(f"{shaping.handle(mark) << 16 | 2:#x}", shaping.device(mark), tuple(devices))
            # To the rules, all that is not inside an enclosure is a client.
            picked: PacketDisturbance = {**how, "between": "clients"} if "enclosure" in captured else how
            nft.make(mark, rules(place, picked, seconds, shaper))

        networks.inside(entry, install_rules)

    def block_connections(
        self, captured: Captured, mark: str, how: PacketDisturbance, alive: Callable[[], bool]
    ) -> None:
        """Blocks connections between nodes that share an address, while `alive()`. Runs in the actor."""
        if entry := networks.path(captured["namespace"]):
            peer_connections.block(entry, captured, mark, how, alive)

    def packet_effect(self, captured: Captured, mark: str, how: PacketDisturbance) -> Effect:
        if not (entry := networks.path(captured["namespace"])):
            return Effect(False)
        if _must_block_by_connection(captured, how):
            return networks.inside(entry, lambda: peer_connections.effect(mark))
        effect = networks.inside(entry, lambda: _read_packet_counters(mark, how))
        if effect.interrupted and not captured["shared"] and processes.status(captured["pid"]) == "gone":
            return Effect(False)  # the rules ended with the node, and a new network has reused the number
        return effect

    def undisturb_packets(self, captured: Captured, mark: str) -> None:
        if entry := networks.path(captured["namespace"]):
            if "members" in captured:
                networks.inside(entry, lambda: peer_connections.detach(mark))
            networks.inside(
                entry, lambda: nft.drop(mark) if captured["shared"] else _remove_rules_and_shaping(mark)
            )
        if "members" in captured:
            actor.end(mark)
            actor_notes.forget(mark)

    def undisturbed(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the fault's firewall rules, traffic shaping and helper process are gone."""
        name = captured["name"]
        if "members" in captured and (pids := actor.describe_processes(mark)):
            return ReadBack(
                False, f"the process that blocks the connections of {name} still runs: {join(pids)}"
            )
        if not (entry := networks.path(captured["namespace"])):
            return ReadBack(True, f"the network of {name} is gone, and its rules with it")
        tables = networks.inside(entry, lambda: nft.read(mark))
        # A shared network is never shaped, and loading pyroute2 would delay the end of the rollback.
        left = [] if captured["shared"] else networks.inside(entry, lambda: shaping.describe_leftovers(mark))
        if not all(nft.is_ours(table, mark) for table in tables):
            return ReadBack(None, f"nftables has a table {nft.table_of(mark)} that chaosboard did not make")
        if tables or left:
            what = [f"the table {nft.table_of(mark)}", *left] if tables else left
            return ReadBack(False, f"{join(what)} is still in the network of {name}")
        return ReadBack(True, "the firewall rules are removed")


def _read_packet_counters(mark: str, how: PacketDisturbance) -> Effect:
    """Returns the fault's effect, from its packet counters in this thread's network namespace."""
    tables = nft.read(mark)
    if not tables:
        return Effect(False, interrupted=True)
    holds, packets = all(map(nft.is_live, tables)), sum(map(nft.packet_count, tables))
    if len(tables) == 1:  # no second table sends packets to a queueing discipline
        return Effect.counted(holds, packets, "packet")
    holds = holds and bool(shaping.describe_leftovers(mark))
    if "rate" in how:
        return Effect.counted(holds, min(packets, shaping.count_throttled(mark)), "packet")
    share = how.get("duplicate", how.get("reorder", how.get("corrupt", 1.0)))  # netem does not count these
    return Effect.counted(holds, int(packets * share), "packet", estimated=share < 1)


def _own_port(node: Node) -> int:
    return node.own_endpoint[1]


def _refuse_vital_ports(captured: Captured) -> None:
    """Raises Refused if this host or chaosboard depends on one of the node's ports."""
    meant = {captured["port"], *captured["ports"]}
    if captured["shared"] and (both := sorted(meant & set(captured["spared"]))):
        raise Refused(
            _vital_port_message(f"Port {both[0]}, at which {captured['name']} is reached,"),
            "Check the address of the node.",
        )
    own = [(a, p) for a, p in captured["endpoints"] if a in captured["mine"] and p in meant]
    if any(a in captured["mine"] and p in meant for a, p in captured["names"]):
        raise Refused(_vital_port_message(f"{captured['name']} is the name server of this host, which"))
    if own:
        raise Refused(f"Can't block {captured['name']}: chaosboard uses its port {own[0][1]}.")


def _vital_port_message(what: str) -> str:
    return f"{what} keeps this host or chaosboard reachable, so chaosboard won't inject faults into it."


def _can_port_match(port: int, captured: Captured, between: str) -> bool:
    """Returns whether blocking the port may hit packets: the node or a peer has it, or may have it."""
    if port in (*captured["bound"], captured["port"]):
        return True
    bound = captured["bound_there"]
    return between != "clients" and (bound is None or port in (*bound, *captured["theirs"]))


def _bound_ports(families: Iterable[list[int]]) -> list[int]:
    return sorted({port for pids in families for port in networks.bound_ports(pids, pids[0])})


def _remove_rules_and_shaping(mark: str) -> None:
    nft.drop(mark)
    shaping.drop(mark)


def _is_shapeable(captured: Captured) -> bool:
    """Returns whether traffic control would hit only this node, and replace nobody else's qdisc."""
    if captured["shared"] or captured["forwarded"] or not shaping.can_shape():
        return False
    entry = networks.path(captured["namespace"])
    return bool(entry) and networks.inside(entry, shaping.is_free)


def _check_can_shape(captured: Captured, how: PacketDisturbance) -> None:
    """Raises Refused if traffic control can't inject this fault as the packet queue would."""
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


def _local_pids_or_empty(peer: Node) -> list[int]:
    try:
        return pids_of(peer)
    except EngineError:
        return []


def _is_in_namespace(pids: list[int], namespace: int) -> bool:
    try:
        return bool(pids) and networks.namespace_inode(pids[0]) == namespace
    except EngineError:
        return False


def _has_own_processes(peer: Node, theirs: list[int], own: list[int]) -> bool:
    """Returns whether the peer is a separate process on this host, now or once it has restarted."""
    return theirs[0] != own[0] if theirs else peer.control in ("process", "systemd")


def _is_local(peer: Node, pids: list[int], namespace: int) -> bool:
    """Returns whether the peer runs in this network namespace, now or once it has restarted."""
    return _is_in_namespace(pids, namespace) if pids else peer.control in ("process", "systemd")


def _must_block_by_connection(captured: Captured, how: PacketDisturbance) -> bool:
    """Returns whether nodes share an address, so that port rules can't stop this one from calling its peers."""
    between = how.get("between", "peers")
    has_peers = between == "peers" or (between == "all" and "ports" not in how)
    return "members" in captured and bool(how.get("cut")) and has_peers


def _closed_to_all(captured: Captured, how: PacketDisturbance) -> list[tuple[str, int]]:
    """Returns the node's (address, port) pairs if clients are cut off too, or else []."""
    addresses = sorted({*captured["mine"], *captured["served"]}) if how.get("between") == "all" else []
    return [(address, port) for address in addresses for port in _own_ports(captured, how)]


def _own_ports(captured: Captured, how: PacketDisturbance) -> list[int]:
    """Returns the node's ports. A partition adds those of its manager, where peers check on the leader."""
    return sorted({*captured["ports"], *(captured.get("manager_ports", ()) if how.get("cut") else ())})


def _source_addresses(peer: Node, pids: list[int], shared: int) -> list[str]:
    """Returns the IPs that the peer sends from: all of its own network namespace, or else its address."""
    with contextlib.suppress(EngineError):  # the peer has just ended: use its address
        if pids and networks.namespace_inode(pids[0]) not in (networks.namespace_inode(), shared):
            return networks.addresses(f"/proc/{pids[0]}/ns/net") or resolve_node_ips(peer)
    return resolve_node_ips(peer)


def _ambiguous_addresses(own: list[str], peers: dict[str, list[str]]) -> list[str]:
    """Returns the peers' addresses that can't identify them: the node's own, and loopback."""
    addresses = {a for theirs in peers.values() for a in theirs}
    return sorted(a for a in addresses if a in own or ipaddress.ip_address(a).is_loopback)


def _shared_network_message(name: str, alike: list[str]) -> str:
    return (
        f"{name} and its peers share the network of one host, at {join(alike)}. "
        "This fault needs a network for each node, as in containers."
    )


def _serving_ports(captured: Captured) -> tuple[int, ...]:
    """Returns the port of the node's address, or all its ports if that is a published container port."""
    port, bound = captured["port"], captured["bound"]
    return (port,) if port in bound or not bound else tuple(bound)


def _client_ports(captured: Captured, how: PacketDisturbance) -> tuple[int, ...]:
    """Returns the ports that clients use. A partition adds all others, such as a mesh proxy's."""
    others = captured.get("listening", ()) if how.get("cut") else ()
    return tuple(sorted({*_serving_ports(captured), *others}))


def _select_packets(captured: Captured, how: PacketDisturbance) -> Place:
    """Returns the addresses and ports that the rules match. Raises Refused if peers and clients look alike."""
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
            forwarded=(asked or _serving_ports(captured)) if reaches_clients else (),
            spared=spared,
            shared=False,
            endpoints=endpoints,
            theirs=asked,
            coordinators=coordinators,
            reserved=(captured["status_port"], captured["kubelet"]) if "kubelet" in captured else None,
        )
    if _must_block_by_connection(captured, how) and (
        (watched := peer_connections.watched_ports(captured, how)) or enclosed
    ):
        return Place(peers=(), own=(), ports=tuple(watched), spared=spared, shared=True, endpoints=endpoints)
    between, own = how.get("between", "peers"), captured["mine"]
    alike = _ambiguous_addresses(own, captured["peers"])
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
