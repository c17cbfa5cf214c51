"""TCP segments in IPv4 and IPv6 packets: read, and made up in answer to others (RFC 9293)."""

import random
import socket
import struct
from typing import NamedTuple

FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10
SEQUENCE = 1 << 32  # sequence numbers wrap around here
_TCP = struct.Struct("!HHIIBB")  # ports, sequence number, acknowledgment, size of the head, flags
_UDP = struct.Struct("!HHH2x")  # ports, size
_TTL = 64
_QUOTED = 68  # bytes of a packet that an ICMP error repeats


class Ends(NamedTuple):
    """The two ends of a connection; addresses have 4 or 16 bytes."""

    source: bytes
    source_port: int
    destination: bytes
    destination_port: int

    @property
    def family(self) -> socket.AddressFamily:
        return family_of(self.source)

    def reversed(self) -> "Ends":
        return Ends(self.destination, self.destination_port, self.source, self.source_port)


class Segment(NamedTuple):
    ends: Ends
    sequence: int
    acknowledged: int
    flags: int
    payload: bytes  # shorter than `size` if the packet was cut off
    size: int


def family_of(address: bytes) -> socket.AddressFamily:
    return socket.AF_INET if len(address) == 4 else socket.AF_INET6


def text_of(address: bytes) -> str:
    return socket.inet_ntop(family_of(address), address)


def pack_address(text: str) -> bytes | None:
    """The bytes of an address, those of IPv4 for `::ffff:10.0.0.1`; None for a name."""
    try:
        return unmap_ipv4(socket.inet_pton(socket.AF_INET6 if ":" in text else socket.AF_INET, text))
    except OSError:
        return None


def unmap_ipv4(address: bytes) -> bytes:
    """Unwraps an IPv4-mapped IPv6 address, since packets carry the IPv4 form. Others stay as they are."""
    return address[12:] if address[:12] == bytes(10) + b"\xff\xff" else address


def locate_payload(packet: bytes) -> tuple[int, int, int]:
    """Returns the protocol within an IP packet, the offset at which it begins, and where the packet ends."""
    if packet[0] >> 4 == 4:
        return packet[9], (packet[0] & 0xF) * 4, int.from_bytes(packet[2:4], "big") or len(packet)
    return packet[6], 40, max(40 + int.from_bytes(packet[4:6], "big"), len(packet))


def read(packet: bytes) -> Segment | None:
    """Parses the TCP segment in an IP packet, or returns None for any other protocol."""
    protocol, start, end = locate_payload(packet)
    if protocol != socket.IPPROTO_TCP or len(packet) < start + _TCP.size:
        return None
    source, destination = _addresses(packet)
    source_port, destination_port, sequence, acknowledged, words, flags = _TCP.unpack_from(packet, start)
    start += (words >> 4) * 4
    ends = Ends(source, source_port, destination, destination_port)
    return Segment(ends, sequence, acknowledged, flags, packet[start:end], end - start)


def _addresses(packet: bytes) -> tuple[bytes, bytes]:
    return (packet[12:16], packet[16:20]) if packet[0] >> 4 == 4 else (packet[8:24], packet[24:40])


def read_datagram(packet: bytes) -> tuple[Ends, bytes] | None:
    """Returns the ends and the data of a UDP packet, or None for any other protocol."""
    protocol, start, end = locate_payload(packet)
    if protocol != socket.IPPROTO_UDP or len(packet) < start + _UDP.size:
        return None
    source, destination = _addresses(packet)
    source_port, destination_port, _ = _UDP.unpack_from(packet, start)
    return Ends(source, source_port, destination, destination_port), packet[start + _UDP.size : end]


