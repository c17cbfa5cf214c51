"""Writes and reads the records of a Kafka partition at its leader. Reading joins no group, and commits nothing."""

import re
import time
from collections.abc import Sequence
from typing import Any, NamedTuple

from engine.stores.kafka.protocol.broker import Broker, Metadata, Partition, ServerError
from engine.stores.kafka.protocol.cluster import Cluster
from engine.wire import Lost

# The name of a workload's topic has the time of its creation.
OWN_TOPIC = re.compile(r"chaosboard\.workload\.([0-9]{10})\.[\w.-]+", re.ASCII)
TOPIC = re.compile(r"(?!\.\.?$)[\w.-]{1,249}", re.ASCII)
TOPIC_RULE = "Use up to 249 letters, digits, dots, dashes and underscores."
ALL = -1  # as acks
LATEST, EARLIEST = -1, -2  # as times
READ_COMMITTED = 1
REPLICATION_TIMEOUT = 30_000  # ms; the caller has a timeout of its own
FETCH_SIZE = 1 << 20  # bytes; a larger batch is sent all the same


class EndsEarly(Lost):
    """A broker has fewer records than were asked for."""


class Fetched(NamedTuple):
    records: list[Any]  # aiokafka's, with offset, key, value and headers
    following: int  # the offset to go on with


def own_topic(run: str, began: int = 0) -> str:
    return f"chaosboard.workload.{began or int(time.time())}.{re.sub(r'[^A-Za-z0-9.-]', '-', run)[-100:]}"


def age_of(topic: str) -> float | None:
    """Returns the age in seconds of a topic that a workload created, or None for any other topic."""
    own = OWN_TOPIC.fullmatch(topic)
    return time.time() - int(own[1]) if own else None


async def append(
    leader: Broker, partition: Partition, value: bytes, acks: int = ALL, at: int | None = None
) -> int:
    """Appends a record with the timestamp `at` (ms) or now, and returns its offset. Raises WireError."""
    from aiokafka.protocol.produce import ProduceRequest
    from aiokafka.record.default_records import DefaultRecordBatchBuilder

    if not OWN_TOPIC.fullmatch(partition.topic):
        raise ValueError(f"{partition.topic} is not a topic of chaosboard")
    batch = DefaultRecordBatchBuilder(2, 0, 0, -1, -1, -1, FETCH_SIZE)
    batch.append(0, at, None, value, [])
    topics = [(partition.topic, [(partition.number, bytes(batch.build()))])]
    answer = await leader.ask(ProduceRequest(None, acks, REPLICATION_TIMEOUT, topics))
    _, code, offset, *_ = answer.topics[0][1][0]
    if code:
        raise ServerError(code)
    return int(offset)


async def offsets(leader: Broker, partitions: Sequence[Partition], at: int = LATEST) -> dict[Partition, int]:
    """Maps each partition to its first offset from the time `at` (ms) on, or -1. LATEST gives its committed end."""
    from aiokafka.protocol.offset import OffsetRequest

    asked = {(partition.topic, partition.number): partition for partition in partitions}
    topics: dict[str, list[tuple[int, int]]] = {}
    for topic, number in asked:
        topics.setdefault(topic, []).append((number, at))
    found = {}
    for topic, rows in (await leader.ask(OffsetRequest(-1, READ_COMMITTED, list(topics.items())))).topics:
        for number, code, _, offset in rows:
            if code:
                raise ServerError(code, f"partition {asked[topic, number]}")
            found[asked[topic, number]] = offset
    return found


async def fetch(leader: Broker, partition: Partition, offset: int) -> Fetched:
    """Returns the next records from `offset`, without waiting for new ones. Skips aborted transactions."""
    from aiokafka.consumer.fetcher import PartitionRecords
    from aiokafka.errors import KafkaError
    from aiokafka.protocol.fetch import FetchRequest
    from aiokafka.record.memory_records import MemoryRecords
    from aiokafka.structs import TopicPartition

    topics = [(partition.topic, [(partition.number, offset, FETCH_SIZE)])]
    answer = await leader.ask(FetchRequest(0, 0, FETCH_SIZE, READ_COMMITTED, topics))
    if code := getattr(answer, "error_code", 0) or answer.topics[0][1][0][1]:
        raise ServerError(code, f"partition {partition}")
    *fields, data = answer.topics[0][1][0]
    aborted = next((value for value in fields if isinstance(value, list)), [])  # its place differs by version
    batches, place = MemoryRecords(data or b""), TopicPartition(*partition[:2])
    try:
        unpacked = PartitionRecords(place, batches, aborted, offset, None, None, True, READ_COMMITTED)
        return Fetched(list(unpacked), unpacked.next_fetch_offset)
    except KafkaError as error:
        raise Lost(f"partition {partition} can't be decoded: {error}") from None


async def read(leader: Broker, partition: Partition, start: int, end: int) -> list[Any]:
    """Returns the records from offset `start` up to `end`. Raises EndsEarly if the log ends before that."""
    records = []
    while start < end:
        fetched = await fetch(leader, partition, start)
        if fetched.following == start:
            raise EndsEarly(f"partition {partition} ends at offset {start}, and had reached {end}")
        records += [record for record in fetched.records if record.offset < end]
        start = fetched.following
    return records


async def all_offsets(
    cluster: Cluster, known: Metadata, partitions: Sequence[Partition], at: int = LATEST
) -> dict[Partition, int]:
    """Returns each partition's first offset from the time `at` (ms) on, asking each leader."""
    found: dict[Partition, int] = {}
    for number in {partition.leader for partition in partitions}:
        led = [partition for partition in partitions if partition.leader == number]
        async with cluster.leader(led[0], known) as leader:
            found |= await offsets(leader, led, at)
    return found
