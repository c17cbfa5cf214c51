"""The nftables rules of one disturbance, as text. Pure: see `engine.host.network.nft` for who has them made.

Every rule first asks the set `live`, whose elements go by themselves when the time of the disturbance is over:
a rule that outlives everybody who could remove it does nothing from then on.
"""

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from engine.host.network import nft
from engine.host.network.packet_queue import CHAIN
from engine.target.disturbances import PacketDisturbance

RANDOM = 1 << 32  # the numbers of `meta random` are below this
SHAPED = {"latency", "jitter", "duplicate", "reorder", "corrupt", "rate"}  # what traffic control does


@dataclass(frozen=True)
class Place:
    """Whose packets are meant. `ports` are those of the node where others share its network, or that were asked
    for; all where it is empty. `spared` are ports that keep the host and the board reachable."""

    peers: tuple[str, ...]  # addresses
    own: tuple[str, ...]
    ports: tuple[int, ...]
    spared: tuple[int, ...]
    shared: bool  # with others: then what passes within the host counts too, and only by the node's addresses
    endpoints: tuple[tuple[str, int], ...] = ()  # servers that chaosboard itself uses: never cut
    theirs: tuple[int, ...] = ()  # ports at which peers are reached, where `ports` says which of the node's
    coordinators: tuple[int, ...] = ()  # ports that the node calls at any address, and that count as peers
    forwarded: tuple[int, ...] = ()  # ports at which clients arrive on the loopback device of its own network
    reserved: tuple[int, str] | None = None  # a port whose callers count as peers, except one address


class Flow(NamedTuple):
    """Packets in one direction. An empty address matches any, and so does the port 0."""

    protocol: str
    source: tuple[str, int]
    destination: tuple[str, int]


@dataclass(frozen=True)
class Shaper:
    """Where packets are sent to be shaped: a class for those that leave, a device for those that arrive."""

    number: str
    device: str
    devices: tuple[str, ...]  # by which they arrive


def rules(
    place: Place, how: PacketDisturbance, seconds: float, shaper: Shaper | None = None
) -> dict[str, str]:
    """Returns the nftables table body, by family, that applies the fault to `place` for `seconds`."""
    if shaper is None:
        return {
            "inet": _filter_table(
                place, how, seconds, _hit_rules(how), _ANSWERS[how.get("answer", "silence")]
            )
        }
    leaves: PacketDisturbance = {**how, "direction": "from-node"}
    tables = {
        "inet": _filter_table(
            place, leaves, seconds, _non_handshake_rules("hit"), f"meta priority set {shaper.number};"
        )
    }
    return tables | {"netdev": _ingress_shaping_table(place, how, seconds, shaper)}


def connection_rules(
    place: Place,
    how: PacketDisturbance,
    seconds: float,
    fixed: Sequence[Flow] = (),
    users: Sequence[int] = (),
    passing: Sequence[str] | None = None,
) -> dict[str, str]:
    """Returns an nftables table that blocks the `fixed` flows and the TCP connections that an actor lists.

    New connections to `place.ports` go to the actor's queue, and so do all that the `users` open. With `passing`, the
    `fixed` flows spare these addresses, and the TCP connections within this host.
    """
    lines, picked = [nft.lease(seconds)], _exemption_rules(place)
    for version, word in ((4, "ip"), (6, "ip6")):
        end = f"ipv{version}_addr . inet_service"
        lines.append(f" set blocked{version} {{ type {end} . {end}; }}")
        ends = f"{word} saddr . tcp sport . {word} daddr . tcp dport"
        picked.append(f"{nft.LEASED} {ends} @blocked{version} goto hurt;")
    if passing is not None:
        picked.append('iifname "lo" meta l4proto tcp return;')
        picked += [
            f"{'ip' if _version(a) == 4 else 'ip6'} {end}addr {a} return;" for a in passing for end in "sd"
        ]
    picked += [f"{nft.LEASED} {_flow_match(flow)} goto hurt;" for flow in fixed]
    watched = [f"tcp dport {_set_literal(place.ports)}"] if place.ports else []
    watched += [f"meta skuid {user}" for user in users]
    queued = [f"{nft.LEASED} tcp flags & (syn | ack) == syn {match} goto {CHAIN};" for match in watched]
    opens = " ".join([*_exemption_rules(place), *queued])
    lines += [
        f" chain {CHAIN} {{ }}",
        f" chain hit {{ {_COUNT} {_ANSWERS[how.get('answer', 'silence')]} }}",
        f" chain hurt {{ {_hit_rules(how)} }}",
        f" chain listed {{ {' '.join(picked)} }}",
        f" chain opens {{ type filter hook output priority -301; {opens} }}",
        ' chain leaves { type filter hook output priority -300; oifname != "lo" goto listed; }',
        " chain arrives { type filter hook input priority -300; goto listed; }",
    ]
    return {"inet": "\n".join(lines)}


