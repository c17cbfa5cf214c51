"""The table of single calls: on pages, in exports, in a verification, and hidden from other teams."""

import re
import subprocess
from collections.abc import Iterator
from dataclasses import replace

import pytest
from django.core.management import call_command
from django.test import Client

from apps.accounts.models import Team
from apps.assessments import findings, services
from apps.assessments.models import Assessment, Finding
from apps.assessments.page_parts.files import FILES
from apps.notifications.models import Notice, Route
from apps.reports import _call_tree
from apps.reports.services import share
from apps.runs import transitions
from apps.runs.access import call_names
from apps.runs.models import Run
from apps.runs.visibility.involved import of_services
from apps.targets.models import Target
from chaosboard.management.commands import assess
from engine.formats.text import shorten
from engine.judge.calls.call_table import circumstance
from engine.judge.result_parts.traced_calls import CallProblem, TracedCall
from tests.apps.assessments.test_privacy import viewer
from tests.support.rows import stored_calls
from tests.support.rows.stored_calls import FIXED, HANDLED, INSERT, WEAK, call

pytestmark = pytest.mark.systems
KEY = "duplicate-effect:shop:db"
ENTRIES = [f"order: {INSERT}: response-lost", f"order: {INSERT}: response-cut"]


@pytest.fixture(autouse=True)
def _supported() -> Iterator[None]:
    with stored_calls.supported():
        yield


def text_of(client: Client, address: str) -> str:
    answer = client.get(address)
    assert answer.status_code == 200, address
    content = answer.getvalue()
    if content.startswith(b"%PDF"):
        content = b" ".join(subprocess.check_output(["pdftotext", "-", "-"], input=content).split())
    return content.decode()


def report_rows(run: Run, *rows: TracedCall) -> None:
    data = {"name": "calls", "value": [row.public().to_dict() for row in rows], "text": "1 of 8 tried"}
    run.events.create(n=run.events.count() + 1, at=3.0, kind="fact", data=data)


def test_the_tab_shows_each_result_and_links_a_defect_to_its_finding(
    shop: Target, admin_client: Client
) -> None:
    assessment = stored_calls.assessed(shop)
    row, page = Finding.objects.get(key=KEY), text_of(admin_client, assessment.get_absolute_url())
    tab = page[page.index('id="calls"') : page.index('id="matrix"')]
    assert re.findall(r"<h2>(.*?)</h2>", tab) == ["Journey order", "Background calls", "Left out"]
    table = tab[: tab.index("call-finding")]
    assert set(re.findall(r'class="pill (\w+)"[^>]*>([^<]+)<', table)) == {
        ("bad", "Stored twice"), ("warn", "Error, but stored"), ("warn", "Logged out"),
        ("ok", "Handled"), ("ok", "Clean error"), ("unknown", "Left out"),
    }  # fmt: skip
    assert "1 of 3 tries" in table
    assert "<b>orders" not in page
    assert table.count(f'<a class="pill bad" href="{row.get_absolute_url()}"') == 2
    assert f"chaosboard assess shop --verify {KEY}" in tab
    assert "Verify fix" in tab
    assert "(tested on " in page
    assert [column for column in services.report_of(assessment).columns if column[0] == column[1]] == []

    aim = re.findall(r'class="aim" href="([^"]+)"', table)[0].replace("&amp;", "&")
    assert 'value="GET session:?"' in text_of(admin_client, aim)
    assert row.fault == "fail-call"
    own = text_of(admin_client, row.get_absolute_url())
    assert "<dt>Call</dt>" in own
    assert "Timeline" not in own
    for address in (f"{assessment.get_absolute_url()}report/pdf", f"/runs/{row.run_id}/report/"):
        assert "DELETE FROM sessions" in text_of(admin_client, address)
    assert admin_client.get(f"/api/v1/findings/{row.pk}").json()["shown_by"] == ENTRIES


