"""Asks a balancer how many requests each of its servers has answered, and writes the numbers down."""

import asyncio
from dataclasses import replace
from pathlib import Path

import orjson

from engine import credentials
from engine.errors import Refused
from engine.runtime.clock import now_ns
from engine.secrets import revealed_path
from engine.target.connection import Connection
from engine.wire import Lost, WireError
from engine.wire.haproxy import answers_by_server

INTERVAL = 0.25  # seconds between two questions
TIMEOUT = 1.0  # seconds


class BalanceWatch:
    """Polled by `tick`; `services` maps the names of services with a balancer to their connections."""

    def __init__(self, services: dict[str, Connection], path: Path) -> None:
        self._services = services
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._file = path.open("ab", buffering=0)

    def tick(self, scheduled: int) -> None:
        for service, connection in self._services.items():
            task = self._tasks.get(service)
            if task is None or task.done():
                self._tasks[service] = asyncio.get_running_loop().create_task(self._ask(service, connection))

    async def _ask(self, service: str, connection: Connection) -> None:
        try:
            answers = await _read_statistics(connection)
        except WireError:
            return  # the balancer may have the fault: its next answer tells all
        line = {"time": now_ns(), "service": service, "answers": answers}
        self._file.write(orjson.dumps(line) + b"\n")

    def close(self) -> None:
        self._file.close()


def why_not_readable(connection: Connection) -> str:
    """Returns why the statistics of a balancer can't be read now, or "" if they can."""
    try:
        asyncio.run(_read_statistics(connection))
    except WireError as error:
        return str(error)
    return ""


async def _read_statistics(connection: Connection) -> dict[str, int]:
    try:
        tls = replace(connection, tls=connection.statistics.startswith("https:")).context()
        async with asyncio.timeout(TIMEOUT):
            return await answers_by_server(
                revealed_path(connection.statistics), credentials.reveal(connection.statistics_login), tls
            )
    except (Refused, ValueError, TimeoutError) as error:
        raise Lost(str(error) or "no answer in time") from None
