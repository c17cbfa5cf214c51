"""Report, shared link, list, PDF, API, CSV and terminal give the same figures of real recorded runs."""

import csv
import io
import json
import re
import shutil
import subprocess
from html import unescape
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from django.test import Client
from django.utils.html import strip_tags

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.reports.services import share
from apps.runs import results
from apps.runs.models import Event, Figures, Run
from apps.runs.scoring import rejudge
from apps.targets.models import Target
from chaosboard.management.commands.run_experiment import Command
from engine.formats import text
from engine.records import events
from engine.run.commands.run_command import _print_findings
from tests.support.records import released_runs
from tests.support.rows import factories

pytestmark = pytest.mark.django_db


class Expected(NamedTuple):
    verdict: str
    impact: str
    recovery: str
    failed: str
    requests: str
    latency: str
    lost: str = ""
    label: str = ""


RUNS = {
    "unaffected": Expected(
        "held", "unaffected", "No outage", "0%", "0 of 41", "19.4 ms", label="Users unaffected"
    ),
    "slower": Expected("held", "slower", "No outage", "0%", "0 of 41", "1.63 s", label="Slower for users"),
    "errors": Expected("held", "errors", "3.24 s", "39.0%", "16 of 41", "> 1 s", label="Users waited"),
    "down": Expected("held", "down", "13.4 s", "93.9%", "124 of 132", "> 1 s", label="Users waited"),
    "lost": Expected(
        "violated", "down", "4.18 s", "97.6%", "41 of 42", "Not measured", "54", "Down for users"
    ),
}


@pytest.fixture(autouse=True)
def own_state(settings: Any, tmp_path: Path) -> None:
    settings.CHAOSBOARD_STATE = tmp_path


def stored(name: str, folder: Path) -> Run:
    """The run as release 0.2.0 left it in the database and on disk."""
    files = released_runs.unpack(name, folder / name)
    result, document = (json.loads((files / f"{part}.json").read_text()) for part in ("result", "experiment"))
    experiment = factories.experiment(factories.target(result["target"]), faults=document["faults"])
    columns = {key: result[key] for key in ("verdict", "ending", "headline", "started_at")}
    run = factories.run(experiment, state="done", result=result, **columns)
    Event.objects.bulk_create(Event(run=run, **e.to_dict()) for e in events.read(files / "events.jsonl"))
    shutil.copytree(files, run.directory)
    return run


def words(html: str) -> str:
    return " ".join(unescape(strip_tags(html)).split())


def tile(page: str, name: str) -> str:
    return words(re.findall(rf'data-figure="{name}".*?class="value[^>]*>(.*?)</dd>', page, re.DOTALL)[0])


@pytest.mark.slow
@pytest.mark.parametrize("analyzed_by", ["0.2.0", "today"])
@pytest.mark.parametrize("name", RUNS)
def test_pages_api_and_terminal_agree(
    name: str, analyzed_by: str, tmp_path: Path, admin_client: Client, capsys: pytest.CaptureFixture[str]
) -> None:
    run, expected = stored(name, tmp_path), RUNS[name]
    if analyzed_by == "today":
        rejudge.judge_again(run.pk, "ada")
        if name == "down":  # 0.2.0 waited for the earliest request, and today's rule for the first answer
            expected = expected._replace(recovery="13.2 s")

    tone = {"unaffected": "ok", "lost": "bad"}.get(name, "warn")
    pill = f'class="pill {tone}" data-impact="{expected.impact}">{expected.label}<'
    listed = admin_client.get("/runs/").text
    assert pill in listed
    assert re.findall(r'data-label="Recovery time"[^>]*>(.*?)<', listed) == [expected.recovery]

    shared = Client().get(share(run, 1, "ada").get_absolute_url())
    printable = admin_client.get(f"/runs/{run.pk}/report/html").getvalue().decode()
    for page in (admin_client.get(f"/runs/{run.pk}/report/").text, shared.text, printable):
        assert pill in page
        assert expected.requests in words(page)
        for figure in ("recovery", "failed", "latency", "lost"):
            assert not getattr(expected, figure) or tile(page, figure) == getattr(expected, figure)

    api = f"/api/v1/runs/{run.pk}"
    result = admin_client.get(f"{api}/result").json()
    (row,) = csv.DictReader(io.StringIO(admin_client.get("/runs/export/").getvalue().decode()))
    (summary,) = admin_client.get("/api/v1/runs").json()["runs"]
    exported = json.loads(admin_client.get(f"{api}/report/json").getvalue())
    for answer in (result, row, summary, exported, admin_client.get(api).json()):
        assert (answer["verdict"], answer["impact"]) == expected[:2]
    users = result["users"]
    took = users["recovery"]["time_to_recover_from_injected"]
    assert (text.seconds(took) if took else "No outage") == expected.recovery
    assert f"{users['failed']} of {users['requests']}" == expected.requests
    assert {row["key"]: row["text"] for row in exported["figures"]}["users.p99"] == expected.latency
    assert exported["users"] == users
    for key in ("time_to_recover_from_injected", "time_to_detect", "availability"):
        assert (float(row[key]) if row[key] else None) == users["recovery"][key]

    run.refresh_from_db()
    _print_findings(results.result_of(run))
    with pytest.raises(SystemExit):
        Command(stdout=(command := io.StringIO()))._finish(run, None, worse=True)
    junit = admin_client.get(f"{api}/report/junit").getvalue().decode()
    for printed in (capsys.readouterr().out, command.getvalue(), junit):
        impact = {
            "slower": "slower for 4.09 s",
            "errors": "users waited",
            "down": "users waited",
        }.get(name, expected.impact)
        assert f"Impact on users: {impact} Recovery time: {expected.recovery} " in words(printed)
        assert f"Failed requests: {expected.failed} ({expected.requests} " in words(printed)
        assert (f"Latency, p99: {expected.latency} " in words(printed)) is (
            expected.latency != "Not measured"
        )
        assert not expected.lost or f"Lost writes: {expected.lost} (of" in printed


