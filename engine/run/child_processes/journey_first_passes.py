"""The first passes of each journey, which must succeed before a run measures anything."""

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol

import orjson

from engine import state as files
from engine.errors import EngineError, TimedOut
from engine.experiment import Pace
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.journeys import TIMEOUT, Journey, recorded
from engine.journeys.passes import capacity_search, logins, rate_limits, timeouts
from engine.journeys.player import Pass
from engine.journeys.sending import User
from engine.records.samples import Status
from engine.run.child_processes.journey_track import Track
from engine.run.preparation import own_resets
from engine.runtime.clock import NS, now_ns

TRIES = 3  # of each user's first pass, and of its logins while a pool heals; more could lock its account
LOGIN_TRIES = 2  # of a login that is refused
RETRY_INTERVAL = 1.0  # seconds
FIRST_AT_ONCE = 8  # users of one journey that make their first pass at the same time


class SendPass(Protocol):
    """Performs one pass that counts only for the effects, and returns its number and its outcome."""

    async def __call__(self, track: Track, user: User | None = None, /) -> tuple[int, Pass]: ...


class FirstPasses:
    """Logs the users in, and tries each journey. `reset` are the services to which chaosboard has reset connections."""

    def __init__(
        self,
        tracks: Sequence[Track],
        directory: Path,
        pace: Pace | None,
        reset: Sequence[str],
        send: SendPass,
    ) -> None:
        self._tracks, self._directory, self._pace, self._send_pass = tracks, directory, pace, send
        self._healing = own_resets.Healing(reset)
        self._own_load: Json = {}  # see `recorded.START`

    async def run(self) -> None:
        """Raises EngineError if a journey or an effect does not work, or the service can't carry the planned rates."""
        try:
            await asyncio.gather(*map(self._try_journey, self._tracks))
        finally:
            self.save_logins()
        if self._pace and self._pace.measure:
            await self._refuse_overload()

    async def _try_journey(self, track: Track) -> None:
        """Makes the first passes of one journey, and checks that each of its effects lists them.

        With effects, every user makes a pass: an effect that lists only one user's marks would seem to lose the others.
        """
        player, slots = track.player, asyncio.Semaphore(FIRST_AT_ONCE)
        first, *others = player.users
        measures_logins = self._pace and player.journey.timeout == TIMEOUT
        player.wait_for_logins(timeouts.COLD if measures_logins else 0.0)
        numbers = [await self._pass_until_success(track, first, slots)]
        if self._pace and track.quickest * FIRST_AT_ONCE * len(self._tracks) > player.journey.timeout:
            slots = asyncio.Semaphore()  # with a single thread, they would time out behind each other
        if track.effects or player.journey.setup:
            numbers += await asyncio.gather(
                *(self._pass_until_success(track, user, slots) for user in others)
            )
        player.wait_for_logins(timeouts.timeout_for(player.slowest_login) if measures_logins else 0.0)
        await self._heal_pools(track, slots)
        succeeded = [number for number in numbers if number is not None]
        await asyncio.gather(*(effect.prove(succeeded, player.journey.name) for effect in track.effects))
        player.forget()
        for effect in track.effects:  # a failed pass has no id, so such an effect would seem to lack it
            if any(track.readers[i].by for i in effect.state.get("requires", ())):
                del effect.state["requires"]

    async def _heal_pools(self, track: Track, slots: asyncio.Semaphore) -> None:
        """Sends passes until they stop failing on pooled connections that chaosboard has reset."""
        good, users = 0, track.player.users
        while self._healing.needs_more(good):
            failed = self._healing.failed
            await asyncio.sleep(len(users) * self._healing_interval(track))  # to stay near the journey's rate
            await asyncio.gather(*(self._pass_until_success(track, user, slots) for user in users))
            good = good + len(users) if failed == self._healing.failed else 0

    def _healing_interval(self, track: Track) -> float:
        """Returns the seconds between two passes while a connection pool heals."""
        is_slowed = self._pace and self._pace.max_rate
        return 1 / track.player.journey.rate / (1 if is_slowed else own_resets.SPEED_UP)

    async def _pass_until_success(self, track: Track, user: User, slots: asyncio.Semaphore) -> int | None:
        """Repeats a user's first pass until it succeeds, and returns its number. Raises EngineError if it keeps failing.

        Returns None if this user can't log in, and the other users go on without it.
        """
        failed: list[Pass] = []
        journey, pause, pauses, refusals = track.player.journey, 0.0, rate_limits.pauses(), 0
        async with slots:
            while len(failed) < TRIES and refusals < LOGIN_TRIES:
                await asyncio.sleep(pause)
                number, outcome = await self._send_pass(track, user)
                if outcome.ok:
                    track.logins.note_success(user)
                    return number
                is_refused = logins.is_refused(journey, outcome.request, outcome.error)
                if self._pace and rate_limits.is_limited(outcome.error):
                    pause = next(pauses, 0.0) if track.player.retry_after <= rate_limits.PATIENCE else 0.0
                    if outcome.request < len(journey.setup):
                        self._own_load["logins_waited"] = True
                        if not pause and self._try_to_dismiss(track, user):
                            return None
                    if not pause:
                        raise self._rate_limit_error(journey, outcome)
                elif track.logins.drops(user, outcome, is_last_try=False):
                    pause = 0.0
                elif not is_refused and user.logins < TRIES and self._healing.tolerates_failure():
                    pause = self._healing_interval(track)
                else:
                    failed.append(outcome)
                    refusals += is_refused
                    track.logins.drops(user, outcome, is_last_try=len(failed) == TRIES - 1)
                    pause = RETRY_INTERVAL  # the service may still be starting
                if self._pace and rate_limits.may_be_limited(outcome.error):
                    # Together, the users would exceed the limit again.
                    pause += user.number % FIRST_AT_ONCE * RETRY_INTERVAL
        is_refused = refusals == len(failed)
        if is_refused and self._try_to_dismiss(track, user):
            return None
        raise self._failing_journey_error(journey, failed[0], is_refused=is_refused)

    def _try_to_dismiss(self, track: Track, user: User) -> bool:
        """Removes a user who can't log in, if the run can go on without that user. Returns whether it did."""
        if not (self._pace and user.number) or track.player.journey.users:
            return False
        self._own_load["logins_waited"] = True  # so that later runs have fewer users
        track.player.dismiss(user)
        track.player.retry_after = 0.0  # it applied to logins
        return True

    def _failing_journey_error(self, journey: Journey, first: Pass, *, is_refused: bool) -> EngineError:
        """Saves what is known of the run's own load, and returns the error for a journey whose first passes failed."""
        error, reset = first.error.rstrip("."), self._healing.reset
        self.save_own_load(**({"refused_login": error} if is_refused else {}))
        if is_refused:
            return EngineError(f"The login of journey {journey.name} is refused at {error}.", logins.REMEDY)
        if reset:
            since = f"After chaosboard reset the connections to {join(reset)}"
            return EngineError(f"{since}, journey {journey.name} fails at {error}.", own_resets.REMEDY)
        why = f"Journey {journey.name} fails at {error}."
        if first.status is Status.TIMEOUT:
            return TimedOut(why, "Fix the service or the journey, or raise its timeout.")
        return EngineError(why, "Fix the service or the journey.")

    def _rate_limit_error(self, journey: Journey, rejected: Pass) -> EngineError:
        """Saves that a rate limit keeps rejecting the journey, and returns the error for that."""
        self.save_own_load(blocked=rejected.error)
        return EngineError(f"Journey {journey.name} is still being rejected at {rejected.error.rstrip('.')}.")

    async def _refuse_overload(self) -> None:
        """Measures the service's capacity, and raises EngineError if it is too low for the rates of the journeys.

        It sends nothing if the first passes were so quick that a single thread would carry those rates.
        """
        top_rate = max(track.player.journey.rate for track in self._tracks)
        shares = {track: track.player.journey.rate / top_rate for track in self._tracks}

        async def time_passes(passes: int) -> float | None:
            """Sends passes at once, and returns the seconds in which all would succeed. Returns None after an error."""
            began = now_ns()
            tracks = (track for track, share in shares.items() for _ in range(round(passes * share)))
            statuses = [outcome.status for _, outcome in await asyncio.gather(*map(self._send_pass, tracks))]
            if not {Status.OK, Status.TIMEOUT}.issuperset(statuses):
                return None
            return (now_ns() - began) / NS * len(statuses) / max(1, statuses.count(Status.OK))

        seconds_in_turn = sum(track.quickest * share for track, share in shares.items())
        if seconds_in_turn * capacity_search.needed_for(top_rate) > 1 and (
            capacity := await capacity_search.measure_low_capacity(top_rate, time_passes)
        ):
            self.save_own_load(capacity=round(capacity, 3))
            raise EngineError(capacity_search.shortfall(capacity, top_rate))

    def save_own_load(self, **more: object) -> None:
        """Writes how the service took the run's own requests, so that an assessment can adapt its later runs."""
        if reset := self._healing.reset:
            more |= {"reset": reset, "failed_after_reset": self._healing.failed}
        if all(track.costs for track in self._tracks):
            more["requests"] = [cost.to_dict() for track in self._tracks for cost in track.costs]
        if self._pace or reset:
            self._own_load |= {**more, "retry_after": max(track.player.retry_after for track in self._tracks)}
            files.write_quickly(self._directory / recorded.START, orjson.dumps(self._own_load).decode())

    def save_logins(self) -> None:
        for track in self._tracks:
            track.logins.save()
