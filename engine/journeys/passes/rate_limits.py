"""Recognizes the answers of a rate limiter, and waits until it admits requests again."""

import re
import time
from collections.abc import Iterator
from contextlib import suppress
from email.utils import parsedate_to_datetime

from engine.journeys import keeping
from engine.records.causes import Cause, cause_of
from engine.wire.errors import statuses
from engine.wire.http_body import Response

PATIENCE = 70.0  # seconds that a run waits for a limiter: the usual window is a minute
MAX_PAUSE = 16.0  # seconds
MAX_WAIT = 366 * 86400.0  # seconds; a larger number in a header is a point in time
_RESETS = ("ratelimit-reset", "x-ratelimit-reset", "x-rate-limit-reset")


def _cause(error: str) -> Cause:
    cause = cause_of(error)
    return statuses.cause_in_text(error) if cause is Cause.OTHER else cause


def is_limited(error: str) -> bool:
    return _cause(error) is Cause.RATE_LIMIT


def is_unavailable(error: str) -> bool:
    return _cause(error) in (Cause.UNAVAILABLE, Cause.NGINX_UNAVAILABLE)


def may_be_limited(error: str) -> bool:
    return _cause(error) in (Cause.RATE_LIMIT, Cause.NGINX_UNAVAILABLE)


def retry_after(answer: Response) -> float:
    """Returns the seconds after which the answer allows the next request, or 0 if it doesn't say."""
    fields = re.findall(r"\b(?:t|reset)=(\d+)", keeping.header(answer, "ratelimit") or "")
    for value in filter(None, (*(keeping.header(answer, n) for n in ("retry-after", *_RESETS)), *fields)):
        with suppress(ValueError, OverflowError):
            is_number = re.fullmatch(r"[0-9.]+", value)
            number = float(value) if is_number else parsedate_to_datetime(value).timestamp()
            waits = (number, number - time.time(), number / 1000 - time.time())
            return next((wait for wait in waits if 0 <= wait < MAX_WAIT), 0.0)
    return 0.0


def pauses() -> Iterator[float]:
    """Yields growing pauses that last PATIENCE in all. Some limiters count the requests that they reject."""
    pause, left = 1.0, PATIENCE
    while left > 0:
        yield min(pause, left)
        pause, left = min(2 * pause, MAX_PAUSE), left - pause
