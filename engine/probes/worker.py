import asyncio
import time
from dataclasses import dataclass
from typing import ClassVar

from engine.errors import EngineError
from engine.probes import GOOD, Probe, Reading, Session, nodes_param, untested_reading
from engine.records.samples import Status
from engine.target import Node
from engine.target.connection import Connection

REMOTE_MAX_AGE = 0.25  # seconds for which the answer of a cluster or of another host is used


@dataclass(frozen=True)
class Worker(Probe):
    """Check that the node's process, unit, container or pod runs and is not paused."""

    nodes: str = nodes_param()

    connects: ClassVar[bool] = False
    indirect: ClassVar[bool] = True
    usual_timeout: ClassVar[float] = 2.0  # Docker and systemd answer late while they start something

    def line(self, connection: Connection) -> str:
        return "process check"

    def session(self, node: Node) -> Session:
        return _Session(node)


class _Session(Session):
    """Asks the driver in a thread. Checks that are open at the same time share one question."""

    def __init__(self, node: Node) -> None:
        from engine import drivers  # a prober without workers starts without them

        self._node = node
        self._driver = drivers.control(node)
        self._max_age = REMOTE_MAX_AGE if self._driver and self._driver.anywhere else 0.0
        self._question: asyncio.Task[Reading] | None = None
        self._asked_at = 0.0  # monotonic seconds

    async def look(self) -> Reading:
        now = time.monotonic()
        if self._question is None or (self._question.done() and now - self._asked_at >= self._max_age):
            self._question, self._asked_at = asyncio.create_task(asyncio.to_thread(self._ask_driver)), now
        return await asyncio.shield(self._question)

    def _ask_driver(self) -> Reading:
        if self._driver is None:
            return untested_reading(f"{self._node.name} has no driver that can tell whether it is running")
        try:
            why = self._driver.why_not_running(self._node)
        except EngineError as error:
            return untested_reading(str(error))
        return Reading(False, why, Status.CONNECTION) if why else GOOD

    def explain(self, reading: Reading) -> Reading:
        if reading.why is Status.TIMEOUT:
            return untested_reading(f"the {self._node.control} driver gave {reading.error}")
        return reading

    async def close(self) -> None:
        pass
