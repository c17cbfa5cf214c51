"""The lists of the API: all rows or one page, their filters, and the CSV files that stream like them."""

import json
from typing import Any

import httpx
import pytest
from asgiref.sync import async_to_sync
from django.test import Client
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Team, Token
from apps.accounts.roles import Role
from apps.applications.models import RecoveryShare, SignedReport
from apps.assessments.models import Assessment, Finding
from apps.assessments.shared_links import create_link
from apps.audit.models import Entry
from apps.dashboard.overview import Overview, sharing
from apps.experiments.models import Experiment, ExperimentVersion
from apps.histories.models import History
from apps.journeys import services as journeys
from apps.monitors.models import Heartbeat, Incident, PlannedMaintenance
from apps.reports import services as reports
from apps.reports.files import bulk_export
from apps.runs.models import Approval, Run
from apps.runs.pages import bulk_actions
from apps.schedules.models import Schedule
from apps.targets.models import Target
from chaosboard.api import api, lists
from chaosboard.asgi import application
from tests.support.rows import factories, large_board, stored_defects

pytestmark = pytest.mark.django_db
LISTS = ("services", "experiments", "schedules", "histories", "approvals")
NOT_PAGED = {
    "/api/v1/runs/{pk}/events": "`after` is the number of an event",
    "/api/v1/hurt": "it reads the undo records, and must show all active faults",
    "/api/v1/discovery": "it scans the host",
    "/api/v1/services/{pk}/uses": "it sums up several kinds of rows",
}


def fill(count: int, team: Team | None = None) -> None:
    """That many rows in each list."""
    for i in range(count):
        name = f"{team or 'shop'} {i}"
        target = factories.target(name)
        Target.objects.filter(pk=target.pk).update(team=team)
        experiment = factories.experiment(target, name=name)
        Schedule.objects.create(experiment=experiment, cron="0 3 * * *")
        History.objects.create(name=name, filename="a.jsonl", size=1, team=team)
        Approval.objects.create(version=experiment.current, ends_at=timezone.now())


def get(client: Client, path: str) -> Any:
    return json.loads(client.get(f"/api/v1/{path}").getvalue())


@pytest.mark.slow
@pytest.mark.parametrize("batch", [lists.BATCH, 40])
def test_a_list_goes_past_the_hundred_rows_of_a_page(batch: int, admin_client, monkeypatch) -> None:
    monkeypatch.setattr(lists, "BATCH", batch)
    fill(101)
    for name in LISTS:
        first, second = (get(admin_client, f"{name}?page={page}")[name] for page in (1, 2))
        assert (len(first), len(second)) == (100, 1)
        assert get(admin_client, name) == {name: first + second, "total": 101, "next": None}
        assert get(admin_client, f"{name}?q=shop 10")["total"] == 2  # 10 and 100


def test_a_long_list_is_read_while_it_is_sent(admin_client, monkeypatch) -> None:
    monkeypatch.setattr(lists, "BATCH", 2)
    fill(5)
    read: list[Any] = []
    from_db = History.from_db
    monkeypatch.setattr(History, "from_db", lambda *row: read.append(row) or from_db(*row))
    assert [len(read) for _ in admin_client.get("/api/v1/histories").streaming_content] == [0, 2, 4, 5, 5]


@pytest.mark.django_db(transaction=True)
def test_a_streamed_list_has_nothing_of_another_team(monkeypatch) -> None:
    monkeypatch.setattr(lists, "BATCH", 2)
    red, blue = Team.objects.create(name="red"), Team.objects.create(name="blue")
    fill(3, red)
    fill(3, blue)
    Target.objects.get(name="red 2").depends_on.add(Target.objects.get(name="blue 0"))
    user = factories.user(role=None)
    teams.set_role(user, Role.VIEWER, red)
    headers = {"Authorization": f"Bearer {Token.make(user, 'CI')[1]}"}

    async def ask(name: str) -> httpx.Response:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(application), headers=headers) as client:
            return await client.get(f"http://localhost/api/v1/{name}")

    for name in LISTS:
        answer = async_to_sync(ask)(name)
        assert len(answer.json()[name]) == 3
        assert "blue" not in answer.text


def find_lists() -> dict[str, str]:
    """Returns the key of the rows by the path of each GET that is called a list, or answers with nothing but lists."""
    document, found = api.get_openapi_schema(), {}
    for path, methods in document["paths"].items():
        if (operation := methods.get("get")) and path not in NOT_PAGED:
            schema = (
                operation["responses"][200].get("content", {}).get("application/json", {}).get("schema", {})
            )
            schema = document["components"]["schemas"].get(schema.get("$ref", "").rpartition("/")[2], schema)
            own = {
                key: part
                for key, part in schema.get("properties", {}).items()
                if key not in ("total", "next")
            }
            kinds = {part.get("type") for part in own.values()} or {schema.get("type")}
            if operation["summary"].startswith("List") or kinds == {"array"}:
                names = {parameter["name"] for parameter in operation["parameters"]}
                assert names >= lists.Page.model_fields.keys(), f"Answer {path} with page_or_all."
                (found[path],) = own
    return found