def test_each_call_stands_below_the_one_that_led_to_it() -> None:
    timed = [
        ("front", "cart", 0.0, 0.5),
        ("front", "ads", 0.1, 0.1),
        ("cart", "db", 0.3, 0.1),
        ("cart", "log", 0.7, 0.1),
    ]
    calls = [
        TracedCall(i, "order", service, to, "GET /", at=at, took=took)
        for i, (service, to, at, took) in enumerate(timed)
    ]
    tree = [(branch.call.dependency, branch.depth) for branch in _call_tree.branches(calls)]
    assert tree == [("cart", 0), ("db", 1), ("ads", 0), ("log", 0)]


def test_many_calls_fold_but_no_problem_does(shop: Target, admin_client: Client) -> None:
    plain = (call(n, "db", f"GET item{n}", HANDLED) for n in range(5, 305))
    assessment = stored_calls.assessed(shop, (*plain, replace(WEAK[2], at=0.09)))
    page = text_of(admin_client, assessment.get_absolute_url())
    unfolded, fold, _ = page.partition("<summary>270 more calls without a problem")
    assert fold
    assert unfolded.count("<code>GET item") == 30
    assert "Stored twice" in unfolded


def test_the_table_fills_from_the_events_of_the_run(shop: Target, admin_client: Client) -> None:
    assessment = services.begin(shop, stored_calls.ONLY_CALLS, by="root")
    address, run = assessment.get_absolute_url(), Run.objects.get()
    assert "Tracing the calls" in text_of(admin_client, address)
    report_rows(run, WEAK[1], FIXED[0])
    report_rows(run, replace(WEAK[2], id=FIXED[0].id))
    part = text_of(admin_client, f"{address}progress/?calls=0")
    assert part.count('<th scope="row">') == 2
    assert "Stored twice" in part
    assert "?calls=2" in part
    assert admin_client.get(f"{address}progress/?calls=2").status_code == 204


def test_verify_fix_repeats_only_what_showed_the_finding(shop: Target, admin_client: Client) -> None:
    stored_calls.assessed(shop)
    row = Finding.objects.get(key=KEY)
    admin_client.post(f"{row.get_absolute_url()}again/")
    (fault,) = Run.objects.get(state="queued").version.document["faults"]
    assert (fault["fail-call"]["to"], fault["fail-call"]["only"]) == ("db", ENTRIES)
    stored_calls.perform(row.checks.get(), FIXED)
    assert dict(Finding.objects.values_list("key", "state")) == {
        KEY: "closed",
        "duplicate-effect:shop:cache:risk": "open",
    }
    assert "Handled when the response of db to INSERT" in text_of(admin_client, row.get_absolute_url())


