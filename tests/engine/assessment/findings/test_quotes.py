"""A quoted log line is new, is an error, concerns the dependency, and did not follow from a client that hung up."""

from dataclasses import replace

import pytest

from engine.assessment import quotes as _quotes
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Finding
from tests.engine.assessment.findings.test_causes import (
    FLASK,
    PACKAGES,
    THREAD,
    Row,
    changed,
    logged,
    traceback,
)
from tests.support.records.assessed import BOTH, DRAINED, Taken, shop_plan, step, tried

PLAN = shop_plan()
DB, CACHE, ADVICE = (f"api -> {name}#down" for name in ("db", "cache", "recommendations"))
HANG = "api -> recommendations#hanging"
FAILS, STUCK = Taken(failing=BOTH), Taken(failing=BOTH, stuck=BOTH)
CRASHES = Taken(failing=BOTH, exits=[{"status": 1, "at": 1.0}])
HANDLING = "\n\nDuring handling of the above exception, another exception occurred:\n\n"
REFUSED = "redis.exceptions.ConnectionError: Error 111 connecting to 127.0.0.1:7001. Connection refused."
IN_REDIS = traceback(17, REFUSED, FLASK, f'"{PACKAGES}/redis/connection.py", line 389, in connect')
SOCKETSERVER = '"/usr/lib/python3.11/socketserver.py", line 834, in write'


def finding(key: str, logs: list[Row], taken: Taken = FAILS) -> Finding:
    runs = [tried(PLAN, key, {key: taken}, number) for number in "12"]
    runs = [changed(run, measurements=run.result.measurements | {"logs": logs}) for run in runs]
    return build_report(PLAN, runs).defects[0]


def quotes(found: Finding) -> list[str]:
    return [*filter(None, [found.cause]), *(each.text for each in found.evidence if each.type == "log")]


def often(log: str, **more: object) -> list[Row]:
    return logged(log, count=40, **more)


