"""What a team reads of a run that watched a service of another team."""

from pathlib import Path
from typing import Any

import pytest
from django.db import connection
from django.test import Client
from django.test.utils import CaptureQueriesContext

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role, sight
from apps.accounts.visibility import seeing
from apps.dashboard import board_state, latest
from apps.experiments import services as experiments
from apps.runs import active_faults, injections, services, site_faults, transitions
from apps.runs.models import Label, Run
from apps.runs.pages import filters
from apps.runs.visibility import involved
from apps.targets.models import Node, Target
from engine import undo
from engine.errors import BadInput
from engine.formats.text import shorten
from engine.records.events import Event
from tests.apps.runs.test_halt import hurt
from tests.support.dashboard import two_teams
from tests.support.rows import factories, planted

pytestmark = pytest.mark.django_db
BACKEND = "django.contrib.auth.backends.ModelBackend"


class Scene:
    """Blue has `orders`; red has a service that depends on it."""

    def __init__(self) -> None:
        self.blue, self.red = Team.objects.create(name="blue"), Team.objects.create(name="red")
        self.orders = factories.target()
        self.other = Target.objects.create(
            name="shop", kind="http", environment=self.orders.environment, team=self.red
        )
        Node.objects.create(target=self.other, name="web", address="10.0.0.1:80")
        Target.objects.filter(pk=self.orders.pk).update(team=self.blue)
        self.experiment = factories.experiment(self.orders)
        self.user = factories.user("eva", None)
        teams.set_role(self.user, Role.OWNER, self.blue)
        self.neutral = f"hidden-service-{self.other.pk}"

    def run(self, headline: str = "Recovered", name: str = "shop", **row: Any) -> Run:
        """As an earlier version stored it."""
        Target.objects.filter(pk=self.other.pk).update(name=name)
        run = factories.run(self.experiment, state="done", verdict="violated", headline=headline, **row)
        probes = [
            {"name": "http", "request": "GET /health"},
            {"name": name, "service": name, "request": "GET /cart"},
        ]
        run.events.create(n=1, at=0, kind="run", data={"probes": probes, "watched": [{"name": name}]})
        return run

    def read(self, run: Run, column: str = "headline") -> Any:
        with seeing(sight(self.user)):
            return getattr(Run.objects.defer("result").get(pk=run.pk), column)


@pytest.fixture
def scene() -> Scene:
    return Scene()


@pytest.fixture
def as_blue(scene: Scene) -> Client:
    client = Client()
    client.force_login(scene.user, BACKEND)
    return client


def test_measurements_of_a_hidden_service_keep_only_their_numbers(scene: Scene) -> None:
    own = {"service": scene.orders.name, "node": "n1"}
    measurements = {
        "exits": [{"service": "shop", "node": "web", "at": 2.5, "back_at": None}],
        "logs": [
            {"service": "shop", "node": "web", "lines": ["card 4711"], "nodes": 3},
            {**own, "target": "shop", "calls": {"shop": 2}},
        ],
        "other": {"shop": "card 4711"},
    }
    assert scene.read(scene.run(result={"measurements": measurements}), "result")["measurements"] == {
        "exits": [{"service": scene.neutral, "node": "", "at": 2.5, "back_at": None}],
        "logs": [
            {"service": scene.neutral, "node": "", "nodes": 3},
            {**own, "target": scene.neutral, "calls": {scene.neutral: 2}},
        ],
    }


@pytest.mark.parametrize(
    ("service", "node", "is_shown"),
    [("", "orders-n1", True), ("shop", "", False), ("", "web", False), ("", "10.0.0.1:80", False)],
)
def test_a_failed_request_stays_with_the_team_that_answered(
    scene: Scene, service: str, node: str, is_shown: bool
) -> None:
    stored = planted.in_result(service, "crimson")
    stored["journeys"][0]["faults"][0]["first_failure"]["node"] = node
    assert ("crimson" in str(scene.read(scene.run(result=stored), "result")["journeys"])) is is_shown


