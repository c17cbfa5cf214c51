"""Finds the process that holds a new socket, before a short connection closes."""

import os
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from itertools import chain

from engine.host import processes

MAX_LIKELY = 256  # processes


def pids() -> list[int]:
    """Returns all pids of this host, the highest and so mostly newest first."""
    return sorted((int(name) for name in os.listdir("/proc") if name.isdecimal()), reverse=True)


def sockets_of(pid: int) -> Iterator[int]:
    """Yields the inodes of the process's sockets, mostly the newest first."""
    with suppress(OSError):
        for file in reversed(os.listdir(folder := f"/proc/{pid}/fd")):
            if (target := processes.link(f"{folder}/{file}")).startswith("socket:["):
                yield int(target[8:-1])


def holders(among: Iterable[int]) -> dict[int, list[int]]:
    """Returns the pids in `among` that hold each socket, by its inode."""
    found: dict[int, list[int]] = {}
    for pid in among:
        for inode in set(sockets_of(pid)):
            found.setdefault(inode, []).append(pid)
    return found


class Owners:
    """Finds the process that holds a socket. It first checks those that held one lately, or are expected to."""

    def __init__(self, likely: Iterable[int], networks: Collection[int]) -> None:
        self._likely = dict.fromkeys(likely)  # the likeliest last
        self._networks = networks
        self._is_watched: dict[int, bool] = {}

    def expect(self, more: Iterable[int]) -> None:
        """Marks these processes as the likeliest holders of the next socket."""
        for pid in more:
            self._likely.pop(pid, None)
            self._likely[pid] = None
        self._likely = dict.fromkeys(list(self._likely)[-MAX_LIKELY:])

    def lineage(self, inode: int, *, everywhere: bool = True) -> list[int]:
        """Returns the socket's holder and its ancestors, or [] if the socket is closed or another user's."""
        others = (pid for pid in (self.watched_pids() if everywhere else ()) if pid not in self._likely)
        for pid in chain(reversed(self._likely), others):
            if inode in sockets_of(pid):
                self.expect([pid])
                return [pid, *processes.ancestors(pid)]
        return []

    def watched_pids(self) -> Iterator[int]:
        """Yields the processes in the watched networks."""
        for pid in pids():
            if pid not in self._is_watched:
                link = processes.link(f"/proc/{pid}/ns/net")
                self._is_watched[pid] = bool(link) and int(link[5:-1]) in self._networks
            if self._is_watched[pid]:
                yield pid
