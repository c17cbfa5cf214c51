"""When an effect is read in a run: to prove that it works, before the first fault, throughout, and after the last pass."""

import asyncio
import math
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np

from engine.errors import EngineError, TimedOut
from engine.formats import text
from engine.journeys import WITHIN, recorded
from engine.journeys.effects import EffectReader
from engine.journeys.recorded import EffectState, Numbers
from engine.journeys.sending import Failure
from engine.records.samples import Status
from engine.run.watchers.effect_arrivals import Arrivals
from engine.runtime.clock import NS, now_ns

MIN_PAUSE = 0.5  # seconds between two readings; after a slow one, as long as it took
MAX_FAILURES = 3  # of readings before the baseline
LATE_READINGS = 3  # when the time is over, while they fail or differ
MAX_DRAINING = 300.0  # seconds for which marks that keep arriving are awaited, without a `within`
EARLY_TIMEOUT = 5.0  # seconds for each reading before the first fault
FOLLOW_INTERVAL = 0.4  # seconds between two readings while passes are sent
FOLLOW_TIMEOUT = 3.0  # seconds for each of these; a longer one can't time an arrival
FOLLOW_REST = 3  # times as long as the quickest recent reading took, before the next one
RECENT_READINGS = 5
SAMPLED_PAGES = 4  # of the missing passes in each such reading, if each pass has a page of its own
STILL_ARRIVING = 3.0  # seconds before the end of a `within` in which a new mark shows a backlog


