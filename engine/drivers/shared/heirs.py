"""Which node a restarted worker belongs to.

Two workers often have the same command line and parent, and no port tells them apart. So a node claims its successor.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from engine import state
from engine.errors import Unreachable
from engine.host import locks
from engine.host.processes import identity, status

LOCK_TIMEOUT = 5.0  # seconds; a rollback goes on without the lock


class Heirs:
    """The claims of all nodes, as empty files `PID-START-NODE`. Without disk space there are none."""

    def __init__(self, folder: Path, node: str) -> None:
        self._folder, self._node = folder, node

    def claimed_by_others(self) -> set[int]:
        return {pid for pid, node in self._claims() if node != self._node}

    def own(self) -> set[int]:
        return {pid for pid, node in self._claims() if node == self._node}

    def _claims(self) -> Iterator[tuple[int, str]]:
        """Yields (pid, node) of each claim, and deletes the claims on processes that have ended."""
        for claim in self._folder.glob("*-*-*"):
            pid, started, node = claim.name.split("-")
            if status({"pid": int(pid), "started": int(started)}) == "gone":
                claim.unlink(missing_ok=True)
            else:
                yield int(pid), node

    def claim(self, pid: int) -> None:
        with suppress(OSError, Unreachable):
            (self._folder / f"{pid}-{identity(pid)['started']}-{self._node}").touch()


@contextmanager
def heirs(node: str) -> Iterator[Heirs]:
    """Yields the claims on restarted workers under a lock. `node` has only letters and digits."""
    folder = state.root() / "started" / "heirs"
    with ExitStack() as stack:
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
            locks.wait(stack.enter_context((folder / "lock").open("a")), LOCK_TIMEOUT)
        yield Heirs(folder, node)
