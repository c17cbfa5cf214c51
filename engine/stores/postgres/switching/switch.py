"""The switch-over of PostgreSQL, in steps of which each can be the last of a process that is killed.

    prepared    the old primary runs still, or is stopped; whenever it starts again, it starts as a standby
    promoting   it was shut down in good order and the standby has replayed all of it: the standby leads
    returning   it is taken back: the standby was not promoted, and will not be, and the old primary leads again

At no stage can both lead. The old primary follows afterwards only where the standby went on from all that
it had written, for else PostgreSQL refuses to stream to it: that it streams says that nothing was lost.
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from engine.drivers import control
from engine.drivers.shared.processes import wait_until
from engine.errors import EngineError, Unreachable
from engine.host import processes
from engine.host.processes import SIGNALS, status
from engine.stores.postgres.switching.files import (
    PREPARED,
    PROMOTING,
    RETURNING,
    Files,
    read_shutdown_position,
)
from engine.stores.postgres.switching.servers import Servers, reveal_conninfo
from engine.target import Node, split_address
from engine.target.capabilities import Captured, ReadBack

POLL_INTERVAL = 0.05  # seconds
STOP_TIMEOUT = (
    10.0  # seconds for the old primary to shut down, after its standbys have received all of its log
)
REPLAY_TIMEOUT = 5.0  # seconds for the standby to replay that log
PROMOTE_TIMEOUT = 10  # seconds for the standby to lead
RETURN_TIMEOUT = 15.0  # seconds for the old primary to run again, as a standby or as the primary


@dataclass(frozen=True)
class Switch:
    """`captured` is what the driver's `capture_lead` gave: see there."""

    captured: Captured

    @property
    def servers(self) -> Servers:
        return Servers.of(self.captured)

    @property
    def me(self) -> str:
        return str(self.captured["me"])

    @property
    def to(self) -> str:
        return str(self.captured["to"])

    @property
    def name(self) -> str:
        return str(self.captured["node"]["name"])

    @property
    def files(self) -> Files:
        return Files(Path(self.captured["data"]), self.captured["id"])

    # Forward

    def prepare(self) -> None:
        """Configures the running primary so that its next start makes it a standby of the new primary."""
        self.files.begin()
        self.servers.write_conninfo(self.me, reveal_conninfo(self.captured["source"]))
        self.servers.ask(self.me, "CHECKPOINT")  # so that little is left to do while nobody leads
        self.files.make_standby()

    def stop(self) -> None:
        """Shuts the old primary down, and waits until the standby has replayed all of its WAL.

        If a rollback has begun meanwhile, it restarts the old primary and raises EngineError.
        """
        try:
            self._check_not_rolled_back()
            self._shut_down()
            if not self.files.move(PREPARED, PROMOTING):
                self._check_not_rolled_back()
        except EngineError:
            if self.files.stage() != PREPARED:  # or whoever heals sees to it
                self._start_until(self._leads_again, "lead")
            raise

    def _check_not_rolled_back(self) -> None:
        if self.files.stage() != PREPARED:
            raise EngineError(f"The switchover of {self.name} was rolled back.")

    def _shut_down(self) -> None:
        main = self.captured["control"]["family"][0]
        processes.send(main, SIGNALS["INT"])
        _wait(
            lambda: status(main) == "gone",
            STOP_TIMEOUT,
            f"{self.name} did not shut down within {STOP_TIMEOUT:.0f} s.",
        )
        end = read_shutdown_position(self.captured["pg_controldata"], self.files.data)
        replayed = f"SELECT pg_last_wal_replay_lsn() > '{end}'::pg_lsn"
        why = f"{self.to} did not replay the log of {self.name} within {REPLAY_TIMEOUT:.0f} s."
        _wait(lambda: self.servers.ask(self.to, replayed)[0][0], REPLAY_TIMEOUT, why)

    def finish(self) -> None:
        """Promotes the standby, and restarts the old primary as its follower. This can't be undone."""
        if self.servers.is_standby(self.to) is not False:
            self.servers.ask(self.to, "SELECT pg_promote(true, %s)", PROMOTE_TIMEOUT)
        if self.servers.is_standby(self.to) is not False:
            raise EngineError(f"{self.to} did not become the primary within {PROMOTE_TIMEOUT} s.")
        self._start_until(
            lambda: self.servers.is_standby(self.me) and self._follows(self.me, self.to), "follow"
        )
        self.files.end()

    # Back

    def settle(self) -> None:
        """Finishes or rolls back a switchover whose process was killed or gave up."""
        if self.files.move(PREPARED, RETURNING) or self.files.stage() == RETURNING:
            self._restore_old_primary()
        elif self.files.stage() == PROMOTING:
            self.finish()

    def _restore_old_primary(self) -> None:
        self.files.make_primary()
        self._start_until(self._leads_again, "lead")
        if self.servers.read_conninfo(self.me, self.captured["data"]) == reveal_conninfo(
            self.captured["source"]
        ):
            self.servers.write_conninfo(self.me, reveal_conninfo(self.captured["before"]))
        self.files.end()

    def _leads_again(self) -> bool:
        """Returns whether the old primary leads. If it was started as a standby, shuts it down for a new start."""
        standby = self.servers.is_standby(self.me)
        if standby:  # somebody started it while it was marked as one
            main = self._control.capture(self._node)["family"][0]
            processes.send(main, SIGNALS["INT"])
            _wait(lambda: status(main) == "gone", STOP_TIMEOUT, f"{self.name} does not shut down.")
        return standby is False

    def _start_until(self, done: Callable[[], object], what: str) -> None:
        """Keeps starting the old primary if it is down, until `done()`. Raises EngineError on timeout."""

        def start_and_check() -> object:
            self._control.start(self._node, self.captured["control"])
            return done()

        _wait(start_and_check, RETURN_TIMEOUT, f"{self.name} did not {what} within {RETURN_TIMEOUT:.0f} s.")

    @property
    def _node(self) -> Node:
        node = self.captured["node"]
        return Node(node["name"], node["address"], node["upstream"], node["control"], node["params"])

    @property
    def _control(self) -> Any:
        return control(self._node)

    # What is seen

    def led(self) -> ReadBack:
        """Verifies that exactly one of the two servers is the primary, and that the other streams from it."""
        if stage := self.files.stage():
            return ReadBack(False, f"switchover of {self.name} in progress: {stage}")
        standby = {address: self.servers.is_standby(address) for address in (self.me, self.to)}
        if silent := [self._display_name(address) for address, seen in standby.items() if seen is None]:
            return ReadBack(None, f"{silent[0]} is not responding")
        leading = [address for address, seen in standby.items() if not seen]
        if len(leading) != 1:
            return ReadBack(False, "both nodes are primary" if leading else "no primary")
        leader = leading[0]
        other = self.to if leader == self.me else self.me
        said = f"{self._display_name(leader)} leads"
        if not self._follows(other, leader):
            return ReadBack(False, f"{said}, and {self._display_name(other)} does not follow it yet")
        return ReadBack(True, f"{said}, {self._display_name(other)} follows it, nothing is lost")

    def _display_name(self, address: str) -> str:
        return self.name if address == self.me else address

    def _follows(self, standby: str, leader: str) -> bool:
        try:
            return self.servers.source_of(standby) == split_address(leader)[1]
        except Unreachable:
            return False


def _wait(done: Callable[[], object], seconds: float, why: str) -> None:
    if not wait_until(done, seconds, POLL_INTERVAL):
        raise EngineError(why)
