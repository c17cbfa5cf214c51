"""Assessments that lose a zone of real processes."""

from dataclasses import replace
from pathlib import Path

import pytest

from engine.assessment import Options, Plan, Try
from engine.assessment.plans import planning
from engine.assessment.reports.reporting import build_report
from engine.assessment.runs.findings import findings_of
from engine.assessment.runs.record import RunRecord
from engine.assessment.signs import reading
from engine.experiment import Experiment
from engine.run.commands.run_command import perform
from engine.target import Target
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden
from tests.support.servers.addresses import state as state
from tests.support.targets.zones import running_zones

pytestmark = pytest.mark.systems
OPTIONS = Options(only=("zone-lost:a",), max_durations={"api": 6.0}, allow_data_loss=True)
JOURNEYS = [{"name": "browse", "rate": "5/s", "steps": [{"get": "/"}]}]


def test_a_zone_fails_for_its_placement_and_passes_once_the_nodes_are_spread(
    tmp_path_factory: pytest.TempPathFactory, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bear_stalls(monkeypatch.setattr)
    with running_zones(
        tmp_path_factory.mktemp("zones"), {"api1": "a", "api2": "a", "db1": "a", "db2": "b"}
    ) as zones:

        def assess() -> tuple[Plan, list[Try], Experiment]:
            api, db = map(Target.from_dict, zones.services())
            services = (replace(api, depends_on=("db",)), db)
            plan = planning.plan(services[0], services, JOURNEYS, OPTIONS)
            experiment = replace(Experiment.from_dict(plan.steps[0].document), targets=services)
            result = perform(experiment, services[0], state, lambda events: None)[0]
            return plan, [Try(plan.steps[0].key, "1", result)], experiment

        plan, tries, experiment = assess()
        (finding,) = build_report(plan, tries).findings
        assert finding.text.endswith("Zone a held both nodes of api.")
        assert [test.verdict for test in build_report(plan, tries).tests] == ["violated"]
        as_experiment = RunRecord("1", tries[0].result, experiment, experiment.targets, "7")
        assert [each.key for each in findings_of(as_experiment)] == [finding.key]

        zones.zones["api2"] = "b"
        plan, tries, _ = assess()
        assert [test.verdict for test in build_report(plan, tries).tests] == ["held"], build_report(
            plan, tries
        ).tests
        assert reading.is_finding_fixed(finding, plan, tries)
        end_warden(state)
