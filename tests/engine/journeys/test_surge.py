"""Journeys at a raised rate, which drops after the last rollback."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from engine.errors import BadInput
from engine.experiment import Experiment, journeys
from engine.journeys import recorded
from engine.records import samples
from engine.runtime.clock import NS
from tests.engine.journeys.application import Answer, Application, Asked
from tests.engine.journeys.test_runs import folder as folder
from tests.engine.journeys.test_runs import perform

LOOK = {"name": "look", "rate": "2/s", "timeout": "60s", "steps": [{"get": "/look"}]}
DOCUMENT = {"name": "it", "target": "shop", "steady_state": [{"probe": "tcp"}], "journeys": [LOOK]}


def test_a_surge_is_written_as_it_was_read() -> None:
    experiment = Experiment.from_dict({**DOCUMENT, "surge": {"factor": 2.5}})
    assert experiment.to_dict()["surge"] == {"factor": 2.5, "hold": "20s"}
    assert [state.every for state in journeys.journey_states(experiment)] == [0.2]


@pytest.mark.parametrize(
    ("surge", "problem"),
    [
        ({"factor": 1}, "surge.factor: Enter a number above 1, up to 100."),
        ({"factor": "4x"}, "surge.factor: Enter a number above 1, up to 100."),
        (
            {"factor": 2, "hold": "1m"},
            "surge.hold: The surge lasts too long to confirm a recovery within the timeout.",
        ),
    ],
)
def test_a_surge_with_a_mistake_is_refused(surge: Any, problem: str) -> None:
    with pytest.raises(BadInput, match=problem):
        Experiment.from_dict({**DOCUMENT, "surge": surge})


@pytest.mark.systems
def test_an_application_that_recovers_only_at_the_usual_rate_gets_that_rate(
    folder: Path, app: Application
) -> None:
    def gaps() -> list[int]:
        passes = recorded.measured_passes(samples.load(folder / "run" / recorded.PASSES))
        return list(np.diff(np.sort(passes["scheduled"])))

    def overloaded(asked: Asked) -> Answer:
        return Answer(200 if gaps().count(NS // 2) >= 2 else 503, {})

    app.routes["GET /look"] = lambda asked: Answer(200, {})
    tip_over = {"active": lambda: app.routes.update({"GET /look": overloaded})}
    result = perform(folder, app, tip_over, journeys=[LOOK], surge={"factor": 16, "hold": "300ms"})

    (under,) = result.journeys[0].faults
    assert under.recovered, result.headline
    assert {NS // 32, NS // 2} <= set(gaps())
