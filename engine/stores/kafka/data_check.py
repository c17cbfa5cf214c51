"""Effects in Kafka: the recent records of a topic. Reading joins no group, and commits nothing."""

import asyncio
from collections import Counter
from typing import Any

from engine.journeys import Effect
from engine.journeys.sending import Failure
from engine.runtime import extras
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.protocol import broker, records
from engine.stores.kafka.protocol import cluster as wire_cluster
from engine.target import Target
from engine.wire import WireError

READS_SERVICE = True
CLOCK_SKEW = 60.0  # seconds by which the clock of a producer may be behind
RECENT = 2000  # records of each partition that are read whatever their timestamps are
MAX_RECORDS = 1_000_000
MAX_ASKED = 5  # nodes that are asked for the leaders
STRAGGLERS = 1.0  # seconds to wait for the other nodes after the first answer


def why_not_valid(query: str) -> str:
    return (
        "" if records.TOPIC.fullmatch(query.strip()) else f"Write the name of one topic. {records.TOPIC_RULE}"
    )


async def read(effect: Effect, service: Target, since: float) -> list[Any]:
    """Returns the key, value and headers of each recent record of the effect's topic."""
    extras.need("kafka")
    topic = effect.query.strip()
    with kafka_cluster(service.for_clients().nodes) as cluster:
        try:
            known, entries = await _majority_metadata(cluster, topic), list[Any]()
            for partition, (start, end) in (await _offset_ranges(cluster, known, topic, since)).items():
                async with cluster.leader(partition, known) as leader:
                    entries += map(_entry, await records.read(leader, partition, start, end))
        except WireError as error:
            raise Failure(str(error)) from None
    return entries


async def _majority_metadata(cluster: wire_cluster.Cluster, topic: str) -> broker.Metadata:
    """Returns the metadata that most nodes report. One that is cut off still names itself as the leader."""
    asked = [asyncio.create_task(cluster.metadata([topic], i)) for i in range(len(cluster.nodes))[:MAX_ASKED]]
    try:
        waiting, answers = set(asked), list[broker.Metadata]()
        while waiting:
            patience = STRAGGLERS if answers else None
            done, waiting = await asyncio.wait(waiting, timeout=patience, return_when=asyncio.FIRST_COMPLETED)
            answers += [task.result() for task in done if not task.exception()]
            if not done:
                break
    finally:
        for task in asked:
            task.cancel()
    if not answers:
        return asked[0].result()  # raises
    votes = Counter(tuple(known.topics.get(topic, ())) for known in answers)
    return max(answers, key=lambda known: votes[tuple(known.topics.get(topic, ()))])


async def _offset_ranges(
    cluster: wire_cluster.Cluster, known: broker.Metadata, topic: str, since: float
) -> dict[broker.Partition, tuple[int, int]]:
    """Maps each partition to the offsets between which records written after `since` can lie."""
    partitions = known.partitions(topic)
    begin = max(round((since - CLOCK_SKEW) * 1000), 0)
    ends, firsts, recent = [
        await records.all_offsets(cluster, known, partitions, at)
        for at in (records.LATEST, records.EARLIEST, begin)
    ]
    ranges = {
        one: (max(firsts[one], min(end - RECENT, end if recent[one] < 0 else recent[one])), end)
        for one, end in ends.items()
    }
    if sum(end - start for start, end in ranges.values()) > MAX_RECORDS:
        raise Failure(f"topic {topic} has more than {MAX_RECORDS:,} recent records; read a quieter one")
    return ranges


def _entry(record: Any) -> list[bytes]:
    return [part for part in (record.key, record.value, *(value for _, value in record.headers)) if part]
