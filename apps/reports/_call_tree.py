"""Orders the calls of one journey as a tree: each stands below the call that led to it."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from engine.judge.result_parts import traced_calls

TracedCall = traced_calls.TracedCall


class Branch(NamedTuple):
    call: TracedCall
    depth: int  # 0 for a call that no other one led to


def branches(calls: Sequence[TracedCall]) -> list[Branch]:
    """Returns the calls in tree order with their depths. Those with one parent are ordered by time."""
    ordered = sorted(calls, key=lambda call: call.at)
    children: dict[int | None, list[TracedCall]] = {}
    for i, call in enumerate(ordered):
        parents = (other.id for other in reversed(ordered[:i]) if _has_led_to(other, call))
        children.setdefault(next(parents, None), []).append(call)

    def walk_children(parent: int | None, depth: int) -> Iterator[Branch]:
        for call in children.get(parent, ()):
            yield Branch(call, depth)
            yield from walk_children(call.id, depth + 1)

    return list(walk_children(None, 0))


def _has_led_to(outer: TracedCall, inner: TracedCall) -> bool:
    is_open = outer.took is not None and inner.at <= outer.at + outer.took
    return bool(inner.journey) and outer.dependency == inner.service and is_open