@pytest.mark.parametrize(
    ("name", "stored", "shown"),
    [
        ("shop", "shop: not recovered within 5 s on GET /cart", "H: not recovered within 5 s on a check"),
        ("shop", "Not recovered on GET /health; shop: down", "Not recovered on GET /health; H: down"),
        ("order", "order: down while orders was slow", "H: down while orders was slow"),
        ("n1", "Not recovered: orders-n1; n1: down", "Not recovered: orders-n1; H: down"),
        ("e", "e: recovery took 3 s", "H: recovery took 3 s"),
        ("service", "service: down", "H: down"),
        ("5", "5: down for 5.5 s", "H: down for 5.5 s"),
        ('a"b<&>\\ (ü)', 'a"b<&>\\ (ü): down', "H: down"),
        ("Shop", "Availability 5%; shop: down", "Availability 5%; H: down"),
        ("big red shop", shorten("Not started: 1 node of big red shop", 33), "Not started: 1 node of H"),
        ("shop", "Rollback failed: web worked before", "Rollback failed: a node of H worked before"),
        (
            "shop",
            "Not started: GET /cart on shop fails: no table carts",
            "Not started: a check on H fails. Only its team sees the details",
        ),
        (
            "shop",
            "Not started: GET /health on orders fails: 500",
            "Not started: GET /health on orders fails: 500",
        ),
    ],
)
def test_a_headline_names_no_part_of_a_hidden_service(
    scene: Scene, name: str, stored: str, shown: str
) -> None:
    run = scene.run(stored, name)
    assert scene.read(run) == shown.replace("H", scene.neutral)
    assert Run.objects.get(pk=run.pk).headline == stored


def test_a_name_that_is_also_a_stored_value_changes_no_verdict(scene: Scene) -> None:
    result = {"verdict": "violated", "recovery": {"service": "violated", "request": "GET /health"}}
    shown = scene.read(scene.run(name="violated", result=result), "result")
    assert shown == {"verdict": "violated", "recovery": {"service": scene.neutral, "request": ""}}


def test_the_present_teams_decide_whatever_became_of_the_service(scene: Scene) -> None:
    run, shop = scene.run("shop: down"), Target.objects.filter(pk=scene.other.pk)
    assert scene.read(run) == f"{scene.neutral}: down"
    shop.update(name="store")
    assert scene.read(run) == f"{scene.neutral}: down"
    shop.update(team=scene.blue)
    assert scene.read(run) == "shop: down"
    shop.delete()
    assert scene.read(run) == f"{scene.neutral}: down"
    teams.set_role(scene.user, Role.VIEWER, scene.red)
    assert scene.read(run) == "shop: down"


def test_a_service_that_was_deleted_before_the_upgrade_stays_hidden(scene: Scene) -> None:
    run = scene.run("shop: down")
    scene.other.delete()
    assert scene.read(run) == "hidden-service-01: down"


def test_errors_of_an_interval_are_shown_only_where_they_are_known_to_be_visible(scene: Scene) -> None:
    run, interval = scene.run(), {"probes": {"shop": {}}, "errors": {"refused": 1, "no table carts": 2}}
    by_service = {"errors_by_service": {"": {"refused": 1}, "shop": {"no table carts": 2}}}
    run.events.create(n=2, at=0, kind="interval", data=interval)
    run.events.create(n=3, at=0, kind="interval", data=interval | by_service)
    with seeing(sight(scene.user)):
        old, new = (event["data"] for event in run.shown_events(kind="interval"))
    assert old == {"probes": {scene.neutral: {}}, "errors": {"other": 3}}
    assert new == {"probes": {scene.neutral: {}}, "errors": {"refused": 1, f"errors of {scene.neutral}": 2}}


def test_a_run_that_begins_while_its_page_is_made_is_veiled_too(scene: Scene) -> None:
    queued = factories.run(scene.experiment)
    summary = {"watched": [{"name": "shop"}], "probes": [{"name": "shop", "service": "shop"}]}
    transitions.store(transitions.claim(queued.pk), [Event(1, 0.0, "run", summary)])
    with seeing(sight(scene.user)):
        assert queued.shown_events()[0]["data"]["watched"] == [{"name": scene.neutral}]


def test_a_reader_who_saves_a_run_stores_the_real_names(scene: Scene) -> None:
    run = scene.run("shop: down", result={"headline": "shop: down"})
    with seeing(sight(scene.user)):
        read = Run.objects.defer("result").get(pk=run.pk)
        assert read.result == {"headline": f"{scene.neutral}: down"}
        read.save()
    run.refresh_from_db()
    assert (run.headline, run.result) == ("shop: down", {"headline": "shop: down"})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("asked", "found"), [("shop", False), ("sho", False), ("down", True), ("hidden-s", True)]
)
def test_a_search_finds_a_headline_as_it_is_shown(
    scene: Scene, as_blue: Client, asked: str, found: bool
) -> None:
    link = f'href="{scene.run("shop: down").get_absolute_url()}'
    assert [link in as_blue.get(page, {"q": asked}).text for page in ("/runs/", "/search/")] == [found, found]


