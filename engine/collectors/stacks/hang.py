"""Tells the threads that wait because of a fault from idle and background threads."""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from engine.collectors.stacks.preloaded import UNDER_EXEC
from engine.collectors.stacks.sampling import LOG_ERRORS, Frames, Sample, Stack
from engine.formats.json_object import Json

MAX_PEERS = 16  # of one stack
STALLED = 10.0  # seconds without a wakeup
_WAITS_FOR_WORK = re.compile(
    r"(threading|queue|sched|selectors|socketserver|asyncio|subprocess)\..*|Object\.wait|LockSupport\..*"
    r"|.*\.(await\w*|take|poll)|Thread\.join"
)


@dataclass
class Hang:
    """The samples of one node under one fault, and after its rollback. Times are monotonic seconds."""

    began: float
    ended: float | None = None
    during: list[Sample] = field(default_factory=list)
    after: list[Sample] = field(default_factory=list)

    def waiting_stacks(self) -> dict[Frames, Sample]:
        """Returns the stacks where a thread stayed for two samples, each with its busiest sample."""
        found: dict[Frames, Sample] = {}
        for earlier, sample in pairwise(each for each in self.during if each.stacks):
            for frames, stack in sample.stacks.items():
                stayed = frames in earlier.stacks and earlier.stacks[frames].threads.keys() & stack.threads
                is_telling = _most_common_peer(stack) or (stack.trace and stack.trace.location)
                if (
                    stayed
                    and is_telling
                    and len(stack.threads) >= _count_threads(found.get(frames, sample), frames)
                ):
                    found[frames] = sample
        return found

    @property
    def lacks_comparison(self) -> bool:
        """Returns whether threads have waited, and no sample shows yet where they are without the fault."""
        return bool(self.waiting_stacks()) and not self._comparisons()

    def rows(self) -> list[tuple[int, Json]]:
        """Returns a row for each waiting stack, with the time of its sample, the most telling first."""
        rows: list[tuple[int, Json]] = []
        for frames, sample in self.waiting_stacks().items():
            stack = sample.stacks[frames]
            row: Json = {
                "count": len(stack.threads),
                "total": sum(len(each.threads) for each in sample.stacks.values()),
                "new": self._is_caused_by_fault(frames, stack),
                "text": stack.text,
                "root": stack.root,
                "own": stack.own,
            }
            row |= {"awaited": True} if stack.is_awaited else {}
            peers = sorted({wait.peer for wait in stack.threads.values() if wait.peer})
            row |= {"peers": peers[:MAX_PEERS]} if len(peers) > 1 else {}
            rows.append((sample.at, row | ({"peer": peer} if (peer := _most_common_peer(stack)) else {})))
        return sorted(rows, key=lambda row: (not row[1]["new"], "peer" not in row[1], -row[1]["count"]))

    def why_nothing_is_new(self) -> str:
        read = [sample for sample in self.during if sample.stacks]
        if len(read) < 2:
            reasons = (sample.missing for sample in self.during if sample.missing)
            return next(reasons, "the fault ended before the second sample. Use a longer fault.")
        if read[-1].has_event_loop:
            is_asyncio = any("/asyncio/" in stack.text for stack in read[-1].stacks.values())
            return f"calls that wait in an event loop are on no thread's stack. {UNDER_EXEC if is_asyncio else LOG_ERRORS}"
        if self.lacks_comparison:
            return "it could not be read after the rollback, for comparison. Run the test again."
        return f"no thread was seen waiting in the service's own code because of the fault. {LOG_ERRORS}"

    def _comparisons(self) -> list[Sample]:
        return [sample for sample in self.after if sample.stacks and not sample.missing]

    def _is_caused_by_fault(self, frames: Frames, stack: Stack) -> bool:
        count, peer = len(stack.threads), _most_common_peer(stack)
        if not peer and any(wait.is_idle for wait in stack.threads.values()):
            return False
        first = next(sample for sample in self.during if sample.stacks)
        if peer and not first.missing and count > max(1, _count_threads(first, frames)):
            return True  # calls piled up, and some may never return
        if not (comparisons := self._comparisons()):
            return False
        usual = min(_count_threads(sample, frames) for sample in comparisons[-2:])
        if (
            not peer
            and stack.trace
            and not stack.trace.call.startswith("asyncio.streams.")
            and _WAITS_FOR_WORK.fullmatch(stack.trace.call)
        ):
            return count > 1 and not usual
        return count >= 2 * usual or any(self._was_stalled(thread) for thread in stack.threads)

    def _was_stalled(self, thread: str) -> bool:
        """Returns whether the thread never woke up during the fault, but kept waking up afterwards."""
        during, after = _wakeups(self.during, thread), _wakeups(self._comparisons(), thread)
        if len(during) < 2 or len(after) < 2 or during[-1][0] - during[0][0] < STALLED:
            return False
        return during[0][1] == during[-1][1] and all(
            a[1] < b[1] for a, b in pairwise([during[-1], *after[:2]])
        )


def _count_threads(sample: Sample, frames: Frames) -> int:
    return len(sample.stacks[frames].threads) if frames in sample.stacks else 0


def _most_common_peer(stack: Stack) -> str:
    peers = Counter(wait.peer for wait in stack.threads.values() if wait.peer)
    return max(peers, key=peers.__getitem__, default="")


def _wakeups(samples: Sequence[Sample], thread: str) -> list[tuple[float, int]]:
    """Returns the time in seconds and the thread's count of wakeups, for each sample that has them."""
    return [
        (sample.at / 1e9, wait.wakeups)
        for sample in samples
        for stack in sample.stacks.values()
        if (wait := stack.threads.get(thread)) and wait.wakeups is not None
    ]