def _flow_match(flow: Flow) -> str:
    matches = []
    for end, (address, port) in (("s", flow.source), ("d", flow.destination)):
        if address:
            matches.append(f"{'ip' if _version(address) == 4 else 'ip6'} {end}addr {address}")
        if port:
            matches.append(f"{flow.protocol} {end}port {port}")
    return " ".join(matches)


def queue_rules(place: Place, between: str, direction: str, rank: int, peer_ports: Sequence[int]) -> str:
    """Returns an nftables table that queues each TCP or UDP packet of `place` once, except handshakes.

    All TCP packets at `peer_ports` are queued too, since only the actor can tell whose they are.
    """
    from engine.proxy import in_container  # only Linux can import them
    from engine.proxy.packet_queues import held

    picks_place = not (peer_ports and between == "peers")
    to_node = _selection_rules(place, between, "s") * (picks_place and direction != "from-node")
    from_node = _selection_rules(place, between, "d") * (picks_place and direction != "to-node")
    of_peers = [
        f"{nft.LEASED} tcp {end}port {_set_literal(peer_ports)} goto hurt;" for end in "sd" if peer_ports
    ]
    arriving, leaving = to_node, from_node
    if place.shared:  # both ends of a connection may be here
        arriving = leaving = [*_exemption_rules(place), *to_node, *from_node, *of_peers]
    else:  # both directions leave and arrive on the loopback device
        ends = {"to-node": "d", "from-node": "s"}.get(direction, "ds")
        arriving = [*_loopback_client_rules(place, "iifname", ends), *arriving]
        leaving = [*_loopback_client_rules(place, "oifname", ends), *leaving]
    lines = [
        nft.lease(in_container.LEASE),
        *_peer_sets(place.peers),
        f" chain {CHAIN} {{ }}",
        f" chain hurt {{ {_non_handshake_rules(CHAIN)} }}",
        f" chain sent {{ {' '.join(leaving)} }}",
        " chain arrives { type filter hook input priority 200;",
        f"  {held.WAS_SHORT} return; {' '.join(arriving)}",
        " }",
        *held.output_chains(rank, [held.SKIP_LONG, "goto sent"]),
    ]
    return "\n".join(lines)


def _ingress_shaping_table(place: Place, how: PacketDisturbance, seconds: float, shaper: Shaper) -> str:
    """Returns an nftables table that forwards arriving packets to the device that shapes them."""
    lines = [
        nft.lease(seconds),
        *_peer_sets(place.peers),
        f' chain hit {{ {_COUNT} fwd to "{shaper.device}"; }}',
    ]
    lines.append(f" chain hurt {{ {_non_handshake_rules('hit')} }}")
    for i, device in enumerate(shaper.devices):
        lines.append(f' chain arrives{i} {{ type filter hook ingress device "{device}" priority -300;')
        lines += [
            f"  {rule}"
            for rule in _selection_rules(place, how.get("between", "peers"), "s")
            if '"lo"' not in rule
        ]
        lines.append(" }")
    return (
        "\n".join(lines)
        .replace("meta nfproto ipv4", "meta protocol ip")
        .replace("meta nfproto ipv6", "meta protocol ip6")
    )


def _filter_table(place: Place, how: PacketDisturbance, seconds: float, choice: str, verdict: str) -> str:
    """Returns an nftables table that applies `verdict` to the selected packets which `choice` picks."""
    ways = [("arrives", "input", "s"), ("leaves", "output", "d")]
    if how.get("direction", "both") != "both":
        ways = ways[:1] if how["direction"] == "to-node" else ways[1:]
    lines = [nft.lease(seconds), *_peer_sets(place.peers)]
    lines += [f" chain hit {{ {_COUNT} {verdict} }}", f" chain hurt {{ {choice} }}"]
    for name, hook, end in ways:
        lines.append(f" chain {name} {{ type filter hook {hook} priority -300;")
        lines += (
            _loopback_client_rules(place, "iifname", "d")
            if end == "s"
            else _loopback_client_rules(place, "oifname", "s")
        )
        lines += [f"  {rule}" for rule in _selection_rules(place, how.get("between", "peers"), end)]
        lines.append(" }")
    return "\n".join(lines)


