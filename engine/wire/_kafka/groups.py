"""How far Kafka's consumer groups are behind. It only reads their committed offsets."""

from engine.wire._kafka import records
from engine.wire._kafka.broker import Metadata, ServerError
from engine.wire._kafka.cluster import Cluster

Committed = dict[tuple[str, int], int]  # offsets by topic and partition


async def listed(cluster: Cluster, known: Metadata, broker: int) -> list[str]:
    """The consumer groups that this broker coordinates, as far as the user may see them."""
    from aiokafka.protocol.admin import ListGroupsRequest

    async with cluster.broker(broker, known) as connection:
        answer = await connection.ask(ListGroupsRequest())
    if answer.error_code:
        raise ServerError(answer.error_code)
    return sorted(name for name, protocol in answer.groups if protocol in ("consumer", ""))


async def coordinator(cluster: Cluster, known: Metadata, group: str) -> int | None:
    """None if there is no such group. FindCoordinator is not used: it creates the topic of offsets."""
    for broker in known.brokers:
        if group in await listed(cluster, known, broker):
            return broker
    return None


async def lag(cluster: Cluster, known: Metadata, broker: int, group: str, topic: str = "") -> int | None:
    """The records that the group has not committed, in `topic` or in all where it has an offset; None without any.

    `broker` is its coordinator. A partition without an offset counts from its first record.
    """
    committed = await _committed(cluster, known, broker, group)
    topics = sorted({name for name, _ in committed if topic in ("", name)})
    if not topics:
        return None
    async with cluster.broker(broker, known) as connection:
        known = await connection.metadata(topics)
    partitions = [partition for name in topics for partition in known.partitions(name)]
    ends = await records.all_offsets(cluster, known, partitions)
    starts = await records.all_offsets(cluster, known, partitions, records.EARLIEST)
    return sum(max(end - max(committed.get(one[:2], 0), starts[one]), 0) for one, end in ends.items())


async def _committed(cluster: Cluster, known: Metadata, broker: int, group: str) -> Committed:
    from aiokafka.protocol.commit import OffsetFetchRequest

    async with cluster.broker(broker, known) as connection:
        answer = await connection.ask(OffsetFetchRequest(group, None))
    rows = [(topic, *row) for topic, partitions in answer.topics for row in partitions]
    if code := answer.error_code or next((row[4] for row in rows if row[4]), 0):
        raise ServerError(code, f"group {group}")
    return {(topic, number): offset for topic, number, offset, *_ in rows if offset >= 0}
