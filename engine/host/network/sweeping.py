"""Removal of firewall rules and queueing disciplines that chaosboard made and whose undo record is lost.

A table is removed when it has expired (its set `live` is empty), a device or a queueing discipline when no table
sends packets to it. Both must have been so for MIN_IDLE seconds, which spares what is just being made, and must
carry the id of this state directory: the rules of another one are for its own warden.
"""

import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from engine.errors import EngineError
from engine.host.network import networks, nft, shaping

MIN_IDLE = 4.0  # seconds that a rule must do nothing before it is removed
NamespaceMark = tuple[int, str]  # the inode of a network namespace, and a mark in it


@dataclass
class Sweeper:
    """Removes rules without an undo record. `sign` is the id of the state directory, and `known` tells whether a mark has
    a record.
    """

    sign: str
    known: Callable[[str], bool]
    _seen: dict[NamespaceMark, float] = field(default_factory=dict)

    def sweep(self) -> list[str]:
        """Removes expired rules and shaping devices that have no undo record, and returns their marks."""
        if networks.why_not_change() or nft.why_not_available():
            return []
        now, idle = time.monotonic(), set[NamespaceMark]()
        removed = []
        for number, place in networks.all_namespaces().items():
            with contextlib.suppress(EngineError, OSError):  # it may be gone, or not be ours to enter
                for mark in networks.inside(place, partial(_idle_marks, self.sign)):
                    if self.known(mark):
                        continue
                    idle.add((number, mark))
                    if now - self._seen.setdefault((number, mark), now) >= MIN_IDLE:
                        networks.inside(place, partial(_remove, mark))
                        removed.append(mark)
        self._seen = {key: since for key, since in self._seen.items() if key in idle}
        return removed


def _idle_marks(sign: str) -> set[str]:
    """The marks of idle rules of the state directory `sign` in the network namespace of this thread."""
    owners = nft.marks()
    ours = (
        mark for mark, owner in owners.items() if owner == sign
    )  # libnftables gets no other table to read
    expired = {
        mark for mark in ours if all(_is_own_and_expired(table, mark, sign) for table in nft.read(mark))
    }
    return expired | (shaping.marks(sign) - owners.keys())


def _is_own_and_expired(table: str, mark: str, sign: str) -> bool:
    return nft.owner(table, mark) == sign and not nft.is_live(table)


def _remove(mark: str) -> None:
    nft.drop(mark)
    shaping.drop(mark)
