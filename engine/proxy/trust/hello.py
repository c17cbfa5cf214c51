"""Reads the first record of a TLS client (RFC 8446, 4.1.2)."""

from engine.host.sockets import first_packets

MAX_RECORD = 5 + 2**14  # bytes
_ALPN = 16
_READABLE = (b"h2", b"http/1.1")

__all__ = ["MAX_RECORD", "begins", "is_whole", "protocols"]


def begins(data: bytes) -> bool:
    return data.startswith(b"\x16\x03")


def is_whole(data: bytes) -> bool:
    return len(data) >= min(5 + int.from_bytes(data[3:5], "big"), MAX_RECORD)


def protocols(data: bytes) -> list[str]:
    """Returns the protocols that a ClientHello offers by ALPN and that the proxy can read."""
    listed, offered = (
        next((body for kind, body in first_packets.extensions(data) if kind == _ALPN), b"")[2:],
        [],
    )
    while listed:
        offered.append(listed[1 : 1 + listed[0]])
        listed = listed[1 + listed[0] :]
    return [name.decode() for name in offered if name in _READABLE]
