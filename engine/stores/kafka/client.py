import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar

from engine.clients import LIFETIME, Client, Dataset, Failed, Gone, Session, Unknown
from engine.clients.shared.places import DataPlace
from engine.parameters import param
from engine.records.calls import Answer, Call, DataSpec
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.stores.kafka.protocol import records
from engine.stores.kafka.replicas import Replicas
from engine.target import Target, join_address
from engine.wire import NotSent, WireError

ADMIN_TIMEOUT = 5000  # ms
TOPIC_EXISTS = 36
# What a leader answers before it appends: corrupt, too large, too few replicas, denied, bad timestamp, invalid.
NOT_APPENDED = (2, 10, 18, 19, 29, 32, 87)
# With acks=all, a leader also answers these when it is deposed while it waits for the replicas, which may have the record.
NOT_APPENDED_ALONE = (kafka_broker.UNKNOWN_TOPIC, kafka_broker.NOT_LEADER)
Entry = tuple[int, int]  # the offset of a record, and its number


@dataclass(frozen=True)
class Kafka(Client):
    """A topic of its own with a partition for each broker. Each record is sent once, and read without a consumer group.

    Delivery is at least once. An acknowledged record must arrive, and duplicates and any order are allowed.
    """

    acks: str = param(
        "all",
        choices=("all", "1"),
        help="With all, every in-sync replica must acknowledge a write. With 1, only the leader must acknowledge it.",
    )
    replication_factor: int | None = param(
        None,
        help="Number of replicas of the test partition. Default: 3, or the number of brokers if that is lower.",
        least=1,
        most=99,
    )
    min_insync_replicas: int | None = param(
        None, help="min.insync.replicas of the topic. Default: the cluster's setting.", least=1, most=99
    )
    unclean_election: bool | None = param(
        None, help="unclean.leader.election.enable of the topic. Default: the cluster's setting."
    )
    flush_messages: int | None = param(
        None, help="flush.messages of the topic. Default: the cluster's setting.", least=1
    )
    keep: bool = param(
        False, help="Keep the test topic after the run. A run on a later day deletes the topic."
    )
    keeps: ClassVar[frozenset[str]] = frozenset({"queue", "set"})
    replicas: ClassVar[str] = "only the leader of a partition is read; remove read_from"
    redelivers: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("aiokafka",)
    _usage_reader: ClassVar[str] = "engine.stores.kafka.usage:KafkaReader"
    _library: ClassVar[str] = "engine.stores.kafka.application:Aiokafka"

    def why_not_supported(self, use: DataSpec) -> str:
        if self.replication_factor and (self.min_insync_replicas or 0) > self.replication_factor:
            return "min_insync_replicas is more than replication_factor; lower it"
        return super().why_not_supported(use)

    def open(self, target: Target, use: DataSpec) -> Dataset:
        topic = records.own_topic(use.prefix.removeprefix("chaosboard/"), use.began)
        return _Dataset(target, use, self, topic, kept=f"topic {topic}" if self.keep else "")


