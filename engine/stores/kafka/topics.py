"""The topics that a check of a Kafka broker covers: that of a running workload, and a named one."""

import time
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field

from engine.stores.kafka.protocol import broker, records
from engine.stores.kafka.protocol import cluster as kafka_cluster
from engine.wire import WireError

LISTING_PAUSE = 0.5  # seconds at least, and
LISTING_SHARE = 0.02  # of the time at most: a cluster may have thousands of topics
IDLE = 120.0  # seconds without a workload's record, after which its topic counts as left by a killed run
TRUST = (
    3600.0  # seconds until a topic in use is examined again: a long outage must not look like a killed run
)


def out_of_sync(partitions: Iterable[broker.Partition]) -> set[int]:
    """Returns the brokers that have a replica which is not in sync."""
    return {number for each in partitions for number in each.replicas if number not in each.in_sync}


@dataclass
class Topics:
    """As one node knows them. Its methods raise WireError."""

    cluster: kafka_cluster.Cluster
    named: str
    tested: str = ""  # the topic of a running workload
    busiest: int = -1  # the broker that leads the most partitions; of several, that with the lowest id
    out_of_sync: set[int] = field(default_factory=set)  # the brokers that lag in any partition
    _left: set[str] = field(default_factory=set)
    _next_listing: float = 0.0
    _trusted_until: float = 0.0

    async def metadata(self) -> broker.Metadata:
        """Returns metadata that includes the workload's topic and the named one, if they exist."""
        if time.monotonic() >= self._next_listing:
            return await self._list_all_topics()
        known = await self.cluster.metadata([topic for topic in (self.tested, self.named) if topic])
        if self.tested not in known.topics:
            self.tested = ""
        return known

    async def _list_all_topics(self) -> broker.Metadata:
        began = time.process_time()
        known = await self.cluster.metadata(None)
        pause = max(LISTING_PAUSE, (time.process_time() - began) / LISTING_SHARE)
        led = Counter(partition.leader for topic in known.topics.values() for partition in topic)
        self.busiest = max(sorted(known.brokers), key=led.__getitem__, default=-1)
        self.out_of_sync = out_of_sync(partition for topic in known.topics.values() for partition in topic)
        newest = max(filter(records.OWN_TOPIC.fullmatch, known.topics.keys() - self._left), default="")
        if newest and (newest != self.tested or time.monotonic() > self._trusted_until):
            if await self._is_abandoned(known.topics[newest][0], known):
                self._left.add(newest)
                newest = ""
            self._trusted_until = time.monotonic() + TRUST
        self.tested, self._next_listing = newest, time.monotonic() + min(pause, 5.0)
        if self.named and self.named not in known.topics:  # a listing does not say why
            known.errors.update((await self.cluster.metadata([self.named])).errors)
        return known

    async def _is_abandoned(self, partition: broker.Partition, known: broker.Metadata) -> bool:
        if (records.age_of(partition.topic) or 0) > IDLE:
            with suppress(WireError):
                async with self.cluster.leader(partition, known) as leader:
                    since = round((time.time() - IDLE) * 1000)
                    return (await records.offsets(leader, [partition], since))[partition] < 0
        return False
