"""What the process driver asks of a manager."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass

from engine.host import processes
from engine.host.processes import Identity
from engine.target.capabilities import Captured


@dataclass(frozen=True)
class Manager(ABC):
    """A program that starts a node. Its fields are stored in undo records; `captured` is the process driver's."""

    name: str

    def family(self, pid: int) -> list[Identity]:
        """All processes of the node, `pid` first."""
        return processes.tree(pid)

    def listeners(self) -> set[int]:
        """Further pids that may hold the port of the node."""
        return set()

    @abstractmethod
    def why_not_start(self) -> str:
        """Why the manager would never start the node again, with the remedy; "" where it would."""

    def why_not_stay_down(self) -> str:
        """Why a node that was stopped does not stay down; "" where it does."""
        return ""

    def why_not_keep_down(self) -> str:
        """Returns why it is unsafe to keep the node down under this manager, or "" if it is safe."""
        return ""

    def why_delayed(self) -> str:
        """Why the manager can't act for now, as a clause; "" where it can."""
        return ""

    @abstractmethod
    def current(self, captured: Captured) -> int:
        """The pid of the process that runs as the node now; 0 where there is none."""

    def why_not_ready(self, pid: int) -> str:
        """Returns a clause on what the restarted process doesn't do yet, or "" if it is ready."""
        return ""

    def is_loading(self) -> bool:
        """Whether the node runs, but the manager that listens for it can't hand it connections yet."""
        return False

    def stop(self) -> bool:
        """Asks the manager to stop the node. Returns False if the caller must send a signal instead."""
        return False

    def start(self, captured: Captured) -> bool:
        """Asks the manager to start a node that it would not start by itself; whether it was asked. Idempotent."""
        return False

    @abstractmethod
    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        """Keeps the node's restarted processes from serving while `alive()`. It leaves nothing behind if killed."""