CAUSES = {
    "python": (CACHE, IN_REDIS, "Error 111 connecting"),
    "python's broken pipe": (
        CACHE,
        traceback(9, "redis.exceptions.ConnectionError: Broken pipe."),
        "Broken pipe",
    ),
    "in its client's words": (CACHE, traceback(9, "redis.exceptions.BusyLoadingError: LOADING"), "LOADING"),
    "node": (CACHE, "Error: connect ECONNREFUSED 127.0.0.1:6379\n    at done (node:net:1:2)", "ECONNREFUSED"),
    "node's fetch": (
        ADVICE,
        "TypeError: fetch failed\n    at node:internal/deps/undici/undici:1:1",
        "fetch failed",
    ),
    "node's client": (CACHE, "error: Redis client disconnected", "disconnected"),
    "go": (
        ADVICE,
        '{"severity":"warning","message":"failed to get product recommendations","error":"code = Unavailable"}',
        "failed to get product recommendations",
    ),
    "go without a name": (ADVICE, 'level=error msg="dial tcp 10.0.0.7:81: connection refused"', "refused"),
    "java's cause": (
        CACHE,
        "jakarta.servlet.ServletException: Request processing failed\n\tat shop.Cart.get(Cart.java:7)\n"
        "Caused by: java.net.ConnectException: Connection refused\n\tat shop.Cart.load(Cart.java:9)",
        "“java.net.ConnectException",
    ),
    "ruby": (
        CACHE,
        "/srv/app.rb:17:in `get': Connection refused (Redis::CannotConnectError)",
        "CannotConnect",
    ),
    "php": (
        CACHE,
        "PHP Fatal error:  Uncaught RedisException: went away in /srv/a.php:4\nStack trace:\n#0 {main}",
        "RedisException",
    ),
    "nginx": (
        ADVICE,
        "2026/01/02 10:00:00 [error] 7#7: *5 connect() failed (111: Connection refused) while connecting to upstream",
        "connect() failed",
    ),
    "late in a long line": (
        CACHE,
        f'level=error {"id=0123456789 " * 20}err="redis: connection reset"',
        "reset",
    ),
}
NOISE = {
    "access line": '127.0.0.1 - - [02/Jan/2026 10:00:00] "GET /item HTTP/1.1" 200 -',
    "access line of a failure": '127.0.0.1 - - "GET /recommendations HTTP/1.1" 503 Service Unavailable',
    "access line in JSON": '{"level":"error","msg":"request completed","path":"/reset","status":500}',
    "django's outcome": "ERROR django.request Service Unavailable: /item",
    "rails' outcome": "Completed 503 Service Unavailable in 3ms",
    "information": "INFO Connection to recommendations closed",
    "a warning without a failure": "WARN recommendations has an old version",
    "scrap of a traceback": '  File "/srv/app.py", line 3503, in connect\n  File "/srv/app.py", line 7, in reset',
    "traceback without its error": traceback(7, ""),
    "secondary error": "TypeError: Cannot read properties of undefined\n    at show (/srv/app.js:7:1)",
    "error of a handler": traceback(7, "AttributeError: 'TimeoutError' object has no attribute 'text'"),
    "missing result": traceback(7, "KeyError: 'recommendations'"),
    "a timer in a stack": r'error: No such item {"stack":"Error: No such item\n    at listOnTimeout (node:timers:1:2)"}',
    "another product": "WARN PostgreSQL: Connection terminated unexpectedly",
    "another client": IN_REDIS,
    "another port": "Error: connect ECONNREFUSED 127.0.0.1:5432",
    "another service": "ERROR call to payments failed: connection refused",
    "go hung up": 'level=error msg="failed to get recommendations: rpc error: code = Canceled desc = context canceled"',
    "python hung up": traceback(
        9, "ConnectionResetError: [Errno 104] Connection reset by peer", inner=SOCKETSERVER
    ),
    "asyncio hung up": traceback(9, "asyncio.exceptions.CancelledError: connection lost"),
    "node hung up": "Error: socket hang up\n    at abortIncoming (node:_http_server:796:17)",
    "java hung up": "org.apache.catalina.connector.ClientAbortException: Connection reset\n\tat shop.A.b(A.java:7)",
    "ruby hung up": "/srv/app.rb:17:in `write': Broken pipe (Errno::EPIPE)",
    "php hung up": "WARNING: [pool www] client disconnected, connection closed",
    "nginx hung up": "[error] 7#7: *5 client prematurely closed connection, so upstream connection is closed too",
    "status 499": 'level=error msg="connection closed" status=499',
}


@pytest.mark.parametrize(("key", "log", "words"), CAUSES.values(), ids=CAUSES)
def test_the_error_of_the_dependency_is_quoted_beside_more_frequent_noise(
    key: str, log: str, words: str
) -> None:
    noise = logged(NOISE["go hung up"], count=900) + logged(NOISE["secondary error"], count=900)
    cause, *excerpts = quotes(finding(key, [*noise, *often(log)]))
    assert (words in cause, len(excerpts)) == (True, 1)


@pytest.mark.parametrize("log", NOISE.values(), ids=NOISE)
def test_nothing_else_is_quoted(log: str) -> None:
    found = finding(ADVICE, often(log))
    assert (quotes(found), found.location) == ([], None)


def test_an_error_of_the_baseline_is_not_quoted() -> None:
    assert not quotes(finding(CACHE, often(IN_REDIS, new=False)))


def test_a_handler_that_fails_too_gives_neither_the_line_nor_the_location() -> None:
    log = (
        IN_REDIS + HANDLING + traceback(50, "TypeError: Object is not JSON serializable", function="as_json")
    )
    assert finding(CACHE, often(log)).cause.startswith(
        f"api logged “{REFUSED}” or a similar error 40 times at app.py:17"
    )


def test_an_error_that_ended_the_process_is_quoted_although_it_names_no_dependency() -> None:
    found = finding(CACHE, logged(traceback(50, "TypeError: 'NoneType' object is not iterable")), CRASHES)
    assert (found.kind, found.location, "TypeError" in found.cause) == ("crash", "app.py:50", True)