class EffectWatch:
    def __init__(self, reader: EffectReader, file: Path) -> None:
        self._reader = reader
        self._effect = reader.effect
        self._file = file
        self._kept: Numbers = np.zeros(0, np.int64)  # what the file has
        self._took = 0.0  # seconds, of the latest reading
        self._recent: deque[float] = deque(maxlen=RECENT_READINGS)  # the same, of the latest ones
        self._turn = asyncio.Lock()  # a reader has one reading at a time
        self.arrivals = Arrivals()
        self._pending: set[int] | None = None  # acknowledged passes whose own pages `follow` has not found
        self.state = EffectState()
        self.redelivery = 0.0  # see `Recovery`
        self.ignored: set[int] = set()  # passes that are judged elsewhere

    async def _read(self) -> Numbers:
        async with self._turn:
            began = now_ns()
            listed = await self._reader.read()
        self._took = (now_ns() - began) / NS
        self._recent.append(self._took)
        found: Numbers = np.sort(
            np.array([n for n in listed if n not in self.ignored] if self.ignored else listed, "<i8")
        )
        self.arrivals.note(found, began, now_ns())
        return found

    async def look_for(self, numbers: set[int]) -> set[int]:
        """Returns the passes that the effect lists now, and asks only for these where it can. Raises Failure."""
        async with self._turn:
            return set(await self._reader.read(only=numbers))

    async def prove(self, numbers: Sequence[int], journey: str) -> None:
        """Raises EngineError unless the effect lists each of these passes in time, and as often as it should."""
        effect, failures = self._effect, 0
        self._reader.awaited = numbers
        patience = max(effect.patience, min(self.redelivery, MAX_DRAINING))  # earlier jobs may come first
        subject, end = f"Data check {effect.name} of {journey}", now_ns() + int(patience * NS)
        while True:
            began = now_ns()
            try:
                counts = [
                    int((found == number).sum()) for found in [await self._read()] for number in numbers
                ]
            except Failure as failure:
                if (failures := failures + 1) >= MAX_FAILURES or failure.status is Status.TIMEOUT:
                    why = f"{subject} can't be read: {str(failure).rstrip('.')}."
                    kind = TimedOut if failure.status is Status.TIMEOUT else EngineError
                    raise kind(why, "Fix the service or the data check.") from None
            else:
                if max(counts) > 1 and not effect.may_repeat:
                    why = f"{subject} finds the same test ID {max(counts)} times, even without a fault."
                    raise EngineError(
                        why, "Make the data check return one entry per test ID, or set times: at-least-once."
                    )
                self.state.setdefault("prompt", all(counts))
                if all(counts):
                    self.state["proven"] = True
                    return
                if began >= end and not any(counts) and await self._reader.turn_to_ids(numbers):
                    continue
                if began >= end:
                    missing = f"{counts.count(0)} of {len(counts)} test IDs" if any(counts) else "any test ID"
                    raise EngineError(
                        f"{subject} did not find {missing} after {text.limit(patience, 'duration')}.",
                        "Check its query and paging, or raise `within` to wait longer for the data.",
                    )
            await _pause_after(began)

    def expect(self, number: int) -> None:
        """Adds an acknowledged pass to those whose own pages `follow` still has to find."""
        if self._pending is not None:
            self._pending.add(number)

    async def follow(self, file: Path, *, has_own_pages: bool) -> None:
        """Reads until it is canceled, so that each arrival has a time. It keeps these times in `file`.

        An expensive reading takes at most a quarter of the time. One that only a fault has slowed is repeated soon.
        """
        if has_own_pages:
            self._pending = set()
            self._recent.clear()
        while True:
            with suppress(Failure, TimeoutError):
                async with asyncio.timeout(FOLLOW_TIMEOUT):
                    await (self._read() if self._pending is None else self._read_pending(self._pending))
            self.arrivals.save(file)
            rest = FOLLOW_REST * min(self._recent, default=0.0)
            await asyncio.sleep(max(FOLLOW_INTERVAL, rest))  # nothing announces an effect

    async def _read_pending(self, pending: set[int]) -> None:
        """Reads the pages of new passes, and of a sample of the missing ones. If any of those arrived, reads all."""
        missing = sorted(pending & self.arrivals.asked_at.keys())
        sample = {*missing[:: math.ceil(len(missing) / SAMPLED_PAGES) or 1]}
        pending -= await self._read_pages(sample | pending.difference(missing))
        if not sample <= pending:
            pending -= await self._read_pages(pending - sample)

    async def _read_pages(self, numbers: set[int]) -> set[int]:
        async with self._turn:
            began = now_ns()
            found = numbers.intersection(await self._reader.read(among=numbers))
        self.arrivals.note(np.array([*found], np.int64), began, now_ns(), asked=numbers)
        return found

    async def read_early(self, file: Path, awaited: Sequence[int] = ()) -> None:
        """Saves what the effect lists before the first fault, once the `awaited` passes have arrived or are overdue.

        A slow reading would disturb the baseline, and is left out.
        """
        first, end = None, now_ns() + int(self._effect.patience * NS)
        self._reader.awaited = awaited = () if self._effect.may_be_lost else awaited
        while self._took < EARLY_TIMEOUT:
            began = now_ns()
            with suppress(Failure, OSError):
                (found := await asyncio.wait_for(self._read(), EARLY_TIMEOUT)).tofile(file)
                self.state["early_at"] = began
                if np.isin(awaited, found).all():
                    return
                first = found if first is None else first
                self.state["idle"] = began >= end and bool(np.isin(found, first).all())
            is_slow = now_ns() - began >= EARLY_TIMEOUT * NS
            if began >= end or not awaited or is_slow:
                return
            await _pause_after(began)

    async def read_at_end(self, acknowledged: Numbers, rolled_back: int) -> None:
        """Reads until nothing is missing and two readings agree, or the time is over.

        Two must agree because pages shift while entries are added, which shows one twice. A duplicate may come as late
        as the effect itself: with a `within` of its own, it is awaited for that long after `rolled_back`.
        Without one, the time counts from the latest mark that arrived: a queue that drains has lost nothing.
        If it still drains after MAX_DRAINING, the missing marks stay undecided.
        """
        effect, previous, late = self._effect, None, 0
        self._reader.awaited = () if effect.may_be_lost else acknowledged.tolist()
        end, latest = (now_ns() + int(seconds * NS) for seconds in (effect.patience, MAX_DRAINING))
        # A broker may need long to start, so the time for a redelivery counts from the recovery.
        least = now_ns() + int(self.redelivery * NS) if effect.within is None else 0
        end = max(end, least)
        earliest = rolled_back + int(effect.within * NS) if effect.within and not effect.may_repeat else 0
        arriving_until = 0
        while late < LATE_READINGS:
            began = now_ns()
            late += began >= end
            try:
                found = await self._read()
            except Failure as failure:
                self.state["error"] = str(failure)
            else:
                grew = previous is not None and len(found) > len(previous)
                if grew and effect.within is None and began < latest:
                    end, late = max(min(now_ns() + int(effect.patience * NS), latest), least), 0
                if grew and previous is not None and not np.isin(found, previous).all():
                    arriving_until = now_ns() + int((STILL_ARRIVING if effect.within else WITHIN) * NS)
                agrees = previous is not None and np.array_equal(found, previous)
                if agrees or late == LATE_READINGS:
                    self._save_reading(found, in_time=bool(late))
                    self.state["read_at"] = began
                    if late and began < arriving_until and (effect.within or began >= latest):
                        self._note_backlog()
                # Where marks may be lost, the latest one shows that the list is whole.
                complete = np.isin(acknowledged[-1:] if effect.may_be_lost else acknowledged, found).all()
                if agrees and (late or (complete and began >= earliest)):
                    return
                previous = found
                if complete and began >= earliest:  # only the reading that confirms this one is left
                    await asyncio.sleep(MIN_PAUSE)
                    continue
            await _pause_after(began)

    async def settle(self, required: Sequence["EffectWatch"], failed: Numbers, since: int) -> None:
        """Keeps reading while a failed pass has this effect but lacks the `required` ones, as a refund may come.

        It waits for the longest `within` from `since`, and starts over whenever such passes become fewer.
        """
        watches = (self, *required)
        if not all(watch.state.get("read") for watch in watches) or any(
            w.state.get("capped") for w in required
        ):
            return

        def alone() -> int:
            return len(recorded.alone(failed, self._kept, [watch._kept for watch in required]))

        patience = int(max(watch._effect.patience for watch in watches) * NS)
        end, latest, late = since + patience, since + patience + int(MAX_DRAINING * NS), 0
        while (before := alone()) and late < LATE_READINGS and (began := now_ns()) < latest:
            late += began >= end
            are_read = all(await asyncio.gather(*(watch._read_again() for watch in watches)))
            if alone() < before:
                end, late = now_ns() + patience, 0
            elif late and are_read:
                self.state["settled"] = True
                return
            if alone():
                await _pause_after(began)

    async def _read_again(self) -> bool:
        """Reads the effect again, and returns whether two readings in a row agreed. It saves that reading."""
        with suppress(Failure):
            found = await self._read()
            if np.array_equal(found, self._kept):
                return True
            if np.array_equal(found, await self._read()):
                self._save_reading(found, in_time=self.state.get("in_time", False))
                return True
        return False

    def _note_backlog(self) -> None:
        """Notes that test IDs were still arriving. They stay undecided, unless the effect has its own `within`."""
        self.state["arriving"] = True
        if self._effect.within is None:
            why = f"test IDs were still arriving after {text.limit(MAX_DRAINING, 'duration')}; lower the rate"
            self.state |= {"in_time": False, "error": why}

    def may_be_capped(self, acknowledged: Numbers) -> bool:
        """Returns whether the data check may list only its newest entries, since it lacks the oldest test ID."""
        if not (self._effect.may_be_lost or self.state.get("in_time")) or not len(self._kept):
            return False
        return bool(len(acknowledged)) and acknowledged[0] not in self._kept

    async def rule_out_cap(self, number: int) -> None:
        """Checks whether the extra pass `number` pushes an older test ID out of the list. If so, none counts as lost."""
        end = now_ns() + int(min(self._effect.patience, WITHIN) * NS)
        while True:
            began = now_ns()
            with suppress(Failure):
                if not np.isin(self._kept, found := await self._read()).all():
                    self.state |= {"in_time": False, "error": "it lists only the newest entries; add paging"}
                    self.state["capped"] = True
                    return
                if number in found:
                    return
            if began >= end:
                return
            await _pause_after(began)

    def _save_reading(self, found: Numbers, *, in_time: bool) -> None:
        self._kept = found
        self.state |= {"page": self._reader.page, "has_more": self._reader.has_more}
        try:
            found.tofile(self._file)
        except OSError as error:
            self.state |= {"read": False, "error": f"can't save the test IDs: {error.strerror or error}"}
        else:
            self.state |= {"read": True, "in_time": in_time, "error": ""}


async def _pause_after(began: int) -> None:
    await asyncio.sleep(max(MIN_PAUSE, (now_ns() - began) / NS))  # nothing announces an effect
