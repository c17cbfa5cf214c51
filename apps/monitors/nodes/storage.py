"""Rolls the samples of nodes up into buckets of minutes and hours, and reads them again."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from itertools import starmap
from typing import NamedTuple

import orjson
from django.db.models import Q, TextField
from django.db.models.functions import Cast
from django.utils import timezone

from apps import rows
from apps.monitors._spans import buckets_between
from apps.monitors._write_interval import write_interval
from apps.monitors.models import Bucket, NodeBucket
from apps.monitors.nodes.slots import WIDTHS, Slot
from apps.targets.models import Node, Target
from engine.formats.json_object import Json

RECENT = timedelta(minutes=5)  # for which a figure counts as current: samples may wait 3 min for the database
MARGIN = 15.0  # seconds by which a stored sample can seem late: its slot begins up to 10 s before it
DAY = timedelta(days=1)
Place = tuple[int, str]  # the key of a service, and the name of its node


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
    """Merges the samples into the buckets of their minute and their hour."""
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
                slots[second] = (
                    Slot.merge([slot, slots[second]]).to_stored() if second in slots else slot.to_stored()
                )
            values = [(key, span, start, nodes) for key, nodes in buckets.items()]
            rows.upsert(NodeBucket, ("target", "span", "start"), ("nodes",), values)


def read(buckets: Q, width: int) -> Iterator[NodeSample]:
    """Returns the slots of these buckets, merged to `width` seconds. Those of each node come oldest first."""
    groups: dict[tuple[int, str, int], list[Sequence[object]]] = defaultdict(list)
    for key, start, nodes in NodeBucket.objects.filter(buckets).values_list("target_id", "start", "nodes"):
        first = int(start.timestamp())
        for node, slots in nodes.items():
            for second, slot in slots.items():
                groups[key, node, (first + int(second)) // width * width].append(slot)
    return (NodeSample(*place, Slot.merge(groups[place])) for place in sorted(groups))


def latest(keys: Collection[int] | None = None) -> dict[Place, Figures]:
    """Returns the current figures by service and node, for these `keys` or all visible services."""
    now, chosen = timezone.now(), Q() if keys is None else Q(target__in=keys)
    restarts = _count_restarts(buckets_between(Bucket.Span.HOUR, now - DAY, now) & chosen)
    figures = {place: Figures(restarts=restarts[place]) for place in sorted(restarts)}
    sampled_at: dict[Place, float] = {}
    for key, node, at, slot in read(
        buckets_between(Bucket.Span.MINUTE, now - RECENT, now) & chosen, WIDTHS[Bucket.Span.MINUTE]
    ):
        known = figures.get((key, node), Figures())
        if slot.memory is not None:
            sampled_at[key, node] = at
            known = known._replace(
                memory=slot.memory, memory_limit=slot.memory_limit, cpu_limit=slot.cpu_limit
            )
        if slot.cpu is not None:
            known = known._replace(cpu=slot.cpu)
        figures[key, node] = known if slot.lag is None else known._replace(lag=slot.lag)
    if figures:
        _drop_outdated(figures, sampled_at, chosen, now.timestamp())
    return figures


def _count_restarts(buckets: Q) -> dict[Place, int]:
    """Counts the restarts of each node whose process was seen. It decodes the JSON itself, since Django is slower."""
    restarts: dict[Place, int] = defaultdict(int)
    for key, nodes in NodeBucket.objects.filter(buckets).values_list("target_id", Cast("nodes", TextField())):
        for node, slots in orjson.loads(nodes).items():
            for slot in starmap(Slot, slots.values()):
                if slot.memory is not None or slot.restarts:
                    restarts[key, node] += slot.restarts
    return restarts


def _drop_outdated(
    figures: dict[Place, Figures], sampled_at: dict[Place, float], chosen: Q, now: float
) -> None:
    """Removes the lag of leaders and failing nodes, and the CPU and memory of ended, but not hanging, processes."""
    nodes = Node.objects.filter(chosen, Q(up=False) | Q(leads=True))
    states = list(nodes.values_list("target_id", "name", "up", "target__look_every"))
    services = 0 if all(is_up for _, _, is_up, _ in states) else Target._base_manager.count()
    delay = write_interval(services).total_seconds() + MARGIN
    for key, node, is_up, every in states:
        if known := figures.get((key, node)):
            has_ended = not is_up and now - sampled_at.get((key, node), 0.0) > every + delay
            figures[key, node] = Figures(restarts=known.restarts) if has_ended else known._replace(lag=None)