def test_the_error_of_another_thread_is_not_why_a_process_exited_or_requests_failed() -> None:
    main = logged(traceback(50, "OSError: closed"))
    assert finding(CACHE, [*main, *logged(THREAD, at=4.1, last_at=4.1)], CRASHES).location == "app.py:50"
    assert not quotes(finding(CACHE, logged(THREAD), CRASHES))
    assert not quotes(finding(CACHE, logged(THREAD)))


@pytest.mark.parametrize("warning", ["warn: the origin is now offline", " warn --- host npm is now offline"])
def test_a_breaker_that_stays_open_is_shown_by_its_one_warning(warning: str) -> None:
    access = often(NOISE["access line of a failure"], last_at=69.0)
    assert finding(DB, [*access, *logged(warning)], STUCK).cause == f"api logged “{warning.strip()}”."


def test_a_missing_timeout_is_explained_by_an_empty_pool_and_only_located_by_other_errors() -> None:
    waits = replace(FAILS, waiting=31.0)
    empty = "ERROR connection pool exhausted"
    assert "pool exhausted" in finding(HANG, often(empty), waits).cause
    assert not quotes(finding(HANG, often("ERROR connection 18 timed out"), waits))
    assert not quotes(finding(HANG, often("ERROR Connection ended unexpectedly"), waits))
    assert not quotes(finding(HANG, often("[CRITICAL] WORKER TIMEOUT (pid:7)"), waits))
    found = finding(HANG, often(traceback(9, "OSError: reset")), waits)
    assert (found.cause, found.location) == ("", "app.py:9")
    found = finding(HANG, [*often(traceback(9, "OSError: reset")), *often(empty)], waits)
    assert ("pool exhausted" in found.cause, found.location) == (True, "app.py:9")


def test_a_shutdown_is_explained_by_the_old_process_and_not_by_the_new_one() -> None:
    plan = replace(PLAN, steps=(step("api", "api", ["deploy"]),))
    taken = Taken(failing=BOTH, restart=DRAINED | {"cut_off": [0]}, exits=[{"status": 0, "at": 1.0}])
    closed = "ERROR Operation interrupted because client was closed"
    logs = [*logged(closed), *often(IN_REDIS, at=8.0, last_at=8.5)]
    runs = [tried(plan, "api", {"api": taken}, number) for number in "12"]
    runs = [changed(run, measurements=run.result.measurements | {"logs": logs}) for run in runs]
    assert quotes(build_report(plan, runs).defects[0]) == [f"api logged “{closed}”.", closed]


def test_a_crash_without_own_frames_lies_in_the_package_that_the_command_starts():
    frames = ("rq/worker.py", 639, "dequeue"), ("redis/connection.py", 389, "connect")
    lines = [f'  File "{PACKAGES}/{file}", line {line}, in {name}' for file, line, name in frames]
    log = "\n".join(["Traceback (most recent call last):", *lines, REFUSED])
    crash = finding(CACHE, logged(log, command="rq"), CRASHES)
    assert (crash.kind, crash.location) == ("crash", "rq/worker.py:639")
    assert crash.key == finding(CACHE, logged(log), CRASHES).key
    assert finding(CACHE, often(log, command="rq")).location is None  # a library may log what it has handled
    assert finding(CACHE, logged(IN_REDIS, command="flask"), CRASHES).location == "app.py:17"


def test_the_most_frequent_message_is_quoted_although_it_names_several_paths():
    line = '2026/03/01 10:00:00 [error] 7#7: *9 {}, client: ::1, server: , request: "GET /{} HTTP/1.1"'
    frequent = "no live upstreams while connecting to upstream"
    logs = logged(line.format("recv() failed (104: Connection reset by peer)", "cart"), count=70)
    for path in ("cart", "health"):
        logs += logged(line.format(frequent, path), count=68)
    assert finding(ADVICE, logs).cause == f"api logged “{frequent}” 136 times."
    assert _quotes.best_quote_of_run(tried(PLAN, ADVICE, {}, "1").result, logs, PLAN, ()).quote == frequent


def test_a_service_that_logged_other_tracebacks_is_not_said_to_have_logged_none():
    assert "none of its tracebacks is about" in finding(ADVICE, often(IN_REDIS)).missing