@dataclass(eq=False)
class _Dataset(Dataset):
    """All clients share one position in the partition, as the members of a group do."""

    _is_kept_by_record: ClassVar[bool] = True

    client: Kafka
    topic: str
    position: int = 0
    fetched: deque[Entry] = field(default_factory=deque)  # and not yet delivered
    delivered: set[Entry] = field(default_factory=set)
    broker_ids: dict[str, int] = field(default_factory=dict)  # of the nodes that have answered
    # What `prepare` has found out: where it reached a broker, and which mechanism logs in
    routes: dict[int, tuple[str, int]] = field(default_factory=dict)
    sasl_mechanism: str = ""
    partitions: int = 1  # of the topic: one for each broker, since Kafka spreads their leaders evenly
    partition: int = 0  # that the sessions use

    def address_of(self, broker_id: int) -> tuple[str, int] | None:
        """Returns where this host reaches the broker, if that is known."""
        for node in self.target.nodes:
            if self.broker_ids.get(node.name) == broker_id:
                return node.host, node.port
        return self.routes.get(broker_id)

    def session(self, number: int, *, last: bool = False) -> "_Session":
        return _Session(self, number, last=last)

    def leader_options(self) -> dict[str, str]:
        return {"topic": self.topic, "partition": "0"}

    def _replicas(self) -> Replicas:
        return Replicas(self.target, self.topic, self.broker_ids, next(self.attempts))

    async def serving(self) -> list[str]:
        return await self._replicas().leader()

    async def holders(self) -> list[str]:
        return await self._replicas().holders()

    async def other_shards(self) -> dict[str, Dataset]:
        return {
            f"partition {number}": replace(self, partition=number) for number in range(1, self.partitions)
        }

    async def replica(self, node: str) -> Session:
        return await self._replicas().open(node)

    async def prepare(self) -> None:
        await self._administer(self._create_topic)

    def data_place(self) -> DataPlace:
        address = self.target.nodes[0].address
        command = f"kafka-topics.sh --bootstrap-server {address} --delete --topic {self.topic}"
        return DataPlace(f"the topic `{self.topic}`", command)

    async def remove(self) -> None:
        if not self.kept:
            await self._administer(lambda broker, _: _delete(broker, [self.topic]))

    async def _remove_abandoned(self, operations: int) -> None:
        await self._administer(lambda broker, _: _delete(broker, [self.topic]))

    async def _administer(
        self, act: Callable[[kafka_broker.Broker, kafka_broker.Metadata], Awaitable[None]]
    ) -> None:
        """Runs `act` at the controller, the only broker that takes admin requests under ZooKeeper."""
        with kafka_cluster(self.target.nodes) as cluster:
            try:
                known = await cluster.metadata(None, next(self.attempts) % len(cluster.nodes))
                async with cluster.broker(known.controller, known) as broker:
                    await act(broker, known)
                self.routes, self.sasl_mechanism = cluster.routes, cluster.settings.mechanisms[0]
            except WireError as error:
                raise (Failed if isinstance(error, kafka_broker.ServerError | NotSent) else Unknown)(
                    str(error)
                ) from None

    async def _create_topic(self, broker: kafka_broker.Broker, known: kafka_broker.Metadata) -> None:
        """Creates the run's topic. Old ones are deleted only through undo records, as topics carry no mark."""
        from aiokafka.protocol.admin import CreateTopicsRequest

        client = self.client
        replicas = client.replication_factor or min(
            len(known.brokers), max(3, client.min_insync_replicas or 0)
        )
        if (client.min_insync_replicas or 0) > replicas:
            raise Failed(f"min_insync_replicas is more than the number of brokers, which is {replicas}")
        settings = {
            "cleanup.policy": "delete",
            "retention.ms": LIFETIME * 1000,
            "retention.bytes": -1,
            "message.timestamp.type": "CreateTime",
            "min.insync.replicas": client.min_insync_replicas,
            "unclean.leader.election.enable": client.unclean_election,
            "flush.messages": client.flush_messages,
        }
        given = [(name, str(value)) for name, value in settings.items() if value is not None]
        self.partitions = len(known.brokers)
        answer = await broker.ask(
            CreateTopicsRequest([(self.topic, self.partitions, replicas, [], given)], ADMIN_TIMEOUT, False)
        )
        _, code, words = answer.topic_errors[0]
        if code not in (0, TOPIC_EXISTS):
            raise kafka_broker.ServerError(code, f"topic {self.topic}", words)


async def _delete(broker: kafka_broker.Broker, topics: list[str]) -> None:
    from aiokafka.protocol.admin import DeleteTopicsRequest

    for topic, code in (await broker.ask(DeleteTopicsRequest(topics, ADMIN_TIMEOUT))).topic_error_codes:
        if code not in (0, kafka_broker.UNKNOWN_TOPIC):
            raise kafka_broker.ServerError(code, f"topic {topic}")


