"""One probe at one node, open loop: a check that is due begins, however long the earlier ones take.

Only at a silent node are checks held back. One that is still held back at its timeout fails with the status OVERLOAD.
"""

import asyncio
from dataclasses import dataclass, field
from typing import Protocol

from engine.probes import Reading, Session, too_late
from engine.records.samples import Status
from engine.runtime.clock import NS, now_ns
from engine.runtime.crash import log_defect
from engine.runtime.deadlines import Deadlines, Timed
from engine.wire.silence import Brake


class Sink(Protocol):
    """Takes the result of each check: `engine.records.samples.Writer`, or the monitor."""

    def add(
        self, scheduled: int, latency: int, probe: int, node: int, status: int, error: str = ""
    ) -> None: ...


@dataclass(eq=False, slots=True)
class _Check(Timed):
    lane: "Lane" = field(kw_only=True)
    is_held_back: bool = True

    def record_sample(self, task: "asyncio.Task[Reading]") -> None:
        """Turns the check's answer into a sample. An answer that came too late is a timeout."""
        lane, self.task = self.lane, None
        del lane.open[self]
        if self.scheduled < lane.blind_until:
            return
        latency = now_ns() - self.scheduled
        if task.cancelled():
            reading = lane.late
        elif error := task.exception():
            reading = Reading(False, log_defect("the probe itself", error))
        else:
            reading = task.result()
        if latency > lane.deadlines.timeout_ns and not (self.expired and reading.why is Status.OVERLOAD):
            reading = lane.late
        if reading is lane.late:
            reading = lane.session.explain(reading)
            if self.is_held_back and reading.why is Status.TIMEOUT:
                reading = reading._replace(why=Status.OVERLOAD)
        if reading.ok:
            lane.writer.add(self.scheduled, latency, lane.probe, lane.node, 0, reading.by)
        else:
            lane.writer.add(self.scheduled, latency, lane.probe, lane.node, reading.why, reading.error)
        lane.answered = True


class Lane:
    """One probe at one node. Any number of checks may be open."""

    def __init__(
        self,
        session: Session,
        writer: Sink,
        probe: int,
        node: int,
        deadlines: Deadlines,
        brake: Brake | None = None,
    ) -> None:
        self.brake = brake or Brake(timeout=0.0, share=0.0)
        self.session = session
        self.writer = writer
        self.probe = probe
        self.node = node
        self.deadlines = deadlines
        self.late = too_late(deadlines.timeout)
        self.open: dict[_Check, None] = {}  # the oldest first
        self.answered = False
        self.blind_until = 0  # checks that were due earlier are left out; monotonic ns
        self._loop = asyncio.get_running_loop()
        self._closing: set[asyncio.Task[None]] = set()

    def move(self, session: Session) -> None:
        """Makes all further checks with `session`; those that are open end as they would have."""
        old, self.session = self.session, session
        self.brake.ease()
        self._loop.call_later(self.deadlines.timeout_ns / NS, self._close_session, old)

    def _close_session(self, session: Session) -> None:
        task = self._loop.create_task(session.close())
        self._closing.add(task)  # the loop itself keeps no reference
        task.add_done_callback(self._closing.discard)

    def fire(self, scheduled: int) -> None:
        """Starts the check that was due at `scheduled`, in monotonic ns."""
        check = _Check(scheduled, lane=self)
        check.task = task = self._loop.create_task(self._look(check))
        task.add_done_callback(check.record_sample)
        self.open[check] = None
        self.deadlines.add(check)

    async def _look(self, check: _Check) -> Reading:
        turn = await self.brake.turn()
        check.is_held_back = False
        return await self.brake.send(turn, self.session.look(), _was_sent)

    def oldest_open(self) -> int | None:
        """Returns when the oldest open check was due."""
        return next((check.scheduled for check in self.open), None)

    def close(self) -> None:
        """Cancels the open checks, of which nothing is reported."""
        self.blind_until = now_ns() + NS
        for check in self.open:
            if check.task:
                check.task.cancel()
        self.brake.close()


def _was_sent(reading: Reading) -> bool:
    return reading.status is not Status.OVERLOAD
