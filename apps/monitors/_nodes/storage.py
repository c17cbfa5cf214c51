"""Rolls the samples of nodes up into buckets of minutes and hours, and reads them again."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from django.db.models import Q
from django.utils import timezone

from apps import rows
from apps.monitors._nodes.slots import WIDTHS, Slot
from apps.monitors._spans import between
from apps.monitors.models import Bucket, NodeBucket
from engine.json_object import Json

RECENT = timedelta(minutes=5)  # for which a figure counts as current: samples may wait 3 min for the database
DAY = timedelta(days=1)


class NodeSample(NamedTuple):
    target: int
    node: str
    at: float  # epoch seconds
    slot: Slot


class Figures(NamedTuple):
    """The current figures of a node. Those without a recent sample are None."""

    cpu: float | None = None
    memory: int | None = None
    cpu_limit: float | None = None
    memory_limit: int | None = None
    lag: int | None = None
    restarts: int | None = None  # in the last 24 hours


def store(samples: Sequence[NodeSample]) -> None:
    for span, width in WIDTHS.items():
        by_start: dict[int, list[NodeSample]] = defaultdict(list)
        for sample in samples:
            by_start[int(sample.at) // span * span].append(sample)
        for first, own in by_start.items():
            start, keys = datetime.fromtimestamp(first, UTC), {sample.target for sample in own}
            stored = NodeBucket.objects.filter(span=span, start=start, target__in=keys)
            buckets: dict[int, Json] = defaultdict(dict, stored.values_list("target_id", "nodes"))
            for key, node, at, slot in own:
                slots, second = buckets[key].setdefault(node, {}), str(int(at - first) // width * width)
                slots[second] = slot.merged(Slot(*slots.get(second, ()))).stored()
            values = [(key, span, start, nodes) for key, nodes in buckets.items()]
            rows.upsert(NodeBucket, ("target", "span", "start"), ("nodes",), values)


def read(buckets: Q) -> Iterator[NodeSample]:
    """The slots of these buckets, each at its start, the oldest first."""
    found = NodeBucket.objects.filter(buckets).order_by("start").values_list("target_id", "start", "nodes")
    for key, start, nodes in found:
        first = start.timestamp()
        for node, slots in nodes.items():
            for second in sorted(slots, key=int):
                yield NodeSample(key, node, first + int(second), Slot(*slots[second]))


def latest(keys: Collection[int] | None = None) -> dict[tuple[int, str], Figures]:
    """By service and node; of all services that the reader may see, without `keys`."""
    now, chosen = timezone.now(), Q() if keys is None else Q(target__in=keys)
    restarts: Counter[tuple[int, str]] = Counter()
    for key, node, _, slot in read(between(Bucket.Span.HOUR, now - DAY, now) & chosen):
        if slot.memory is not None or slot.restarts:
            restarts[key, node] += slot.restarts
    figures = {node: Figures(restarts=number) for node, number in restarts.items()}
    for key, node, _, slot in read(between(Bucket.Span.MINUTE, now - RECENT, now) & chosen):
        known = figures.get((key, node), Figures())
        if slot.memory is not None:
            known = known._replace(
                memory=slot.memory, memory_limit=slot.memory_limit, cpu_limit=slot.cpu_limit
            )
        if slot.cpu is not None:
            known = known._replace(cpu=slot.cpu)
        figures[key, node] = known if slot.lag is None else known._replace(lag=slot.lag)
    return figures
