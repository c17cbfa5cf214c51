"""What became of each element that was added to a set: acknowledged, failed, unknown, read back, lost.

A key that is overwritten once counts as a set of its own, whose only element is the new value.
"""

from dataclasses import dataclass, field, replace
from typing import Any

from engine.history import History, Op
from engine.records.samples import Outcome


@dataclass
class Elements:
    """The elements of one set, compared with its last read.

    An acknowledged element that the last read lacks is lost only if the read began after the acknowledgement;
    otherwise it is `unread`.
    """

    attempted: set[Any] = field(default_factory=set)
    acknowledged: dict[Any, Op] = field(default_factory=dict)
    failed: set[Any] = field(default_factory=set)
    unknown: set[Any] = field(default_factory=set)
    final: Op | None = None  # the last read
    values: set[Any] = field(default_factory=set)  # of the last read
    lost: list[Op] = field(default_factory=list)
    unread: list[Op] = field(default_factory=list)
    unexpected: list[Any] = field(default_factory=list)  # read, though never added or certainly not
    duplicated: list[Any] = field(default_factory=list)
    missed: list["Missed"] = field(default_factory=list)


@dataclass(frozen=True)
class Missed:
    """The first read that lacks an element which must be in the set.

    stale: the element was acknowledged, and is in a later read. resurrected: it was read, missing, and read again.
    vanished: it was read, though never acknowledged, and is missing in the end.
    """

    kind: str
    element: Any
    read: Op
    before: Op  # the read that had the element, or the operation that added it


def elements(ops: list[Op]) -> Elements:
    """Tallies what became of each element, from all operations on one set."""
    result = Elements()
    adds = [op for op in ops if op.f in ("add", "write")]
    result.attempted = {_hashable(op.value) for op in adds}
    result.acknowledged = {_hashable(op.value): op for op in reversed(adds) if op.outcome is Outcome.OK}
    unanswered = {_hashable(op.value) for op in adds if op.outcome is Outcome.INFO}
    result.unknown = unanswered - result.acknowledged.keys()
    result.failed = result.attempted - result.acknowledged.keys() - result.unknown
    reads = [op for op in ops if op.f == "read" and op.outcome is Outcome.OK]
    if any(op.f == "write" for op in adds):
        reads = [replace(op, result=list(result.attempted & {_hashable(op.result)})) for op in reads]
    reads = [op for op in reads if isinstance(op.result, list)]
    result.final = max((op for op in reads if not asked_range(op)), key=lambda op: op.invoked, default=None)
    if result.final:
        _compare_with_final_read(result, result.final)
        _find_missed(result, reads)
    return result


def asked_range(read: Op) -> range | None:
    """Returns the elements that a read asked for, or None if it read the whole set."""
    match read.value:
        case {"first": int(first), "last": int(last)}:
            return range(first, last + 1)
    return None


def _compare_with_final_read(result: Elements, final: Op) -> None:
    listed = [_hashable(value) for value in final.result]
    result.values = set(listed)
    missing = [op for element, op in result.acknowledged.items() if element not in result.values]
    missing.sort(key=lambda op: op.index)
    result.lost = [op for op in missing if (op.completed or 0) < final.invoked]
    result.unread = [op for op in missing if (op.completed or 0) >= final.invoked]
    result.unexpected = sorted(result.values - (result.attempted - result.failed), key=repr)
    if len(listed) > len(result.values):
        seen: set[Any] = set()
        result.duplicated = sorted({e for e in listed if e in seen or seen.add(e)}, key=repr)  # type: ignore[func-returns-value]  # set.add gives None


def _find_missed(result: Elements, reads: list[Op]) -> None:
    """Finds the first read that lacks each element after it was acknowledged or first read."""
    added = {element: (op.completed or 0, op) for element, op in result.acknowledged.items()}
    seen: dict[Any, tuple[int, Op]] = {}  # the first read to end that had each element
    for op in sorted(reads, key=lambda op: op.completed or 0) if len(reads) > 1 else ():
        for element in {_hashable(value) for value in op.result} & result.attempted:
            seen.setdefault(element, (op.completed or 0, op))
    known_since = [(time, element) for source in (added, seen) for element, (time, _) in source.items()]
    known_since.sort(key=lambda item: item[0])
    required: set[Any] = set()
    reported: set[Any] = {_hashable(op.value) for op in result.lost}
    position = 0
    for op in sorted(reads, key=lambda op: op.invoked):
        while position < len(known_since) and known_since[position][0] < op.invoked:
            required.add(known_since[position][1])
            position += 1
        expected = required.intersection(part) if (part := asked_range(op)) else required
        for element in sorted(expected - {_hashable(value) for value in op.result} - reported, key=repr):
            reported.add(element)
            was_read = element in seen and seen[element][0] < op.invoked
            kind = "vanished" if element not in result.values else "resurrected" if was_read else "stale"
            result.missed.append(Missed(kind, element, op, (seen if was_read else added)[element][1]))


def counts(history: History) -> dict[str, int | None]:
    """Returns the counts of writes by outcome, over all sets.

    `read_back` and `lost` are None if a set was never read, or if none is lost but some came after its last read.
    """
    sets = [elements(ops) for ops in history.by_key().values()]
    was_read = bool(sets) and all(result.final for result in sets)
    was_read = was_read and (any(r.lost for r in sets) or not any(r.unread for r in sets))
    totals = {
        "attempted": sum(len(result.attempted) for result in sets),
        "acknowledged": sum(len(result.acknowledged) for result in sets),
        "failed": sum(len(result.failed) for result in sets),
        "unknown": sum(len(result.unknown) for result in sets),
        "read_back": sum(len(result.values) for result in sets) if was_read else None,
        "lost": sum(len(result.lost) for result in sets) if was_read else None,
    }
    if updates := sum(op.f == "write" for result in sets for op in result.acknowledged.values()):
        lost_updates = sum(op.f == "write" for result in sets for op in result.lost)
        totals |= {"updates": updates, "lost_updates": lost_updates if was_read else None}
    return totals


def _hashable(value: Any) -> Any:
    return repr(value) if isinstance(value, list | dict) else value
