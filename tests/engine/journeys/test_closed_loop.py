"""Passes that follow each other at once, and the recoveries that they end early."""

import asyncio
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from engine.journeys import recorded
from engine.journeys.player import Pass
from engine.records import samples
from engine.records.samples import Status
from engine.run.injection.closed_loop.loop import ClosedLoop
from engine.runtime.clock import NS, now_ns
from tests.engine.journeys.application import Answer, Application
from tests.engine.journeys.test_runs import folder as folder
from tests.engine.journeys.test_runs import perform, told, wait_for_failures

GOOD = Pass(Status.OK, True)
FAILED = Pass(Status.BAD, False)._replace(error="GET /: status 500")
LIMITED = FAILED._replace(error="GET /: status 429")


class Track:
    player = SimpleNamespace(journey=SimpleNamespace(rate=100.0))


@pytest.mark.parametrize(
    ("outcomes", "took", "may_fail", "sent"),
    [
        ([GOOD] * 9, 0, False, 5),
        ([GOOD, FAILED, GOOD], 0, False, 2),
        ([GOOD, FAILED] * 5, 0, True, 5),
        ([GOOD, LIMITED, GOOD], 0, True, 2),
        ([LIMITED] * 9, 0, True, 5),
        ([GOOD] * 9, NS, True, 1),
    ],
    ids=["good", "an error", "expected errors", "a rate limit", "a throttled dependency", "slow"],
)
async def test_the_loop_ends_with_its_passes_or_when_the_application_objects(outcomes, took, may_fail, sent):
    left = list(outcomes)

    async def send(track):
        loop.note(track, now_ns(), took, left.pop(0))

    loop = ClosedLoop([Track()], send, lambda: False)
    loop.switch({"passes": 5, "may_fail": may_fail})
    await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
    assert len(outcomes) - len(left) == sent


@pytest.mark.systems
def test_only_a_recovery_without_any_failure_ends_early(folder: Path, app: Application) -> None:
    """The second fault breaks the application beyond its rollback, within the stable time of the first."""
    faults, errors = count(), []

    def break_with_the_second() -> None:
        if next(faults):
            app.routes["GET /page"] = lambda asked: Answer(500)
            wait_for_failures(folder)

    def fail_once_more() -> None:
        errors.append(Answer(500))
        app.routes["GET /page"] = lambda asked: errors.pop() if errors else Answer()

    app.routes["GET /page"] = lambda asked: Answer()
    result = perform(
        folder,
        app,
        {"active": break_with_the_second, "recovery": fail_once_more},
        journeys=[{"name": "page", "steps": [{"get": "/page"}], "rate": "1/s", "timeout": "60s"}],
        faults=[{"for": "2s", "pause": {"nodes": "all"}}] * 2,
        recovery={"timeout": "100s", "stable": "10s", "after_each": True},
        pace={"closed_loop": True},
    )

    assert [fact["value"] for fact in told(folder, "fact") if fact["name"] == "steady_at_once"] == [0.3]
    first, second = result.journeys[0].faults
    assert (first.impact, first.time_to_recover_from_healed) == ("unaffected", 0)
    assert (second.impact, second.recovered) == ("failed", True)
    assert result.phases[-2].end - result.faults[1].healed_at >= 10
    passes = recorded.measured_passes(samples.load(folder / "run" / recorded.PASSES))
    assert np.diff(np.sort(passes["scheduled"])).min() < 0.9 * NS
