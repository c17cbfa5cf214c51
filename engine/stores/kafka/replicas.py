"""Finds the brokers that have the workload's partition, and reads one broker's own log of it."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from engine.clients import Behind, Failed, Session, Unsupported
from engine.records.calls import Answer, Call
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.stores.kafka.protocol import cluster as wire_cluster
from engine.stores.kafka.protocol import records
from engine.target import Node, Target
from engine.wire import WireError

ID_TIMEOUT = 1.5  # seconds for a node to tell which broker it is
NOT_AVAILABLE = 78  # the offset is in a follower's log, but above its high watermark


@contextmanager
def _open_cluster(*nodes: Node) -> Iterator[wire_cluster.Cluster]:
    try:
        with kafka_cluster(nodes) as cluster:
            yield cluster
    except WireError as error:
        raise Failed(str(error)) from None


@dataclass(frozen=True)
class Replicas:
    """Its methods raise Failed. They add to `ids`, the broker of each node, so that a node that is down is known."""

    target: Target
    topic: str
    ids: dict[str, int]
    attempt: int  # chooses the node that is asked for the metadata

    async def leader(self) -> list[str]:
        """Returns the name of the partition's leader in a list, or [] if it is not a node of the service."""
        partition, _ = await self._look_up()
        return [name for name, number in self.ids.items() if number == partition.leader]

    async def holders(self) -> list[str]:
        """Returns the nodes that have a replica of the partition, or whose broker id is unknown."""
        partition, _ = await self._look_up()
        names = [node.name for node in self.target.nodes]
        return [name for name in names if name not in self.ids or self.ids[name] in partition.replicas]

    async def open(self, node: str) -> Session:
        """Returns a session that reads one node's own log. Raises Behind while that node is out of sync."""
        partition, known = await self._look_up()
        with _open_cluster(self.target.node(node)) as cluster:
            async with cluster.at(cluster.nodes[0]) as broker:
                if not broker.serves_as_follower:
                    raise Unsupported("reading from a follower needs Kafka 2.4 or later")
        if node not in self.ids:
            raise Failed("it does not report its broker ID")
        if self.ids[node] not in partition.in_sync:
            raise Behind("it is not an in-sync replica")
        with _open_cluster(*self.target.nodes) as cluster:
            async with cluster.leader(partition, known) as leader:
                # The high watermark would not do: with acks=1, acknowledged records may lie beyond it.
                end = await records.append(leader, partition, b"end", acks=1)
        return _Log(self.target.node(node), partition, end)

    async def _look_up(self) -> tuple[kafka_broker.Partition, kafka_broker.Metadata]:
        nodes = self.target.nodes
        await asyncio.gather(*(self._identify(node) for node in nodes if node.name not in self.ids))
        with _open_cluster(nodes[self.attempt % len(nodes)]) as cluster:
            known = await cluster.metadata([self.topic])
            return known.partitions(self.topic)[0], known

    async def _identify(self, node: Node) -> None:
        with suppress(Failed, TimeoutError), _open_cluster(node) as cluster:
            async with asyncio.timeout(ID_TIMEOUT):
                if (number := await cluster.id_at(cluster.nodes[0])) is not None:
                    self.ids[node.name] = number


@dataclass(eq=False)
class _Log(Session):
    """Answers `read` and `drain` with all numbers in a node's log. Raises Behind until that reaches `end`."""

    node: Node
    partition: kafka_broker.Partition
    end: int

    async def call(self, call: Call) -> Answer:
        self.asked = self.node.name
        with _open_cluster(self.node) as cluster:
            async with cluster.at(cluster.nodes[0]) as broker:
                try:
                    found = await records.read(broker, self.partition, 0, self.end)
                except records.EndsEarly as error:
                    raise Behind(str(error)) from None
                except kafka_broker.ServerError as error:
                    raise (Behind if error.code in (kafka_broker.OUT_OF_RANGE, NOT_AVAILABLE) else Failed)(
                        str(error)
                    ) from None
        return Answer(sorted(int(record.value) for record in found if (record.value or b"").isdigit()))

    async def close(self) -> None:
        """Does nothing, since each read closes its own connection."""
