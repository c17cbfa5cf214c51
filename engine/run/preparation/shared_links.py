"""The links that a run needs. Runs on other services may need them too, so the last of these runs closes a link."""

from contextlib import suppress
from pathlib import Path
from typing import IO
from urllib.parse import quote

from engine import state
from engine.drivers import Driver
from engine.target import Node


class SharedLinks:
    """Each run shares the lock of a link. A file beside it says that a run has opened the link: others stay open."""

    def __init__(self, folder: Path) -> None:
        self.opened = False  # whether this run has opened one
        self._folder = folder / "locks" / "links"
        self._used: list[tuple[Node, Driver, IO[str] | str]] = []

    def _files(self, node: Node) -> tuple[Path, Path]:
        name = quote(node.address, safe="")
        return self._folder / f"{name}.lock", self._folder / f"{name}.opened"

    def open(self, node: Node, driver: Driver) -> None:
        """Opens the node's link unless it is open, and shares its lock. Raises EngineError as the driver does."""
        lock, by_run = self._files(node)
        if not state.is_locked(lock, shared=True):
            by_run.unlink(
                missing_ok=True
            )  # of a run that was killed; the link may belong to a service by now
        self._used.append((node, driver, state.lock(lock, "", wait=True, shared=True)))
        if driver.prepare(node):
            self.opened = True
            with suppress(OSError):  # on a full disk, the link stays open
                by_run.touch()

    def close(self) -> None:
        """Closes each link that a run has opened and no other run still uses. It can be called twice."""
        while self._used:
            node, driver, shared = self._used.pop()
            lock, by_run = self._files(node)
            if not isinstance(shared, str):
                shared.close()
            if not isinstance(alone := state.lock(lock, ""), str):
                with alone:
                    if by_run.exists():
                        driver.release(node)
                        by_run.unlink()
