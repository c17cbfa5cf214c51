import asyncio
from dataclasses import dataclass
from typing import ClassVar

from engine.errors import Refused
from engine.host.commands import CommandLine, Running, describe_exit, variables_of
from engine.parameters import param
from engine.probes import GOOD, Probe, Reading, Session, nodes_param, untested_reading
from engine.target import Node
from engine.target.connection import Connection

CANNOT_RUN = (126, 127)  # a shell's exit statuses for a program that is not executable, or missing
MAX_RUNNING = 16  # commands of one session
MAX_LINE = 200  # characters of the output in an error
POLL_INTERVAL = 0.005  # seconds


@dataclass(frozen=True)
class Command(CommandLine, Probe):
    """Run a command, such as a smoke test. Exit status 0 means success."""

    each_node: bool = param(
        False, help="Run the command once for each node, with the node's address in $CHAOSBOARD_ADDRESS."
    )
    nodes: str = nodes_param()

    connects: ClassVar[bool] = False
    is_kind: ClassVar[bool] = False
    usual_every: ClassVar[float] = 0.5
    usual_timeout: ClassVar[float] = 5.0

    @property
    def per_node(self) -> bool:
        return self.each_node

    def line(self, connection: Connection) -> str:
        return f"command {self.program}"

    def session(self, node: Node) -> Session:
        return _Session(self, node)


class _Session(Session):
    def __init__(self, probe: Command, node: Node) -> None:
        self._probe, self._node = probe, node
        self._running: set[Running] = set()

    async def look(self) -> Reading:
        if len(self._running) >= MAX_RUNNING:  # the earlier ones will time out, and count as failed
            return untested_reading(f"{MAX_RUNNING} earlier commands still run; check less often")
        try:
            running = self._probe.start(variables_of(self._node))
        except Refused as error:
            return untested_reading(str(error))
        self._running.add(running)
        try:
            while (status := running.status()) is None:
                await asyncio.sleep(POLL_INTERVAL)  # asyncio can't wait for a child that it did not start
        finally:
            self._running.discard(running)
            await asyncio.shield(asyncio.to_thread(running.close))
        if status == 0:
            return GOOD
        why = (
            f"{describe_exit(status)}: {running.lines()[-1].strip()[:MAX_LINE]}"
            if self._node.quotable and any(running.lines())
            else describe_exit(status)
        )
        return untested_reading(why) if status in CANNOT_RUN else Reading(False, why)

    async def close(self) -> None:
        for running in list(self._running):
            await asyncio.to_thread(running.close)
