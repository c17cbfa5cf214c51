"""One user who sends the passes of a journey one at a time, and reads their effects. Times are monotonic ns."""

import asyncio
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

from engine.journeys.answers import LOSSES, Shapes
from engine.journeys.call_tries import Reply, checks
from engine.journeys.passes import logins, trails
from engine.journeys.player import Pass, Progress
from engine.journeys.recorded import FailedPass
from engine.journeys.sending import Failure
from engine.records.samples import Status
from engine.run.child_processes.journey_track import Track
from engine.run.injection.call_sweep.texts import UsualTexts
from engine.runtime.clock import NS, now_ns
from engine.wire.http_body import Response

AFTER_LIMIT = 3  # times its rate, at which a journey goes on after its first 429
PATIENCE = 60.0  # seconds after which the application counts as broken
NEXT_PASS = 5.0  # seconds without an effect, after which a further pass is sent
POLL_INTERVAL = 0.05  # seconds
MAX_REFUSALS = 20  # of logins in a row, which take 17 s
TOO_MANY_REQUESTS = 429


class Stop(Exception):
    """No further call can be tried. The text says why."""


class OutOfTime(Stop):
    """A longer fault would have tried more calls."""


class Deadline:
    """When the tries end. With a `reason`, that is not for lack of time."""

    def __init__(self) -> None:
        self._at = math.inf
        self.reason = ""

    def not_after(self, at: int) -> None:
        self._at = min(self._at, at)

    def stop(self, reason: str) -> None:
        self._at, self.reason = 0, reason

    @property
    def is_over(self) -> bool:
        return now_ns() >= self._at

    def error(self, out_of_time: str) -> Stop:
        return Stop(self.reason) if self.reason else OutOfTime(out_of_time)


@dataclass
class Visit:
    """One pass. It can be sent again with the same mark."""

    number: int
    mark: str
    progress: Progress = field(default_factory=Progress)
    began: int = 0
    ended: int = 0
    outcome: Pass = field(default=Pass(Status.BAD, False))
    trail: trails.Trail = field(default_factory=lambda: trails.Trail(""))

    @property
    def status(self) -> int:
        return self.trail.answer.status if self.trail.answer else 0


