"""Publishing events: one Redis message from a worker, for any number of browsers.

Events are stored before they are published. A lost message delays a page but never falsifies it:
the page gets the missed events from the database.
"""

import logging
import threading
import time

import redis
from django.conf import settings
from redis.backoff import NoBackoff
from redis.retry import Retry

PREFIX = "chaosboard:live:"
TIMEOUT = 0.1  # seconds to connect, and again to get the answer
PING_TIMEOUT = 1.0  # the same where work depends on the answer: a busy or distant Redis is not down
RETRY_DELAY = 1.0  # seconds after a failure in which nothing is published

log = logging.getLogger(__name__)


class Publisher:
    """Connections to Redis. A publish takes at most twice TIMEOUT."""

    def __init__(self, url: str) -> None:
        self._client = _client(url, TIMEOUT)
        self._pinging = _client(url, PING_TIMEOUT)
        self._away_until = 0.0
        self._silent_until = 0.0

    def reachable(self) -> bool:
        if time.monotonic() < self._silent_until:
            return False
        try:
            return bool(self._pinging.ping())
        except redis.TimeoutError:  # whoever asks for many nodes in a row waits only once
            self._silent_until = time.monotonic() + RETRY_DELAY
        except (redis.RedisError, OSError):
            pass
        return False

    def publish(self, channel: str, first_n: int, payload: bytes) -> bool:
        """Whether the message was sent. `payload` is a JSON list of events, numbered from `first_n`."""
        if time.monotonic() < self._away_until:
            return False
        try:
            self._client.publish(PREFIX + channel, b"%d:%s" % (first_n, payload))
        except (redis.RedisError, OSError) as error:
            self._away_until = time.monotonic() + RETRY_DELAY
            log.info("live: %s was not published: %s", channel, error)
            return False
        return True


def _client(url: str, timeout: float) -> redis.Redis:
    return redis.Redis.from_url(
        url, socket_connect_timeout=timeout, socket_timeout=timeout, retry=Retry(NoBackoff(), 0)
    )


_publishers: dict[str, Publisher] = {}
_lock = threading.Lock()


def publish(channel: str, first_n: int, payload: bytes) -> bool:
    publisher = _publisher()
    return publisher is not None and publisher.publish(channel, first_n, payload)


def reachable() -> bool:
    """Whether Redis answers, within twice PING_TIMEOUT."""
    publisher = _publisher()
    return publisher is not None and publisher.reachable()


def _publisher() -> Publisher | None:
    url = settings.REDIS_URL
    if not url:
        return None
    with _lock:
        return _publishers.get(url) or _publishers.setdefault(url, Publisher(url))
