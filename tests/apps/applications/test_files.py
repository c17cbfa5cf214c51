"""`export` and `apply`."""

import re
from pathlib import Path

import pytest
from django.test import Client

from apps.accounts.models import Team, Token
from apps.applications import lookup
from apps.applications.files import applying, exporting
from apps.assessments.lists import proposals, running
from apps.assessments.lists.models import ListedTest
from apps.audit.models import Entry
from apps.experiments.models import Experiment, ExperimentVersion
from apps.journeys.models import Journey
from apps.runs.models import Run
from apps.schedules.models import Schedule
from apps.schedules.services import run_now
from apps.targets.models import Environment, Node, Target
from chaosboard import api_client
from chaosboard.management.application_files import main
from engine import ROOT, credentials
from engine.assessment.lists import file
from engine.errors import BadInput
from engine.experiment import sizes
from engine.formats.yaml_rewriting import find_comments
from tests.apps.applications.conftest import perform, states_of
from tests.apps.assessments.conftest import client_of
from tests.support.rows import factories

FILE = """\
name: Shop
environment: staging
restart: true
objectives: {max_downtime: 30s}
targets:
  - name: web
    kind: memory
    depends_on: [db, cache]
    optional: [cache]
    look_every: 10s
    nodes: [{address: "127.0.0.1:1", driver: {memory: {cluster: web}}}]
  - name: db
    kind: memory
    stateless: true
    connection: {user: shop, password: first-secret}
    driver: {memory: {cluster: db}}
    nodes: [{name: a, address: "127.0.0.1:2"}, {name: b, address: "127.0.0.1:3"}]
  - name: cache
    kind: memory
    nodes: [{name: c, address: "127.0.0.1:4", driver: {memory: {cluster: cache}}}]
journeys:
  - name: buy
    monitor: 1m
    steps:
      - post: http://127.0.0.1:1/login?token=second-secret
        json: {password: third-secret}
tests:
  - {service: db, question: [hanging, node-killed]}
  - name: sale
    target: db
    steady_state: [{probe: memory}]
    faults: [{for: 1s, pause: {nodes: [a]}}]
schedule: weekdays at 9:30
"""
PRODUCTION = {
    "WEB_ADDRESS": "127.0.0.1:11",
    "WEB_DRIVER": "{memory: {cluster: live-web}}",
    "DB_1_ADDRESS": "127.0.0.1:12",
    "DB_2_ADDRESS": "127.0.0.1:13",
    "DB_DRIVER": "{memory: {cluster: live-db}}",
    "CACHE_ADDRESS": "127.0.0.1:14",
    "CACHE_DRIVER": "{memory: {cluster: live-cache}}",
}


@pytest.fixture
def staging(db, monkeypatch):
    monkeypatch.setattr("apps.assessments._watching.watch_calls", lambda target: None)
    applying.apply(FILE, {}, "ada")
    return Target.objects.get(name="web")


def export(name="staging/Shop"):
    return exporting.export_application(lookup.find(name))


def changes_of(text, environ=None, by="bob", **options):
    return [f"{c.action} {c.kind} {c.name}" for c in applying.apply(text, environ or {}, by, **options).made]


def snapshot():
    models = (Environment, Target, Node, Journey, Experiment, ExperimentVersion, ListedTest, Schedule, Entry)
    return [list(model.objects.order_by("pk").values()) for model in models]


def test_production_gets_the_tests_of_staging_and_its_own_nodes(staging):
    text = export()
    with pytest.raises(BadInput, match=r"line \d+, .*WEB_ADDRESS has no value for production"):
        changes_of(text, environment="production")
    with pytest.raises(BadInput, match=r"line 6, .*web would get the nodes of staging"):
        changes_of(FILE, environment="production")
    with pytest.raises(BadInput, match=r"Node a belongs to db in staging"):
        changes_of(text, PRODUCTION | {"DB_DRIVER": "{memory: {cluster: db}}"}, environment="production")
    assert "add service web" in changes_of(text, PRODUCTION, environment="production")
    assert changes_of(text, PRODUCTION, environment="production", prune=True) == []
    assert export() == text
    production = lookup.find("production/Shop").entry
    assert states_of(production) == states_of(staging)
    assert len(states_of(production)) == 3
    assert "http://127.0.0.1:11/login" in str(production.journeys.get().document)
    for entry in (staging, production):
        earlier = list(Run.objects.values_list("pk", flat=True))
        assessment = perform(run_now(Schedule.objects.get(test_list__entry=entry), "ada"))
        assert len(assessment.report["tests"]) == 3
        assert assessment.plan["not_tested"] == []
        keys = {key for run in Run.objects.exclude(pk__in=earlier) for key in run.service_keys}
        assert {row.environment for row in Target.objects.filter(pk__in=keys)} == {entry.environment}


