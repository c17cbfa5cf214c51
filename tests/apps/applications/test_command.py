"""`chaosboard test`, on this host's dashboard and through the API. Each pause of the command is a step of the test."""

import json
import os
import signal
import subprocess
from functools import partial
from types import SimpleNamespace
from xml.etree import ElementTree as xml

import httpx
import pytest
import yaml
from django.test import Client

from apps.accounts.models import Token
from apps.assessments import services
from apps.assessments.lists import running
from apps.assessments.models import Assessment
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.runs.services import approve
from apps.targets.models import Environment
from chaosboard.management.pipeline import command
from engine import ROOT
from tests.apps.applications.conftest import FAILED, perform
from tests.support.rows import factories

both_ways = pytest.mark.parametrize("job", ["here", "through the API"], indirect=True)


@pytest.fixture
def job(request, test_list, admin_user, monkeypatch, tmp_path):
    """`job.run` takes what happens during each pause. A pause takes a minute, and `job.outage` fails each request."""
    job = SimpleNamespace(now=0.0, outage=None, junit=tmp_path / "tests.xml")
    monkeypatch.delenv("CHAOSBOARD_TOKEN", raising=False)
    if getattr(request, "param", "") != "here":
        monkeypatch.setenv("CHAOSBOARD_URL", "http://localhost")
        monkeypatch.setenv("CHAOSBOARD_TOKEN", Token.make(admin_user, "pipeline", Token.Scope.RUN)[1])

    def send(sent):
        if job.outage:
            return httpx.Response(job.outage, text="No backend", request=sent)
        headers = {name: sent.headers[name] for name in ("Authorization", "Host")}
        answer = Client(headers=headers).generic(
            sent.method, sent.url.raw_path.decode(), sent.content, "application/json"
        )
        return httpx.Response(answer.status_code, content=answer.content, request=sent)

    def run(*pauses, options=()):
        waiting = list(pauses)

        def pause(_seconds):
            job.now += 60
            assert job.now < 3600
            if waiting:
                waiting.pop(0)()

        monkeypatch.setattr(command, "sleep", pause)
        return command.main(["shop", f"--junit={job.junit}", *options])

    monkeypatch.setattr(httpx, "Client", partial(httpx.Client, transport=httpx.MockTransport(send)))
    monkeypatch.setattr("django.setup", lambda: None)
    monkeypatch.setattr(command, "monotonic", lambda: job.now)
    job.run = run
    handlers = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)}
    yield job
    for number, handler in handlers.items():
        signal.signal(number, handler)


def work(**experiments):
    return lambda: perform(Assessment.objects.first(), experiments=experiments)


def outcomes(job):
    return {case.get("name"): case[0].tag for case in xml.parse(job.junit).iter("testcase")}


@both_ways
def test_one_call_gives_one_status_and_a_case_for_each_test(job, tmp_path, capsys):
    files = [f"--json={tmp_path}/r.json", f"--markdown={tmp_path}/r.md"]
    assert job.run(work(), options=["--version=2.4", *files]) == 0
    assert Assessment.objects.get().target_version == "2.4"
    assert json.loads((tmp_path / "r.json").read_text())["headline"] == "3 of 3 tests passed"
    assert "| sale | Passed |" in (tmp_path / "r.md").read_text()
    assert capsys.readouterr().out.count("\n  Passed  ") == 3
    passed = outcomes(job)

    assert job.run(work(sale=FAILED)) == 1
    assert outcomes(job) == passed | {"sale": "failure"}
    assert f"/runs/{Assessment.objects.first().attempts.last().run_id}/report/" in job.junit.read_text()


def test_a_skipped_test_is_no_pass(job):
    save_experiment(factories.document("db", name="night"), by="ada")
    Experiment.objects.filter(name="night").update(problem="Its node is gone.")
    assert job.run(work()) == 2
    assert outcomes(job)["night"] == "skipped"


@pytest.mark.parametrize(
    ("job", "number"), [("here", signal.SIGINT), ("API", signal.SIGTERM)], indirect=["job"]
)
def test_a_canceled_job_stops_the_tests(job, number):
    assert job.run(lambda: signal.raise_signal(number)) == 2
    assert Assessment.objects.get().state == "stopped"
    assert list(outcomes(job).values()) == ["skipped"] * 3


@both_ways
def test_it_waits_for_another_assessment_and_leaves_it_alone(job, test_list, capsys):
    other = running.start(test_list, by="bob")
    job.junit.write_text("of an earlier job")
    assert job.run(options=["--wait=2m"]) == 3
    assert f"assessment {other.pk} is still active" in capsys.readouterr().err
    assert (job.junit.read_text(), Assessment.objects.get().state) == ("", "running")
    assert job.run(lambda: services.stop(other, "bob"), work()) == 0


@both_ways
def test_it_waits_for_an_approval_and_for_a_worker_within_the_limit(job, capsys):
    Environment.objects.update(confirmation="approval")
    assert job.run(options=["--wait=2m"]) == 2
    assert "waited 2m for an approval" in capsys.readouterr().err
    factories.user("bob")

    def give():
        approve(Assessment.objects.first().approval, "bob", "")

    assert job.run(give, options=["--wait=2m"]) == 2
    assert "waited 2m for a worker" in capsys.readouterr().err
    assert job.run(give, work()) == 0


def test_an_outage_is_survived_unless_it_lasts(job, capsys):
    def answer(status):
        return lambda: setattr(job, "outage", status)

    assert job.run(answer(502), answer(404), work(), answer(None)) == 0
    assert job.run(answer(503)) == 2
    assert "/assessments/" in capsys.readouterr().err.splitlines()[-1]


def test_what_keeps_the_tests_from_starting_is_bad_input(job, shop, capsys):
    Environment.objects.update(confirmation="typed")
    for option, error in (
        ("--environment=nowhere", "No application is named 'shop'"),
        ("--wait=5", "--wait"),
        ("--json=/nowhere/r.json", "Can't write"),
        ("--confirm=other", "Add --confirm"),
    ):
        assert (job.run(options=[option]), error in capsys.readouterr().err) == (3, True), option
    assert not Assessment.objects.exists()
    assert job.run(work(), options=[f"--confirm={shop.environment.name}"]) == 0


@pytest.mark.slow
def test_the_action_runs_the_command_and_names_a_missing_secret(tmp_path):
    folder = ROOT / ".github/actions/test"
    action = yaml.safe_load((folder / "action.yml").read_text())
    inputs = {f"${{{{ inputs.{name} }}}}": spec.get("default", "") for name, spec in action["inputs"].items()}
    inputs |= {"${{ inputs.url }}": "http://127.0.0.1:9", "${{ inputs.application }}": "-a shop"}
    step = action["runs"]["steps"][-1]
    environ = os.environ | {name: inputs[value] for name, value in step["env"].items()}
    environ |= {"GITHUB_ACTION_PATH": str(folder), "GITHUB_STEP_SUMMARY": str(tmp_path / "summary.md")}
    (tmp_path / "engine.py").write_text("raise SystemExit('of the tested repository')")
    done = subprocess.run(
        ["bash", "-ec", step["run"]], cwd=tmp_path, env=environ, capture_output=True, text=True
    )
    assert (done.returncode, done.stderr[:32]) == (3, "error: The API token is missing.")
