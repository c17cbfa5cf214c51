"""Which marks count as missing after the last pass."""

import asyncio
import threading
from collections.abc import AsyncIterator
from itertools import count
from pathlib import Path

import numpy as np
import pytest

from engine import journeys as model
from engine.experiment import journeys
from engine.journeys import recorded
from engine.run.child_processes.journey_track import Track
from engine.run.watchers import effect_watch
from engine.runtime.clock import now_ns
from tests.engine.journeys.application import JOURNEY, Answer, Application, Asked
from tests.support.harness.deadline import DEADLINE

PASSES = np.arange(1, 9)


@pytest.fixture
async def track(app: Application, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Track]:
    monkeypatch.setattr(model, "WITHIN", 0.0)
    monkeypatch.setattr(effect_watch, "MIN_PAUSE", 0.0)
    track = Track(0, journeys.read(JOURNEY), [app.service()], tmp_path)
    yield track
    await track.player.close()


async def test_a_queue_that_drains_late_has_lost_nothing(
    app: Application, track: Track, tmp_path: Path
) -> None:
    queue = [track.marks.mark(number) for number in PASSES.tolist()]

    def one_more(asked: Asked) -> Answer:
        app.orders = queue[: len(app.orders) + 1]
        return app.shop(asked)

    app.routes["GET /orders"] = one_more
    await track.read_effects(PASSES, 0)

    assert np.fromfile(recorded.effect_file(tmp_path, 0, 0), "<i8").tolist() == PASSES.tolist()


async def test_jobs_that_a_broker_holds_back_are_awaited_until_their_redelivery(
    app: Application, track: Track, tmp_path: Path
) -> None:
    readings = count()

    def after_a_rebalance(asked: Asked) -> Answer:
        if next(readings) == 10:
            app.orders = [track.marks.mark(number) for number in PASSES.tolist()]
        return app.shop(asked)

    app.routes["GET /orders"] = after_a_rebalance
    track.effects[0].redelivery = DEADLINE
    await track.read_effects(PASSES, now_ns())

    assert np.fromfile(recorded.effect_file(tmp_path, 0, 0), "<i8").tolist() == PASSES.tolist()


@pytest.mark.parametrize(("shown", "decided"), [(3, False), (100, True)])
async def test_a_capped_list_is_told_from_lost_data(
    app: Application, track: Track, shown: int, decided: bool
) -> None:
    app.orders += [track.marks.mark(number) for number in PASSES[-3:].tolist()]
    app.routes["GET /orders"] = lambda asked: Answer(200, [{"ref": ref} for ref in app.orders[-shown:]])

    await track.read_effects(PASSES, 0)

    state = track.effects[0].state
    assert (state["read"], state["in_time"], "add paging" in state["error"]) == (True, decided, not decided)


async def test_a_queue_that_still_drains_at_the_limit_is_undecided(
    app: Application, track: Track, monkeypatch: pytest.MonkeyPatch
) -> None:
    def one_more(asked: Asked) -> Answer:
        app.orders.append(track.marks.mark(len(app.orders) + 1))
        return app.shop(asked)

    monkeypatch.setattr(effect_watch, "MAX_DRAINING", 0.0)
    app.routes["GET /orders"] = one_more
    await track.read_effects(PASSES, 0)

    state = track.effects[0].state
    assert (state["in_time"], state["error"].startswith("test IDs were still arriving")) == (False, True)


@pytest.mark.parametrize(("total", "has_more"), [(8, True), (3, False)])
async def test_a_total_shows_that_a_list_goes_on(
    app: Application, tmp_path: Path, total: int, has_more: bool
) -> None:
    effects = [{"name": "stored", "get": "/orders", "within": "1s"}]
    track = Track(0, journeys.read({**JOURNEY, "effects": effects}), [app.service()], tmp_path)
    app.routes["GET /orders"] = lambda asked: Answer(200, {"data": [1, 2, 3], "meta": {"totalCount": total}})

    await track.read_effects(PASSES[:0], 0)
    await track.player.close()

    assert (track.effects[0].state["page"], track.effects[0].state["has_more"]) == (3, has_more)


