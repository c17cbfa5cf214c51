import json
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import ClassVar

from engine import credentials
from engine.formats.json_object import Json
from engine.parameters import param
from engine.probes import GOOD, MARK, Probe, Reading, Session, View, nodes_param, unanswered
from engine.probes.shared.management import ManagedSession
from engine.stores.rabbitmq import protocol as amqp
from engine.stores.rabbitmq.client_options import amqp_endpoint
from engine.stores.rabbitmq.protocol import Channel, ServerError
from engine.stores.rabbitmq.queues import Queues
from engine.target import Node
from engine.target.connection import Connection
from engine.target.management_port import rabbitmq_api
from engine.wire import WANTS_TLS, Lost, Overload, WireError
from engine.wire.once import ask

HELLO = b"AMQP\x00\x00\x09\x01"
ALERT = b"\x15\x03"  # of TLS
START = b"\x00\x0a\x00\x0a"  # class connection, method start: at byte 7 of the first frame
MAX_CONNECTIONS = 16  # to a node; each new one costs a slow broker more than many checks


@dataclass(frozen=True)
class Rabbitmq(Probe):
    """Check a RabbitMQ node, and the workload's queue through it. The management API is needed only to find the leader."""

    queue: str = param(
        MARK,
        help="Queue whose leader is shown. By default, a run uses its workload's queue, or the connection's option `queue`.",
    )
    user: str = param(
        "", help="User of the management API. Default: the user of the service's connection, or guest."
    )
    password: str = param("", secret=True, help="Password of that user.")
    management: int | None = param(
        None,
        help="Port of the management API. Default: the client port plus 10000.",
        least=1,
        most=65535,
    )
    management_tls: bool = param(True, help="Use TLS for the management API if the service uses TLS.")
    nodes: str = nodes_param()
    check: str = param(
        "publish",
        choices=("publish", "connect"),
        help=(
            f"`publish` sends a message to {amqp.CHECKS_EXCHANGE} with the key {MARK} and waits for the "
            "confirmation. Only the workload's queue receives it. `connect` sends a request on a channel."
        ),
    )
    leads: ClassVar[bool] = True
    _has_lasting_leader: ClassVar[bool] = False
    needs_quorum: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("aiormq",)

    def reach(self) -> Probe:
        return replace(self, check="connect")

    def line(self, connection: Connection) -> str:
        return "basic.publish with a confirm" if self.check == "publish" else "AMQP handshake"

    def session(self, node: Node) -> Session:
        endpoint = amqp_endpoint(node)
        user, password = self.user or endpoint.user, credentials.reveal(self.password) or endpoint.password
        api = rabbitmq_api(node, user, password, self.management, self.management_tls)
        named = str(node.connection.options.get("queue", "")) if self.queue == MARK else self.queue
        return _Session(node, api, Queues(api, endpoint.vhost, named), endpoint, self.check == "publish")


@dataclass
class _Session(ManagedSession):
    """Checks less where the broker refuses what the service's connection does not ask for."""

    queues: Queues
    endpoint: amqp.Endpoint
    publishes: bool
    logs_in: bool | None = None  # None until the first login
    routed: bool = False  # a check has reached the workload's queue
    idle: list[Channel] = field(default_factory=list)
    busy: int = 0  # connections

    async def look(self) -> Reading:
        try:
            if self.logs_in is False:
                await self._read_greeting()
                return GOOD
            return await self._on_channel()
        except ServerError as error:
            defaults = {
                amqp.ACCESS_REFUSED: self.endpoint.user,
                amqp.NOT_ALLOWED: self.node.connection.database,
            }
            if self.logs_in is None and defaults.get(error.code) == "":  # guest, or the virtual host /
                self.logs_in = False
            return Reading(False, str(error)) if self.logs_in is not False else GOOD
        except WireError as error:
            return unanswered(error)

    async def _on_channel(self) -> Reading:
        """Runs the check on a connection of its own from the pool, so that its timeout ends no other check."""
        while self.idle and not self.idle[-1].is_open:
            self.idle.pop().abort()
        if self.busy >= MAX_CONNECTIONS:
            raise Overload(f"all {MAX_CONNECTIONS} connections are busy")
        channel = None
        self.busy += 1
        try:
            channel = self.idle.pop() if self.idle else await Channel.open(self.endpoint)
            self.logs_in = True
            reading = await self._check(channel)
        except BaseException:
            if channel:
                channel.abort()
            raise
        finally:
            self.busy -= 1
        self.idle.append(channel)
        return reading

    async def _check(self, channel: Channel) -> Reading:
        if not self.publishes:
            await channel.ping()
            return GOOD
        try:
            await channel.publish(amqp.CHECKS_EXCHANGE, amqp.CHECKS_KEY, amqp.CHECK, expires=True)
            self.routed = True
        except ServerError as error:
            if error.code == amqp.ACCESS_REFUSED and not self.routed:
                self.publishes = False
            elif error.code != amqp.NO_ROUTE:
                raise
            elif self.routed and await self._queue_is_down():  # RabbitMQ 3 unbinds it while its node is down
                return Reading(False, "the workload's queue is down")
        return GOOD

    async def _queue_is_down(self) -> bool:
        """Returns whether the management API shows the workload's queue as down. Without it, returns False."""
        with suppress(WireError):
            return await self.queues.is_down()
        return False

    async def _read_greeting(self) -> bytes:
        """Returns the broker's connection.start frame, which needs no login. Raises WireError."""
        host, port, tls = self.node.host, self.node.port, self.endpoint.tls
        data = await ask(host, port, HELLO, lambda data: len(data) >= 8 + int.from_bytes(data[3:7]), tls)
        if data[7:11] != START:
            raise Lost(WANTS_TLS if data[:2] == ALERT else amqp.NOT_AMQP)
        return data

    async def version(self) -> str:
        said = amqp.server_properties(await self._read_greeting())
        return f"{said.get('product', 'AMQP')} {said['version']}" if "version" in said else ""

    async def view(self) -> View:
        return await self.queues.view()

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        """Yields the settings of all nodes, which must agree on the tick time. Needs the tag monitoring."""
        answer = await self.management.get(f"/api/nodes?columns={','.join(names)}")
        if answer.status == 200:
            for node in json.loads(answer.body):
                yield node

    async def close(self) -> None:
        self.queues.close()
        while self.idle:
            await self.idle.pop().close()
        await super().close()
