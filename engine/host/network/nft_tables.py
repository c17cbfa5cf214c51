"""Lists and deletes tables of nftables by netlink, in the network namespace of this thread.

libnftables parses the sets of all tables for that, and version 1.0.6 crashes on those that version 1.1 has written,
such as Istio's or fail2ban's in a container. The warden must outlive whatever others have written.
"""

import errno
import socket
import struct
from typing import NamedTuple

from engine.host.network import netlink

FAMILIES = {"inet": 1, "netdev": 5}
_NETFILTER, _NFTABLES = 12, 10  # the netlink protocol, and its subsystem
_GET_TABLE, _DELETE_TABLE, _GET_SET = (_NFTABLES << 8 | kind for kind in (1, 2, 10))
_BATCH_BEGIN, _BATCH_END = 16, 17
_NAME, _USER_DATA = 1, 6  # attributes of a table; a set has the name of its table in the first one
_HEAD = struct.Struct("!BBH")  # family, version, subsystem


class Table(NamedTuple):
    """A table of nftables. `family` is "" for one that chaosboard does not use."""

    family: str
    name: str
    comment: str


def tables() -> list[Table]:
    """Returns all tables in this thread's network namespace. Raises OSError."""
    names = {number: family for family, number in FAMILIES.items()}
    return [
        Table(names.get(family, ""), _text(values[_NAME]), _text(values.get(_USER_DATA, b"")[2:]))
        for family, values in _dump(_GET_TABLE)
    ]


def with_sets() -> set[str]:
    """The names of the tables that have a set. Raises OSError."""
    return {_text(values[_NAME]) for _, values in _dump(_GET_SET)}


def delete(family: str, name: str) -> None:
    """Deletes a table if it exists. Raises OSError."""
    batch = _HEAD.pack(socket.AF_UNSPEC, 0, _NFTABLES)
    table = _HEAD.pack(FAMILIES[family], 0, 0) + netlink.attribute(_NAME, name.encode() + b"\0")
    request = (
        netlink.message(_BATCH_BEGIN, 0, batch)
        + netlink.message(_DELETE_TABLE, netlink.ACK, table)
        + netlink.message(_BATCH_END, 0, batch)
    )
    with netlink.connect(_NETFILTER) as kernel:
        try:
            netlink.ask(kernel, request)
        except OSError as error:
            if error.errno != errno.ENOENT:
                raise


def _dump(kind: int) -> list[tuple[int, dict[int, bytes]]]:
    """Asks the kernel for all tables or all sets, and returns the family and the attributes of each."""
    with netlink.connect(_NETFILTER) as kernel:
        bodies = netlink.ask(kernel, netlink.message(kind, netlink.DUMP, _HEAD.pack(socket.AF_UNSPEC, 0, 0)))
    return [(body[0], netlink.attributes(body[_HEAD.size :])) for body in bodies]


def _text(value: bytes) -> str:
    return value.partition(b"\0")[0].decode(errors="replace")