def test_filters_offer_only_what_visible_runs_have(scene: Scene) -> None:
    own = scene.run(requested_by="eva")
    theirs = factories.run(factories.experiment(scene.other, name="theirs"), requested_by="bob")
    for run, name in ((own, "a"), (theirs, "b")):
        Label.objects.bulk_create(Label(run=run, sort=sort, name=name) for sort in Label.Sort)
    with seeing(sight(scene.user)):
        offered = filters.choices()
    assert [offered[key] for key in ("tags", "faults", "people")] == [["a"], ["a"], ["eva"]]


@pytest.mark.slow
def test_lists_ask_as_often_for_many_such_runs_as_for_one(
    scene: Scene, as_blue: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(latest, "KEPT", 3600)  # else the state of the board is read again at any moment
    monkeypatch.setattr(board_state.latest, "_values", {})  # what an earlier test left would still expire

    def queries(path: str) -> int:
        assert scene.neutral in as_blue.get(path).getvalue().decode()
        with CaptureQueriesContext(connection) as captured:
            as_blue.get(path).getvalue()
        return len(captured)

    paths = ("/runs/", "/runs/?q=down", "/runs/export/", "/api/v1/runs", scene.experiment.get_absolute_url())
    scene.run("shop: down")
    few = [queries(path) for path in paths]
    for _ in range(5):
        scene.run("shop: down")
    assert [path for path, count in zip(paths, few, strict=True) if queries(path) > count] == []


def test_a_halt_tells_only_of_the_faults_of_the_own_teams(scene: Scene, state: Path) -> None:
    theirs = factories.run(factories.experiment(factories.target("ledger"), name="theirs"))
    theirs.target.nodes.update(address="127.0.0.2:1")
    for run in (scene.run(), theirs):
        hurt(state, run)
    with seeing(sight(scene.user)):
        told = services.halt("test", "eva")
    assert [one.record.node_name for one in told] == ["orders-n1"]
    assert undo.records(state) == []


def test_an_experiment_that_names_a_hidden_service_has_a_plan_and_cannot_be_saved_with_it(
    scene: Scene,
) -> None:
    Target.objects.filter(pk=scene.orders.pk).update(name="earlier")
    scene.experiment.delete()
    stored = two_teams.experiment("10.0.0.2:80", scene.blue, scene.red)
    neutral = f"hidden-service-{Target.objects.get(name=two_teams.SHOP).pk}"
    with seeing(sight(scene.user)):
        version = stored.current
        assert two_teams.NAME not in f"{version.text} {version.document}"
        assert experiments.planned(version.to_engine(), stored.target).watched == (neutral,)
        with pytest.raises(BadInput, match=f"{neutral} belongs to another team"):
            experiments.save_experiment(version.text, by=scene.user, instance=stored)


def test_an_alert_of_a_hidden_service_aborts_the_run_under_the_neutral_name(
    scene: Scene, admin_client: Client
) -> None:
    scene.other.depends_on.add(scene.orders)
    run = factories.run(scene.experiment, state="running")
    alert = {"status": "firing", "labels": {"service": "shop", "alertname": "ShopIsDown"}}
    admin_client.post("/api/v1/alerts", {"alerts": [alert]}, content_type="application/json")
    run.refresh_from_db()
    assert run.stop_reason == f"aborted by alert of {scene.neutral}"


def test_the_destination_of_a_fault_is_hidden_wherever_the_fault_is_listed(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = factories.run(scene.experiment, state="done")
    named = involved.involved_in_run(run.target_document, {}, run.directory, ["shop"])
    Run.objects.filter(pk=run.pk).update(involved=named)
    fault = {"node": "n1", "state": "stuck", "line": "reset from n1 to shop", "text": "calls to shop wait"}
    run.injections.create(step="f0", **fault)
    record = {**fault, "id": "r1", "run": run.pk, "seen": (False, fault["text"])}
    monkeypatch.setattr(site_faults, "active", lambda: [record])
    monkeypatch.setattr(active_faults.sites, "ask_others", lambda *arguments: [])

    with seeing(sight(scene.user)):
        listed = [(one.line, one.text, one.seen) for one in active_faults.active()]
        shown = str([listed, services.active_faults()])

    assert (shown.count(scene.neutral), "shop" in shown) == (7, False)
    assert run.injections.get().line == fault["line"]

    told = []
    monkeypatch.setattr(injections, "notify", lambda severity, *texts, **more: told.extend(texts))
    injections.record(run, {**fault, "id": "f0", "nodes": ["n1"]})
    assert told == [f"Rollback failed: reset from n1 to {scene.neutral}", f"calls to {scene.neutral} wait"]
