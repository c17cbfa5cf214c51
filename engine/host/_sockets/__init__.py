"""Reads the sockets and connections of this host."""

__all__ = [
    "address_owners",
    "call_record",
    "container_calls",
    "first_packets",
    "held_sockets",
    "open_requests",
    "socket_owners",
    "unix_sockets",
]
