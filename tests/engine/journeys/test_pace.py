"""What a run with `pace` finds out about its own load."""

import math
from collections.abc import Callable
from itertools import count
from pathlib import Path

import pytest

from engine.experiment import journeys
from engine.inspection.checks import unreachable
from engine.journeys.passes import capacity_search, rate_limits
from engine.journeys.trial import try_once
from engine.records.causes import Cause, Reason, cause_of
from tests.engine.journeys.application import JOURNEY, Answer, Application
from tests.engine.journeys.test_judging import ERROR, GOOD, Pass, between, judged
from tests.engine.journeys.test_player import player_of
from tests.engine.journeys.test_runs import ORDER, perform
from tests.engine.journeys.test_runs import folder as folder

NGINX = "status 503: 503 Service Temporarily Unavailable"


@pytest.mark.parametrize(
    ("threads", "seconds", "capacity", "passes"),
    [(1, 0.01, None, 1), (1, 0.5, 2, 5), (4, 1, 4, 23), (99, 1, None, 31)],
)
async def test_a_slow_application_is_told_from_a_full_one(
    threads: int, seconds: float, capacity: int | None, passes: int
) -> None:
    sent = []

    async def serve(at_once: int) -> float:
        sent.append(at_once)
        return math.ceil(at_once / threads) * seconds

    assert (await capacity_search.measure_low_capacity(5, serve), sum(sent)) == (capacity, passes)


@pytest.mark.parametrize(
    ("name", "value", "seconds"),
    [
        ("Retry-After", "10", 10),
        ("Retry-After", "Tue, 01 Jan 2030 00:00:30 GMT", 30),
        ("Retry-After", "soon", 0),
        ("RateLimit", '"default";r=0;t=12', 12),
        ("X-RateLimit-Reset", "1893456020", 20),
    ],
)
async def test_a_limit_says_how_long_to_wait(
    app: Application, monkeypatch: pytest.MonkeyPatch, name: str, value: str, seconds: int
) -> None:
    monkeypatch.setattr(rate_limits.time, "time", lambda: 1893456000)
    app.routes["GET /"] = lambda asked: Answer(429, b"", ((name, value),))
    player = player_of([app.service()], {"get": "/"})
    await player.play("mark")
    await player.close()
    assert player.retry_after == seconds


@pytest.mark.parametrize(
    ("status", "words", "cause"),
    [
        (429, "", Cause.RATE_LIMIT),
        (403, "API rate limit exceeded", Cause.RATE_LIMIT),
        (502, "pay answered with status 429", Cause.SERVER_ERROR),
        (503, "503 Service Temporarily Unavailable", Cause.NGINX_UNAVAILABLE),
    ],
)
def test_passes_and_checks_give_their_errors_a_cause(
    app: Application, status: int, words: str, cause: Cause
) -> None:
    app.routes["GET /"] = lambda asked: Answer(status, words.encode())
    tried = try_once(journeys.read({"name": "j", "steps": [{"get": "/"}]}), [app.service()])
    errors = tried.error, tried.exchanges[0].error, unreachable(app.service(), 60)[0].answer
    assert [*map(cause_of, errors)] == [cause] * 3


def two_a_second(at: float) -> Pass:
    return GOOD if at < 8 or at % 0.5 == 0 else ERROR


@pytest.mark.parametrize(
    ("passes", "error", "admitted"),
    [
        (between(8, 20.1), "status 429", [4.0]),
        (two_a_second, NGINX, [2.0]),
        (between(8, 20.1), Reason("in other words", Cause.RATE_LIMIT), [4.0]),
        (between(8, 20.1), Reason("status 429", Cause.STATUS), []),
        (between(8, 20), NGINX, []),
        (two_a_second, "status 503: no database", []),
        (two_a_second, "status 502: pay answered with status 429", []),
    ],
)
def test_the_answers_show_how_much_a_limit_admits(
    tmp_path: Path, passes: Callable[[float], Pass], error: str, admitted: list[float]
) -> None:
    load = judged(tmp_path, passes, error=error, pace={}).own_load
    assert load
    assert [rejected.admitted for rejected in load.rejections] == admitted


@pytest.mark.systems
def test_a_run_waits_for_a_limit_on_logins_and_keeps_its_pace(folder: Path, app: Application) -> None:
    logins = count()
    app.routes["POST /login"] = lambda asked: app.shop(asked) if next(logins) else Answer(429)

    result = perform(folder, app, journeys=[JOURNEY], pace={"max_rate": "4/s", "few_logins": True})

    assert result.own_load
    assert (result.own_load.logins_waited, len(app.tokens), result.ending) == (True, 1, "finished")
    assert '"rate": "4/s"' in (folder / "run" / "experiment.json").read_text()


@pytest.mark.systems
def test_no_fault_begins_while_a_limit_rejects_passes(folder: Path, app: Application) -> None:
    def limit() -> None:
        app.routes["POST /orders"] = lambda asked: Answer(429)

    result = perform(folder, app, {"baseline": limit}, journeys=[ORDER], pace={}, baseline="100s")

    assert result.ending_reason.startswith("A rate limit rejects passes even without a fault: POST /orders")
    assert result.own_load
    assert (result.faults, len(result.own_load.rejections)) == ((), 1)


@pytest.mark.parametrize(("cause", "is_refused"), [(Cause.NO_REDIRECT, True), (Cause.SERVER_ERROR, False)])
def test_a_run_knows_that_it_ended_with_refused_logins(
    tmp_path: Path, cause: Cause, is_refused: bool
) -> None:
    journey, error = {"setup": [{"post": "/login"}]}, Reason("locked", cause)
    load = judged(tmp_path, between(22, 41), journey=journey, error=error, pace={}).own_load
    assert load
    assert bool(load.refused_login) == is_refused


@pytest.mark.systems
def test_a_request_that_is_dropped_under_a_fault_fails(folder: Path, app: Application) -> None:
    def drop_once() -> None:
        calls = count()
        app.routes["GET /"] = lambda asked: Answer() if next(calls) else None

    journey = {"name": "look", "rate": "20/s", "timeout": "60s", "steps": [{"get": "/"}]}
    perform(folder, app, {"active": drop_once}, journeys=[journey])
    assert "closed before the answer" in (folder / "run" / "passes-strings.jsonl").read_text()