class _Session(Session):
    """Keeps to a leader until that fails, and then asks the node whose turn it is for the new one.

    With the placement `rotate`, it asks the next node before each operation.
    """

    def __init__(self, dataset: _Dataset, number: int, *, last: bool) -> None:
        self.dataset = dataset
        self.last = last
        self.place = dataset.place(number)
        self.cluster = kafka_cluster(dataset.target.nodes)
        self.known: kafka_broker.Metadata | None = None
        self.sent = False  # the running call may have appended its record

    async def call(self, call: Call) -> Answer:
        self.sent = False
        try:
            if self.known is None or self.place.placement == "rotate":
                node = self.place.next()
                self.asked = self.dataset.target.nodes[node].name
                self.known = await self.cluster.metadata([self.dataset.topic], node)
            if self.last and await self._is_gone(self.known):
                self._forget_leader()
                raise Gone("topic")
            partitions = self.known.partitions(self.dataset.topic)
            if self.dataset.partition >= len(partitions):
                raise NotSent(f"the topic has no partition {self.dataset.partition}")
            partition = partitions[self.dataset.partition]
            self._note_leader(partition)
            async with self.cluster.leader(partition, self.known) as leader:
                self._note_leader(partition)
                return Answer(await OPERATIONS[call.f](self, leader, partition, call.value))
        except WireError as error:
            self._forget_leader()
            raise (Unknown if self.sent and not self._is_refusal(error) else Failed)(str(error)) from None
        except asyncio.CancelledError:
            self._forget_leader()
            if self.sent:
                raise
            raise Failed("no answer in time") from None

    async def _is_gone(self, known: kafka_broker.Metadata) -> bool:
        """Returns whether all live brokers agree that the topic is gone. One alone may be out of date."""
        topic = self.dataset.topic
        if topic in known.topics or not known.brokers:
            return False
        for number in known.brokers:
            async with self.cluster.broker(number, known) as broker:
                if (await broker.metadata([topic])).errors.get(topic) != kafka_broker.UNKNOWN_TOPIC:
                    return False
        return True

    def _note_leader(self, partition: kafka_broker.Partition) -> None:
        """Records which node leads the partition, or its address if it is not a node of the service."""
        route = self.cluster.routes.get(partition.leader)
        if route in self.cluster.nodes:
            self.asked = self.dataset.target.nodes[self.cluster.nodes.index(route)].name
        elif route and self.dataset.broker_ids:
            names = {number: name for name, number in self.dataset.broker_ids.items()}
            self.asked = names.get(partition.leader) or join_address(*route)

    def _is_refusal(self, error: WireError) -> bool:
        if isinstance(error, kafka_broker.ServerError):
            return error.code in NOT_APPENDED or (
                self.dataset.client.acks == "1" and error.code in NOT_APPENDED_ALONE
            )
        return isinstance(error, NotSent)

    def _forget_leader(self) -> None:
        self.known = None
        self.place.failed()

    async def append(self, leader: kafka_broker.Broker, partition: kafka_broker.Partition, value: int) -> int:
        self.sent = True
        await records.append(
            leader, partition, str(value).encode(), 1 if self.dataset.client.acks == "1" else records.ALL
        )
        return value

    async def dequeue(
        self, leader: kafka_broker.Broker, partition: kafka_broker.Partition, _: None
    ) -> int | None:
        dataset = self.dataset
        if not dataset.fetched:
            try:
                fetched = await records.fetch(leader, partition, dataset.position)
            except kafka_broker.ServerError as error:
                if error.code == kafka_broker.OUT_OF_RANGE:  # the new leader lacks records that were read
                    dataset.position = 0
                raise
            new = (entry for entry in _entries(fetched.records) if entry[0] >= dataset.position)
            dataset.fetched.extend(entry for entry in new if entry not in dataset.delivered)
            dataset.position = max(dataset.position, fetched.following)
        if not dataset.fetched:
            return None
        dataset.delivered.add(entry := dataset.fetched.popleft())
        return entry[1]

    async def drain(
        self, leader: kafka_broker.Broker, partition: kafka_broker.Partition, _: None
    ) -> list[int]:
        """Returns all undelivered records. It rereads the whole log, since a truncation reuses offsets."""
        dataset = self.dataset
        entries = [
            entry for entry in await self._read_whole_log(leader, partition) if entry not in dataset.delivered
        ]
        dataset.delivered.update(entries)
        dataset.fetched.clear()
        return [number for _, number in entries]

    async def read(
        self, leader: kafka_broker.Broker, partition: kafka_broker.Partition, _: None
    ) -> list[int]:
        return sorted(number for _, number in await self._read_whole_log(leader, partition))

    async def _read_whole_log(
        self, leader: kafka_broker.Broker, partition: kafka_broker.Partition
    ) -> list[Entry]:
        """Reads the log up to a marker that it appends first. A deposed leader can't get that acknowledged."""
        return _entries(
            await records.read(leader, partition, 0, await records.append(leader, partition, b"end"))
        )

    async def close(self) -> None:
        self.cluster.close()


def _entries(found: list[Any]) -> list[Entry]:
    """Returns (offset, number) of the workload's records, without the probe's records and end markers."""
    return [(record.offset, int(record.value)) for record in found if (record.value or b"").isdigit()]


OPERATIONS: dict[
    str, Callable[[_Session, kafka_broker.Broker, kafka_broker.Partition, Any], Awaitable[Any]]
] = {
    "enqueue": _Session.append,
    "add": _Session.append,
    "dequeue": _Session.dequeue,
    "drain": _Session.drain,
    "read": _Session.read,
}
