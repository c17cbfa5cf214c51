"""One habit is one finding on each page, with a row for each call."""

from dataclasses import replace

import pytest
from django.utils.html import strip_tags

from apps.assessments import services
from apps.assessments.models import Finding
from apps.assessments.page_parts import pages_charts
from apps.targets.models import Environment
from engine.assessment import Options
from tests.support.records import assessed
from tests.support.records.assessed import Taken
from tests.support.rows.stored_assessments import perform

HANGS = Taken(33.0, ["browse", "order"], waiting=32.8)


@pytest.mark.slow
def test_two_calls_without_a_timeout_are_one_defect_everywhere(admin_client, shop) -> None:
    changes = {f"all -> {name}#hanging": HANGS for name in ("db", "cache")}
    assessment = perform(services.begin(shop, Options(only=("hanging",)), by="ada"), changes)
    rows = Finding.objects.filter(key__startswith="no-timeout")
    assert (rows.count(), Finding.objects.count()) == (2, 2)
    own = f"/services/{shop.pk}/"
    pages = {
        url: admin_client.get(url).text for url in (assessment.get_absolute_url(), "/findings/", "/", own)
    }
    for url in (assessment.get_absolute_url(), "/findings/"):
        assert pages[url].count(" on 2 calls of shop</h3>") == 1
    for url in (assessment.get_absolute_url(), "/findings/", own):
        assert all(f'href="{row.get_absolute_url()}"' in pages[url] for row in rows)
    assert assessment.report["headline"].startswith("1 defect")
    assert "<h2>1 open finding</h2>" in pages["/findings/"]
    assert "1 open finding in shop" in pages[own]
    assert "Open defects 1 1 new " in " ".join(strip_tags(pages["/"].replace("><", "> <")).split())
    assert pages["/"].count("on 2 calls of shop") == 1


@pytest.mark.slow
def test_a_single_card_names_its_call_in_its_title(admin_client, shop) -> None:
    step = "all -> db#hanging"
    assessment = perform(services.begin(shop, Options(only=(step,)), by="ada"), {step: HANGS})
    assert "No timeout</a> from shop to db</h3>" in admin_client.get(assessment.get_absolute_url()).text


def test_a_chart_shows_the_whole_wait_although_another_call_was_held_meanwhile() -> None:
    result = assessed.result(assessed.step("api", "db", ["hanging"] * 3), [HANGS] * 3)
    first, second, third = result.faults
    result = replace(result, faults=(first, replace(second, injected_at=10.0), third))
    finding = replace(assessed.example_report().findings[0], fault=first.id)
    assert pages_charts._fault_window(finding, result)[2] == third.injected_at


@pytest.mark.slow
def test_restarts_are_preselected_outside_production(admin_client, shop) -> None:
    def is_checked():
        return (
            'aria-describedby="restart-help" checked' in admin_client.get(f"/services/{shop.pk}/assess/").text
        )

    Environment.objects.update(name="staging")
    assert is_checked()
    Environment.objects.update(name="Production")
    assert not is_checked()
    Environment.objects.update(name="live", confirmation="typed")
    assert not is_checked()


@pytest.mark.slow
def test_each_call_of_a_habit_has_its_actions_and_its_reason(admin_client, shop) -> None:
    changes = {f"all -> {name}#hanging": HANGS for name in ("db", "cache")}
    own = perform(services.begin(shop, Options(only=("hanging",)), by="ada"), changes).get_absolute_url()
    page = admin_client.get(own).text
    assert (page.count(">Copy as issue<"), page.count('data-dialog="accept-')) == (2, 2)
    for row in Finding.objects.all():
        services.accept(row, f"{row.shown.dependency} is local", "olga")
    for url in (own, "/findings/?state=accepted"):
        page = admin_client.get(url).text
        assert [page.count(words) for words in ("Accepted by olga", "db is local", "cache is local")] == [
            2,
            1,
            1,
        ]
