from dataclasses import dataclass

from engine.clients.grpc import Channel, Code, metadata_of
from engine.parameters import param
from engine.probes import GOOD, Probe, Reading, Session, nodes_param, unanswered
from engine.runtime import extras
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import WANTS_LOGIN, Lost, WireError

STATES = {0: "unknown", 1: "serving", 2: "not serving", 3: "unknown service"}


@dataclass(frozen=True)
class Grpc(Probe):
    """Call the standard gRPC health service."""

    service: str = param("", help="gRPC service to check. Default: the whole server.")
    nodes: str = nodes_param()

    def line(self, connection: Connection) -> str:
        return f"Health/Check {self.service}".rstrip()

    def session(self, node: Node) -> Session:
        extras.need("grpc")
        name = self.service.encode()
        return _Session(node, b"\x0a" + bytes([len(name)]) + name if name else b"")

    def __post_init__(self) -> None:
        if len(self.service.encode()) > 127:
            raise ValueError("service: a name of at most 127 bytes")


class _Session(Session):
    def __init__(self, node: Node, request: bytes) -> None:
        self._request, self._quotable = request, node.quotable
        self._metadata = metadata_of(node.connection.request_headers().items())
        self._channel = Channel(node.host, node.port, node.address, node.connection)

    async def look(self) -> Reading:
        try:
            reply = await self._channel.call("/grpc.health.v1.Health/Check", [self._request], self._metadata)
        except WireError as error:
            return unanswered(error)
        if reply.code is not Code.OK:
            return _reading_for_error(reply.code, reply.details if self._quotable else "")
        answer = b"".join(reply.messages)
        state = answer[1] if answer[:1] == b"\x08" and len(answer) == 2 else 0
        if state == 1:
            return GOOD
        return Reading(False, f"the service says that it is {STATES.get(state, state)}")

    async def close(self) -> None:
        await self._channel.close()


def _reading_for_error(code: Code, details: str) -> Reading:
    shown = details or code.name.lower()
    if code is Code.UNAUTHENTICATED:
        return Reading(False, WANTS_LOGIN.within(after=f" ({shown})"))
    return unanswered(Lost(shown)) if code is Code.UNAVAILABLE else Reading(False, shown)