class Visitor:
    def __init__(self, track: Track, *, is_slowed: bool) -> None:
        self.track, self.journey = track, track.player.journey
        self.delay = 0.0  # the most seconds by which an effect came after the answer
        self.counts: list[Counter[int]] = [Counter() for _ in track.readers]  # by effect, of each pass
        self.is_whole = True  # no effect has dropped its oldest entries
        self.blame = ""  # of the latest check of health
        self.failed: Visit | None = None  # the last pass of an application that stayed broken
        self._healthy: Visit | None = None  # the good pass of the latest check of health
        self._first: int | None = None  # a pass that all effects have listed
        self._interval = 1 / self.journey.rate if is_slowed else 0.0  # one user overloads no service
        self._next = 0
        self._shapes: dict[int, Shapes] = {}
        self._texts: dict[int, UsualTexts] = {}
        self._varying: Counter[int] = Counter()  # by step, the bits that differ without a fault
        self._entries: dict[int, set[int | None]] = {}  # by step, the lengths of its answers without a fault

    def new(self) -> Visit:
        """Returns a new pass with its own mark, which the run's own data checks ignore."""
        number = self.track.marks.number(self.track.unique_now())
        for effect in self.track.effects:
            effect.ignored.add(number)
        return Visit(number, self.track.marks.mark(number))

    async def wait_for_turn(self) -> None:
        await asyncio.sleep(max(0, self._next - now_ns()) / NS)

    async def send(self, visit: Visit) -> Visit:
        await self.wait_for_turn()
        player = self.track.player
        visit.began, visit.trail = now_ns(), trails.Trail(trails.trace_id_of(visit.mark), steps=[])
        self._next = visit.began + int(self._interval * NS)
        visit.outcome = await player.play(visit.mark, player.users[0], visit.trail, progress=visit.progress)
        visit.ended = now_ns()
        if visit.status == TOO_MANY_REQUESTS:
            self._interval = max(self._interval, 1 / self.journey.rate / AFTER_LIMIT)
        return visit

    def learn(self, visit: Visit) -> None:
        """Notes what the answers of an undisturbed pass look like."""
        for i, trail in enumerate(visit.trail.steps or ()):
            if trail.answer and trail.answer.status < 300:
                shapes = self._shapes.setdefault(i, Shapes(self.journey.steps[i], trail.answer))
                self._varying[i] |= shapes.of(trail.answer) or 0
                self._texts.setdefault(i, UsualTexts(trail.answer)).learn(trail.answer)
        self._count_entries(visit)

    def _count_entries(self, visit: Visit) -> None:
        for i, trail in enumerate(visit.trail.steps or ()):
            if trail.answer and i in self._shapes and len(known := self._entries.setdefault(i, set())) < 2:
                known.add(self._shapes[i].entries(trail.answer))

    def _name_lost_content(self, i: int, answer: Response, shape: int) -> str:
        if loss := next((name for name, bits in LOSSES.items() if shape & bits & ~self._varying[i]), ""):
            return loss
        usual, *others = self._entries.get(i, {None})
        entries = self._shapes[i].entries(answer) if usual and not others else None
        return checks.ENTRIES if usual and entries is not None and entries < usual else ""

    def _comparable_answers(self, visit: Visit) -> list[tuple[int, trails.Trail, Response]]:
        """Returns the step's number, trail and answer for each answer that has an undisturbed one to compare."""
        steps = enumerate(visit.trail.steps or ())
        return [(i, step, step.answer) for i, step in steps if step.answer and i in self._texts]

    def hides_a_problem(self, visit: Visit) -> bool:
        """Returns whether all answers of the pass look normal, so that the user would notice no problem."""
        answers = self._comparable_answers(visit)
        return (visit.outcome.ok or 0 < visit.status < 300) and all(
            self._shapes[i].looks_usual(answer) and not self._texts[i].have_a_notice(answer)
            for i, _, answer in answers
        )

    def first_shortened_answer(self, visit: Visit) -> FailedPass | None:
        """Returns the first answer of the pass that has only a part of its usual text."""
        for i, step, answer in self._comparable_answers(visit):
            if self._texts[i].are_shortened(answer):
                return self.track.failures.shown_answer(visit.began, visit.ended, i, step)
        return None

    def is_short_without_fault(self) -> bool:
        """Returns whether the latest good pass also got less text. A page may change as its data grows."""
        return self._healthy is not None and self.first_shortened_answer(self._healthy) is not None

    def _lacks_own_write(self, visit: Visit) -> bool:
        """Returns whether a step that reads the pass's mark back failed on an answer that looks good."""
        i, answer = visit.outcome.request - len(self.journey.setup), visit.trail.answer
        if not (visit.outcome.acknowledged and answer and i in self._shapes):
            return False
        step = self.journey.steps[i]
        is_of_mark = "{mark" in step.contains + step.check
        return is_of_mark and not (step.changes_data or step.poll) and self._shapes[i].looks_usual(answer)

    def reply(self, visit: Visit, *, compares: bool = True) -> Reply:
        """Returns what the user got from the pass. If it `compares`, that includes content that the answers lack."""
        outcome, trail, failures = visit.outcome, visit.trail, self.track.failures
        loss, request = "", None if outcome.ok else failures.shown(visit.began, visit.ended, outcome, trail)
        for i, step in enumerate(trail.steps or () if compares and outcome.ok else ()):
            if step.answer and i in self._shapes:
                if (shape := self._shapes[i].of(step.answer)) is None:  # a queued write
                    break
                if loss := self._name_lost_content(i, step.answer, shape):
                    request = failures.shown_answer(visit.began, visit.ended, i, step)
                    break
        if compares and not outcome.ok and self._lacks_own_write(visit):
            loss = checks.OWN_WRITE
        return {
            "ok": outcome.ok,
            "acknowledged": outcome.acknowledged,
            "dropped": outcome.status is Status.CONNECTION,
            "blame": trail.blame,
            "loss": loss,
            "request": request,
        }

    async def read(self, awaited: Sequence[int] = (), *, all_pages: bool = False) -> bool:
        """Reads the journey's effects into `counts`. Returns whether all of them could be read."""
        for reader in self.track.readers:
            reader.awaited = [*awaited, *([] if self._first is None else [self._first])]
        try:
            read = [
                Counter(await reader.read(None if all_pages else awaited)) for reader in self.track.readers
            ]
        except Failure:
            return False
        self.is_whole &= self._first is None or all(counts[self._first] for counts in read)
        self.counts = (
            read if self.is_whole else [old | new for old, new in zip(self.counts, read, strict=True)]
        )
        return True

    async def has_arrived(self, numbers: Sequence[int]) -> bool:
        """Returns whether each effect lists one of these passes."""
        if not await self.read(numbers) or not all(any(own[n] for n in numbers) for own in self.counts):
            return False
        if self._first is None:
            self._first = next((n for n in numbers if all(own[n] for own in self.counts)), None)
        return True

    async def recover(
        self, end: Deadline, *, with_effects: bool
    ) -> tuple[float, Literal["", "requests", "effects"]]:
        """Sends passes until one works. Returns the seconds that this took, and what still failed after PATIENCE.

        Raises Stop at `end`, and where a rate limit or a refused login is to blame.
        """
        began, pause, self.blame = now_ns(), POLL_INTERVAL, ""
        patience = max([PATIENCE, *(2 * effect.patience for effect in self.journey.effects)])
        good: list[int] = []
        refusals = 0
        while True:
            is_first = not good and pause == POLL_INTERVAL
            visit = await self.send(self.new())
            self.blame = visit.trail.blame if is_first and visit.outcome.ok else self.blame
            if visit.outcome.ok:
                good.append(visit.number)
                self._healthy = visit
                self._count_entries(visit)
                if not with_effects or await self._wait_for_effects(good, visit.ended, end):
                    return 0.0 if is_first else (visit.began - began) / NS, ""
            elif visit.status == TOO_MANY_REQUESTS:
                self._interval = min(2 * self._interval, 2 / self.journey.rate)
            refusals = (
                refusals + 1
                if logins.is_refused(self.journey, visit.outcome.request, visit.outcome.error)
                else 0
            )
            if refusals >= MAX_REFUSALS:
                raise Stop(f"The login of journey {self.journey.name} was refused.")
            if (waited := (now_ns() - began) / NS) >= patience and visit.status != TOO_MANY_REQUESTS:
                self.failed = visit
                return waited, "effects" if visit.outcome.ok else "requests"
            if end.is_over or waited >= patience:
                if visit.status == TOO_MANY_REQUESTS:
                    raise Stop(f"A rate limit rejected journey {self.journey.name}.")
                raise end.error(f"The time ran out for journey {self.journey.name}.")
            await asyncio.sleep(pause := min(2 * pause, 1.0))

    async def _wait_for_effects(self, numbers: Sequence[int], since: int, end: Deadline) -> bool:
        pause = 0.0
        while not await self.has_arrived(numbers):
            if now_ns() > since + max(NEXT_PASS, 3 * self.delay) * NS or end.reason:
                return False
            await asyncio.sleep(pause := min(pause + POLL_INTERVAL, 0.5))  # nothing announces an effect
        if pause and not self._shapes:  # after the trace, a fault may be what delayed it
            self.delay = max(self.delay, min((now_ns() - since) / NS, NEXT_PASS))
        return True
