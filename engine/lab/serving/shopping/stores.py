"""The shop's database and cache."""

import json
import math
import os
import sys
import threading
import time
from collections.abc import Callable, Generator, Sequence
from functools import cache
from queue import Empty, LifoQueue
from typing import Any, LiteralString

import psycopg
import redis

from engine.lab.serving.shopping.settings import OPTIONAL_TIMEOUT, TIMEOUT, WEAK

CACHE_TTL = 1  # seconds for which a list of products is kept
CACHE_PAUSE = 1.0  # seconds
_failed = {"cache": -math.inf}  # monotonic seconds
_CACHE_ERRORS = () if "hard-dependency" in WEAK else (redis.RedisError,)
POOL_SIZE = 8  # connections to the database
_places = threading.BoundedSemaphore(POOL_SIZE)
_idle: "LifoQueue[_Connection]" = LifoQueue()
_cache = redis.Redis.from_url(
    os.environ.get("CACHE", "redis://127.0.0.1"),
    socket_timeout=OPTIONAL_TIMEOUT,
    socket_connect_timeout=OPTIONAL_TIMEOUT,
)


class _Connection(psycopg.Connection[Any]):
    """Gives up on a silent server. `statement_timeout` can't do that, because the server enforces it."""

    def wait(self, gen: Generator[Any, Any, Any], *args: Any, **kwargs: Any) -> Any:
        return super().wait(self._limit_wait(gen), *args, **kwargs)

    def _limit_wait(self, steps: Generator[Any, Any, Any]) -> Generator[Any, Any, Any]:
        deadline, ready = time.monotonic() + TIMEOUT, None
        try:
            while True:
                ready = yield steps.send(ready)  # psycopg resumes it every 100 ms, ready or not
                if not ready and time.monotonic() > deadline:
                    self.pgconn.finish()
                    raise psycopg.OperationalError(f"the database did not answer within {TIMEOUT:g} s")
        except StopIteration as done:
            return done.value


def _connect() -> _Connection:
    return _Connection.connect(
        os.environ["DATABASE"],
        autocommit=True,
        connect_timeout=math.ceil(TIMEOUT),
        client_encoding="utf8",
        options=f"-c statement_timeout={math.ceil(TIMEOUT)}s",
    )


_only_connection = cache(_connect)


def _query(statement: LiteralString, values: Sequence[object] = ()) -> list[Any]:
    return _rows(_only_connection(), statement, values)


def _query_pool(statement: LiteralString, values: Sequence[object] = ()) -> list[Any]:
    """Runs a repeatable statement on a pooled connection and returns its rows. It retries once on a new connection.

    The pool is bounded: a connection for each waiting request would keep a database down that has just come back.
    """
    if not _places.acquire(timeout=TIMEOUT):
        raise psycopg.OperationalError("all connections to the database are busy")
    try:
        try:
            return _run_and_release(_idle.get_nowait(), statement, values)
        except Empty:
            pass
        except psycopg.OperationalError as error:
            print(f"{type(error).__name__}: {error}", file=sys.stderr, flush=True)
        return _run_and_release(_connect(), statement, values)
    finally:
        _places.release()


def _run_and_release(
    connection: _Connection, statement: LiteralString, values: Sequence[object]
) -> list[Any]:
    try:
        return _rows(connection, statement, values)
    finally:
        if not connection.closed:
            _idle.put(connection)


def _rows(connection: _Connection, statement: LiteralString, values: Sequence[object]) -> list[Any]:
    cursor = connection.execute(statement, values)
    return cursor.fetchall() if cursor.description else []


def products() -> list[Any]:
    """The products, from the cache if it has them, or else from the database."""
    if kept := _ask_cache(lambda: _cache.get("products")):
        return list(json.loads(kept))
    rows = query("SELECT id, name, price FROM products ORDER BY id")
    _ask_cache(lambda: _cache.set("products", json.dumps(rows), ex=CACHE_TTL))
    return rows


def _ask_cache(command: Callable[[], Any]) -> Any:
    """Runs a cache command. On a failure it returns None and skips the cache briefly, since connecting is slow."""
    if time.monotonic() - _failed["cache"] < CACHE_PAUSE:
        return None
    try:
        return command()
    except _CACHE_ERRORS:
        _failed["cache"] = time.monotonic()
        return None


query = _query if "no-reconnect" in WEAK else _query_pool
