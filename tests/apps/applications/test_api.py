"""The API of applications, and what its exports show to whom."""

import json
import re
from dataclasses import replace

import httpx
import pytest
from django.test import Client

from apps.accounts.models import Team, Token
from apps.assessments.lists import running
from apps.assessments.lists.models import ListedTest
from apps.assessments.models import Assessment
from apps.assessments.shared_links import create_link
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.targets.models import Target
from chaosboard.mcp.tools import server
from tests.apps.applications.conftest import FAILED, perform
from tests.apps.assessments.conftest import client_of
from tests.chaosboard.test_api import Script
from tests.support.rows import factories
from tests.whole.test_mcp import apart


@pytest.fixture
def api(admin_user):
    return Script(Token.make(admin_user, "pipeline")[1])


def states_in(application):
    return {test["title"]: test["state"] for test in application["tests"]}


def test_a_list_is_made_run_and_read(shop, api):
    url = f"/applications/{shop.pk}"
    assert api("GET", url)[1]["needs_proposals"]
    assert api("POST", f"{url}/run")[0] == 409
    proposal = next(one for one in api("POST", f"{url}/propose")[1]["proposals"] if one["question"] == "down")
    sale = save_experiment(factories.document("db", name="sale"), by="ada")
    (own,) = api("GET", url)[1]["tests"]
    assert api("POST", f"{url}/tests/remove", {"tests": [own["id"]]})[1]["tests"] == []
    _, added = api("POST", f"{url}/tests", {"tests": [proposal["offer"]], "experiments": [sale.pk]})
    assert states_in(added) == {proposal["title"]: "never-run", "sale": "never-run"}

    status, started = api("POST", f"{url}/run", {"version": "2.4", "tests": [own["id"]]})
    assert (status, started["steps"], started["target_version"]) == (202, 1, "2.4")
    assert api("GET", url)[1]["active_assessment"] == started["id"]
    perform(Assessment.objects.get(), experiments={"sale": FAILED})
    _, read = api("GET", url)
    failed = next(test for test in read["tests"] if test["title"] == "sale")
    assert (failed["state"], failed["result"]["version"], read["tested_versions"]) == (
        "failed",
        "2.4",
        ["2.4"],
    )
    assert states_in(api("GET", f"{url}?version=2.5")[1])["sale"] == "never-run"
    (listed,) = api("GET", "/applications?q=sho")[1]["applications"]
    assert listed["counts"] == {"passed": 0, "failed": 1, "outdated": 0, "never_run": 1}
    assert api("GET", "/applications?environment=other")[1]["total"] == 0


def test_what_is_unknown_or_stale_is_refused(test_list, shop, api):
    url = f"/applications/{shop.pk}"
    _, before = api("GET", url)
    proposal = before["proposals"][0]
    for method, path, data in (
        ("POST", "/run", {"only": ["db"]}),
        ("POST", "/run", {"tests": [proposal["id"]]}),
        ("POST", "/run", {"version": 2}),
        ("POST", "/tests", {"tests": [proposal["id"]], "experiments": [999]}),
        ("POST", "/tests/remove", {"tests": [[1]]}),
        ("PUT", "", {"name": "Orders", "settings": {"quick": True}}),
    ):
        assert api(method, url + path, data)[0] == 400, data
    assert api("POST", f"{url}/run", {"tests": []})[0] == 409
    assert api("GET", url)[1] == before
    ListedTest.objects.filter(pk=proposal["id"]).update(needed=["down stops 1"])
    assert api("POST", f"{url}/tests", {"tests": [proposal["offer"]]})[0] == 409
    change = {"name": "Orders", "settings": {"restart": True}, "version": before["version"]}
    _, changed = api("PUT", url, change)
    assert (changed["name"], changed["settings"]["restart"]) == ("Orders", True)
    assert api("PUT", url, change | {"name": "other"})[0] == 409


def test_a_token_for_runs_changes_no_list(test_list, shop, admin_user):
    api, url = Script(Token.make(admin_user, "runs", Token.Scope.RUN)[1]), f"/applications/{shop.pk}"
    calls = [("PUT", ""), ("POST", "/tests"), ("POST", "/tests/remove"), ("POST", "/run")]
    assert [api(method, url + path, {})[0] for method, path in calls] == [403, 403, 403, 202]


def test_no_reader_learns_the_experiments_or_errors_of_another_team(test_list, shop, admin_client):
    for service, name in (("db", "secret drill"), ("db", "secret plan"), ("shop", "own plan")):
        save_experiment(factories.document(service, name=name), by="ada")
    Experiment.objects.filter(name="secret plan").update(problem="secret node is gone")
    Experiment.objects.filter(name="own plan").update(problem="internal.test is not allowed")
    assessment = running.start(test_list, by="ada")
    perform(assessment, experiments={"secret drill": replace(FAILED, headline="secret headline")})
    report = assessment.report
    report["tests"][0]["text"] = "Run 1 did not start. db: secret log line"
    Assessment.objects.update(report=report)
    db = Target.objects.get(name="db")
    Target.objects.filter(pk=db.pk).update(team=Team.objects.create(name="red"))

    own, shared = f"assessments/{assessment.pk}", create_link(assessment, 1, "ada").get_absolute_url()
    paths = [
        f"/api/v1/{own}{part}" for part in ("", "/plan", "/report/json", "/report/junit", "/report/markdown")
    ]
    paths += [f"/{own}/", f"/applications/{shop.pk}/", f"/api/v1/applications/{shop.pk}"]
    bob = client_of(factories.user("bob"))
    for path in paths:
        assert "secret" in admin_client.get(path).text, path
        answer = bob.get(path)
        assert (answer.status_code, re.findall(".{0,60}secret.*", answer.text)) == (200, []), path
    for form in ("", "json", "junit", "markdown"):
        text = Client(headers={"Host": "localhost"}).get(shared + form).text
        assert f"of hidden-service-{db.pk}" in text, form
        assert [word for word in ("secret", "internal.test", "/runs/") if word in text] == [], form
    assert "internal.test" in json.dumps(bob.get(f"/api/v1/{own}/report/json").json()["tests"])
    assert bob.get(f"/api/v1/applications/{db.pk}").status_code == 404


def test_the_tools_of_an_assistant_call_the_same_operations():
    sent = []

    def answer(request):
        sent.append((request.method, request.url.raw_path.decode(), json.loads(request.content or "null")))
        return httpx.Response(200, json={})

    tools = server(
        lambda _: httpx.AsyncClient(base_url="http://board", transport=httpx.MockTransport(answer))
    )
    apart(tools.call_tool("list_applications", {}))
    apart(tools.call_tool("get_application", {"application": 7, "version": "2.4"}))
    apart(tools.call_tool("run_tests", {"application": 7, "version": "2.4"}))
    assert sent == [
        ("GET", "/api/v1/applications?q=&page=1", None),
        ("GET", "/api/v1/applications/7?version=2.4", None),
        ("POST", "/api/v1/applications/7/run", {"version": "2.4", "confirm": ""}),
    ]
