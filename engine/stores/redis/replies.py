"""Parses the replies that both the client of the probes and redis-py get. It needs no library."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from engine.target import join_address

HELLO_CHANNEL = "__sentinel__:hello"


class Role(NamedTuple):
    name: str  # master, slave, sentinel or unknown
    replicas: tuple[str, ...] = ()  # the addresses of those that are connected to a primary
    position: int | None = None  # in the replication stream, in bytes
    primary: str = ""  # the address of a replica's primary
    link: str = ""  # of a replica: `connected`, or a step toward that, such as `connect` or `sync`


class Hello(NamedTuple):
    """What a Sentinel announces to the servers that it watches."""

    address: str
    id: str
    service: str  # its name for these servers


def decode(reply: Any) -> Any:
    """Returns the reply with text in place of bytes."""
    if isinstance(reply, list):
        return [decode(part) for part in reply]
    return reply.decode(errors="replace") if isinstance(reply, bytes) else reply


def parse_fields(reply: Any) -> dict[str, Any]:
    """Parses a list in which names and values alternate."""
    words = decode(reply)
    return dict(zip(words[::2], words[1::2], strict=True))


def parse_role(reply: Any) -> Role:
    match decode(reply):
        case ["master", int(position), list(replicas)]:
            return Role("master", tuple(join_address(host, port) for host, port, *_ in replicas), position)
        case ["slave", str(host), int(port), str(link), int(position)]:
            return Role("slave", (), position if position >= 0 else None, join_address(host, port), link)
        case ["sentinel", *_]:
            return Role("sentinel")
    return Role("unknown")


def parse_hello(message: bytes | str) -> Hello:
    """Parses a Sentinel's announcement. Raises ValueError for any other message."""
    host, port, sentinel_id, _epoch, service, _host, _port, _primary_epoch, *_ = decode(message).split(",")
    return Hello(join_address(host, port), sentinel_id, service)


def replica_endpoints(fields: Mapping[str, str]) -> list[tuple[str, int]]:
    """Returns the host and port of each replica that these fields of INFO list."""
    replicas = filter(None, (re.match(r"ip=([^,]+),port=(\d+)", value) for value in fields.values()))
    return [(replica[1], int(replica[2])) for replica in replicas]
