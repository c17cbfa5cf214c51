"""Answers of workers on other hosts, each in a list of its own in Redis.

Celery's result backend is not used: its client must not be shared by threads, and pages ask from many.
"""

import uuid
from collections.abc import Mapping
from functools import cache
from typing import Any

import redis
from celery.exceptions import CeleryError
from django.conf import settings
from kombu.exceptions import KombuError
from kombu.utils import json  # also writes bytes and times
from redis.backoff import NoBackoff
from redis.retry import Retry

PREFIX = "chaosboard:answer:"
MAX_WAIT = 60  # seconds; an answer is deleted after this time
BROKER_ERRORS = (CeleryError, KombuError, redis.RedisError, OSError)


def address() -> str:
    """A new name under which one answer is expected."""
    return f"{PREFIX}{uuid.uuid4().hex}"


def send(to: str, answer: Mapping[str, object]) -> None:
    with _redis(settings.REDIS_URL).pipeline() as both:
        both.rpush(to, json.dumps(answer)).expire(to, MAX_WAIT).execute()


def wait(to: str, seconds: float) -> Any:
    """The answer, or None after `seconds`. Raises redis.RedisError."""
    item = _redis(settings.REDIS_URL).blpop([to], seconds)
    return json.loads(item[1]) if item else None


@cache
def _redis(url: str) -> redis.Redis:
    return redis.Redis.from_url(
        url, socket_connect_timeout=2, socket_timeout=MAX_WAIT, retry=Retry(NoBackoff(), 1)
    )
