import asyncio
import re
import time
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import ClassVar

from engine.errors import Refused
from engine.formats.json_object import Json
from engine.kinds import NO_FAILOVER, Failover
from engine.parameters import param
from engine.probes import (
    GOOD,
    Leads,
    Probe,
    Reading,
    Session,
    View,
    nodes_param,
    normalize_address,
    unanswered,
    untested_reading,
)
from engine.runtime import extras
from engine.stores.kafka import names as kafka_names
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.kind import session_timeout
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.stores.kafka.protocol import cluster as wire_cluster
from engine.stores.kafka.protocol import groups, records
from engine.stores.kafka.topics import IDLE, Topics, out_of_sync
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import Lost, WireError

CREATION = 10.0  # seconds in which the leader of a new topic may not know of it yet
LISTENERS_TIMEOUT = 1.5  # seconds
LISTENERS, CONTROLLERS = "advertised.listeners", "controller.listener.names"
SESSION_TIMEOUT = "broker.session.timeout.ms"


@dataclass(frozen=True)
class Kafka(Probe):
    """Check a Kafka broker, and the leaders that it names.

    The service's leader is the leader of the workload's partition. Without a workload, it is the leader of
    `partition` of `topic`. Without a topic, it is the broker that is the leader of the most partitions.
    """

    check: str = param(
        "partitions",
        choices=("partitions", "metadata", "lag"),
        help=(
            "`partitions` writes a record to the workload's topic with acks=all, and checks that the leaders "
            "of `topic` (or the service's leader) respond. `metadata` checks that the broker responds. "
            "`lag` checks that `group` is at most `max_lag` records behind."
        ),
    )
    topic: str = param(
        "", help="Topic to check. Nothing is written to this topic. Default: the connection's option `topic`."
    )
    group: str = param("", help="Consumer group whose lag is checked.")
    max_lag: int = param(
        1000, help="How many records the consumer group may be behind, summed over all partitions.", least=0
    )
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    _has_lasting_leader: ClassVar[bool] = False
    needs_quorum: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("aiokafka",)

    def __post_init__(self) -> None:
        if (self.check == "lag") != bool(self.group):
            raise ValueError("group: Set both `check: lag` and `group`, or neither.")
        if self.topic and not records.TOPIC.fullmatch(self.topic):
            raise ValueError(f"topic: {records.TOPIC_RULE}")

    def reach(self) -> Probe:
        return replace(self, check="metadata", group="")

    def line(self, connection: Connection) -> str:
        return {"lag": f"lag of {self.group}", "metadata": "Metadata"}.get(
            self.check, "Metadata, and the leaders"
        )

    def session(self, node: Node) -> Session:
        extras.need("kafka")
        options = node.connection.options
        topic, number = self.topic or str(options.get("topic", "")), str(options.get("partition", "0"))
        if topic and not records.TOPIC.fullmatch(topic):
            raise Refused("The option `topic` is not valid.", records.TOPIC_RULE)
        if not number.isdecimal():
            raise Refused(f"partition: {number} is not a number.", "Write 0 for the first partition.")
        cluster = kafka_cluster([node])
        return _Session(self, node, cluster, Topics(cluster, topic), int(number))


