import os
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.drivers import driver_for, why_not_supported
from engine.drivers.shared.stores import (
    count_still_open,
    exposed_sessions,
    scope_of,
    starting_point,
    write_marker,
)
from engine.faults import DataWarning, Fault, Part, Wording
from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.host import actor
from engine.host.actors import actor_notes
from engine.parameters import param
from engine.state import MARK
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, Needs, ReadBack, Sessions

POLL_INTERVAL = 0.1  # seconds
LATE_ORDER_TIME = 0.5  # seconds in which an order of a killed process may still take effect
WRITES_INTERVAL = (
    0.6  # seconds between two looks for writes. The ended sessions have reported theirs by the first
)
END_TIMEOUT = 5.0  # seconds for ended sessions to be gone
_TURNED_OFF = (
    "did not stop the writes: a client may turn the setting off, as HikariCP does with Connector/J. "
    "Use refuse-writes, on calls without TLS"
)


@dataclass(frozen=True)
class ReadOnly(Fault):
    """End the sessions of a user, and make new ones read-only for a moment. They stay read-only until they close.

    It changes a setting of the store, so it also works with TLS. In PostgreSQL it hits all clients of that user in one
    database, and behind a pooler the pooler's sessions. In MySQL it needs a user or a database, and the setting reaches
    the new sessions of the whole server. The rollback restores the setting, ends each session that it may have reached,
    and verifies that they are gone.
    """

    title = "Read-only sessions"
    wording = Wording(of_nodes="read-only")
    data_warning = DataWarning(
        "changes a setting of",
        "Other clients of this database may also lose their sessions and have writes refused. "
        "In MySQL and MariaDB, this can affect any client that connects during the fault.",
        "changes a setting",
    )

    nodes: list[str] = param(["leader"], unit="names", help="Enter `leader`, `all` or node names.")
    user: str = param(
        "",
        help="The application's user. Default: the service's login. In MySQL, the default is all users of the database.",
    )
    database: str = param("", help="Database. Default: the database of the service's connection.")
    lasts: float = param(
        3.0, unit="duration", least=0.1, help="Sessions opened during this time are read-only."
    )

    asks: ClassVar[str] = "read-only"
    breaks: ClassVar[Part] = "Cluster"
    needs: ClassVar[Needs] = Sessions
    measures: ClassVar[str] = "read-only sessions"
    ends_by_record: ClassVar[bool] = True
    setup: ClassVar[float] = 30.0

    def question(self, duration: float) -> str:
        """Returns no question unless the caller has half of the duration to replace its connections."""
        return self.asks if self.lasts <= duration / 2 else ""

    def line(self, nodes: Sequence[str]) -> str:
        return f"open new sessions in {join(nodes)} read-only for {units.show(self.lasts, 'duration')}"

    def announced(self, target: Target) -> str:
        line = super().announced(target)
        for node in self.candidates(target):
            if not why_not_supported(node, Sessions):
                scope = scope_of(driver_for(node, Sessions)[1], self.user, self.database, target.connection)
                return f"{line}, and end {scope}"
        return line

    def rehearse(self, target: Target) -> None:
        for node in self.candidates(target)[:1]:
            self.capture(driver_for(node, Sessions)[1], node)

    def capture(self, driver: Any, node: Node) -> Captured:
        return dict(driver.capture_sessions(node, self.user, self.database))

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        actor.start(mark)

    def act(self, driver: Sessions, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Makes new sessions read-only for `lasts` seconds, ends the old ones, and notes which were affected."""
        mark, seen, markers = os.environ[MARK], set[str](), set[str]()
        notes: Json = {"seen": 0, "start": starting_point(driver, captured)}
        captured |= notes["start"]
        actor_notes.write(mark, notes)  # from now on, a rollback must end sessions
        driver.set_read_only(captured, on=True)
        driver.end_sessions(captured, ended := exposed_sessions(driver, captured))
        actor.acting()
        began = looked = time.monotonic()
        while alive() and time.monotonic() < began + self.lasts:
            seen |= {*driver.sessions(captured)}.difference(ended)
            if time.monotonic() > looked + WRITES_INTERVAL:
                markers.add(write_marker(driver, captured))
                looked = time.monotonic()
            notes |= {"seen": len(seen), "is_written": len(markers) > 1 and all(markers)}
            actor_notes.write(mark, notes)
            time.sleep(POLL_INTERVAL)  # the store does not announce new sessions
        driver.set_read_only(captured, on=False)
        actor_notes.write(mark, {**notes, "sessions": exposed_sessions(driver, captured)})

    def effect(self, driver: Sessions, node: Node, captured: Captured, mark: str) -> Effect:
        """Counts the sessions that became read-only. Those that a pooler keeps open don't count as a leftover."""
        notes = actor_notes.read(mark)
        if "sessions" in notes and not captured.get("is_pooled"):
            captured["observed"] = {
                "figures": {"open": len({*notes["sessions"]} & {*driver.sessions(captured)})}
            }
        if notes.get("is_written"):
            return Effect(True, _TURNED_OFF, enough=False, unread=True)
        if not (seen := notes.get("seen", 0)):
            whose = f" of the user {captured['user']}" if captured["user"] else ""
            return Effect(True, f"met no new session{whose}", enough=False)
        return Effect(True, f"made {count(seen, 'session')} read-only")

    def heal(self, driver: Sessions, node: Node, captured: Captured, mark: str) -> None:
        """Restores the setting and ends the read-only sessions, or all that may be if none were listed."""
        actor.end(mark)
        notes = actor_notes.read(mark)
        captured |= notes.get("start", {})
        if "sessions" not in notes:
            time.sleep(LATE_ORDER_TIME)  # a killed actor's change of the setting may still be on its way
        if was_set := driver.is_read_only(captured):
            driver.set_read_only(captured, on=False)
        if not was_set and not notes:
            return
        sessions = notes["sessions"] if "sessions" in notes else exposed_sessions(driver, captured)
        actor_notes.write(mark, {**notes, "sessions": sessions})
        driver.end_sessions(captured, sessions)
        if not count_still_open(driver, captured, sessions, END_TIMEOUT):
            actor_notes.forget(mark)

    def read_back(self, driver: Sessions, node: Node, captured: Captured, mark: str) -> ReadBack:
        if actor.describe_processes(mark) or driver.is_read_only(captured):
            return ReadBack(False, f"new sessions in {node.name} are still read-only")
        if notes := actor_notes.read(mark):
            captured |= notes.get("start", {})
            sessions = notes["sessions"] if "sessions" in notes else exposed_sessions(driver, captured)
            if left := count_still_open(driver, captured, sessions):
                return ReadBack(False, f"{node.name} still has {count(left, 'read-only session')}")
        return ReadBack(True, f"{node.name} has no read-only session left")
