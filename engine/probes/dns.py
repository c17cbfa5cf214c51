import asyncio
import itertools
import socket
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, cast

from engine.parameters import param
from engine.probes import GOOD, Probe, Reading, Session, nodes_param, unanswered
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import Lost, NotConnected, WireError, reach, reason

if TYPE_CHECKING:
    from dns.message import Message

MAX_ID = 1 << 16  # of a query


@dataclass(frozen=True)
class Dns(Probe):
    """Send a DNS query over UDP."""

    name: str = param("localhost", help="Name to look up.")
    type: str = param("A", help="Record type, for example AAAA or NS.")
    good: str = param(
        "answer",
        choices=("answer", "found"),
        help="Whether any DNS response counts as healthy, or the name must resolve.",
    )
    nodes: str = nodes_param()
    libraries: ClassVar[tuple[str, ...]] = ("dns.message",)
    _leaves_work: ClassVar[bool] = False

    def __post_init__(self) -> None:
        if not self.type.isalnum():
            raise ValueError(f"{self.type!r} is not a type of record; write A, AAAA, NS, …")

    def line(self, connection: Connection) -> str:
        return f"{self.type.upper()} {self.name}"

    def session(self, node: Node) -> Session:
        return _Session(self, node)


class _Session(Session):
    def __init__(self, probe: Dns, node: Node) -> None:
        self._probe = probe
        self._node = node
        self._ids = itertools.cycle(range(MAX_ID))
        self._queries: _Queries | None = None

    async def look(self) -> Reading:
        from dns import message, rcode

        query = message.make_query(self._probe.name, self._probe.type, id=next(self._ids))
        try:
            answer = await (await self._open_socket()).ask(query)
        except (OSError, WireError) as error:
            return unanswered(error if isinstance(error, WireError) else NotConnected(reason(error)))
        except ValueError:
            return Reading(False, "not a valid DNS response")
        if self._probe.good == "found" and not answer.answer:
            return Reading(False, f"not found: {rcode.to_text(answer.rcode())}")
        return GOOD

    async def _open_socket(self) -> "_Queries":
        if self._queries is None:
            loop = asyncio.get_running_loop()
            records = await reach.resolve(self._node.host, self._node.port, socket.SOCK_DGRAM)
            address = records[0][4][:2]
            _, self._queries = await loop.create_datagram_endpoint(_Queries, remote_addr=address)
        return self._queries

    async def close(self) -> None:
        if self._queries is not None:
            self._queries.transport.abort()


class _Queries(asyncio.DatagramProtocol):
    """One UDP socket for all queries that wait for their answers."""

    def __init__(self) -> None:
        self._waiting: dict[int, asyncio.Future[bytes]] = {}  # by the id of the query
        self.transport: asyncio.DatagramTransport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.DatagramTransport, transport)  # uvloop has a class of its own

    def datagram_received(self, data: bytes, _: object) -> None:
        answer = self._waiting.get(int.from_bytes(data[:2], "big"))
        if answer is not None and not answer.done():
            answer.set_result(data)

    def error_received(self, error: Exception) -> None:
        for answer in self._waiting.values():
            if not answer.done():
                answer.set_exception(error if isinstance(error, OSError) else Lost(str(error)))

    async def ask(self, query: "Message") -> "Message":
        from dns import exception, message

        self._waiting[query.id] = answer = asyncio.get_running_loop().create_future()
        try:
            self.transport.sendto(query.to_wire())
            return message.from_wire(await answer)
        except exception.DNSException as error:
            raise ValueError(str(error)) from None
        finally:
            del self._waiting[query.id]
