"""Faults with `service` and `during` in documents and plans."""

from dataclasses import replace
from pathlib import Path

import pytest

from engine.assessment import Options, questions
from engine.assessment.plans import planning
from engine.assessment.questions import Asking, Scenario, Subject
from engine.errors import BadInput
from engine.exchange import chaos_toolkit_export
from engine.experiment import Experiment, destinations, load
from engine.experiment.plan import plan, problems_of
from engine.formats.json_object import Json
from tests.support.records.applications import service

API, DB = service("api", depends_on=("db",)), service("db")
PAUSE: Json = {"for": "10s", "pause": {"nodes": "all"}}
ON_DB, DURING = {**PAUSE, "service": "db"}, {"for": "2s", "during": True, "kill": {"nodes": "all"}}
IN_TURN: Json = {"recovery": {"after_each": True, "stable": "1s"}}


def read(*faults: Json, **more: object) -> Experiment:
    document = {"name": "x", "target": "api", "steady_state": [{"probe": "tcp"}], "faults": list(faults)}
    return destinations.bind_services(Experiment.from_dict(document | more), [DB])


def test_both_keys_are_written_back_only_where_they_say_something() -> None:
    experiment = read(ON_DB, DURING, {**PAUSE, "service": "api", "during": False}, **IN_TURN)
    written = experiment.to_dict()
    assert [list(fault)[2:] for fault in written["faults"]] == [
        ["service", "pause"],
        ["during", "kill"],
        ["pause"],
    ]
    assert Experiment.from_dict(written) == experiment


@pytest.mark.parametrize(
    ("faults", "more", "error"),
    [
        ([DURING], IN_TURN, "faults.0.during: No fault comes before"),
        ([PAUSE, DURING], {}, "faults.1.during: This setting needs `recovery.after_each`"),
        ([{**PAUSE, "pulse": "1s on, 1s off"}, DURING], IN_TURN, "Remove `pulse` from that fault"),
        ([{**PAUSE, "service": ["db", "api"]}], {}, "faults.0.service: Enter the name of one"),
        ([ON_DB], {"targets": [API.to_dict()]}, "faults.0.service: 'db' is not described"),
        ([{**ON_DB, "until": "new leader"}], {}, "Make db the target"),
        (
            [PAUSE],
            {"steady_state": [{"service": "api", "probe": "tcp"}], "watch": []},
            "steady_state: 'api' is the target. Remove `service`",
        ),
    ],
)
def test_a_mistake_is_named_at_its_place(faults: list[Json], more: Json, error: str) -> None:
    with pytest.raises(BadInput, match=error):
        read(*faults, **more)


def test_the_plan_names_and_watches_the_service_and_nests_the_faults() -> None:
    faults = {**ON_DB, "at": "5s", "until": "3s"}, DURING, {**PAUSE, "at": "6s"}
    planned = plan(read(*faults, watch=[], baseline="0s", **IN_TURN), API)
    assert [(s.service, s.start, s.end) for s in planned.steps] == [("db", 0, 10), ("", 3, 5), ("", 11, 21)]
    assert " in db, until 3s" in planned.steps[0].line
    assert planned.watched == ("db",)


def test_each_service_has_its_own_nodes_and_blast_radius() -> None:
    both = destinations.bind_services(read(PAUSE, ON_DB), [replace(API, name="db")])
    assert not problems_of(both, API)
    (problem,) = problems_of(destinations.bind_services(both, [replace(DB, max_down=0.0)]), API)
    assert (problem.where, "nodes of db" in problem.message) == ("faults.1.pause.nodes", True)
    assert [p.where for p in problems_of(read({**PAUSE, "service": "dv"}), API)] == ["faults.0.service"]
    assert not problems_of(read(PAUSE, DURING, **IN_TURN), API)


def test_an_export_keeps_the_services(tmp_path: Path) -> None:
    exported = chaos_toolkit_export.export(read(ON_DB, DURING, **IN_TURN), API, [DB], tmp_path)
    assert "into api and db" in exported["description"]
    assert Experiment.from_dict(*load(chaos_toolkit_export.original(exported))).fault_services == ("db",)


def test_an_assessment_checks_each_service_and_warns_of_it(monkeypatch: pytest.MonkeyPatch) -> None:
    def scenarios(self: object, subject: Subject) -> list[Scenario]:
        stop = Asking("stop", {"nodes": "all"}, 2, 20, service=subject.service.name)
        restart = Asking("restart", {"nodes": "all"}, 2, 20, during=True)
        return [[stop, restart]] if subject.caller else []

    monkeypatch.setattr(questions.REGISTRY.get("down"), "scenarios", scenarios)
    options = Options(only=("down",), max_durations={"db": 5})
    (step,) = planning.plan(API, [DB], options=options, rehearse=False).steps
    assert step.warning.startswith("Stops nodes of db. Restarts nodes of api.")
    assert [fault["for"] for fault in step.document["faults"]] == ["5s", "20s"]
    assert not planning.plan(API, [replace(DB, max_down=0.0)], options=options, rehearse=False).steps
