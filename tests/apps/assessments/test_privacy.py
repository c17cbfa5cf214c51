"""What a finding quotes of a service reaches only that service's team."""

import subprocess
from dataclasses import replace

import pytest
from django.test import Client

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.assessments import _private, findings, keeping, services
from apps.assessments.models import Finding
from apps.assessments.page_parts.files import FILES
from apps.audit.models import Entry
from apps.notifications.models import Notice, Route
from apps.reports.services import share
from apps.runs.models import Run
from apps.runs.visibility.involved import of_services
from apps.status.models import StatusPage
from apps.targets.models import Target
from engine.assessment.result import Excerpt
from tests.apps.assessments.conftest import client_of
from tests.support.rows import factories
from tests.support.rows.explained import LOCATION, PLANTED, TRACEBACK, explain
from tests.support.rows.stored_assessments import CACHE_DOWN, HARD, end, result_of

pytestmark = pytest.mark.systems


@pytest.fixture
def row(shop: Target) -> Finding:
    """The shop of team blue logs a traceback in each run on the cache of team red."""
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name="red")
    Target.objects.update(team=blue)
    Route.objects.update(team=blue)
    Target.objects.filter(name="cache").update(team=red)
    shop.refresh_from_db()
    assessment = services.begin(shop, CACHE_DOWN, by="root")
    log = {"service": "shop", "at": 6.0, "last_at": 7.0, "count": 9, "new": True}
    of_cache = f"{TRACEBACK} from cache".replace(
        "requests", "caching"
    )  # an HTTP client's would not be quoted
    log |= {"level": "error", "pattern": PLANTED, "text": of_cache, "root": "/app", "source": PLANTED}
    while run := services.current_run(assessment):
        Run.objects.update(involved=of_services(["cache", "shop"]))
        result = result_of(run, HARD)
        logs = [log | {"fault": result.faults[0].id, "node": node} for node in ("shop-n1", "shop-n2")]
        end(run, replace(result, measurements={"logs": logs}))
    found: Finding = Finding.objects.get()
    assert f"18 times at {LOCATION}" in found.shown.cause
    return found


def viewer(*names: str) -> Client:
    user = factories.user("-".join(names), None)
    for team in Team.objects.filter(name__in=names):
        teams.set_role(user, Role.VIEWER, team)
    return client_of(user)


def telling(client: Client, addresses: list[str]) -> list[str]:
    """The addresses whose answers have planted text. Each must answer."""
    found = []
    for address in addresses:
        answer = client.get(address)
        assert answer.status_code == 200, address
        content = answer.getvalue()
        if content.startswith(b"%PDF"):
            content = subprocess.check_output(["pdftotext", "-", "-"], input=content)
        found += [address] * (PLANTED.encode() in content)
    return found


def test_another_team_gets_the_finding_without_what_it_quotes(row: Finding) -> None:
    explain(row, service="cache")
    own = f"/assessments/{row.assessment_id}"
    addresses = [
        "/", "/findings/", f"/findings/{row.pk}/", f"/services/{row.target_id}/", f"{own}/", f"{own}/progress/",
        "/changes/?findings=", "/api/v1/findings", f"/api/v1/findings/{row.pk}",
        f"/api/v1{own}/report/json?baseline={row.assessment_id}",
        *(f"{own}/report/{form}" for form in FILES),
        *(f"/api/v1{own}/report/{form}" for form in FILES if form != "pdf"),
    ]  # fmt: skip
    assert telling(viewer("blue", "red"), addresses) == addresses
    blue = viewer("blue")
    assert telling(blue, addresses) == []
    shown = blue.get(f"/api/v1/findings/{row.pk}").json()
    assert shown["missing"] == "Only the team that owns the service can see its logs and code."
    assert shown["fix"].startswith("Make hidden-service-")
    assert viewer("red").get(row.get_absolute_url()).status_code == 404


def test_each_excerpt_follows_its_own_service_also_when_that_is_renamed(row: Finding) -> None:
    names = ("shop", "cache", "unknown")
    explain(row, evidence=tuple(Excerpt("response", "", 1.0, str(i), name) for i, name in enumerate(names)))
    blue = viewer("blue")
    for present in ({}, {row.target_id: "cache", Target.objects.get(name="cache").pk: "shop"}):
        findings.follow_names(row, present)
        shown = blue.get(f"/api/v1/findings/{row.pk}").json()
        assert ([excerpt["text"] for excerpt in shown["evidence"]], shown["location"]) == (["0"], LOCATION)


def test_another_team_gets_no_former_name_and_the_fix_for_a_library_as_it_is(row: Finding) -> None:
    fix = "Catch `cache.CacheError`."
    explain(row, text="shop failed while cache was down.", library="cache", fix=fix)
    blue, cache = viewer("blue"), Target.objects.get(name="cache").pk
    for name in ("cache", "sessions", "carts"):
        findings.follow_names(row, {cache: name})
        shown = blue.get(f"/api/v1/findings/{row.pk}").json()
        assert (shown["text"], shown["fix"]) == (f"shop failed while hidden-service-{cache} was down.", fix)


def test_the_run_tells_nothing_to_the_team_that_got_the_fault(row: Finding) -> None:
    run = f"/runs/{explain(row).run_id}"
    addresses = [f"{run}/", f"{run}/report/", f"{run}/report.json", f"/api/v1{run}", f"/api/v1{run}/result"]
    addresses += [f"{run}/report/{form}" for form in ("html", "json", "junit")]
    assert f"/api/v1{run}/result" in telling(viewer("blue", "red"), addresses)
    assert telling(viewer("red"), addresses) == []


def test_nothing_goes_to_people_without_a_login_or_into_the_audit_log(row: Finding, shop: Target) -> None:
    Target.objects.update(team=shop.team)
    link = f"/shared/{share(Run.objects.get(findings=explain(row)), 7, 'ada').token}/"
    page = StatusPage.objects.create(title="Shop", public=True, key="shop", team=shop.team)
    page.services.create(target=shop, name="Shop")
    addresses = [
        link,
        *(link + form for form in ("html", "json", "junit", "pdf")),
        "/status/shop/",
        "/status/shop/wall/",
    ]
    assert telling(Client(headers={"Host": "localhost"}), addresses) == []
    assert telling(viewer("blue"), ["/weekly/preview/"]) == []

    services.accept(row, "Known.", "ada")
    services.reopen(row, "ada")
    keeping.follow_service_deletion(shop)
    for model in (Notice, Entry):  # webhooks and e-mails send a notice
        stored = str(list(model.objects.values()))
        assert ("marked optional" in stored, PLANTED in stored) == (True, False)


def test_coverage_names_a_call_only_to_the_teams_of_both_services() -> None:
    row = {
        "service": "api",
        "dependency": "db",
        "question": "calls",
        "call": "GET cart",
        "reason": "GET cart hung",
    }
    for seen, times in (({"api", "db"}, 2), ({"api"}, 0), ({"db"}, 0)):
        assert (
            str(_private.redact_report({"coverage_table": [row]}, seen, sees_all=False)).count("GET cart")
            == times
        )