async def test_the_reading_before_the_first_fault_is_kept(
    app: Application, track: Track, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(effect_watch, "EARLY_TIMEOUT", 60.0)
    app.orders += [track.marks.mark(7)] * 2

    await track.effects[0].read_early(file := recorded.early_file(tmp_path, 0, 0))

    assert (np.fromfile(file, "<i8").tolist(), "early_at" in track.effects[0].state) == ([7, 7], True)


@pytest.mark.parametrize(("arrives", "is_idle"), [(True, False), (False, True)])
async def test_the_first_fault_waits_for_the_writes_of_the_baseline(
    app: Application,
    track: Track,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    arrives: bool,
    is_idle: bool,
) -> None:
    readings = count()

    def through_a_worker(asked: Asked) -> Answer:
        app.orders = [track.marks.mark(7)] * (arrives and next(readings) >= 3)
        return app.shop(asked)

    monkeypatch.setattr(effect_watch, "EARLY_TIMEOUT", 60.0)
    monkeypatch.setattr(model, "WITHIN", DEADLINE if arrives else 0.0)
    app.routes["GET /orders"] = through_a_worker
    await track.effects[0].read_early(file := recorded.early_file(tmp_path, 0, 0), [7])

    assert (np.fromfile(file, "<i8").tolist(), track.effects[0].state["idle"]) == ([7] * arrives, is_idle)


async def test_a_reading_that_is_too_slow_for_the_baseline_is_not_repeated(
    app: Application, track: Track, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(model, "WITHIN", DEADLINE)
    monkeypatch.setattr(effect_watch, "EARLY_TIMEOUT", 0.5)
    is_over, readings = threading.Event(), count()

    def slow_at_first(asked: Asked) -> Answer:
        if not next(readings):
            is_over.wait(DEADLINE)
        return Answer(200, [{"ref": track.marks.mark(1)}])

    app.routes["GET /orders"] = slow_at_first
    await track.effects[0].read_early(tmp_path / "early", [1])
    is_over.set()

    assert "early_at" not in track.effects[0].state


async def test_only_a_list_that_lacks_marks_gets_a_rest_as_long_as_its_reading(
    app: Application, track: Track, monkeypatch: pytest.MonkeyPatch
) -> None:
    rests = []

    async def rest(began: int) -> None:
        rests.append(len(app.orders))
        app.orders = [track.marks.mark(number) for number in PASSES.tolist()]

    monkeypatch.setattr(model, "WITHIN", DEADLINE)
    monkeypatch.setattr(effect_watch, "_pause_after", rest)
    await track.read_effects(PASSES, 0)

    assert (rests, track.effects[0].state["read"]) == ([0], True)


async def test_a_backlog_of_own_pages_is_timed_by_a_sample(
    app: Application, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(effect_watch, "FOLLOW_INTERVAL", 0.01)
    monkeypatch.setattr(effect_watch, "FOLLOW_TIMEOUT", DEADLINE)
    effects = [{"name": "stored", "get": "/status?of={mark}", "times": "at-least-once"}]
    track = Track(0, journeys.read({**JOURNEY, "effects": effects}), [app.service()], tmp_path)
    (watch,), numbers, rounds = track.effects, range(1, 41), []

    def status(asked: Asked) -> Answer:
        rounds.append(asked.path[-10:])
        return Answer(200, asked.path) if rounds.count(f"{1:010x}") > 3 else Answer(404)

    app.routes["GET /status"] = status
    for number in numbers:
        await track.player.play(track.marks.mark(number))
    track.follow_effects(with_requests=True)
    await asyncio.sleep(0)
    for number in numbers:
        watch.expect(number)
    async with asyncio.timeout(DEADLINE):
        while len(recorded.arrivals(tmp_path, 0, 0)) < len(numbers):
            await asyncio.sleep(0.01)
    asked = len(rounds)
    await track.read_effects(np.array(numbers), 0)
    await track.player.close()

    assert asked < 3 * len(numbers)  # four whole readings would ask for each page four times
    assert recorded.arrivals(tmp_path, 0, 0)["absent_at"].all()
