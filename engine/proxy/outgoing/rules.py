"""The nftables rules that select the calls of one node, as text. None of them has an effect without the process.

The first packet of each connection to the destination waits in the queue. If the process marks it as the node's, the
connection enters the set `calls`. Packets of these connections are logged, and queued while the chain `hurt` says so.
"""

import zlib
from collections.abc import Collection, Iterable, Sequence

from engine.host.network import nft
from engine.host.network.packet_queue import CHAIN
from engine.host.network.segments import Ends, text_of
from engine.proxy.in_container import LEASE
from engine.proxy.packet_queues import held

MAX_CONNECTIONS = 262_144  # of each address family
FORGED = held.RESENT + held.RANKS  # the priority of packets that are made up for the caller
_FAMILIES = (("ip", 4), ("ip6", 6))
_OPENS = "tcp flags & (syn | ack) == syn"
_ENDS_OR_PUSHES = "tcp flags & (fin | syn | rst | psh) != 0"
_LONGEST_HEAD = 120  # bytes, of IPv6 and TCP with options


def rank(mark: str) -> int:
    return zlib.crc32(mark.encode()) % held.RANKS


def call_packet_mark(mark: str) -> int:
    """Returns the packet mark for the node's calls. It is removed at once, and uses no bit of common network plug-ins."""
    return 0x40 | zlib.crc32(mark.encode()) // held.RANKS % 0x40


def table(mark: str, log: int, proxy_port: int) -> str:
    """Returns the body of the nftables table for `mark`. New calls are redirected to `proxy_port`, unless it is 0."""
    first = 2 * rank(mark) - 20_000
    lines = [
        nft.lease(LEASE),
        *(
            f" set calls{v} {{ type ipv{v}_addr . inet_service . inet_service; flags dynamic; size {MAX_CONNECTIONS}; }}"
            for v in (4, 6)
        ),
        *(f" chain {name} {{ }}" for name in (CHAIN, "hurt", "lookups", "destinations", "callers", "marked")),
        *_chain(
            f"opens {{ type filter hook output priority {first};",
            *(f"{_OPENS} delete @calls{v} {{ {_key(ip, 'd', 's')} }}" for ip, v in _FAMILIES),
            f"{nft.LEASED} {_OPENS} goto destinations",
        ),
        *_chain(
            "taken {",
            *(f"add @calls{v} {{ {_key(ip, 'd', 's')} }}" for ip, v in _FAMILIES),
            "meta mark set 0",
        ),
        *_chain(  # other programs may use the same packet mark, as for routing
            f"chosen {{ type route hook output priority {first + 1};",
            f"meta mark {call_packet_mark(mark)} {_OPENS} jump marked",
            f"meta priority {FORGED:#x} notrack",
        ),
        *_chain(  # but for bare acknowledgments
            "copied {",
            f"{_ENDS_OR_PUSHES} log group {log} return",
            f"meta length > {_LONGEST_HEAD} log group {log}",
        ),
        *_chain("sent {", "jump copied", held.SKIP_LONG, "goto hurt"),
        *held.output_chains(rank(mark), [f"{_OPENS} return", *_rules_for_calls("d", "s", "goto sent")]),
        *_chain(
            "large { type filter hook prerouting priority -310;",
            *_rules_for_calls("d", "s", "goto hurt", held.WAS_LONG),
        ),
        *_chain(  # after address translation has restored what the caller knows
            "arrives { type filter hook input priority 200;",
            f"meta priority {FORGED:#x} return",
            *_rules_for_calls("s", "d", "goto hurt"),
            f"udp sport 53 {nft.LEASED} goto lookups",
        ),
        *_chain(
            "arrived { type filter hook input priority 201;",
            *_rules_for_calls("s", "d", "goto copied"),
            f"{nft.LEASED} udp sport 53 log group {log}",
            *([f'iifname != "lo" tcp dport {proxy_port} {_OPENS} drop'] if proxy_port else []),
        ),
    ]
    if proxy_port:
        redirects = _rules_for_calls("d", "s", f"redirect to :{proxy_port}", _OPENS)
        lines += _chain("begins { type nat hook output priority -110;", *redirects)
    return "\n".join(lines)


def _chain(head: str, *rules: str) -> list[str]:
    return [f" chain {head}", *(f"  {rule};" for rule in rules), " }"]


def _key(ip: str, far: str, near: str) -> str:
    return f"{ip} {far}addr . tcp {far}port . tcp {near}port"


def _rules_for_calls(far: str, near: str, action: str, only: str = "") -> list[str]:
    """Returns rules that apply `action` to the node's calls. `far` is "s" or "d": the header field with the destination."""
    return [f"{only} {_key(ip, far, near)} @calls{v} {nft.LEASED} {action}".strip() for ip, v in _FAMILIES]


# Commands that change the table


def refill(mark: str, chain: str, rules: Iterable[str]) -> str:
    place = f"inet {nft.table_of(mark)} {chain}"
    return "\n".join([f"flush chain {place}", *(f"add rule {place} {rule}" for rule in rules)])


def destinations(mark: str, numbers: Collection[tuple[bytes, int]], named_ports: Collection[int]) -> str:
    """Returns the commands that select the destination's addresses. A name may get a new address at any time, so all of
    its port is selected.
    """
    matches = [f"tcp dport {port}" for port in sorted(named_ports)]
    matches += [
        f"{'ip' if len(address) == 4 else 'ip6'} daddr {text_of(address)} tcp dport {port}"
        for address, port in sorted(numbers)
    ]
    return "\n".join(
        refill(mark, chain, (f"{match} goto {then}" for match in matches))
        for chain, then in (("destinations", "callers"), ("marked", "taken"))
    )


def callers(mark: str, matches: Sequence[str]) -> str:
    """Returns the commands that queue only connections which fit one of `matches`, or all without any."""
    return refill(mark, "callers", (f"{match} goto {CHAIN}" for match in matches or [""]))


def gate(mark: str, *, open: bool) -> str:
    """Returns the commands that start or stop queuing all packets of the node's calls."""
    return refill(mark, "hurt", [f"goto {CHAIN}"] * open)


def lookups(mark: str, *, queued: bool) -> str:
    return refill(mark, "lookups", [f"goto {CHAIN}"] * queued)


def elements(mark: str, verb: str, connections: Collection[Ends]) -> str:
    """Returns the commands that add connections to the set of the node's calls, or delete them, as `verb` says."""
    commands = []
    for size, version in ((4, 4), (16, 6)):
        keys = ", ".join(
            f"{text_of(ends.destination)} . {ends.destination_port} . {ends.source_port}"
            for ends in connections
            if len(ends.destination) == size
        )
        if keys:
            commands.append(f"{verb} element inet {nft.table_of(mark)} calls{version} {{ {keys} }}")
    return "\n".join(commands)
