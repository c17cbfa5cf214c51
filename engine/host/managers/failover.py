"""A server under a failover manager, which alone knows whether it may start as the primary."""

import contextlib
import pkgutil
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import psutil

from engine import kinds
from engine.errors import Unreachable
from engine.host import local_servers
from engine.host.managers.base import Manager
from engine.host.processes import Identity, identity, status
from engine.host.restarting import holding
from engine.host.restarting.respawn import Launch
from engine.runtime.clock import hurry
from engine.target.capabilities import Captured

POLL_INTERVAL = 0.002  # seconds; a server writes its pid file before it listens


@dataclass(frozen=True)
class Failover(Manager):
    """A manager that is the parent of its server. Those that leave it as an orphan have a subclass: see `starters`."""

    data: str
    process: Identity | None  # the manager's; None where it does not run
    replicates: bool = True  # False for a standby that did not stream before the fault

    @classmethod
    def of_server(cls, data: Path, argv: Sequence[str], replicates: bool) -> Self | None:
        """Returns this manager if it started the orphaned server with this data directory and command, or None."""
        return None

    @staticmethod
    def process_of(data: Path) -> int:
        """Returns the pid of the manager that is configured for a data directory, or 0."""
        return 0

    def why_not_start(self) -> str:
        if not self._pid():
            return f"{self.name} manages {self.data} but is not running. Start {self.name}."
        return ""

    def why_not_stay_down(self) -> str:
        return f"{self.name} would start the server while its files are changed. Choose another fault."

    def why_not_keep_down(self) -> str:
        """Returns why the server can't be kept down: if it is killed while it starts, pg_autoctl waits forever, and if it
        is held, it resumes as a primary.
        """
        return (
            f"If a server managed by {self.name} is kept down, it could come back as a second primary. "
            "Leave out keep_down."
        )

    def why_delayed(self) -> str:
        with contextlib.suppress(Unreachable):
            if (pid := self._pid()) and status(identity(pid)) == psutil.STATUS_STOPPED:
                return f"{self.name} (pid {pid}) is frozen"
        return ""

    def _pid(self) -> int:
        if self.process and status(self.process) != "gone":
            return self.process["pid"]
        return self.process_of(Path(self.data))

    def current(self, captured: Captured) -> int:
        return local_servers.find_pid(Path(self.data))

    def why_not_ready(self, pid: int) -> str:
        server = local_servers.of_data(Path(self.data))
        if not (server and server.accepts()):
            return "does not accept connections yet"
        if self.replicates and server.is_standby() and not server.streams(pid):
            return "is not the leader and does not replicate yet"
        return ""

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        """Kills each server that the manager starts. Single-user recovery and pg_rewind run to their end."""
        hurry()
        while alive():
            if (pid := self.current(captured)) not in (0, captured["family"][0]["pid"]):
                holding.kill(pid)
            time.sleep(POLL_INTERVAL)


def find(pid: int) -> Failover | None:
    """The manager of the server whose main process is `pid`; None for any other process."""
    server = local_servers.of_process(pid)
    if server is None:
        return None
    data, replicates = server.data, not server.is_standby() or server.has_receiver(pid)
    try:
        process = psutil.Process(pid)
        if managing := [parent for parent in process.parents() if parent.name() in server.parents]:
            name = server.parents[managing[-1].name()]
            return Failover(name, str(data), identity(managing[-1].pid), replicates)
        return _manager_of_orphan(data, process.cmdline(), replicates)
    except psutil.Error:
        raise Unreachable(f"The server of {data} has just ended.", "Try again.") from None


def of_launch(launch: Launch) -> Failover | None:
    """Returns the manager of a server that has ended, found by its command and working directory, or None."""
    program = Path(launch.get("program") or launch["argv"][0]).name
    server = local_servers.of_program(program, Path(launch["cwd"]))
    return _manager_of_orphan(server.data, launch["argv"], True) if server else None


def list_parents() -> list[str]:
    """Returns the programs of the managers that are the parent of their server."""
    return [program for cls in local_servers.list_types() for program in cls.parents]


def starters() -> dict[str, type[Failover]]:
    """Returns the classes of the managers that leave their server as an orphan, by their name in undo records."""
    servers = local_servers.list_types(only_built_in=True)
    listings = filter(None, (kinds.facts_of(cls.kind)._starters for cls in servers))
    return {name: cls for listing in listings for name, cls in pkgutil.resolve_name(listing)().items()}


def _manager_of_orphan(data: Path, argv: Sequence[str], replicates: bool) -> Failover | None:
    return next(filter(None, (cls.of_server(data, argv, replicates) for cls in starters().values())), None)
