"""The recovery report: its page, its files, its links and its sign-off."""

import csv
import io
import json
import re
import subprocess
from dataclasses import replace
from datetime import date, timedelta

import pytest
from django.core.management import CommandError, call_command
from django.test import Client
from django.urls import reverse
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.roles import Role
from apps.applications.models import RecoveryShare, SignedReport
from apps.assessments import services
from apps.assessments.lists import running
from apps.assessments.models import Finding
from apps.audit.models import Entry
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment
from apps.hours.periods import Period, quarter_of
from apps.runs import retention
from apps.runs.models import Run
from apps.targets.models import Target
from apps.targets.services import delete_target
from tests.apps.applications.conftest import FAILED, perform
from tests.apps.assessments.conftest import client_of
from tests.support.rows import factories
from tests.support.rows.stored_assessments import HARD

JSON = "application/json"
PLANTED = "planted-response"


@pytest.fixture
def url(test_list, shop):
    """Of the report of a list that ran once, and whose experiment failed."""
    failed = replace(FAILED, headline=f"status 500: {PLANTED}")
    perform(running.start(test_list, by="ada", version="=4.1"), HARD, {"sale": failed})
    return f"/applications/{shop.pk}/recovery/"


def checksum_on(page):
    return re.search(r'name="checksum" value="(\w+)"', page.text)[1]


def sign(client, url, comment=""):
    answer = client.post(f"{url}sign/", {"checksum": checksum_on(client.get(url)), "comment": comment})
    assert answer.status_code == 302
    return answer.url


def text_of_pdf(content):
    done = subprocess.run(["pdftotext", "-raw", "-", "-"], input=content, capture_output=True, check=True)
    return " ".join(done.stdout.decode().split())


@pytest.mark.parametrize(
    ("day", "words"),
    [
        ("2026-12-31", "1 October to 31 December 2026"),
        ("2027-01-01", "1 January to 31 March 2027"),
        ("2027-08-31", "1 July to 30 September 2027"),
    ],
)
def test_the_quarter_of_a_day(day, words):
    assert str(quarter_of(date.fromisoformat(day))) == words


def test_a_period_has_whole_days_of_the_dashboard_s_time_zone(settings):
    settings.TIME_ZONE = "Europe/Berlin"
    period = Period(date(2026, 10, 1), date(2026, 12, 31))
    assert [period.start.isoformat(), period.end.isoformat()] == [
        "2026-10-01T00:00:00+02:00",
        "2027-01-01T00:00:00+01:00",
    ]


def test_a_bad_period_gets_its_cause_everywhere(shop, admin_client, tmp_path):
    url = f"/applications/{shop.pk}/recovery"
    for first, last, cause in (
        ("2026-02-30", "2026-03-01", "“2026-02-30” is not a day"),
        ("2026-03-02", "2026-03-01", "2026-03-01 is before the first day"),
        ("2199-01-01", "2199-03-01", "2199-01-01 is in the future"),
        ("2026-01-01", "9999-12-31", "“9999-12-31” is not a day"),
        ("", "2026-03-01", "Enter a date such as"),
    ):
        query = {"from": first, "to": last}
        page, answer = admin_client.get(f"{url}/", query), admin_client.get(f"/api/v1{url}", query)
        assert (page.status_code, answer.status_code) == (400, 400)
        assert cause in page.text
        assert f'value="{last}"' in page.text
        assert cause in answer.json()["error"]
        with pytest.raises(CommandError, match=cause):
            call_command("recovery_report", "shop", "--from", first, "--to", last, output=tmp_path / "a")


def test_the_page_the_files_the_api_and_the_command_agree(url, shop, admin_client, tmp_path):
    assert f'href="{url}"' in admin_client.get(f"/applications/{shop.pk}/").text
    page, data = admin_client.get(url), admin_client.get(f"{url}report/json").json()
    assert data["headline"] == "shop passed 1 of 3 tests"
    assert f"<h1>{data['headline']}</h1>" in page.text
    assert data["checksum"] == checksum_on(page)
    assert admin_client.get(f"/api/v1{url[:-1]}").json() == data
    call_command("recovery_report", "shop", output=tmp_path / "report.json")
    assert json.loads((tmp_path / "report.json").read_text()) == data
    rows = csv.DictReader(io.StringIO(admin_client.get(f"/api/v1{url}report/csv").getvalue().decode()))
    runs = [row for row in rows if row["kind"] == "run"]
    assert sorted((row["name"], row["result"], row["requested_by"], row["version"]) for row in runs) == [
        ("cache is down", "Failed", "ada", "'=4.1"),
        ("db is down", "Passed", "ada", "'=4.1"),
        ("sale", "Failed", "ada", "'=4.1"),
    ]
    earlier = admin_client.get(f"{url}report/json", {"from": "2020-01-01", "to": "2020-03-31"}).json()
    assert (earlier["runs"], earlier["headline"]) == ([], "shop had no tests")


def test_signing_refuses_figures_that_the_user_has_not_seen(url, test_list, admin_client):
    seen = checksum_on(admin_client.get(url))
    perform(running.start(test_list, by="ada"))
    page = admin_client.post(f"{url}sign/", {"checksum": seen, "comment": "<b>Fine</b>"})
    assert page.status_code == 409
    assert "the figures changed after you opened the report" in page.text
    assert "&lt;b&gt;Fine&lt;/b&gt;</textarea>" in page.text
    assert admin_client.post(f"/api/v1{url}sign", {"checksum": seen}, JSON).status_code == 409
    assert not SignedReport.objects.exists()
    for _ in range(2):  # a double click
        signed = admin_client.post(f"/api/v1{url}sign", {"checksum": checksum_on(page)}, JSON).json()
    assert admin_client.get("/api/v1/applications/signed").json()["reports"] == [signed]
    assert [(entry.by, entry.action) for entry in Entry.objects.filter(kind="signed report")] == [
        ("admin", "created")
    ]


