"""Performs the passes of one journey with its virtual users. It repeats only polls, and a request after a new login."""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import cycle
from typing import Any, NamedTuple

from engine.formats import units
from engine.journeys import BUILT_IN, Journey, Request
from engine.journeys._login_form import LoginForm, sends_password
from engine.journeys.expiry import REDIRECTS, login_paths, names_login
from engine.journeys.marks import Marks, as_integer
from engine.journeys.passes import random_ids, rate_limits
from engine.journeys.passes.trails import TRAIL, Trail, trace_id_of
from engine.journeys.sending import AtLoginPage, Context, Failure, Sender, Sent, User
from engine.journeys.sites import Sites
from engine.records.causes import Cause, Reason, with_same_cause
from engine.records.samples import Status
from engine.runtime.clock import NS, now_ns
from engine.target import Target
from engine.wire.http_body import Response

USERS = 4  # unless the journey says otherwise, or its service has more nodes
MIN_CONNECTIONS, MAX_CONNECTIONS = 64, 512  # to each node
BLAMING = (401, 403, 404)  # statuses which say that the user is at fault
LOGIN_PAGE = "the login page"
FIRST_POLL, SLOWEST_POLL = 0.1, 1.0  # seconds between two polls


class Pass(NamedTuple):
    """How a pass ended. `request` is the position of the one that failed in `Journey.requests`."""

    status: Status
    acknowledged: bool
    request: int = 0
    error: str = ""  # `POST /orders: status 500: out of stock`

    @property
    def ok(self) -> bool:
        return self.status is Status.OK


@dataclass
class Progress:
    """How far a pass has come. Played with it again, the pass goes on after its last successful change."""

    steps: int = 0
    values: dict[str, Any] = field(default_factory=dict)
    user: User | None = None


def is_past_redirect(journey: Journey, outcome: Pass, trail: Trail) -> bool:
    """Returns whether only the page after a change failed. A user then reloads it, and doesn't post again."""
    method = journey.requests[outcome.request].method.encode()
    has_error = trail.answer is None or trail.answer.status >= 400
    return has_error and bool(trail.request) and not trail.request.startswith(method)


class LoginFailure(Failure):
    """A request of the setup failed; `request` is its position."""

    def __init__(self, failure: Failure, request: int, trail: Trail | None = None) -> None:
        super().__init__(str(failure), failure.status, failure.retry_after)
        self.request = request
        self.trail = trail


