"""What an attempt learns for the next one."""

import re
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime

from django.utils.crypto import salted_hmac

PATIENCE = 60.0  # seconds for the answer to a message. A service that needs longer may get it again.
MAX_WAIT = timedelta(hours=24)  # that a service can ask for


@dataclass
class Attempt:
    """`earlier` and `reached` stand for the receivers that took the message before this attempt, and in it."""

    earlier: frozenset[str] = frozenset()
    reached: set[str] = field(default_factory=set)
    wait: timedelta = timedelta()
    is_rate_limited: bool = False

    def has_reached(self, receiver: str) -> bool:
        return _digest(receiver) in self.earlier

    def note_reached(self, receiver: str) -> None:
        self.reached.add(_digest(receiver))

    def note_refusal(self, status: int, retry_after: str) -> None:
        """Notes a refused request, and how long its Retry-After header asks to wait."""
        self.is_rate_limited |= status == 429
        self.wait = max(self.wait, _parse_retry_after(retry_after.strip()))


def _digest(receiver: str) -> str:
    """Returns a keyed hash of the receiver, since its name may contain a token."""
    return salted_hmac(__name__, receiver, algorithm="sha256").hexdigest()[:32]


def _parse_retry_after(retry_after: str) -> timedelta:
    """Parses a Retry-After header, which has seconds or an HTTP date."""
    if re.fullmatch(r"[0-9]+(\.[0-9]+)?", retry_after):
        return timedelta(seconds=min(float(retry_after), MAX_WAIT.total_seconds()))
    with suppress(ValueError, OverflowError):
        date = parsedate_to_datetime(retry_after)
        return min(date.replace(tzinfo=date.tzinfo or UTC) - datetime.now(UTC), MAX_WAIT)
    return timedelta()