def test_a_second_apply_and_an_applied_export_change_nothing(staging):
    perform(running.start(proposals.list_of(staging), by="ada"))
    before, states = snapshot(), states_of(staging)
    for text in (FILE, export()):
        assert changes_of(text) == changes_of(text, prune=True) == []
    assert (snapshot(), states_of(staging)) == (before, states)


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("weekdays at 9:30", "61 * * * *", "line 33, schedule.cron"),
        ("nodes: [a]", "nodes: [z]", "line 32, tests.1.faults.0"),
        ("monitor: 1m", "monitor: 1ms", "line 23, journeys.0.monitor"),
        ("[db, cache]", "[db, cach]", "line 8, targets.0.depends_on: .*did you mean 'cache'"),
        ("cache\n    kind: memory", "cache\n    kind: tcp", "line 20, targets.2.nodes.0"),
    ],
)
def test_a_file_with_an_error_changes_nothing(db, old, new, error):
    before = snapshot()
    with pytest.raises(BadInput, match=error):
        changes_of(FILE.replace(old, new).replace(", driver: {memory: {cluster: cache}}", ""))
    assert snapshot() == before


COMMENTED = """\
  # Asked for by the review of 3 May
  - name: sale  # the busiest hour
    target: db
    steady_state: [{probe: memory}]
    # Longer than the pool's timeout
    faults: [{for: 1s, pause: {nodes: [a]}}]
    # More to come
"""


@pytest.mark.parametrize(
    "written",
    [
        COMMENTED,
        COMMENTED.replace("- name: sale  # the busiest hour", "- # the busiest hour\n    name: sale"),
        COMMENTED.replace("target: db", "target: *db"),
        COMMENTED.replace("target: db", "target: &own db"),
    ],
)
def test_the_comments_of_an_experiment_reach_the_dashboard_the_export_and_production(staging, written):
    def comments_in(environment):
        return sorted(
            find_comments(
                Experiment.objects.get(name="sale", target__environment__name=environment).current.text
            )
        )

    text = FILE[: FILE.index("  - name: sale")].replace("service: db", "service: &db db")
    text += f"{written}# Of the schedule\nschedule: weekdays at 9:30\n"
    assert changes_of(text) == ["change experiment sale"]
    assert changes_of(text) == changes_of(FILE) == changes_of(export()) == []
    changes_of(export(), PRODUCTION, environment="production")
    assert comments_in("staging") == comments_in("production") == sorted(find_comments(COMMENTED))


def test_only_prune_removes_what_the_file_lacks(staging):
    text = re.sub(r"(?s)  - name: cache.*tests:", "tests:", FILE[: FILE.index("  - name: sale")])
    text = re.sub(r"    optional.*\n|    look_every.*\n|restart.*\n|, cache|hanging, ", "", text)
    before, kept = snapshot(), applying.apply(text, {}, "bob")
    assert kept.made == []
    assert len(kept.notes) == 8
    planned = changes_of(text, prune=True, dry_run=True)
    assert snapshot() == before
    assert changes_of(text, prune=True) == planned
    assert len(planned) == 7
    assert (len(states_of(staging)), Experiment.objects.listed().count()) == (1, 1)
    assert [row.name for row in Target.objects.all()] == ["db", "web"]
    assert not Journey.objects.exists()
    assert not Schedule.objects.exists()


def test_a_question_has_the_consent_of_its_plan(staging):
    test = ListedTest.objects.get(question="node-killed")
    assert test.agreed == [f"node-killed kills {test.dependency_id}"]
    ListedTest.objects.filter(pk=test.pk).update(needed=["node-killed restarts 1"])
    again = applying.apply(FILE, {}, "bob")
    assert again.made == []
    assert "needs your consent" in again.notes[0]


