import asyncio
import time
from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

import orjson

from engine import credentials
from engine.formats.json_object import Json
from engine.parameters import param
from engine.probes import GOOD, Probe, Reading, Session, View, nodes_param, unanswered
from engine.probes.shared.management import ManagedSession
from engine.target import Node
from engine.target.connection import Connection
from engine.target.management_port import NATS_DISTANCE, management_client
from engine.wire import WANTS_PASSWORD, WANTS_TLS, WRONG_PASSWORD, Lost, WireError
from engine.wire.errors import quoted_bodies
from engine.wire.once import ask

MONITOR = NATS_DISTANCE
ABOUT = {"verbose": False, "lang": "chaosboard", "version": "1"}
GREETING = b"INFO "
LISTING_RATE = 1_000_000  # bytes per second of lists of streams: a server may have thousands of streams
MAX_PAUSE = 0.5  # seconds between two such lists


@dataclass(frozen=True)
class Nats(Probe):
    """Check a NATS server. Finds the leader through its monitoring port.

    That is the leader of the workload's stream, or else of the connection's option `stream`, or else of the metadata.
    """

    check: str = param(
        "ping",
        choices=("ping", "health"),
        help="ping: client ping; health: health endpoint including JetStream.",
    )
    monitor: int | None = param(
        None,
        help="Monitoring port. Default: the connection's option `management_port`, or the client port plus 4000.",
        least=1,
        most=65535,
    )
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    needs_quorum: ClassVar[bool] = True

    def reach(self) -> Probe:
        return replace(self, check="ping")

    def line(self, connection: Connection) -> str:
        return "PING" if self.check == "ping" else "GET /healthz"

    def session(self, node: Node) -> Session:
        return _Session(node, management_client(node, self.monitor, MONITOR), self.check)


@dataclass
class _Session(ManagedSession):
    check: str

    def __post_init__(self) -> None:
        user, password = self.node.connection.login()
        token = credentials.reveal(self.node.connection.token)
        login = {"user": user, "pass": password, "auth_token": token}
        about = ABOUT | {name: value for name, value in login.items() if value}
        self._hello = b"CONNECT %s\r\nPING\r\n" % orjson.dumps(about)
        self._stream = str(self.node.connection.options.get("stream", ""))
        self._next_listing = 0.0  # monotonic seconds
        self._tls = self.node.connection.context()

    async def look(self) -> Reading:
        try:
            if self.check == "ping":
                greeting = GREETING if self._tls else b""
                data = await ask(self.node.host, self.node.port, self._hello, _is_answer, self._tls, greeting)
                return _parse_ping_answer(
                    data, logged_in=b'"auth_token"' in self._hello or b'"pass"' in self._hello
                )
            answer = await self.management.get("/healthz")
        except WireError as error:
            return unanswered(error)
        text = answer.body.decode(errors="replace").strip()[:200]
        return (
            GOOD if answer.status == 200 else Reading(False, quoted_bodies.wrong_status(answer.status, text))
        )

    async def view(self) -> View:
        await asyncio.sleep(self._next_listing - time.monotonic())
        try:
            server = orjson.loads((await self.management.get("/varz")).body)
            if self._stream:
                return _view_of_stream(str(server["server_name"]), await self._own_copy())
            jetstream = orjson.loads((await self.management.get("/jsz")).body)
            return View(
                str(server["server_name"]), (jetstream.get("meta_cluster") or {}).get("leader") or None
            )
        except (orjson.JSONDecodeError, KeyError, TypeError, AttributeError):
            raise Lost("not a response from a NATS monitoring server") from None

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        config = orjson.loads((await self.management.get("/varz")).body)["jetstream"]["config"]
        if config.get("sync_always"):
            yield {"sync_interval": "always"}
        elif nanoseconds := config.get("sync_interval"):  # from version 2.10 on
            yield {"sync_interval": f"{nanoseconds / 1e9:g}s"}

    async def _own_copy(self) -> Any:
        """Returns this server's details of the watched stream, or None if it has no copy."""
        answer = await self.management.get("/jsz?accounts=true&streams=true&config=true")
        self._next_listing = time.monotonic() + min(len(answer.body) / LISTING_RATE, MAX_PAUSE)
        accounts = orjson.loads(answer.body).get("account_details") or ()
        streams = (stream for account in accounts for stream in account.get("stream_detail") or ())
        return next((stream for stream in streams if stream["name"] == self._stream), None)


def _view_of_stream(me: str, stream: Any) -> View:
    if stream is None:
        return View(me, None, follows=True, has_copy=False)
    group = stream.get("cluster") or {}
    if stream["config"]["num_replicas"] == 1:
        return View(me, me)
    # A starting server names itself as the leader until it has joined the stream's Raft group.
    return View(me, group.get("leader") if group.get("replicas") else None)


def _is_answer(data: bytes) -> bool:
    return b"PONG\r\n" in data or b"-ERR" in data


def _parse_ping_answer(data: bytes, *, logged_in: bool) -> Reading:
    if b"PONG\r\n" in data:
        return GOOD
    _, error, text = data.partition(b"-ERR")
    if not error and b'"tls_required":true' in data:
        return Reading(False, WANTS_TLS)
    message = text.split(b"\r\n")[0].decode(errors="replace").strip()
    if "Authorization Violation" in message:
        return Reading(False, (WRONG_PASSWORD if logged_in else WANTS_PASSWORD).quoting(message.strip("'")))
    return Reading(False, message if error else "not a response from a NATS server")
