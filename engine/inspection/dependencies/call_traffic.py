"""A little traffic that makes a service show its calls: one health check, and one pass of each journey."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import takewhile

from engine.errors import EngineError
from engine.inspection import checks
from engine.journeys import BUILT_IN, Journey, templates, trial
from engine.journeys.passes import logins
from engine.target import WORKER, Target

DEADLINE = 15.0  # seconds for all passes
HEALTH_TIMEOUT = 3.0  # seconds
JOB_TIME = 1.0  # seconds for a worker to take up what a pass has queued


def send(service: Target, journeys: Sequence[Journey], services: Sequence[Target], *, writes: bool) -> bool:
    """Sends a health check and one pass of each journey, and returns whether all passes were whole and good. Without
    `writes`, no request changes data.
    """
    with suppress(EngineError):
        checks.unreachable(service, HEALTH_TIMEOUT, with_faults=False)
    played = list(journeys) if writes else [part for journey in journeys for part in _reading_parts(journey)]
    has_jobs = any(each.changes_data for each in played) and any(each.kind == WORKER for each in services)

    good = []

    async def play() -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(DEADLINE):
                for journey in played:
                    own = sorted(services, key=lambda each: each.name != (journey.service or service.name))
                    with suppress(EngineError):
                        good.append(await _play_journey(journey, own))
        await asyncio.sleep(JOB_TIME * has_jobs)  # nothing announces the end of a job

    asyncio.run(play())
    is_whole = writes or not any(request.changes_data for each in journeys for request in each.requests)
    return is_whole and 0 < sum(good) == len(played)


async def _play_journey(journey: Journey, services: Sequence[Target]) -> bool:
    """Plays the journey and returns whether it passed. If a kept login fails it logs in anew, since the application may
    have restarted.
    """
    user = logins.kept_user(journey, services)
    kept = user.logins
    is_good = (await trial.perform(journey, services, effects=False, user=user)).ok
    if not is_good and kept and user.logins == kept:
        user.logged_in = False
        is_good = (await trial.perform(journey, services, effects=False, user=user)).ok
    if is_good:
        logins.hand_over(journey, services, [user])
    return is_good


def _reading_parts(journey: Journey) -> Iterator[Journey]:
    """Yields read-only journeys: the requests before the first write, and each later read that stands alone."""
    first = tuple(takewhile(lambda request: not request.changes_data, journey.requests))
    later = (
        request
        for request in journey.requests[len(first) :]
        if not request.changes_data and set(templates.names([request.sent])) <= set(BUILT_IN)
    )
    for steps in filter(None, (first, *((request,) for request in later))):
        yield replace(journey, setup=(), steps=steps, effects=())
