"""Sends the passes of one monitored journey as one user, who logs in again only when that may help."""

import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from django.utils.crypto import salted_hmac

from apps.monitors.logins import refusals
from apps.monitors.logins.refusals import Refusal
from engine.errors import EngineError
from engine.journeys import Journey
from engine.journeys.marks import Marks
from engine.journeys.passes import logins, rate_limits, trails
from engine.journeys.player import Pass, Player
from engine.journeys.sending import User
from engine.records.samples import Status
from engine.target import Target

SERVER_ERROR = 500


class Check(NamedTuple):
    """The result of a pass. `error` is "" after a good one. Without `is_made`, it says why none was made."""

    error: str
    is_made: bool = True
    timed_out: bool = False


class _Played(NamedTuple):
    outcome: Pass
    trail: trails.Trail

    @property
    def symptom(self) -> tuple[int, int]:
        """Returns the request that failed, and its status. All errors of the server count as one."""
        return self.outcome.request, min(self.trail.answer.status if self.trail.answer else 0, SERVER_ERROR)


class Session:
    """Each check has new connections, and reads the secrets again. `on_secret` gets the tokens and cookies in use."""

    def __init__(
        self,
        journey: Journey,
        services: Sequence[Target],
        every: float,
        refusal: Refusal | None,
        on_secret: Callable[[str], None],
    ) -> None:
        self.refusal = refusal
        self._journey, self._services, self._every, self._on_secret = journey, services, every, on_secret
        self._user = User(0)
        self._credentials = refusal.credentials if refusal else ""
        self._real: dict[tuple[int, int], float] = {}  # symptoms that a new login did not end, and until when

    async def check(self, *, is_decisive: bool) -> Check | None:
        """Sends the journey once, or returns None while a refused login waits. A decisive failure opens an incident."""
        try:
            player = Player(self._journey, self._services, on_secret=lambda text, _: self._on_secret(text))
        except EngineError as error:
            self.refusal = None
            return Check(str(error), is_made=False)
        if (credentials := self._credentials_digest(player)) != self._credentials:
            self._user, self._credentials, self.refusal = User(0), credentials, None
        if self.refusal and self.refusal.seconds_left > 0:
            return None
        if self._user.logged_in:
            player.users[0] = self._user
        self._user = player.users[0]
        try:
            return self._conclude_check(await self._play_with_good_login(player, is_decisive))
        finally:
            for secret in player.context.secrets(self._user, {}):
                self._on_secret(secret)
            await player.close()

    def _credentials_digest(self, player: Player) -> str:
        identity = repr((sorted(player.context.revealed), self._services[0].connection))
        return salted_hmac("monitored login", identity, algorithm="sha256").hexdigest()

    async def _play_with_good_login(self, player: Player, is_decisive: bool) -> _Played:
        """Sends a pass, and repeats it with a new login if it fails with a kept one, which may have expired."""
        user, setup = self._user, len(self._journey.setup)
        is_kept, count = user.logged_in, user.logins
        first = await self._play(player)
        if first.outcome.status is not Status.BAD or first.outcome.request < setup:
            return first
        if not is_kept:
            return self._remember_real_failure(first)
        if user.logins > count:  # later steps may have sent values of the old session
            return self._remember_real_failure(
                await self._play(player) if first.outcome.request > setup else first
            )
        is_server_error = first.symptom[1] == SERVER_ERROR
        is_real = time.monotonic() < self._real.get(first.symptom, 0.0)
        if user.logged_in and (is_real or rate_limits.is_limited(first.outcome.error)):
            return first
        if is_server_error and not is_decisive:
            return first
        user.logged_in = False
        second = await self._play(player)
        if is_server_error and self._is_refused(second):  # the old session still shows when the error ends
            user.logged_in = True
            return self._remember_real_failure(first, refusals.MAX_PAUSE)
        return self._remember_real_failure(second)

    async def _play(self, player: Player) -> _Played:
        mark = Marks.new().next()
        trail = trails.Trail(trails.trace_id_of(mark))
        return _Played(await player.play(mark, self._user, trail), trail)

    def _remember_real_failure(self, played: _Played, seconds: float = logins.UNPROVED_LIFETIME) -> _Played:
        """Notes for `seconds` that a new login does not cure this failure, and returns `played`."""
        self._real[played.symptom] = time.monotonic() + seconds
        return played

    def _is_refused(self, played: _Played) -> bool:
        return refusals.is_refused(self._journey, *played)

    def _conclude_check(self, played: _Played) -> Check:
        outcome, answer = played.outcome, played.trail.answer
        if outcome.ok:
            self.refusal, self._real = None, {}
        elif self._is_refused(played):
            asked = rate_limits.retry_after(answer) if answer else 0.0
            self.refusal = Refusal.after(self.refusal, self._credentials, max(asked, self._every))
            self._user.logged_in = False
            return Check(outcome.error, is_made=False)
        elif self.refusal:
            self.refusal = self.refusal._replace(until="")
        return Check(outcome.error, timed_out=outcome.status is Status.TIMEOUT)
