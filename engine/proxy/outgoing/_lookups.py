"""Turns the DNS responses that tell a caller where its destination is into server failures (RFC 1035)."""

from contextlib import suppress
from pathlib import Path

from engine.host.dns import host_names
from engine.host.network import segments
from engine.proxy.outgoing.addresses import Addresses
from engine.proxy.outgoing.caller import Caller


def failure_for(packet: bytes, caller: Caller, to: Addresses) -> bytes | None:
    """Returns the packet to deliver instead, or None for a response about another name or to another process."""
    if not (datagram := segments.read_datagram(packet)):
        return None
    ends, message = datagram
    name, addresses = host_names.parse_response(message)
    # A container may know its neighbor by any alias.
    is_alias = caller.whole and any(address in addresses for address, _ in to.numbers)
    if (to.is_named(name) or is_alias) and any(caller.owners(_sockets_on(ends.destination_port)).values()):
        return segments.make_datagram(ends, host_names.as_failure(message))
    return None


def _sockets_on(port: int) -> list[int]:
    inodes = []
    for table in ("udp", "udp6"):
        with suppress(OSError):  # a kernel without IPv6
            rows = map(str.split, Path("/proc/thread-self/net", table).read_text().splitlines()[1:])
            inodes += [int(row[9]) for row in rows if row[1].endswith(f":{port:04X}")]
    return inodes