def fill_every_list(user: Any) -> dict[str, int]:
    """Stores three rows or more in each list, many of them equal in its order. Returns the key for `{pk}` by section."""
    large_board.fill(6, 6, minutes=0, hours=0)
    fill(3)
    now, target, run, assessment = (
        timezone.now(),
        *(model.objects.first() for model in (Target, Run, Assessment)),
    )
    Incident.objects.update(began_at=now)
    for version in ExperimentVersion.objects.all():
        ExperimentVersion.objects.filter(pk=version.pk).update(
            document=version.document | {"workload": {"set": {}}}
        )
    for name in ("no-timeout", "crash", "retry-storm"):
        stored_defects.defect(target, name, harm=7)
        journeys.save({"name": name, "steps": [{"get": "/"}]}, target, "ada")
        Heartbeat.objects.create(target=target, name=name, schedule="10m", key=name, grace=60)
        PlannedMaintenance.objects.create(target=target, when=name, timezone="UTC", next_at=now)
        bulk_actions.tag(Run.objects.all(), [name])
        reports.share(run, 1, "ada")
        reports.note(run, name, "note", "ada")
        create_link(assessment, 1, "ada")
        sharing.share(user, Overview(), 1)
        period = {"entry": target, "first_day": now.date(), "last_day": now.date()}
        SignedReport.objects.create(**period, runs=[])
        RecoveryShare.objects.create(**period, ends_at=now)
    return {"services": target.pk, "applications": target.pk, "runs": run.pk, "assessments": assessment.pk}


def follow(client: Client, address: str | None, key: str) -> list[Any]:
    rows = []
    while address:
        answer = client.get(address).json()
        rows, address = rows + answer[key], answer["next"]
    return rows


@pytest.mark.slow
def test_every_list_is_paged_searched_and_strict(admin_client, admin_user, monkeypatch) -> None:
    keys, found = fill_every_list(admin_user), find_lists()
    assert len(found) >= 22
    monkeypatch.setattr(lists, "BATCH", 2)
    for pattern, key in found.items():
        path = pattern.format(pk=keys.get(pattern.split("/")[3]))
        whole = json.loads(admin_client.get(path).getvalue())
        assert len(whole[key]) == whole["total"] >= 3, f"Give {path} rows in fill_every_list."
        for query in ("limit=2", "limit=2&page=1"):
            assert follow(admin_client, f"{path}?{query}", key) == whole[key], path
        assert admin_client.get(f"{path}?q=nowhere").json() == {key: [], "total": 0, "next": None}, path
        documented = api.get_openapi_schema()["paths"][pattern]["get"]["parameters"]
        known = ", ".join(each["name"] for each in documented if each["in"] == "query")
        assert f"Use {known}." in admin_client.get(f"{path}?color=red").text, "Declare filters in a Page."
        for query in ("color=red", "limit=0", "after=7", "q=a&q=b"):
            answer = admin_client.get(f"{path}?{query}")
            assert answer.status_code == 400, (path, query)
            assert [problem["where"] for problem in answer.json()["problems"]] == [query.partition("=")[0]]


def test_new_and_deleted_rows_shift_no_page(admin_client) -> None:
    for name in "bdfh":
        factories.target(name)
    first = get(admin_client, "services?limit=2")
    for name in "ace":
        factories.target(name)
    Target.objects.filter(name="d").delete()
    assert [row["name"] for row in follow(admin_client, first["next"], "services")] == ["e", "f", "h"]
    assert admin_client.get(first["next"].replace("services", "histories")).status_code == 400
    assert "either page or after" in admin_client.get(first["next"] + "&page=2").text


@pytest.mark.parametrize(
    "query", ["verdict=passed", "state=over", "since=today", "until=1.1.27", "assessment=x"]
)
def test_a_bad_filter_of_runs_is_refused(admin_client, query: str) -> None:
    assert get(admin_client, f"runs?{query}")["problems"][0]["where"] == query.partition("=")[0]


def test_the_filters_are_those_of_the_pages(admin_client) -> None:
    fill(2)
    now, (first, second) = timezone.now(), Target.objects.all()
    Experiment.objects.filter(target=first).update(archived=True, name="old")
    Target.objects.filter(pk=first.pk).update(description="takes orders")
    Approval.objects.filter(version__experiment__target=first).update(decided_by="bob")
    for doubt in ("", "the host was overloaded"):
        Incident.objects.create(
            target=first, status="down", began_at=now, seen_at=now, ended_at=now, doubt=doubt
        )
    stored_defects.defect(first, "crash")
    Finding.objects.update(dependency=second)
    expected = {
        "experiments?archived=true&q=old": 1,
        "experiments?q=old": 0,
        "services?q=orders": 1,
        "services?q=shop": 2,
        "approvals?q=bob": 1,
        "schedules?q=shop": 2,
        "incidents": 2,
        "incidents?cause=unconfirmed": 1,
        "findings?service=shop 1": 0,
        "findings?service=shop 1&related=true": 1,
    }
    assert {query: get(admin_client, query)["total"] for query in expected} == expected


@pytest.mark.parametrize(
    ("path", "model", "batch"), [("/runs/export/", Run, 2), ("/audit/export/", Entry, 500)]
)
def test_a_csv_file_is_read_while_it_is_sent(admin_client, monkeypatch, path, model, batch) -> None:
    monkeypatch.setattr(bulk_export, "BATCH", 2)
    large_board.fill(1, 5, minutes=0, hours=0)
    Run.objects.update(impact="")
    Entry.objects.bulk_create(Entry(action="started", name="run") for _ in range(600))
    read: list[Any] = []
    from_db = model.from_db
    monkeypatch.setattr(model, "from_db", lambda *row: read.append(row) or from_db(*row))
    counts = [len(read) for _ in admin_client.get(path).streaming_content]
    assert (counts[:2], counts[-1]) == ([0, batch], model.objects.count())