@dataclass
class _Session(Session, Leads):
    probe: Kafka
    node: Node
    client: wire_cluster.Cluster
    topics: Topics
    partition: int
    me: str = ""  # its advertised address
    written: str = ""  # the last topic that took a check's record
    is_direct: bool = False  # the node has its advertised address, so those of the others should work too
    coordinator: int | None = None

    async def look(self) -> Reading:
        try:
            if self.probe.check == "lag":
                return await self._check_lag()
            if self.probe.check == "metadata":
                await self.client.metadata([])
            else:
                await self._check_partitions(await self.topics.metadata())
        except (kafka_broker.ServerError, kafka_broker.LoginError) as error:
            return Reading(False, str(error))
        except WireError as error:
            return unanswered(error)
        return GOOD

    async def _check_partitions(self, known: kafka_broker.Metadata) -> None:
        if tested := known.topics.get(self.topics.tested):
            await self._write(tested[0], known)
        if self.topics.named:
            await records.all_offsets(self.client, known, known.partitions(self.topics.named))
        self.is_direct |= self.client.nodes[0] in map(wire_cluster.split, known.brokers.values())
        if self.is_direct and not (tested or self.topics.named) and self.topics.busiest in known.brokers:
            async with self.client.broker(self.topics.busiest, known) as leader:
                await leader.metadata([])

    async def _write(self, partition: kafka_broker.Partition, known: kafka_broker.Metadata) -> None:
        """Appends a check record. It is backdated, so that the topic of a killed run does not look used."""
        async with self.client.leader(partition, known) as leader:
            try:
                await records.append(leader, partition, b"check", at=round((time.time() - IDLE) * 1000))
            except kafka_broker.ServerError as error:
                is_new = self.written != partition.topic and (records.age_of(partition.topic) or 0) < CREATION
                if error.code in (kafka_broker.DENIED, kafka_broker.BAD_TIMESTAMP) or is_new:
                    return
                if partition.topic in (await leader.metadata([partition.topic])).topics:  # else the run ended
                    raise
        self.written = partition.topic

    async def _check_lag(self) -> Reading:
        group, most = self.probe.group, self.probe.max_lag
        known = await self.client.metadata([])
        broker, self.coordinator = self.coordinator, None
        if broker is None and (broker := await groups.find_coordinator(self.client, known, group)) is None:
            return untested_reading(
                f"there is no group {group}, or the Kafka user is not allowed to describe it"
            )
        committed = await groups.fetch_committed_offsets(self.client, known, broker, group)
        async with self.client.broker(broker, known) as coordinator:
            known = await coordinator.metadata(groups.topics_in(committed, self.probe.topic))
        lag = await groups.lag(self.client, known, committed, self.probe.topic)
        self.coordinator = broker
        if lag is None:
            return untested_reading(f"group {group} has committed no offset")
        return GOOD if lag <= most else Reading(False, f"group {group} is more than {most:,} records behind")

    async def view(self) -> View:
        """Returns this broker and the leader by their advertised addresses, and whether it is in sync."""
        named = self.topics.named
        known = await (self.client.metadata([named]) if named else self.topics.metadata())
        if not self.me and (number := await self.client.id_at(self.client.nodes[0])) in known.brokers:
            self.me = normalize_address(known.brokers[number])
        leader = self._leader(known)
        view = View(self.me or normalize_address(self.node.address), leader and normalize_address(leader))
        number = next(
            (each for each, address in known.brokers.items() if normalize_address(address) == self.me), None
        )
        if number is None:
            return view
        partitions = known.topics.get(named, ())
        is_behind = number in (out_of_sync(partitions) if named else self.topics.out_of_sync)
        return view._replace(
            behind="it is not an in-sync replica" if is_behind else "",
            has_copy=not partitions or number in partitions[self.partition].replicas,
        )

    def _leader(self, known: kafka_broker.Metadata) -> str | None:
        if not self.topics.named:
            return known.brokers.get(self.topics.busiest)
        if self.topics.named not in known.topics and records.OWN_TOPIC.fullmatch(self.topics.named):
            return None  # the broker answers, and has lost the workload's topic
        partitions = known.partitions(self.topics.named)
        if self.partition >= len(partitions):
            raise Lost(f"topic {self.topics.named} has no partition {self.partition}")
        return known.brokers.get(partitions[self.partition].leader)

    async def cluster(self) -> str:
        return (await self.client.metadata([])).cluster

    async def advertised(self) -> list[str]:
        """Returns all brokers' addresses, with every client listener that the user may read."""
        known, addresses = await self.client.metadata([]), list[str]()

        async def add_listeners(number: int) -> None:
            with suppress(WireError, TimeoutError):
                async with asyncio.timeout(LISTENERS_TIMEOUT), self.client.broker(number, known) as broker:
                    addresses.extend(
                        _client_listener_addresses(await broker.settings(number, LISTENERS, CONTROLLERS))
                    )

        await asyncio.gather(*map(add_listeners, known.brokers))
        return [*known.brokers.values(), *sorted(addresses)]

    async def failover(self) -> Failover | None:
        """Returns the expected failover time, or None if this broker is no controller and so can't tell."""
        known, node = await self.client.metadata([]), self.client.nodes[0]
        if len(known.brokers) == 1:
            return NO_FAILOVER
        if (number := await self.client.id_at(node)) is not None:
            with suppress(kafka_broker.ServerError):
                async with self.client.at(node) as broker:
                    said = await broker.settings(number, kafka_names.ROLES, SESSION_TIMEOUT)
                if "controller" in (said.get(kafka_names.ROLES) or ""):
                    return session_timeout(float(said[SESSION_TIMEOUT]))
        return None

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        node = self.client.nodes[0]
        if (number := await self.client.id_at(node)) is None:
            return
        async with self.client.at(node) as broker:
            found = await broker.settings(number, *dict.fromkeys((kafka_names.ROLES, *names)))
        if voters := found.get(kafka_names.VOTERS):  # only their ids, since settings hold no addresses
            found[kafka_names.VOTERS] = ",".join(
                voter.partition("@")[0].strip() for voter in voters.split(",")
            )
        if "controller" not in (found.get(kafka_names.ROLES) or ""):
            found.pop(SESSION_TIMEOUT, None)  # only a controller's value counts
        yield found

    async def close(self) -> None:
        self.client.close()


def _client_listener_addresses(settings: dict[str, str]) -> list[str]:
    controllers = (settings.get(CONTROLLERS) or "").upper().replace(",", " ").split()
    listeners = re.findall(r"([\w-]+)://([^,\s]+:\d+)", settings.get(LISTENERS) or "")
    return [address for name, address in listeners if name.upper() not in controllers]