def test_only_an_owner_signs_and_shares(url):
    operator = client_of(factories.user("otto", "operator"))
    assert "Sign off" not in operator.get(url).text
    checksum = operator.get(f"{url}report/json").json()["checksum"]
    assert operator.post(f"{url}sign/", {"checksum": checksum}).status_code == 403
    assert operator.post(f"{url}share/", {"days": 7}).status_code == 403


def test_retention_keeps_the_runs_of_a_signed_report(url, test_list, admin_client):
    sign(admin_client, url)
    signed = set(Run.objects.values_list("pk", flat=True))
    perform(running.start(test_list, by="ada"))
    retention.save(retention.Rules(keep_days=1, keep_violated=False), "admin")
    assert retention.sweep(timezone.now() + timedelta(days=9))
    named = {run["run"] for run in admin_client.get(f"{url}report/json").json()["runs"]}
    assert set(Run.objects.values_list("pk", flat=True)) == named & signed != set()


def test_pages_warn_before_they_delete_the_runs_of_a_signed_report(url, admin_client):
    run = Run.objects.get(version__experiment__name="sale")

    def warnings():
        pages = (
            admin_client.post(reverse("runs:act"), {"do": "delete", "all": "1"}),
            admin_client.post(reverse("runs:act"), {"do": "delete", "run": run.pk}),
            admin_client.get(reverse("targets:delete", args=[run.target_id])),
        )
        return ["in a signed recovery report" in page.text for page in pages]

    assert warnings() == [False] * 3
    sign(admin_client, url)
    assert warnings() == [True] * 3


def test_a_signed_report_follows_its_service_and_outlives_it(url, shop, admin_client):
    clients = {}
    for name in ("red", "blue"):
        user = factories.user(name, None)
        teams.set_role(user, Role.OWNER, teams.save(name))
        clients[name] = client_of(user)
    clients["no team"] = client_of(factories.user("nina"))

    def readers():
        listing = {name for name, own in clients.items() if signed in own.get("/applications/signed/").text}
        assert listing == {name for name, own in clients.items() if own.get(signed).status_code == 200}
        return listing

    Target.objects.update(team=teams.named("red"))
    signed = sign(clients["red"], url, "Reviewed")
    before = admin_client.get(f"{signed}report/json").content
    assert readers() == {"red"}
    clients["red"].post(f"{url}share/", {"days": 7})
    Target.objects.update(team=teams.named("blue"))
    assert readers() == {"blue"}
    Run.objects.all().delete()
    delete_experiment(Experiment.objects.get(name="sale"))
    delete_target(Target.objects.get(pk=shop.pk))
    assert readers() == {"blue"}
    assert clients["blue"].post(f"{signed}share/", {"days": 7}, follow=True).status_code == 200
    link = RecoveryShare.objects.get()
    assert Client().get(f"{link.get_absolute_url()}json").content == before
    revoke = f"/applications/shares/{link.pk}/revoke/"
    assert [clients[name].post(revoke).status_code for name in ("red", "blue")] == [404, 302]


@pytest.mark.systems
@pytest.mark.parametrize("is_signed", [False, True])
def test_a_link_shows_no_responses_reasons_or_addresses_of_the_dashboard(url, admin_client, is_signed):
    services.accept(Finding.objects.first(), "planted-reason", "olga")
    path = sign(admin_client, url) if is_signed else url
    page = admin_client.post(f"{path}share/", {"days": 7}, follow=True)
    address = RecoveryShare.objects.get().get_absolute_url()
    assert all(text in page.text for text in (address, PLANTED, "planted-reason"))
    shared = Client().get(address)
    assert shared["Referrer-Policy"] == "no-referrer"
    assert set(re.findall(r'<a [^>]*href="([^"]*)"', shared.text)) == {
        f"{address}{form}" for form in ("pdf", "csv", "json")
    }
    texts = [shared.text, *(Client().get(f"{address}{form}").text for form in ("csv", "json"))]
    for text in (*texts, text_of_pdf(Client().get(f"{address}pdf").content)):
        assert "shop passed 1 of 3 tests" in text
        assert "planted" not in text
        assert "/runs/" not in text


def test_a_link_ends_when_it_is_revoked_and_with_its_user(url, admin_client):
    paul, _olga = factories.user("paul"), factories.user("olga")
    api = f"/api/v1{url}shares"
    revoked, kept, ended = (client_of(paul).post(api, {"days": 7}, JSON).json() for _ in range(3))
    assert Client().get(revoked["url"]).status_code == 200
    admin_client.delete(f"/api/v1/applications/shares/{revoked['id']}")
    assert "Link to a recovery report" in admin_client.get(f"/people/{paul.pk}/deactivate/").text
    admin_client.post(f"/people/{paul.pk}/deactivate/", {f"recoverylink-{kept['id']}": "olga"})
    assert [Client().get(link["url"]).status_code for link in (revoked, kept, ended)] == [404, 200, 404]
    assert [link["made_by"] for link in admin_client.get(api).json()["shares"]] == ["paul", "olga", "paul"]
    actions = Entry.objects.filter(kind="recovery report link").values_list("action", flat=True)
    assert sorted(actions) == ["changed", *["created"] * 3, "revoked", "revoked"]
    assert kept["url"].split("/")[-2] not in str(list(Entry.objects.values()))
