"""The site of a lab system: its directory, its places, and the ports of its servers."""

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from engine.host.network import ports
from engine.lab.links import Door, Links
from engine.lab.places import Place


@dataclass(frozen=True)
class Site:
    """Where a lab system runs. `preferred` ports are used on loopback if all are free, and `links` has the link proxies,
    if any.
    """

    directory: Path
    places: tuple[Place, ...]
    preferred: tuple[int, ...] = ()
    links: Links | None = None

    @property
    def hosts(self) -> list[str]:
        return [place.host for place in self.places]

    def ports(self, *standard: int, offset: int = 0) -> list[tuple[int, ...]]:
        """Returns for each node's place a tuple of ports, one for each of the `standard` ports.

        A place with an address of its own gets the standard ports, one that shares a loopback address free ones.
        `offset` is for servers that also listen on a port plus `offset`: see `engine.host.network.ports.choose`.
        """
        shared = [place for place in self.places if place.host.startswith("127.")]
        chosen = ports.choose(len(shared) * len(standard), self.preferred, offset)
        rows = iter(_rows(chosen, len(shared)))
        return [next(rows) if place in shared else standard for place in self.places]

    def door(self, address: str, retry_for: float = 0.0) -> Door:
        """Returns the link proxy through which others reach `address`, or a direct way if the lab has no proxies."""
        return self.links.door(address, retry_for) if self.links else Door(address, address)

    def clear(self, *names: str) -> Path:
        """Deletes whatever is at this path inside the site's directory, and returns the path."""
        path = self.directory.joinpath(*names)
        if path.is_symlink():  # see engine.lab.rights
            shutil.rmtree(path.resolve(), ignore_errors=True)
        shutil.rmtree(path, ignore_errors=True)
        path.unlink(missing_ok=True)
        return path

    def fresh(self, *names: str) -> Path:
        """Creates an empty directory inside the site's directory, in place of any old one."""
        folder = self.clear(*names)
        folder.mkdir(parents=True)
        return folder


def _rows(numbers: Sequence[int], count: int) -> list[tuple[int, ...]]:
    """Deals the numbers out into `count` rows: the first `count` numbers are each row's first port, and so on."""
    return [tuple(numbers[i::count]) for i in range(count)]
