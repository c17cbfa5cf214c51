"""A packet as a packet socket gives it: what the kernel says of it (struct virtio_net_hdr), then Ethernet."""

import random

HEADER = 10  # bytes of virtio_net_hdr
TO = slice(HEADER, HEADER + 6)
TYPE = slice(HEADER + 12, HEADER + 14)
ARP = b"\x08\x06"
_PAYLOAD = HEADER + 14 + 20  # behind the headers of Ethernet and IP, where a checksum is sure to notice


def flip_random_bit(packet: bytes) -> bytes:
    """Returns the packet with one bit flipped: in the payload of IP, or anywhere in a frame too short for one."""
    first = _PAYLOAD if len(packet) > _PAYLOAD else HEADER
    changed = bytearray(packet)
    changed[random.randrange(first, len(packet))] ^= 1 << random.randrange(8)
    return bytes(changed)


def is_unicast(packet: bytes) -> bool:
    return not packet[TO][0] & 1