def test_the_command_says_by_its_status_whether_the_finding_is_fixed(
    shop: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    def status(key: str, rows: tuple[TracedCall, ...] = ()) -> object:
        monkeypatch.setattr(
            assess, "sleep", lambda _: stored_calls.perform(Assessment.objects.all()[0], rows)
        )
        try:
            call_command("assess", "shop", "--verify", key)
        except SystemExit as end:
            return end.code
        return 0

    first = stored_calls.assessed(shop)
    monkeypatch.setattr(assess, "has_worker", lambda: True)
    assert [status("crash:shop"), status(KEY, WEAK[2:3]), status(KEY), status(KEY, FIXED)] == [3, 1, 2, 0]
    assert Finding.objects.get(key=KEY).state == "closed"
    assert services.latest(shop) == first


def test_services_named_risk_or_calls_can_be_renamed(shop: Target) -> None:
    stored_calls.assessed(shop)
    row = Finding.objects.get(is_risk=True)
    row.involved += [{"name": "risk", "key": 901}, {"name": "calls", "key": 902}]
    found = findings.with_service_names(row, {shop.pk: "store", 901: "fraud", 902: "phone"})
    assert (found.key, found.step) == ("duplicate-effect:store:cache:risk", "(calls)")


def test_another_team_and_a_shared_link_get_no_name_of_a_call(shop: Target) -> None:
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name="red")
    Target.objects.update(team=blue)
    Route.objects.update(team=blue)
    Target.objects.filter(name="db").update(team=red)
    shop.refresh_from_db()
    both, own = viewer("blue", "red"), viewer("blue")
    rows = (*WEAK, call(5, "db", "INSERT INTO mails", stored_calls.LEFT_OUT))
    first, run = services.begin(shop, stored_calls.ONLY_CALLS, by="root"), Run.objects.get()
    report_rows(run, *rows)
    stored_calls.perform(first, rows)
    row = Finding.objects.get(key=KEY)
    check = services.run_again(row, "root")
    active = transitions.claim(Run.objects.get(state="queued").pk)
    assert active
    Run.objects.update(involved=of_services(["shop", "db", "cache"]))
    report_rows(active, WEAK[2])
    addresses = [
        "/findings/", f"/findings/{row.pk}/", f"/api/v1/findings/{row.pk}", f"/assessments/{first.pk}/",
        *(f"/assessments/{first.pk}/report/{form}" for form in FILES),
        f"/assessments/{check.pk}/", f"/assessments/{check.pk}/progress/?calls=0",
        f"/api/v1/assessments/{check.pk}/plan", f"/api/v1/experiments/{active.version.experiment_id}",
        f"/runs/{run.pk}/report/", f"/api/v1/runs/{run.pk}", f"/api/v1/runs/{run.pk}/events", f"/api/v1/runs/{run.pk}/result",
        *(f"/api/v1/runs/{run.pk}/report/{form}" for form in ("json", "junit", "html")),
    ]  # fmt: skip
    assert [address for address in addresses if "INSERT" not in text_of(both, address)] == []
    assert [address for address in addresses if "INSERT" in text_of(own, address)] == []
    report = own.get(f"/api/v1/assessments/{first.pk}/report/json").json()
    assert [each["call"] for each in report["calls"]] == [stored_calls.SESSION]
    assert not re.search(r"\bdb\b", text_of(own, f"/api/v1/runs/{run.pk}/report/json"))
    assert stored_calls.ANSWER not in text_of(own, f"/api/v1/runs/{run.pk}/report/json")
    assert "to a call was lost" in Notice.objects.get(title__contains="finding").text

    Target.objects.update(team=blue)
    link = share(Run.objects.get(pk=run.pk), 7, "root").get_absolute_url()
    for address in (link, *(f"{link}{form}" for form in ("json", "html", "junit"))):
        assert not re.search("INSERT|session:", text_of(Client(headers={"Host": "localhost"}), address)), (
            address
        )


def test_a_crash_does_not_name_the_call_of_a_hidden_third_service(shop: Target) -> None:
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name="red")
    Target.objects.update(team=blue)
    Target.objects.filter(name="cache").update(team=red)
    shop.refresh_from_db()
    exited = CallProblem("crash", "defect", "shop exited", service="shop", agreeing=3)
    rows = (call(1, "db", INSERT, replace(stored_calls.DEFECT, result="crash", problems=(exited,))),)
    stored_calls.perform(services.begin(shop, stored_calls.ONLY_CALLS, by="root"), rows)
    address = f"/api/v1/findings/{Finding.objects.get(key__startswith='crash:').pk}"
    assert "INSERT" in text_of(viewer("blue", "red"), address)
    assert "INSERT" not in text_of(viewer("blue"), address)


def test_no_sentence_keeps_the_name_also_when_it_is_cut_off() -> None:
    row = replace(call(1, "main db", "UPDATE SECRET, SELECT … FROM SECRET", *[HANDLED] * 4), number=2)
    for result in (*row.results, replace(row.results[3], status=503, times=2)):
        whole = f"Crash {circumstance(row, result)}"
        assert "a call" in call_names.in_text(whole)
        for length in range(20, len(whole) + 1):
            assert "SECRET" not in call_names.in_text(shorten(whole, length) + "; +2 more" * (length % 2))


def test_a_partial_effect_is_linked_from_the_calls_to_each_dependency(
    shop: Target, admin_client: Client
) -> None:
    alone = CallProblem(
        "partial-effect", "defect", "A failed request was charged, but not stored", agreeing=3
    )
    cell = replace(stored_calls.DEFECT, result=alone.kind, label="Charged, not stored", problems=(alone,))
    assessment = stored_calls.assessed(
        shop, (call(1, "db", INSERT, cell), call(2, "cache", "SET cart:?", cell))
    )
    link = f'<a class="pill bad" href="{Finding.objects.get().get_absolute_url()}"'
    assert text_of(admin_client, assessment.get_absolute_url()).count(link) == 2
