"""The API, and the command for a stored service."""

import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from django.core.management import call_command, load_command_class
from django.test import Client
from django.urls import reverse

from apps.assessments.models import Assessment
from apps.targets.models import Environment, Target
from chaosboard import command
from chaosboard.management.commands import assess
from tests.support.records.assessed import BOTH, Changes, Taken
from tests.support.rows.stored_assessments import BROKEN, HARD, perform

pytestmark = pytest.mark.systems

STEP = "all -> cache#down"


def post(client: Client, path: str, **body: object) -> Any:
    return client.post(f"/api/v1{path}", body, content_type="application/json")


def test_from_the_start_to_a_closed_finding(shop: Target, admin_client: Client) -> None:
    started = post(admin_client, f"/services/{shop.pk}/assess", only=[STEP])
    assert (started.status_code, started.json()["progress"][0]["state"]) == (202, "running")
    first = perform(Assessment.objects.get(), HARD).pk
    shown = admin_client.get(f"/api/v1/assessments/{first}").json()
    (finding,) = admin_client.get("/api/v1/findings").json()["findings"]
    assert (shown["verdict"], shown["new_findings"], len(shown["progress"][0]["runs"])) == (
        "violated",
        [finding["id"]],
        2,
    )

    def report(form: str, pk: int = first) -> Any:
        return admin_client.get(f"/api/v1/assessments/{pk}/report/{form}")

    old = report("json").json()
    assert old["findings"][0].keys() >= {"kind", "service", "dependency", "journey", "text", "run"}
    assert old.keys() >= {"matrix", "not_tested"}
    assert len(ElementTree.fromstring(report("junit").text).findall(".//failure")) == 1
    assert "## Assessment of shop: Failed" in report("markdown").text
    assert post(admin_client, f"/assessments/{first}/report/json", **old).json()["verdict"] == "held"
    assert (
        post(admin_client, f"/assessments/{first}/report/json", findings=[]).json()["verdict"] == "violated"
    )

    own = f"/findings/{finding['id']}"
    assert post(admin_client, f"{own}/accept", reason="Known.").json()["accepted_by"] == "admin"
    assert admin_client.get("/api/v1/findings").json()["total"] == 0
    assert post(admin_client, f"{own}/reopen").json()["state"] == "open"
    second = perform(Assessment.objects.get(pk=post(admin_client, f"{own}/again").json()["id"])).pk
    assert admin_client.get(f"/api/v1{own}").json()["state"] == "closed"
    assert [one["key"] for one in report(f"json?baseline={first}", second).json()["fixed"]] == [
        finding["key"]
    ]


def test_risks_pass_from_the_form_and_where_the_api_asks_for_that(shop: Target, admin_client: Client) -> None:
    def verdict() -> str:
        return perform(Assessment.objects.first(), {"shop": Taken(failing=BOTH)}).verdict

    shop.nodes.exclude(pk=shop.nodes.first().pk).delete()
    address = f"/services/{shop.pk}/assess"
    assert post(admin_client, address, fail_on="risks").json()["problems"][0]["where"] == "fail_on"
    post(admin_client, address, only=["shop#"])
    assert verdict() == "violated"
    post(admin_client, address, only=["shop#"], fail_on="defects")
    assert verdict() == "held"
    page = admin_client.post(reverse("assessments:plan", args=[shop.pk]), {"only": "shop#"}).url
    assert verdict() == "held"
    assert "<summary><b>1 risk</b>" in admin_client.get(page).text
    assert [one["class"] for one in admin_client.get("/api/v1/findings").json()["findings"]] == ["risk"]


def test_the_api_names_mistakes_and_the_missing_approval(shop: Target, admin_client: Client) -> None:
    address = f"/services/{shop.pk}/assess"
    wrong = post(admin_client, address, only="db", restart="yes", tipping=True).json()
    assert [problem["where"] for problem in wrong["problems"]] == ["tipping", "restart", "only"]
    as_form = admin_client.post(f"/api/v1{address}", '{"only": ["dbb"]}', "application/x-www-form-urlencoded")
    assert "did you mean 'db'" in as_form.json()["error"]
    Environment.objects.update(confirmation="typed")
    asked = post(admin_client, address, only=[STEP])
    assert (asked.status_code, asked.json()["approval"]["assessment"]) == (409, Assessment.objects.get().pk)
    assert post(admin_client, address, only=[STEP], confirm="default").json()["state"] == "running"


