import asyncio
from dataclasses import dataclass, field

from engine.host.simulated import active_faults
from engine.probes import GOOD, Probe, Reading, Session, nodes_param
from engine.records.samples import Status
from engine.target import Node
from engine.target.connection import Connection

REFUSED = Reading(False, "connection refused", Status.CONNECTION)
POLL_INTERVAL, MAX_POLL_INTERVAL = 0.002, 0.1  # seconds; it grows with the pause


@dataclass(frozen=True)
class Memory(Probe):
    """Check a simulated node."""

    nodes: str = nodes_param()

    def line(self, connection: Connection) -> str:
        return "simulated check"

    def session(self, node: Node) -> Session:
        return _Session(node)


@dataclass
class _Session(Session):
    node: Node
    polling: asyncio.Lock = field(default_factory=asyncio.Lock)  # one for all checks that wait
    interval: float = POLL_INTERVAL

    async def look(self) -> Reading:
        async with self.polling:
            while (state := active_faults(self.node)).get("paused"):
                await asyncio.sleep(self.interval)
                self.interval = min(self.interval * 1.01, MAX_POLL_INTERVAL)
        self.interval = POLL_INTERVAL
        return REFUSED if state.get("down") else GOOD

    async def close(self) -> None:
        pass