def test_an_export_has_no_secret(staging, admin_client, settings):
    settings.CHAOSBOARD_COMMANDS = ["redis-cli"]
    probe = "{command: {command: [redis-cli, -a, fourth-secret], env: {API_TOKEN: fifth-secret}}}"
    text = FILE.replace("probe: memory}]", f"probe: {probe}}}]  # with fifth-secret")
    changes_of(text.replace("user: shop", "user: shop, path: '/health?token=sixth-secret'"))
    text = admin_client.get(f"/applications/{staging.pk}/yaml/").text
    assert text == export()
    assert "-secret" not in text
    assert credentials.SEALED not in text
    assert "password: 'env:DB_PASSWORD'" in text
    assert changes_of(text, prune=True) == []
    assert sizes.accept(file.load(text, {}).as_experiment).target == "web"
    assert changes_of(text.replace("user: shop", "user: app")) == ["change service db"]
    assert credentials.reveal(Target.objects.get(name="db").connection["password"]) == "first-secret"


def test_services_of_another_team_stay_hidden_and_untouched(staging):
    Target.objects.filter(name="db").update(team=Team.objects.create(name="storage"))
    client = client_of(factories.user("olga"))
    text = client.get("/api/v1/applications/export?application=Shop").json()["yaml"]
    assert not re.search(r"(?i)\bdb\b|DB_|storage|hidden|:2\b", text)
    asked = {"yaml": text.replace("optional: [cache]", ""), "prune": True}
    answer = client.post("/api/v1/applications/apply", asked, "application/json").json()
    assert [change["name"] for change in answer["changes"]] == ["web"]
    assert len(states_of(staging)) == 3
    assert staging.depends_on.count() == 2
    assert client.post("/api/v1/applications/apply", {"yaml": FILE}, "application/json").status_code == 400


def test_apply_needs_the_rights_of_the_pages(db, monkeypatch):
    def post(client, text=FILE):
        return client.post("/api/v1/applications/apply", {"yaml": text}, "application/json")

    owner = factories.user("olga")
    _, secret = Token.make(owner, "reader", Token.Scope.READ)
    assert post(Client(headers={"Authorization": f"Bearer {secret}"})).status_code == 403
    assert post(client_of(factories.user("otto", "operator"))).status_code == 403
    assert "right to use" in post(client_of(owner), FILE.replace("first-secret", "'env:X'")).json()["error"]
    monkeypatch.setenv("OF_SERVER", "value")
    assert "has no value" in post(client_of(owner), FILE.replace("Shop", "${OF_SERVER}")).json()["error"]
    guarded = Environment.objects.create(name="staging", allowed_faults=["kill"])
    assert "doesn't allow pause" in post(client_of(owner)).json()["error"]
    assert not Target.objects.exists()
    guarded.delete()
    assert "hidden" not in post(client_of(owner)).text
    assert Schedule.objects.get().created_by == "olga"
    assert Entry.objects.filter(by="olga", kind="service").exists()


@pytest.mark.parametrize("is_remote", [False, True])
def test_the_commands(db, admin_client, monkeypatch, tmp_path, capsys, is_remote):
    def call(method, path, params=None, json=None):
        if method == "GET":
            return admin_client.get(api_client.PREFIX + path, params).json()
        return admin_client.post(api_client.PREFIX + path, json, "application/json").json()

    monkeypatch.setattr("django.setup", lambda: None)
    monkeypatch.setattr(api_client, "is_asked_for", lambda: is_remote)
    monkeypatch.setattr(api_client, "call", call)
    monkeypatch.setenv("PACE", "10s")
    (path := tmp_path / "shop.yaml").write_text(FILE.replace("10s", "${PACE}"))
    assert main("apply", [str(path)]) == 0
    assert "\n    kills db\n" in capsys.readouterr().out
    monkeypatch.setenv("PACE", "20s")
    assert main("apply", [str(path), "--dry-run"]) == 0
    dry_run = "~ service web\n    look_every: 10s → 20s\n1 change in staging. Dry run: nothing was saved.\n"
    assert capsys.readouterr().out == dry_run
    assert main("export", ["Shop"]) == 0
    assert capsys.readouterr().out == export()
    assert main("apply", [str(tmp_path / "missing.yaml")]) == 3


def test_the_example_of_the_manual_is_valid():
    text = Path(ROOT, "docs/application-file.md").read_text().split("```yaml\n")[1].partition("```")[0]
    assert sizes.accept(file.load(text, {}).as_experiment).target == "web"
