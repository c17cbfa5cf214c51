"""How far Kafka's consumer groups are behind. It only reads their committed offsets."""

import struct
from collections.abc import Sequence

from engine.stores.kafka.protocol import records
from engine.stores.kafka.protocol.broker import Metadata, Partition, ServerError
from engine.stores.kafka.protocol.cluster import Cluster

Committed = dict[tuple[str, int], int]  # offsets by topic and partition


async def list_groups(cluster: Cluster, known: Metadata, broker: int) -> list[str]:
    """The consumer groups that this broker coordinates, as far as the user may see them."""
    from aiokafka.protocol.admin import ListGroupsRequest

    async with cluster.broker(broker, known) as connection:
        answer = await connection.ask(ListGroupsRequest())
    if answer.error_code:
        raise ServerError(answer.error_code)
    return sorted(name for name, protocol in answer.groups if protocol in ("consumer", ""))


async def find_coordinator(cluster: Cluster, known: Metadata, group: str) -> int | None:
    """Returns the id of the group's coordinator, or None. It avoids FindCoordinator, which creates a topic."""
    for broker in known.brokers:
        if group in await list_groups(cluster, known, broker):
            return broker
    return None


def offsets_partition(group: str, partitions: Sequence[Partition]) -> Partition:
    """Returns the partition of the offsets topic that has this group. Kafka chooses it by Java's hash of the name."""
    number, name = 0, group.encode("utf-16-be")
    for (unit,) in struct.iter_unpack(">H", name):
        number = (31 * number + unit) % 2**32
    magnitude = min(number, 2**32 - number) % 2**31
    return partitions[magnitude % len(partitions)]


async def has_members(cluster: Cluster, known: Metadata, broker: int, group: str) -> bool:
    """Returns whether the group has consumers. It is always False with Kafka 4's group protocol."""
    from aiokafka.protocol.admin import DescribeGroupsRequest

    async with cluster.broker(broker, known) as connection:
        answer = await connection.ask(DescribeGroupsRequest([group]))
    return any(members for _, _, _, _, _, members, *_ in answer.groups)


def topics_in(offsets: Committed, topic: str = "") -> list[str]:
    return sorted({name for name, _ in offsets if topic in ("", name)})


async def lag(cluster: Cluster, known: Metadata, offsets: Committed, topic: str = "") -> int | None:
    """Returns how many records a group is behind in `topic` or in all its topics, or None without offsets.

    `known` must include these topics. A partition without an offset counts from its first record.
    """
    if not (partitions := [each for name in topics_in(offsets, topic) for each in known.partitions(name)]):
        return None
    ends = await records.all_offsets(cluster, known, partitions)
    starts = await records.all_offsets(cluster, known, partitions, records.EARLIEST)
    return sum(max(end - max(offsets.get(one[:2], 0), starts[one]), 0) for one, end in ends.items())


async def fetch_committed_offsets(cluster: Cluster, known: Metadata, broker: int, group: str) -> Committed:
    from aiokafka.protocol.commit import OffsetFetchRequest

    async with cluster.broker(broker, known) as connection:
        answer = await connection.ask(OffsetFetchRequest(group, None))
    rows = [(topic, *row) for topic, partitions in answer.topics for row in partitions]
    if code := answer.error_code or next((row[4] for row in rows if row[4]), 0):
        raise ServerError(code, f"group {group}")
    return {(topic, number): offset for topic, number, offset, *_ in rows if offset >= 0}