@pytest.mark.systems
@pytest.mark.parametrize(
    "name", ["slower", "lost"]
)  # a PDF takes seconds; the test above reads each one's HTML
def test_the_pdf_begins_with_the_same_figures(name: str, tmp_path: Path, admin_client: Client) -> None:
    pdf = admin_client.get(f"/api/v1/runs/{stored(name, tmp_path).pk}/report/pdf").getvalue()
    read = subprocess.run(["pdftotext", "-l", "1", "-", "-"], input=pdf, capture_output=True, check=True)
    top = words(read.stdout.decode()).partition("Timeline")[0]
    verdict, _, *figures = RUNS[name]
    assert [part for part in (text.display_word(verdict), *figures) if part not in top] == []


@pytest.mark.slow
@pytest.mark.parametrize("name", RUNS)
def test_the_tick_estimates_the_impact_of_a_run_without_files(name: str, tmp_path: Path) -> None:
    before = stored(name, tmp_path)
    shutil.rmtree(before.directory)
    results.backfill_newest_runs()
    run = Run.objects.get()
    assert (run.verdict, run.impact, Figures.objects.get().recovery_in_words) == RUNS[name][:3]
    assert (run.headline, run.result["recovery"]) == (before.headline, before.result["recovery"])
    assert run.result["users"]["estimated"]


def test_the_site_with_the_files_replaces_the_estimate_of_another(tmp_path: Path) -> None:
    files = stored("down", tmp_path).directory
    away = files.rename(tmp_path / "away")
    Run.objects.update(site="other")
    assert results.result_of(Run.objects.get()).users.estimated
    away.rename(files)
    Run.objects.update(site="")
    results.backfill_newest_runs()
    assert not Run.objects.get(impact="down").result["users"]["estimated"]


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/api/v1/runs/{}/result", "/runs/{}/report/", "shared"])
def test_the_first_view_hides_services_of_other_teams_and_stores_the_whole(path: str, tmp_path: Path) -> None:
    run, client = stored("slower", tmp_path), Client()
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name="red")
    Target.objects.update(team=blue)
    Target.objects.filter(pk__in=[factories.target(name).pk for name in ("nginx", "cache")]).update(team=red)
    Run.objects.update(target_document={**run.target_document, "depends_on": ["cache"]})
    teams.set_role(user := factories.user("eva", None), Role.OWNER, blue)
    client.force_login(user, "django.contrib.auth.backends.ModelBackend")

    answer = client.get(share(run, 1, "eva").get_absolute_url() if path == "shared" else path.format(run.pk))
    assert re.search(r'impact(=|": ?)"slower"', answer.text)
    assert re.findall(".{30}(?:nginx|cache(?!d data)|products)", answer.text) == []
    assert Run.objects.get().result["faults"][0]["summary"] == "calls to cache delayed"
