"""What a terminal on the dashboard's host shares with it: assessments, and exported experiments."""

import errno
import json
import os
import sys
import time
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from django.core.management import CommandError, call_command
from django.db import OperationalError
from django.test import Client

from apps.accounts.models import Team
from apps.assessments.models import Assessment
from apps.assessments.steps import from_terminal
from apps.experiments.services import export_experiment
from apps.runs.models import Run
from apps.targets.models import Node, Target
from chaosboard import command
from chaosboard.management.commands import run_experiment
from engine import state as files
from engine.assessment import Options, Plan
from engine.assessment.commands import handover
from engine.assessment.plan_parts import FullPlan
from engine.assessment.plans import continuation
from engine.judge import judge
from engine.target import Target as Service
from tests.apps.assessments.conftest import client_of
from tests.dev.recorded_runs import ASSESSMENT, folders
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
RECORDED = folders(ASSESSMENT)
ABOUT = json.loads(RECORDED[""]["assessment.json"])
KILLS = {name: step for name, step in ABOUT["steps"].items() if step.endswith("#node-killed")}


@pytest.fixture
def state(settings: Any, tmp_path: Path) -> Path:
    settings.CHAOSBOARD_STATE = tmp_path
    return tmp_path


@pytest.fixture
def given(state: Path) -> handover.Handover:
    """The recorded assessment of the tutorial's shop, before its runs. The dashboard has its services."""
    services = [Service.from_dict(json.loads(RECORDED[name]["target.json"])) for name in KILLS]
    for service in services:
        (row := factories.target(service.name)).nodes.all().delete()
        for node in service.nodes:
            row.nodes.create(name=node.name, address=node.address, control="memory")
    Target.objects.get(name="shop").depends_on.add(Target.objects.get(name="ratings"))
    origin = handover.Origin(time.time(), "ada", Options(only=tuple(ABOUT["only"])), "1.4.2")
    locations = {service.name: handover.location(service) for service in services}
    return handover.Handover(origin, Plan.from_dict(ABOUT["plan"]), "", locations)


def leave(state: Path, given: handover.Handover) -> None:
    handover.write_handover(state, given)
    from_terminal.tick()


def write_run(state: Path, name: str) -> None:
    (folder := state / "runs" / name).mkdir(parents=True)
    for file, content in RECORDED[name].items():
        (folder / file).write_bytes(content)
    files.write(folder / "result.json", judge(folder).to_dict())


@pytest.mark.slow
def test_an_assessment_appears_with_its_runs_and_findings_and_grows_when_it_is_resumed(
    state: Path, given: handover.Handover, admin_client: Client
) -> None:
    before, (first, second) = [row.to_engine() for row in Target.objects.all()], KILLS
    write_run(state, first)
    other = factories.run(factories.experiment(Target.objects.get(name="shop")), state="running")
    leave(state, replace(given, steps={first: KILLS[first]}))
    assert (Run.objects.count(), len(handover.list_unread_files(state))) == (1, 1)
    Run.objects.filter(pk=other.pk).update(state="done")
    from_terminal.tick()
    assessment = Assessment.objects.get()
    assert (assessment.state, assessment.steps_done, handover.list_unread_files(state)) == ("stopped", 1, [])

    write_run(state, second)
    leave(state, replace(given, steps=KILLS, is_done=True))
    assessment = Assessment.objects.get(state="done", created_by="ada", target_version="1.4.2")
    assert list(assessment.attempts.values_list("step", flat=True)) == list(KILLS.values())
    finding = assessment.findings.get(key="single-point:shop")
    for address in (
        assessment.get_absolute_url(),
        finding.get_absolute_url(),
        f"/runs/{finding.run_id}/report/",
    ):
        assert admin_client.get(address).status_code == 200
    assert (finding.run.directory / "samples.bin").exists()
    assert [row.to_engine() for row in Target.objects.all()] == before