class Player:
    """`services` are those that the journey names; without a `service`, it runs against the first.

    Raises Refused for a secret that is missing, or a service that is unknown. Any number of passes may be open.
    """

    def __init__(
        self,
        journey: Journey,
        services: Sequence[Target],
        listener: Callable[[Sent], None] | None = None,
        on_secret: Callable[[str, User], None] | None = None,
    ) -> None:
        self.journey = journey
        self.retry_after = 0.0  # the most seconds that a rate limit has asked for
        self.slowest_login = 0.0  # seconds that a whole setup has taken without a fault
        self._remembered: set[str] = set()
        self._lasting: set[str] = set()  # those of them that outlast `forget`
        self._played: dict[str, dict[str, Any]] = {}
        waiting = (
            math.ceil(journey.rate * journey.timeout * len(journey.steps)) + 1
        )  # while the service hangs
        self.sites = Sites(services, min(max(waiting, MIN_CONNECTIONS), MAX_CONNECTIONS))
        service = self.sites.service(journey.service or services[0].name)
        self.context = Context(
            self.sites,
            service.name,
            journey.timeout,
            listener=listener,
            on_secret=on_secret,
            login_paths=login_paths(journey.setup),
            login_form=LoginForm(journey.setup),
            has_setup=bool(journey.setup),
        )
        self.users = [User(number) for number in range(journey.users or max(USERS, len(service.nodes)))]
        self._turns = cycle(self.users)
        self._setup = self._senders(journey.setup, BUILT_IN)
        self.kept_by_setup = [name for request in journey.setup for name in request.keep]
        self._steps = self._senders(journey.steps, (*BUILT_IN, *self.kept_by_setup), bool(journey.setup))
        self.traces = all(step.traces for step in self._steps)  # no step has a `traceparent` of its own
        self._acknowledging = journey.acknowledging_step
        self._random_ids = list(filter(journey.sends, random_ids.FORMATS))
        self._wants_number = journey.sends("mark_number")
        self._setup_marks = Marks.new()

    def _senders(
        self, requests: Sequence[Request], known: Sequence[str], logged_in: bool = False
    ) -> list[Sender]:
        """Returns a sender for each request. Up to one that sends a password, the login page is no failure."""
        senders, login = [], self.context.login_form.login
        last = max((i for i, request in enumerate(requests) if sends_password(request)), default=-1)
        for i, request in enumerate(requests):
            if requests is self.journey.setup:
                past_login = request is login and i == last
            else:
                past_login = i > last or (i == last and names_login(request.url))
            senders.append(Sender(request, known, self.context, logged_in=logged_in, past_login=past_login))
            known = (*known, *request.keep)
        return senders

    def wait_for_logins(self, seconds: float) -> None:
        """Raises the timeout of each login request to `seconds`, if the journey's own is shorter."""
        for sender in self._setup:
            sender.timeout = max(self.journey.timeout, seconds)

    def dismiss(self, user: User) -> None:
        """Removes a virtual user, whose turns the other users then take."""
        self.users.remove(user)
        self._turns = cycle(self.users)

    def remember(self, names: Iterable[str], *, lasting: bool = True) -> dict[str, dict[str, Any]]:
        """Starts recording these values of each pass, and returns the growing mapping of them by mark."""
        self._remembered |= (wanted := {*names, "mark"})
        self._lasting |= wanted if lasting else set()
        return self._played

    def keeps_secret(self, name: str) -> bool:
        """Returns whether the value that a step keeps under this name may be a secret."""
        return any(name in step.kept_secrets for step in self._steps)

    def forget(self) -> None:
        """Stops recording the values that were not asked for as `lasting`, to save memory."""
        self._remembered = set(self._lasting)

    async def play(
        self,
        mark: str,
        user: User | None = None,
        trail: Trail | None = None,
        *,
        before_step: Callable[[], Awaitable[None]] | None = None,
        progress: Progress | None = None,
    ) -> Pass:
        """Plays one pass as the user whose turn it is. It takes at most `Journey.longest_pass`, and never raises."""
        user, progress = user or next(self._turns), progress or Progress()
        done, acknowledged, progress.user = progress.steps, False, user
        trail = trail or Trail(trace_id_of(mark))
        values: dict[str, Any] = {TRAIL: trail}
        try:
            if self._setup and not user.logged_in:
                await self.log_in(user, trail)
            if self._random_ids:
                values |= random_ids.new(self._random_ids)
            values["mark"] = mark
            if self._wants_number:
                values["mark_number"] = as_integer(mark)
            values = progress.values = {**values, **progress.values, **user.values, TRAIL: trail}
            if self._remembered:
                self._played[mark] = {"mark": mark}
            may_log_in, logins = bool(self._setup), user.logins

            async def ask(step: Sender) -> Response:
                nonlocal may_log_in
                try:
                    answer = await step.send(user, values)
                    if not (may_log_in and step.lacks_login(answer)):
                        return answer
                    trail.blame = LOGIN_PAGE if answer.status in REDIRECTS else f"status {answer.status}"
                    why = (
                        str(AtLoginPage(answer))
                        if answer.status in REDIRECTS
                        else Reason(trail.blame, Cause.STATUS)
                    )
                except AtLoginPage as failure:
                    trail.blame, why = LOGIN_PAGE, str(failure)
                    if not may_log_in or step.request.changes_data:  # it may have had its effect
                        raise
                may_log_in = False
                secrets = self.context.secrets(user, values)
                trail.blamed = step.request.line, why, replace(trail, steps=None, secrets=secrets)
                return await self.send_again(step, user, values, logins)

            for step in self._steps[done:]:
                if before_step:
                    await before_step()
                answer = await _good_answer(step, partial(ask, step), user, values)
                if self._remembered:
                    self._played[mark] = {name: values[name] for name in self._remembered & values.keys()}
                if trail.steps is not None:
                    trail.steps.append(replace(trail, steps=None, secrets=self._secrets(user, values)))
                if done == self._acknowledging:
                    acknowledged = answer.status < 400  # `status` may allow a refusal, which has no effect
                done += 1
                progress.steps = done if step.request.changes_data else progress.steps
        except Failure as failure:
            self.retry_after = max(self.retry_after, failure.retry_after)
            trail.secrets = self.context.secrets(user, values)
            if isinstance(failure, LoginFailure) and failure.trail:
                trail.end_at(failure.trail)
            if isinstance(failure, AtLoginPage):
                trail.blame = LOGIN_PAGE
            elif trail.answer and trail.answer.status in BLAMING:
                trail.blame = f"status {trail.answer.status}"
            at = failure.request if isinstance(failure, LoginFailure) else len(self._setup) + done
            why = f"{self.journey.requests[at].line}: {str(failure).replace(mark, '{mark}')}"
            why = why.replace(str(as_integer(mark)), "{mark_number}") if self._wants_number else why
            return Pass(failure.status, acknowledged, at, with_same_cause(str(failure), why))
        except Exception as error:  # an odd answer must not end a run; the error's text may quote a secret
            trail.answer = None
            trail.secrets = self.context.secrets(user, values)
            at = len(self._setup) + done
            why = f"{self.journey.requests[at].line}: can't read the response ({type(error).__name__})"
            return Pass(Status.BAD, acknowledged, at, why)
        return Pass(Status.OK, acknowledged)

    def _secrets(self, user: User, values: dict[str, Any]) -> Iterator[str]:
        """Yields the user's secrets lazily, so they are collected only for the few answers that are stored."""
        yield from self.context.secrets(user, values)

    async def send_again(
        self, sender: Sender, user: User, values: dict[str, Any], logins: int, link: str = ""
    ) -> Response:
        """Repeats a request that lacked the login, with a newer login than number `logins`. Raises Failure."""
        if user.logins == logins:  # else another pass has logged in since
            user.logged_in = False
        await self.log_in(user, values.get(TRAIL))
        values |= user.values
        return await sender.send(user, values, link)

    async def log_in(self, user: User, trail: Trail | None = None) -> None:
        """Performs the setup unless the user is logged in. Passes that need it at once share it. Raises LoginFailure."""
        if user.logged_in:
            return
        if user.login is None:
            user.login = asyncio.create_task(self._perform_setup(user, trail.trace_id if trail else ""))
        await asyncio.shield(user.login)

    async def _perform_setup(self, user: User, trace_id: str) -> None:
        """Logs the user in. It starts without cookies: many login pages redirect a visitor who has a session."""
        mark, visitor = self._setup_marks.next(), User(user.number, is_visitor=True)
        trail = Trail(trace_id or trace_id_of(mark))
        values = {TRAIL: trail, "mark": mark, "mark_number": as_integer(mark), **random_ids.new()}
        began = now_ns()
        try:
            for i, sender in enumerate(self._setup):
                try:
                    await _good_answer(sender, partial(sender.send, visitor, values), visitor, values)
                except Failure as failure:
                    trail.secrets = self.context.secrets(visitor, values)
                    raise LoginFailure(failure, i, trail) from None
        finally:
            user.login, user.cookie = None, visitor.cookie
        if self.sites.is_calm:
            self.slowest_login = max(self.slowest_login, (now_ns() - began) / NS)
        user.cookies = visitor.cookies
        user.values = {name: values[name] for name in self.kept_by_setup}
        user.logins += 1
        user.logged_in = True

    async def close(self) -> None:
        for user in self.users:
            if user.login:
                user.login.cancel()
        await self.sites.close()


async def _good_answer(
    sender: Sender, ask: Callable[[], Awaitable[Response]], user: User, values: dict[str, Any]
) -> Response:
    """Sends a request and returns its answer, or raises Failure. With `poll`, it retries a bad answer."""
    end, pause = time.monotonic() + sender.request.poll, FIRST_POLL
    while True:
        answer = await ask()
        try:
            sender.check(answer, user, values)
        except Failure as failure:
            if not sender.request.poll or sender.lacks_login(answer):
                raise
            if (left := end - time.monotonic()) <= 0:
                why = f"{failure} (polled for {units.show(sender.request.poll, 'duration')})"
                raise Failure(
                    with_same_cause(str(failure), why), failure.status, failure.retry_after
                ) from None
        else:
            return answer
        await asyncio.sleep(min(left, max(pause, rate_limits.retry_after(answer))))
        pause = min(1.5 * pause, SLOWEST_POLL)
