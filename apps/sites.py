"""Sites: the hosts of a board, each with a state directory of its own. What needs its files is done by its workers."""

import logging
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from celery import Task, current_app, shared_task
from django.conf import settings
from redis import RedisError

from apps.live import answers, presence
from apps.live.answers import BROKER_ERRORS
from apps.live.publish import reachable
from engine.errors import EngineError, Unreachable, raise_from_answer, to_answer

MIN_TICK_INTERVAL = 0.1  # seconds; a broken network opens a thousand incidents at once
TIMEOUT = 5.0  # seconds that a page waits for another site

log = logging.getLogger(__name__)
_ticked_at = 0.0  # monotonic seconds


def here() -> tuple[str, str]:
    """The names of this site in the database; "" in rows of a board that had only one."""
    return "", settings.CHAOSBOARD_SITE


def others(part: str = "control") -> list[str]:
    """The other sites that take requests now, or where a "monitor" runs; none while Redis is away."""
    if not settings.REDIS_URL:
        return []
    try:
        running = [p for p in presence.processes() if p.alive and part in (p.kind, *p.queues)]
    except RedisError:
        return []
    return sorted({process.site for process in running} - {*here()})


def queue(kind: str, site: str) -> str:
    """The queue that only the workers of one site take from; `kind` is "runs" or "control"."""
    return f"site.{site or settings.CHAOSBOARD_SITE}.{kind}"


def tell(site: str, task: str, *arguments: object, lifetime: float | None = None) -> bool:
    """Has a site do light work, within `lifetime` seconds or never. False where the broker is away."""
    if not (settings.REDIS_URL and (reachable() or others())):  # the second asks Redis once more
        return False
    try:
        current_app.send_task(
            task, args=arguments, queue=queue("control", site), retry=False, expires=lifetime
        )
    except BROKER_ERRORS as error:
        log.warning("site %s is not asked for %s, the broker is away: %s", site, task, error)
        return False
    return True


def tick_now() -> None:
    """Has the board tick at once, since something has begun that should not wait for the next tick."""
    global _ticked_at
    if time.monotonic() - _ticked_at > MIN_TICK_INTERVAL:
        tell(settings.CHAOSBOARD_SITE, "board.tick", lifetime=settings.CHAOSBOARD_TICK)
        _ticked_at = time.monotonic()


def ask(site: str, task: Task, *arguments: object, seconds: float = TIMEOUT) -> Any:
    """What `task` returns at a site. Raises its EngineError, or Unreachable where the site does not answer."""
    if site in here():
        return task(*arguments)
    to = answers.address()
    if site in others() and tell(site, answer.name, task.name, arguments, to, lifetime=seconds):
        with suppress(RedisError):
            if answered := answers.wait(to, seconds):
                raise_from_answer(answered)
                return answered["result"]
    raise Unreachable("The chaosboard host that stores this data is not responding.", "Check Board status.")


def ask_others(task: Task, *arguments: object, seconds: float = TIMEOUT) -> Iterator[Any]:
    """What `task` returns at each other site that answers; all are asked at once."""
    with ThreadPoolExecutor(thread_name_prefix="site") as pool:
        for request in [pool.submit(ask, site, task, *arguments, seconds=seconds) for site in others()]:
            with suppress(Unreachable):
                yield request.result()


@shared_task(name="sites.answer")
def answer(task: str, arguments: Sequence[object], to: str) -> None:
    try:
        answers.send(to, {"result": current_app.tasks[task](*arguments)})
    except EngineError as error:
        answers.send(to, to_answer(error))