def test_it_stays_in_the_terminal_unless_one_team_has_all_its_services(
    state: Path, given: handover.Handover, admin_client: Client
) -> None:
    leave(state, replace(given, environment="production"))
    leave(state, replace(given, services=given.services | {"cache": {"addresses": ["127.0.0.1:1"]}}))
    Target.objects.filter(name="ratings").update(team=Team.objects.create(name="red"))
    leave(state, given)
    Target.objects.update(team=None)
    Node.objects.filter(target__name="ratings").update(address="127.0.0.1:1")
    leave(state, given)
    files.write(state / handover.FOLDER / "1.json", {"plan": "of a later release"})
    from_terminal.tick()
    assert (Assessment.objects.count(), Target.objects.count(), handover.list_unread_files(state)) == (
        0,
        2,
        [],
    )
    page = admin_client.get("/assessments/").text
    assert (page.count("No environment and team has all its services"), page.count("t be read")) == (4, 1)
    assert "Not stored" not in client_of(factories.user("olga")).get("/assessments/").text


def test_a_passing_error_is_tried_again_and_a_lasting_one_is_shown(
    state: Path, given: handover.Handover, admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = KILLS
    for name in KILLS:
        write_run(state, name)
    with monkeypatch.context() as full_disk:
        full_disk.setattr("os.link", Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
        leave(state, replace(given, steps={first: KILLS[first]}))
    assert (Run.objects.count(), len(handover.list_unread_files(state))) == (0, 1)
    from_terminal.tick()
    assert (Run.objects.count(), from_terminal.list_refusals()) == (1, [])

    monkeypatch.setattr("apps.runs.transitions.finish", Mock(side_effect=OperationalError))
    os.utime(state / "runs" / second / "result.json")
    leave(state, replace(given, steps=KILLS))
    assert from_terminal.list_refusals() == []
    monkeypatch.setattr(from_terminal, "RETRY_FOR", 0)
    from_terminal.tick()
    assert "The database kept failing" in admin_client.get("/assessments/").text
    assert [path.name for path in (state / handover.FOLDER).iterdir()] == ["lock"]


@pytest.mark.slow
def test_a_continued_assessment_gets_its_full_plan_and_its_further_runs(
    state: Path, given: handover.Handover
) -> None:
    first, second = KILLS
    kills = tuple(given.plan.step(key) for key in KILLS.values())
    partial = replace(given.plan, steps=kills[:1], full=FullPlan(kills, (), ()))
    write_run(state, first)
    leave(state, replace(given, plan=partial, steps={first: KILLS[first]}, is_done=True))
    write_run(state, second)
    leave(state, replace(given, plan=continuation.extend_to_full_plan(partial), steps=KILLS, is_done=True))
    assessment = Assessment.objects.get(state="done")
    assert (assessment.steps, assessment.steps_done, assessment.attempts.count()) == (2, 2, 2)


def test_an_exported_experiment_runs_in_the_dashboard_unless_it_was_edited(
    state: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def run(*words: str) -> object:
        monkeypatch.setattr(sys, "argv", ["chaosboard", "run", str(file), *words])
        return command.main()

    experiment, file = factories.experiment(), state / "export.yaml"
    file.write_text(f"# exported\n{export_experiment(experiment)}")
    monkeypatch.setenv("CHAOSBOARD_STATE", str(state))
    monkeypatch.setattr("chaosboard.paths.STATE", state)
    monkeypatch.setattr("engine.runtime.crash.exit_inconclusive", lambda: None)
    monkeypatch.setattr("engine.__main__.main", lambda *_, **__: "engine")
    monkeypatch.setattr(command, "_run_dashboard_command", lambda _, words: call_command(*words))
    monkeypatch.setattr(run_experiment, "has_worker", lambda: True)
    monkeypatch.setattr(run_experiment.Command, "_follow", lambda _, run: run)
    assert run() == "engine"  # no dashboard has used this state directory
    files.site(state)
    assert run("--services", "app.yaml") == "engine"

    run("--dry-run")
    assert ("rolled back at" in capsys.readouterr().out, Run.objects.count()) == (True, 0)
    with pytest.raises(SystemExit, match="2"):  # no worker gives it a verdict
        run()
    assert Run.objects.get().version == experiment.current

    file.write_text(file.read_text().replace("baseline: 1s", "baseline: 2s"))
    with pytest.raises(CommandError, match="differs from the stored experiment"):
        run()
    assert experiment.versions.count() == 1
