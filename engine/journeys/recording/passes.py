"""Sends the passes of a replay, counts and times them, and logs in as seldom as the proof allows."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from engine.experiment import journeys
from engine.formats.json_object import Json
from engine.journeys import TIMEOUT, Journey, templates
from engine.journeys.answers import refusals
from engine.journeys.expiry import REFUSALS
from engine.journeys.marks import Marks
from engine.journeys.passes import logins, timeouts, trails
from engine.journeys.player import Pass, Player
from engine.journeys.recording.answers import likeness
from engine.journeys.recording.answers.reply import Reply
from engine.journeys.recording.script import Script, Seen
from engine.journeys.sending import Sent, User
from engine.journeys.trial import Exchange, Trial, perform
from engine.records.causes import Cause, Reason
from engine.records.samples import Status
from engine.runtime.clock import NS, now_ns
from engine.target import Target

MAX_PASSES = 20  # after which no further correction is tried
PATIENCE = 90.0  # seconds after which no further correction is tried


class Played(NamedTuple):
    trial: Trial
    seen: Seen
    values: templates.Values


class _Login(NamedTuple):
    """A user who is logged in, and what its setup got."""

    journey: Journey
    user: User
    replies: dict[int, Reply]
    exchanges: tuple[Exchange, ...]


class Passes:
    """`trials` are the single passes. `slowest` is the most seconds that a request took after the first pass.

    A pass keeps the login of a failed one, and any login once two passes have shared it. Else it logs in anew.
    """

    def __init__(self, services: Sequence[Target]) -> None:
        self.services = services
        self.trials: list[Trial] = []
        self.sent, self.slowest = 0, 0.0
        self.reader = User(0)  # of effects; a list that only a pass's own session sees is none
        self._login: _Login | None = None
        self._lasts: bool | None = None  # whether a login serves several passes, once that is known
        self._failed: int | None = None  # the position at which the latest pass failed
        self.begin_anew()

    def begin_anew(self) -> None:
        self._began, self._sent_before = now_ns(), self.sent

    @property
    def may_go_on(self) -> bool:
        return self.sent - self._sent_before < MAX_PASSES and (now_ns() - self._began) / NS < PATIENCE

    def _read(self, document: Json) -> Journey:
        """Parses the journey, with a timeout that allows for a cold start until the requests have been measured."""
        journey = journeys.read(document)
        if self.sent and journey.timeout != TIMEOUT:
            return journey
        is_measured = sum(trial.ok for trial in self.trials) > 1
        needed = timeouts.timeout_for(self.slowest) if is_measured else timeouts.COLD
        return replace(journey, timeout=max(journey.timeout, needed))

    def _login_for(self, journey: Journey) -> _Login | None:
        fits = self._login and self._lasts is not False and self._login.journey.setup == journey.setup
        return self._login if fits else None

    def hand_over_logins(self, document: Json) -> None:
        if self._lasts and (login := self._login_for(journey := journeys.read(document))):
            logins.hand_over(journey, self.services, [login.user, self.reader])

    async def one(self, document: Json, *, effects: bool = False, again: bool = False) -> Played:
        """Plays one pass, with a kept login if it may. A refusal with a good status fails it too.

        For `again`, see `perform`.
        """
        journey, failed = self._read(document if effects else document | {"effects": []}), self._failed
        may_keep = self._lasts or (failed is not None and not _may_use_up_token(journey))
        if may_keep and (login := self._login_for(journey)):
            played = await self._play(journey, login, again=again)
            at = played.seen.failed
            is_worse = not self._lasts and at is not None and at < (failed or 0)
            if not (is_worse or _lacks_login(played.seen)):
                return played
            self._lasts = False
            self.trials.pop()
        return await self._play(journey, None, again=again)

    async def _play(self, journey: Journey, login: _Login | None, *, again: bool = False) -> Played:
        user, sent = login.user if login else User(0), list[Sent]()
        trial = await perform(journey, self.services, listener=sent.append, user=user, again=again)
        self._count(trial.passes, sent)
        places = [i for i, request in enumerate(journey.requests) if sent and sent[-1].request is request]
        is_played = trial.ok or bool(trial.effects)
        seen = Seen.of_sent(journey, sent, None if is_played else next(iter(places), 0), trial.error)
        if exchanges := tuple(one for one in trial.exchanges if one.part == "setup"):
            replies = {i: reply for i, reply in seen.replies.items() if i < len(journey.setup)}
            self._login, self.reader = _Login(journey, user, replies, exchanges), User(0)
        elif login:
            trial = replace(trial, exchanges=(*login.exchanges, *trial.exchanges))
            seen = replace(seen, replies=login.replies | seen.replies)
        drafts = Script(journey.to_dict()).drafts
        for i, reply in seen.replies.items():
            if (
                reply.status < 400
                and not likeness.is_judged(drafts[i])
                and likeness.refusal(drafts[i], reply, seen.before(i))
            ):
                error = self._hidden_error(journey, i, reply.status, sent, user)
                trial, seen = replace(trial, error=error), replace(seen, failed=i, error=error)
                break
        self._failed = seen.failed
        if seen.failed is not None and seen.failed < len(journey.setup):
            self._login = None
        self.trials.append(trial)
        return Played(trial, seen, sent[-1].values if sent else {})

    def _hidden_error(self, journey: Journey, i: int, status: int, sent: Sequence[Sent], user: User) -> str:
        request, context = journey.requests[i], Player(journey, self.services).context
        error = Reason(
            f"{request.line}: the response has status {status}, but reports an error", Cause.HIDDEN_ERROR
        )
        answer = next((one.answer for one in reversed(sent) if one.request is request), None)
        if answer is None or not context.sites.quotable:
            return error
        secrets = {secret for one in sent for secret in context.secrets(user, one.values)}
        secrets |= {secret for one in sent for secret in trails.header_secrets(one.data, one.answer)}
        return refusals.add_message(error, answer, secrets, of_login=i < len(journey.setup))

    def _count(self, passes: int, sent: Sequence[Sent]) -> None:
        answers = [one.answer for one in sent if one.answer and self.sent]
        took = (sum(part.took for part in (*answer.redirects, answer)) / NS for answer in answers)
        self.sent, self.slowest = self.sent + passes, max([self.slowest, *took])

    async def two(self, document: Json, *, at_once: bool = True, users: int = 1) -> Seen:
        """Plays two passes by one user or two. Passes `at_once` begin each step together, and must share the login."""
        journey = self._read(document | {"effects": [], "users": users})
        if users == 1 and (login := self._login_for(journey)):
            seen = await self._play_pair(journey, at_once, login.user)
            self._lasts = seen.failed is None
            if self._lasts:
                return seen
        return await self._play_pair(journey, at_once, User(0))

    async def _play_pair(self, journey: Journey, at_once: bool, user: User) -> Seen:
        sent, before = list[Sent](), max(user.logins, 1)
        player, marks = Player(journey, self.services, sent.append), Marks.new()
        player.users[0], in_step = user, asyncio.Barrier(2)

        async def meet() -> None:
            with suppress(asyncio.BrokenBarrierError):  # the other pass has ended
                await in_step.wait()

        async def play(number: int) -> Pass:
            outcome = await player.play(marks.mark(number), before_step=meet if at_once else None)
            await in_step.abort()
            return outcome

        try:
            outcomes = await asyncio.gather(play(0), play(1)) if at_once else [await play(0), await play(1)]
        finally:
            await player.close()
        self._count(2, sent)
        failed = next((outcome for outcome in outcomes if not outcome.ok), None)
        refused = next((one for one in sent if one.answer and one.answer.status >= 400), None)
        if refused and not failed and at_once and journey.users == 1 and user.logins > before:
            position = next(i for i, request in enumerate(journey.requests) if request is refused.request)
            why = Reason(f"{refused.request.line}: a new login was needed", Cause.LOGGED_OUT)
            failed = Pass(Status.BAD, False, position, why)
        return Seen.of_sent(journey, sent, failed.request if failed else None, failed.error if failed else "")


def _may_use_up_token(journey: Journey) -> bool:
    """Returns whether a step sends a value of the setup elsewhere than in the header Authorization."""
    kept = {name for request in journey.setup for name in request.keep}
    others = [
        replace(step, headers={n: v for n, v in step.headers.items() if n.lower() != "authorization"}).sent
        for step in journey.steps
    ]
    return not kept.isdisjoint(templates.names(others))


def _lacks_login(seen: Seen) -> bool:
    return seen.cause is Cause.LOGGED_OUT or bool(seen.refusal and seen.refusal.status in (401, *REFUSALS))
