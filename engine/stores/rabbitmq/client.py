import asyncio
import shlex
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, ClassVar

from engine.clients import LIFETIME, Client, Dataset, Failed, Gone, Session, Unknown, Unsupported
from engine.clients.shared.places import DataPlace
from engine.clients.shared.single_connection import SingleConnection
from engine.parameters import param
from engine.records.calls import Answer, Call, DataSpec
from engine.stores.rabbitmq import protocol as amqp
from engine.stores.rabbitmq.client_options import amqp_endpoint
from engine.stores.rabbitmq.protocol import Channel, ServerError
from engine.target import Node, Target
from engine.wire import Lost, WireError

PREFETCH = 1000  # messages that a drain may have received and not acknowledged
RELEASE = (
    3.0 * amqp.HEARTBEAT
)  # seconds after which a broker has taken back the messages of a lost connection
DELIVERY_LIMIT = 1_000_000  # RabbitMQ 4 drops a message after 20 deliveries by default
POLL = 0.02  # seconds
NO_QUEUE = "no queue '"  # in the broker's error; it uses the same code for a queue whose node is down


@dataclass(frozen=True)
class Rabbitmq(Client):
    """A queue of its own, with publisher confirms, mandatory publishing and manual acknowledgements.

    Delivery is at least once. A confirmed message must arrive, and duplicates and any order are allowed.
    """

    queue_type: str = param(
        "quorum",
        choices=("quorum", "classic"),
        help="x-queue-type. A classic queue is stored on only one node.",
    )
    persistent: bool = param(
        True, help="Publish persistent messages (delivery_mode 2). Quorum queues always store their messages."
    )
    durable: bool = param(
        True, help="Declare a durable queue. RabbitMQ 4.3 refuses transient ones by default."
    )
    members: int | None = param(
        None, help="Number of members of a quorum queue. Default: the broker's setting.", least=1, most=99
    )
    keeps: ClassVar[frozenset[str]] = frozenset({"queue"})
    replicas: ClassVar[str] = "only the leader of a queue delivers messages; remove read_from"
    redelivers: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("aiormq",)
    _usage_reader: ClassVar[str] = "engine.stores.rabbitmq.usage:RabbitmqReader"
    _library: ClassVar[str] = "engine.stores.rabbitmq.application:Aiormq"

    def why_not_supported(self, use: DataSpec) -> str:
        if self.queue_type == "quorum" and not self.durable:
            return "a quorum queue is always durable; set queue_type: classic, or remove durable"
        if self.queue_type != "quorum" and self.members:
            return "only a quorum queue has members; remove members"
        return super().why_not_supported(use)

    def open(self, target: Target, use: DataSpec) -> Dataset:
        run = use.prefix.removeprefix("chaosboard/").replace("/", ".")
        return _Dataset(target, use, self, f"{amqp.QUEUE_PREFIX}{use.began}.{run}")


@dataclass(eq=False)
class _Dataset(Dataset):
    client: Rabbitmq
    queue: str
    awaited: set[int] = field(default_factory=set)  # confirmed, and not yet received
    drained: list[int] = field(default_factory=list)  # by drains, until one of them is answered
    # For each connection that broke during a read: when the broker has released its messages, and how many at most
    held: list[tuple[float, int]] = field(default_factory=list)

    def session(self, number: int, *, last: bool = False) -> "_Session":
        return _Session(self, number)

    def leader_options(self) -> dict[str, str]:
        return {"queue": self.queue}

    async def serving(self) -> list[str]:
        return [node.name for node in self.target.nodes]

    async def holders(self) -> list[str]:
        """Returns all nodes for a replicated queue, since AMQP does not name its members, and else none."""
        has_replicas = self.client.queue_type == "quorum" and self.client.members != 1
        return await super().holders() if has_replicas else []

    async def replica(self, node: str) -> Session:
        raise Unsupported("RabbitMQ can't read one member of a queue without consuming from all")

    async def prepare(self) -> None:
        await self._administer(_Session.declare)

    def data_place(self) -> DataPlace:
        vhost = self.target.connection.database or "/"
        command = shlex.join(["rabbitmqctl", "delete_queue", "--vhost", vhost, self.queue])
        return DataPlace(f"the queue `{self.queue}`", command)

    async def remove(self) -> None:
        await self._administer(_Session.delete)

    async def _administer(self, act: Callable[["_Session"], Awaitable[None]]) -> None:
        async with self.session(next(self.attempts)) as session:
            try:
                await act(session)
            except WireError as error:
                raise (Failed if isinstance(error, ServerError) else Unknown)(str(error)) from None

    @property
    def arguments(self) -> dict[str, Any]:
        client = self.client
        arguments: dict[str, Any] = {
            "x-queue-type": client.queue_type,
            "x-expires": LIFETIME * 1000,
            # To no queue, or a policy could send the expired messages of the probe to one of an application.
            "x-dead-letter-exchange": "",
            "x-dead-letter-routing-key": f"{self.queue}.nowhere",
        }
        if client.queue_type == "quorum":
            arguments["x-delivery-limit"] = DELIVERY_LIMIT
        if client.members:
            arguments["x-quorum-initial-group-size"] = client.members
        return arguments

    def note_received(self, body: bytes) -> int | None:
        """Marks a message's number as delivered and returns it. Returns None for probe and drain messages."""
        if not body.isdigit():
            return None
        self.awaited.discard(int(body))
        return int(body)

    def may_be_held(self) -> bool:
        """Returns whether broken connections may still hold all missing messages, which would be redelivered."""
        now = time.monotonic()
        return 0 < len(self.awaited) <= sum(most for until, most in self.held if until > now)


