"""PostgreSQL under a failover manager, which alone knows whether a server may start as the primary."""

import contextlib
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import psutil

from engine.clock import hurry
from engine.errors import Unreachable
from engine.host import holding, postmasters, processes
from engine.host.managers import patroni
from engine.host.managers.base import Manager
from engine.host.processes import TICKS_PER_SECOND, Identity, identity, status
from engine.host.respawn import Launch
from engine.target.capabilities import Captured

PATRONI = "Patroni"
PARENTS = {"pg_autoctl": "pg_auto_failover", "stolon-keeper": "Stolon"}  # by the name of the server's parent
POLL_INTERVAL = 0.002  # seconds; a server writes its pid file before it listens
SETTLED = 0.5  # seconds; the WAL receiver of a standby that has diverged ends or idles sooner


@dataclass(frozen=True)
class Failover(Manager):
    data: str
    process: Identity | None  # the manager's; None where it does not run
    replicates: bool = True  # False for a standby that did not stream before the fault

    def why_not_start(self) -> str:
        if not self._pid():
            return f"{self.name} manages {self.data} but is not running. Start {self.name}."
        if self.name == PATRONI and patroni.is_paused(Path(self.data)):
            return f"Patroni is paused and would not start {self.data}. Run `patronictl resume`."
        return ""

    def why_not_stay_down(self) -> str:
        return f"{self.name} would start the server while its files are changed. Choose another fault."

    def why_not_keep_down(self) -> str:
        """pg_autoctl waits forever for a server that is killed as it starts. One that is held goes on as a primary."""
        if self.name == PATRONI:
            return ""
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
        return patroni.process_of(Path(self.data))

    def current(self, captured: Captured) -> int:
        return postmasters.main(Path(self.data))

    def why_not_ready(self, pid: int) -> str:
        data = Path(self.data)
        if not postmasters.accepts(data):
            return "does not accept connections yet"
        if self.replicates and postmasters.is_standby(data) and not _streams(pid):
            return "is not the leader and does not replicate yet"
        return ""

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        """Kills each server that Patroni starts, so that it sees a start that fails.

        A frozen Patroni would let its watchdog reset the host, and one whose server hangs keeps the lead for minutes.
        Crash recovery in single-user mode and pg_rewind run to their end.
        """
        hurry()
        while alive():
            if (pid := self.current(captured)) not in (0, captured["family"][0]["pid"]):
                holding.kill(pid)
            time.sleep(POLL_INTERVAL)


def find(pid: int) -> Failover | None:
    """The manager of the server whose main process is `pid`; None for any other process."""
    data = postmasters.data_of(pid)
    if data is None:
        return None
    replicates = not postmasters.is_standby(data) or bool(postmasters.workers(pid, "walreceiver"))
    try:
        server = psutil.Process(pid)
        if managing := [parent for parent in server.parents() if parent.name() in PARENTS]:
            return Failover(PARENTS[managing[-1].name()], str(data), identity(managing[-1].pid), replicates)
        return _patroni(data, server.cmdline(), replicates)
    except psutil.Error:
        raise Unreachable(f"The server of {data} has just ended.", "Try again.") from None


def of_launch(launch: Launch) -> Failover | None:
    """As `find`, for a server that has ended: it worked in its data directory."""
    is_server = Path(launch.get("program") or launch["argv"][0]).name in postmasters.PROGRAMS
    return _patroni(Path(launch["cwd"]), launch["argv"], True) if is_server else None


def _patroni(data: Path, argv: Sequence[str], replicates: bool) -> Failover | None:
    pid = patroni.process_of(data)
    if not pid and not patroni.has_started(data, argv):
        return None
    return Failover(PATRONI, str(data), identity(pid) if pid else None, replicates)


def _streams(pid: int) -> bool:
    for receiver, activity in postmasters.workers(pid, "walreceiver"):
        with contextlib.suppress(Unreachable):
            age = (processes.ticks() - identity(receiver.pid)["started"]) / TICKS_PER_SECOND
            return age >= SETTLED and not activity.startswith(("idle", "restarting"))
    return False
