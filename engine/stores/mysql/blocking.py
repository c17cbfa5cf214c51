"""The MySQL or MariaDB servers of a service, for drivers, which have no event loop."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TypeVar

from engine.errors import Refused, Unreachable
from engine.runtime import extras
from engine.stores.mysql.client_options import mariadb_options
from engine.stores.mysql.protocol import ServerError
from engine.stores.mysql.role import Member, connect_member
from engine.target import split_address
from engine.target.connected import Connected
from engine.wire import Lost

T = TypeVar("T")
TIMEOUT = 2.0  # seconds for a server to answer, at least


@dataclass(frozen=True)
class Servers(Connected):
    def ask(self, address: str, question: Callable[[Member], Awaitable[T]], timeout: float = 0.0) -> T:
        """Runs `question` on a connection to the server. Raises Refused for its errors, Unreachable on silence."""
        extras.need("mariadb")

        async def answer() -> T:
            options = mariadb_options(self.connection, *split_address(address))
            async with connect_member(options) as member:
                return await question(member)

        try:
            return asyncio.run(asyncio.wait_for(answer(), max(timeout, TIMEOUT)))
        except ServerError as error:
            raise Refused(f"{address} refused: {error}.") from None
        except (Lost, TimeoutError) as error:
            raise Unreachable(f"{address} can't be queried: {str(error) or 'no answer in time'}.") from None