class _Session(SingleConnection[Channel]):
    connect_timeout = 5.0

    def __init__(self, dataset: _Dataset, number: int) -> None:
        super().__init__(dataset.target, dataset.place(number))
        self.dataset = dataset
        self.queue_is_gone = False
        self.publishing = False
        self.holds = 0  # messages that the running call may have taken without knowing it

    async def connect(self, node: Node) -> Channel:
        try:
            return await Channel.open(amqp_endpoint(node))
        except WireError as error:
            self.forget()
            raise Failed(str(error)) from None

    async def is_ready(self, connection: Channel) -> bool:
        return True

    def is_open(self, connection: Channel) -> bool:
        return connection.is_open

    def drop(self) -> None:
        if self.connection:
            self.connection.abort()
        self.connection = None

    async def call(self, call: Call) -> Answer:
        """Runs one queue operation. An unanswered read counts as failed, since its message is delivered again."""
        self.publishing, self.holds = False, 0
        self.place.next()
        try:
            if self.queue_is_gone:  # as an application would, after a transient queue died with its node
                await self.declare()
                self.queue_is_gone = False
            return Answer(await OPERATIONS[call.f](self, await self.connected(), call.value))
        except ServerError as error:
            self.forget()
            if not self.dataset.client.durable:
                self.queue_is_gone = error.code in (amqp.NO_ROUTE, amqp.NOT_FOUND)
            elif error.code == amqp.NOT_FOUND and NO_QUEUE in str(error):
                raise Gone("queue") from None
            raise Failed(str(error)) from None
        except Lost as error:
            self._abandon()
            raise (Unknown if self.publishing else Failed)(str(error)) from None
        except asyncio.CancelledError:
            self._abandon()
            if self.publishing:
                raise
            raise Failed("no answer in time") from None

    def _abandon(self) -> None:
        if self.holds:
            self.dataset.held.append((time.monotonic() + RELEASE, self.holds))
        self.forget()

    async def declare(self) -> None:
        dataset, channel = self.dataset, await self.connected()
        await channel.declare(dataset.queue, durable=dataset.client.durable, arguments=dataset.arguments)
        with suppress(ServerError):  # without that right, the probe checks only the nodes
            await channel.bind(dataset.queue, amqp.CHECKS_EXCHANGE, amqp.CHECKS_KEY)

    async def delete(self) -> None:
        with suppress(ServerError):  # first, since checks that reach a queue during its deletion would fail
            await (await self.connected()).unbind(self.dataset.queue, amqp.CHECKS_EXCHANGE, amqp.CHECKS_KEY)
        await (await self.connected()).delete(self.dataset.queue)

    async def enqueue(self, channel: Channel, value: int) -> int:
        mode = amqp.PERSISTENT if self.dataset.client.persistent else amqp.TRANSIENT
        self.publishing = True
        self.dataset.awaited.add(value)  # before the confirm, which may come after the delivery
        try:
            await channel.publish("", self.dataset.queue, str(value).encode(), mode)
        except BaseException:
            self.dataset.awaited.discard(value)
            raise
        return value

    async def dequeue(self, channel: Channel, _: None) -> int | None:
        self.holds = 1
        while (body := await channel.take(self.dataset.queue)) is not None:
            if (value := self.dataset.note_received(body)) is not None:
                return value
        return None

    async def drain(self, channel: Channel, _: None) -> list[int]:
        """Consumes all messages up to an end marker that it publishes. Only a leader with a quorum delivers that."""
        dataset, end, ended = self.dataset, f"end {time.monotonic_ns()}".encode(), asyncio.Event()

        def receive(body: bytes) -> None:
            if (value := dataset.note_received(body)) is not None:
                dataset.drained.append(value)
            elif body == end:
                ended.set()

        self.holds = PREFETCH
        await channel.consume(dataset.queue, PREFETCH, receive)  # first: a full queue may reject the end
        await channel.publish("", dataset.queue, end)
        while not ended.is_set() or dataset.may_be_held():
            self.holds = 0 if ended.is_set() else PREFETCH
            if not channel.is_open:
                raise Lost("connection closed")
            await asyncio.sleep(POLL)  # neither the end of the connection nor a release is announced
        await self.close()  # or the consumer would go on taking messages
        values, dataset.drained = dataset.drained, []
        return values

    async def close(self) -> None:
        connection, self.connection = self.connection, None
        if connection:
            await connection.close()


OPERATIONS: dict[str, Callable[[_Session, Channel, Any], Awaitable[Any]]] = {
    "enqueue": _Session.enqueue,
    "dequeue": _Session.dequeue,
    "drain": _Session.drain,
}
