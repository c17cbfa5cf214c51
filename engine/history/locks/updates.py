"""The increments of a counter under a lock. Each is a `read`, and then an `update` by the same process."""

from bisect import bisect_right
from collections.abc import Sequence
from typing import NamedTuple

from engine.history import Op
from engine.records.calls import FENCED
from engine.records.samples import Outcome


class Overwrite(NamedTuple):
    """`other` was acknowledged between `read` and `update`. Neither update saw the other, so one is lost."""

    read: Op
    other: Op
    update: Op


class Updates(NamedTuple):
    acknowledged: int
    fenced: int  # that the store rejected for their token
    overwrites: list[Overwrite]
    final_read: Op | None  # None unless the counter was read after all updates

    @property
    def lost(self) -> int:
        """Returns how many updates were lost at least. One with an unknown outcome can hide a lost one."""
        missing = self.acknowledged - (self.final_read.result or 0) if self.final_read else 0
        return max(missing, 1 if self.overwrites else 0)


def updates(ops: Sequence[Op]) -> Updates:
    attempts = [op for op in ops if op.f == "update"]
    acknowledged = [op for op in attempts if op.outcome is Outcome.OK]
    keys = {op.key for op in attempts}
    own = [op for op in ops if op.key in keys and op.outcome is Outcome.OK]
    last_end = max((op.completed or op.invoked for op in attempts), default=0)
    later_reads = [op for op in own if op.f == "read" and op.invoked > last_end]
    final_read = later_reads[-1] if later_reads and isinstance(later_reads[-1].result, int | None) else None
    fenced = sum(op.error == FENCED for op in attempts)
    return Updates(len(acknowledged), fenced, _overwrites(own, acknowledged), final_read)


def _overwrites(ops: Sequence[Op], acknowledged: Sequence[Op]) -> list[Overwrite]:
    found = []
    reads: dict[int, Op] = {}  # the latest of each process
    for op in ops:
        if op.f == "read":
            reads[op.process] = op
        elif op.f == "update" and (read := reads.pop(op.process, None)):
            following = bisect_right(acknowledged, read.completed or 0, key=lambda update: update.invoked)
            other = acknowledged[min(following, len(acknowledged) - 1)]
            if other is not op and other.key == op.key and (other.completed or 0) < op.invoked:
                found.append(Overwrite(read, other, op))
    return found
