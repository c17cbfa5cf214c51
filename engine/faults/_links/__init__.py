"""The bases of faults on links, and the proxies that stand in a link for a whole run."""

__all__ = [
    "link_faults",
    "open_connections",
    "request_faults",
    "socket_calls",
    "standing_calls",
    "standing_redirect",
]