@pytest.fixture
def status_of(shop: Target, monkeypatch: pytest.MonkeyPatch) -> Callable[..., object]:
    """Calls the command. Whenever it would sleep, one run ends."""

    def call(changes: Changes, *arguments: object) -> object:
        monkeypatch.setattr(assess, "has_worker", lambda: True)
        monkeypatch.setattr(assess, "sleep", lambda _: perform(Assessment.objects.all()[0], changes, runs=1))
        try:
            call_command("assess", *map(str, arguments))
        except SystemExit as ended:
            return ended.code
        return 0

    return call


def test_the_command_has_the_exit_statuses_of_a_file(status_of: Any, tmp_path: Path, capsys: Any) -> None:
    out, sarif = tmp_path / "shop.json", tmp_path / "shop.sarif"
    assert (status_of({}, "shop", "--dry-run"), Assessment.objects.count()) == (0, 0)
    assert status_of({}, "shopp") == 3
    assert "did you mean 'shop'" in capsys.readouterr().err
    assert status_of(HARD, "shop", "--only", STEP, "--json", out, "--sarif", sarif) == 1
    assert json.loads(sarif.read_text())["runs"][0]["results"][0]["ruleId"] == "hard-dependency"
    assert json.loads(out.read_text())["findings"][0]["kind"] == "hard-dependency"
    said = capsys.readouterr().out
    assert (
        said.index("Suspected hard-dependency") < said.index("Found hard-dependency") < said.index("Defects")
    )
    assert ("marked optional" in said, "down: browse failed" in said) == (True, False)
    assert status_of(HARD, "shop", "--only", STEP, "--baseline", out, "--verbose") == 0
    assert "down: browse failed" in capsys.readouterr().out
    assert status_of({}, "shop", "--resume") == 1
    assert "Nothing is left to resume" in capsys.readouterr().err


@pytest.mark.parametrize("name", ["assess", "run_experiment"])
def test_an_unknown_option_is_bad_input(name: str, capsys: Any) -> None:
    with pytest.raises(SystemExit, match="3"):
        load_command_class("chaosboard", name).run_from_argv(["manage.py", name, "shop", "--restrat"])
    assert "unrecognized arguments: --restrat" in capsys.readouterr().err


def test_the_command_stops_what_it_no_longer_waits_for(status_of: Any, monkeypatch: Any) -> None:
    assert status_of(BROKEN, "shop", "--only", "down", "--wait", "0s") == 1
    assert Assessment.objects.get().state == "stopped"
    assert (status_of({}, "shop", "--resume"), Assessment.objects.get().state) == (1, "done")

    monkeypatch.setattr(assess, "MAX_ABSENCE", 0)
    monkeypatch.setattr(assess, "has_worker", lambda: False)
    with pytest.raises(SystemExit, match="2"):
        call_command("assess", "shop")
    assert Assessment.objects.all()[0].reason == "No worker is running. Start chaosboard."


@pytest.mark.parametrize(
    ("arguments", "of_board"),
    [
        (["--only", "a.yaml", "shop", "--confirm", "staging"], True),
        (["folder"], True),
        (["file"], False),
        (["missing.yaml", "--only", "shop"], False),
        (["./shop"], False),
        (["folder/shop"], False),
        (["staging/shop"], True),
    ],
)
def test_a_name_that_is_no_file_goes_to_the_board(
    arguments: list[str], of_board: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "folder").mkdir()
    (tmp_path / "file").touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["chaosboard", "assess", *arguments])
    monkeypatch.setattr("engine.runtime.crash.exit_inconclusive", lambda: None)
    monkeypatch.setattr("engine.__main__.main", lambda argv, **_: ("engine", argv))
    monkeypatch.setattr(command, "_run_dashboard_command", lambda name, argv: (name, argv))
    called: object = command.main()
    assert called == ("manage" if of_board else "engine", ["assess", *arguments])
