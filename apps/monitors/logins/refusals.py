"""Tells a refused login from an outage, and says when to try again."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import NamedTuple, Self

from django.utils import timezone

from engine.formats.json_object import Json
from engine.journeys import Journey, Request, templates
from engine.journeys.expiry import names_login
from engine.journeys.passes import logins, rate_limits, trails
from engine.journeys.player import Pass
from engine.records.causes import Cause, cause_of

FIRST_PAUSE, MAX_PAUSE = 60.0, 86400.0  # seconds
GROWTH = 5  # three tries in the first half hour, since many applications lock an account after five
DENIALS = (401, 423)
NO_LOGIN_THERE = (404, 405, 408, 410)  # as from a proxy that has lost its application


class Refusal(NamedTuple):
    """The refusals of a login since the last good pass, as `Journey.refusal` stores them."""

    tries: int
    since: str
    until: str  # of the pause; "" if the latest pass has failed for another reason
    credentials: str  # the digest of those that were refused

    @classmethod
    def from_dict(cls, data: Json | None) -> Self | None:
        return cls(*(data[name] for name in cls._fields)) if data else None

    @classmethod
    def after(cls, earlier: "Refusal | None", credentials: str, at_least: float) -> Self:
        """Returns the state after one more refusal. Its pause grows each time, from `at_least` seconds up to a day."""
        now, tries = timezone.now(), earlier.tries if earlier else 0
        pause = min(max(FIRST_PAUSE * GROWTH ** min(tries, 10), at_least), MAX_PAUSE)
        since = earlier.since if earlier else now.isoformat()
        return cls(tries + 1, since, (now + timedelta(seconds=pause)).isoformat(), credentials)

    @property
    def seconds_left(self) -> float:
        return (datetime.fromisoformat(self.until) - timezone.now()).total_seconds() if self.until else 0.0


def is_refused(journey: Journey, outcome: Pass, trail: trails.Trail) -> bool:
    """Returns whether the application refused the login, as opposed to failing. The pass must have logged in anew."""
    status, cause = trail.answer.status if trail.answer else 0, cause_of(outcome.error)
    is_limited = rate_limits.is_limited(outcome.error)
    if status in NO_LOGIN_THERE or not (is_limited or cause in logins.REFUSALS):
        return False
    if status in DENIALS and b"\r\nauthorization: basic " in trail.request.lower():
        return True
    failed = journey.requests[outcome.request]
    if outcome.request >= len(journey.setup) and _is_login_step(failed):
        return True
    if not any(map(_may_log_in, journey.setup)):
        return False
    is_denied = status in DENIALS or cause is Cause.LOGGED_OUT
    if outcome.request >= len(journey.setup):
        return is_denied and not _notices_refusal(journey.setup)
    return is_denied or is_limited or logins.is_refused(journey, outcome.request, outcome.error)


def _notices_refusal(setup: Sequence[Request]) -> bool:
    """Returns whether the setup checks more than the login's status. Many answer a wrong password with 200."""
    login = max((i for i, request in enumerate(setup) if request.changes_data), default=0)
    return any(r.keep or r.contains or r.check or r.redirects_to for r in setup[login:])


def _is_login_step(request: Request) -> bool:
    return request.changes_data and names_login(request.url)


def _may_log_in(request: Request) -> bool:
    """Returns whether the request may be a login. A setup may also just make a cart."""
    return names_login(request.url) or any(map(templates.has_secret, templates.texts(request.sent)))