def flip_random_bit(packet: bytes, *, mend: bool) -> bytes:
    """Returns the packet with one payload bit flipped, or b"" without a payload. `mend` corrects the checksum."""
    protocol, start, end = locate_payload(packet)
    segment = read(packet)
    ends, data = (segment.ends, segment.payload) if segment else read_datagram(packet) or (None, b"")
    if not ends or not data or end > len(packet):
        return b""
    changed = bytearray(packet)
    changed[random.randrange(end - len(data), end)] ^= 1 << random.randrange(8)
    if mend:
        at = start + (16 if segment else 6)
        changed[at : at + 2] = bytes(2)
        changed[at : at + 2] = _checksum(ends, protocol, bytes(changed[start:end]))
    return bytes(changed)


def make_datagram(ends: Ends, data: bytes) -> bytes:
    head = _UDP.pack(ends.source_port, ends.destination_port, _UDP.size + len(data))
    return _packet(ends, socket.IPPROTO_UDP, head + data, 6)


def make(ends: Ends, flags: int, sequence: int = 0, acknowledged: int = 0) -> bytes:
    """Builds an IP packet with a TCP segment that has these flags and no data."""
    numbers = sequence % SEQUENCE, acknowledged % SEQUENCE
    head = _TCP.pack(ends.source_port, ends.destination_port, *numbers, 5 << 4, flags) + bytes(6)
    return _packet(ends, socket.IPPROTO_TCP, head, 16)


def reset_for(segment: Segment) -> bytes:
    """Builds the RST packet with which a host that doesn't know the connection answers the segment."""
    if segment.flags & ACK:
        return make(segment.ends.reversed(), RST, segment.acknowledged)
    return make(segment.ends.reversed(), RST | ACK, 0, segment.sequence + segment.size + 1)


def unreachable_for(segment: Segment, packet: bytes) -> bytes:
    """Builds the ICMP error "administratively prohibited" with which a firewall answers the packet."""
    if segment.ends.family == socket.AF_INET:
        protocol, kind = socket.IPPROTO_ICMP, b"\x03\x0d"
    else:
        protocol, kind = socket.IPPROTO_ICMPV6, b"\x01\x01"
    return _packet(segment.ends.reversed(), protocol, kind + bytes(6) + packet[:_QUOTED], 2)


def _packet(ends: Ends, protocol: int, body: bytes, checksum_at: int) -> bytes:
    """Wraps `body` in an IP packet and sets its checksum. The kernel fills in the length and checksum of an IPv4 header."""
    addresses = ends.source + ends.destination
    body = body[:checksum_at] + _checksum(ends, protocol, body) + body[checksum_at + 2 :]
    if ends.family == socket.AF_INET:
        return struct.pack("!B7xBB2x", 0x45, _TTL, protocol) + addresses + body
    return struct.pack("!B3xHBB", 0x60, len(body), protocol, _TTL) + addresses + body


def _checksum(ends: Ends, protocol: int, body: bytes) -> bytes:
    """Returns the checksum of RFC 1071 for a body whose checksum field is zero."""
    addresses = ends.source + ends.destination
    pseudo = b"" if protocol == socket.IPPROTO_ICMP else addresses + struct.pack("!HH", protocol, len(body))
    return (-int.from_bytes(pseudo + body + bytes(len(body) % 2), "big") % 0xFFFF).to_bytes(2, "big")


class Sender:
    """Sends whole packets in the network namespace of this thread, with a `priority` by which rules know them."""

    def __init__(self, priority: int) -> None:
        self._priority = priority
        self._raw: dict[int, socket.socket] = {}  # by address family

    def send(self, packet: bytes) -> None:
        """Sends an IP packet through a raw socket. If that fails the packet is lost, as it may be in any network."""
        to = packet[16:20] if packet[0] >> 4 == 4 else packet[24:40]
        family = family_of(to)
        try:
            if family not in self._raw:
                raw = socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW)
                raw.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, self._priority)
                self._raw[family] = raw
            self._raw[family].sendto(packet, (text_of(to), 0))
        except OSError:
            return

    def close(self) -> None:
        while self._raw:
            self._raw.popitem()[1].close()