_PASS_REJECTIONS = (  # by an answer, which would be cut too
    "tcp flags & rst == rst return; icmp type destination-unreachable return; "
    "icmpv6 type destination-unreachable return;"
)
_UNREACHABLE = "reject with icmpx type admin-prohibited;"
_ANSWERS = {
    "silence": "drop;",
    "unreachable": _UNREACHABLE,
    "reset": f"meta l4proto tcp reject with tcp reset; {_UNREACHABLE}",
}
# Kernels send IPv6 multicasts on an idle link, too: those are no hits.
_COUNT = "meta nfproto ipv4 counter; ip6 daddr != ff02::/16 counter;"


def _hit_rules(how: PacketDisturbance) -> str:
    """Returns the nftables rules that pick which packets are hit: all for a cut, a random share for loss."""
    if how.get("cut"):
        return "goto hit;" if how.get("answer", "silence") == "silence" else f"{_PASS_REJECTIONS} goto hit;"
    # Every kernel with nftables has `meta random`. That of Docker Desktop lacks `numgen`.
    return "goto hit;" if how["loss"] >= 1 else f"meta random < {int(how['loss'] * RANDOM)} goto hit;"


def _non_handshake_rules(chain: str) -> str:
    """Returns nftables rules that send all TCP and UDP packets to `chain`, except TCP handshakes."""
    return f"tcp flags & syn == 0 goto {chain}; meta l4proto udp goto {chain};"


def _loopback_client_rules(place: Place, device: str, ends: str) -> list[str]:
    """Returns rules for clients on loopback. In `ends`, d selects packets to the node, and s those from it."""
    matches = (match for end in ends for match in _port_matches(place.forwarded, end) if match)
    return [f'{device} "lo" {nft.LEASED} {match}goto hurt;' for match in matches]


def _selection_rules(place: Place, between: str, end: str) -> list[str]:
    """Returns nftables rules that send the selected packets to `hurt`. `end` (s or d) is the other party's."""
    here = "d" if end == "s" else "s"
    lines = [] if place.shared else [f'{"iifname" if end == "s" else "oifname"} "lo" return;']
    lines += _exemption_rules(place)
    for version in (4, 6):
        word = "ip" if version == 4 else "ip6"
        owned = _set_literal([a for a in place.own if _version(a) == version])
        if place.shared and not owned:
            continue
        own = f"{word} {here}addr {owned} " if place.shared else ""
        peers = f"{word} {end}addr @peers{version} "
        others = {"peers": peers, "clients": f"{word} {end}addr != @peers{version} "}.get(between, "")
        ways = [own + others + match for match in _port_matches(place.ports, here)]
        if place.ports and between != "clients":  # what it opens to its peers itself
            ways += [own + peers + match for match in _port_matches(place.theirs, end) if match]
        lines += [f"meta nfproto ipv{version} {nft.LEASED} {match}goto hurt;" for match in ways]
    if place.coordinators:  # also over an IP version at which the node itself has no address
        lines.append(f"{nft.LEASED} tcp {end}port {_set_literal(place.coordinators)} goto hurt;")
    if place.reserved:
        port, caller = place.reserved
        word = "ip" if _version(caller) == 4 else "ip6"
        lines.append(f"{word} {end}addr {caller} tcp {here}port {port} return;")
        lines.append(f"{nft.LEASED} tcp {here}port {port} goto hurt;")
    return lines


def _port_matches(ports: Sequence[int], end: str) -> list[str]:
    """Returns nftables matches for these source (s) or destination (d) ports, or for any packet if none."""
    listed = _set_literal(ports)
    return [f"tcp {end}port {listed} ", f"udp {end}port {listed} "] if listed else [""]


def _exemption_rules(place: Place) -> list[str]:
    """Returns nftables rules that let through the traffic on which this host and chaosboard depend."""
    spared = _set_literal(place.spared)
    lines = [f"tcp dport {spared} return;", f"tcp sport {spared} return;"] if spared else []
    for address, port in place.endpoints:
        word = "ip" if _version(address) == 4 else "ip6"
        lines += [
            f"{word} {end}addr {address} meta l4proto {{ tcp, udp }} th {end}port {port} return;"
            for end in ("d", "s")
        ]
    return lines


def _peer_sets(peers: Sequence[str]) -> list[str]:
    lines = []
    for version in (4, 6):
        addresses = ", ".join(a for a in peers if _version(a) == version)
        elements = f"; elements = {{ {addresses} }}" if addresses else ";"
        lines.append(f" set peers{version} {{ type ipv{version}_addr{elements} }}")
    return lines


def _version(address: str) -> int:
    return ipaddress.ip_address(address).version


def _set_literal(items: Sequence[Any]) -> str:
    return f"{{ {', '.join(map(str, items))} }}" if items else ""
