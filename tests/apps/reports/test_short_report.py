"""A report says each thing once, and its default PDF stays short."""

import re
import subprocess
from dataclasses import replace

import pytest

from apps.reports import contents, services
from apps.reports.files import exports
from apps.reports.files.rendering import process
from engine.judge.headline import reasons
from engine.judge.result import Recovery, Users
from engine.judge.result_parts.journey_result import Backlog, DelayPoint, EffectResult, JourneyResult
from engine.judge.users import with_late_work
from engine.records.verdict import Judgement, Verdict
from tests.apps.reports import test_cluster_run as clusters
from tests.apps.reports.test_contents import _state
from tests.apps.reports.test_evidence import words
from tests.apps.reports.test_first_screen import FAILED, PROBES, part, stored
from tests.dev import recorded_runs
from tests.support.rows import cluster_runs

__all__ = ["_state"]
pytestmark = pytest.mark.django_db
PRECISION = "Times are accurate to 2 s."


def with_slower_checks(run):
    run.events.create(n=1000, at=0, kind="note", data={"text": PRECISION, "check_interval": 2.0})
    return run


def pages_of(pdf):
    text = subprocess.check_output(["pdftotext", "-raw", "-", "-"], input=pdf).decode()
    return [" ".join(page.split()) for page in text.split("\f")[:-1]]


@pytest.mark.slow
def test_the_card_does_not_repeat_a_loss_and_each_figure_has_one_line(admin_client):
    run = cluster_runs.store(recorded_runs.folders(recorded_runs.WITNESS)["voting-kill-redis/run"])
    top = admin_client.get(run.get_absolute_url()).text.partition("<h1")[2].partition('id="timeline"')[0]
    assert words(top).count("1 of 106") == 2  # the headline and the figure
    assert top.count("<dd") == 8
    assert "Open finding" in top


@pytest.mark.slow
def test_a_cluster_names_its_loss_before_its_two_leaders():
    lost, two_leaders = reasons(contents.report(clusters.stored("lost")))[:2]
    assert "acknowledged writes lost" in lost
    assert two_leaders.startswith("Two leaders")


def test_a_reason_begins_with_a_capital_unless_it_begins_with_a_name():
    limit = Judgement("shop: recovers", Verdict.VIOLATED, "shop: not recovered")
    check = Judgement("linearizable", Verdict.VIOLATED, "a read was stale")
    assert reasons(replace(FAILED, expectations=(limit,), checks=(check,))) == [
        "A read was stale",
        limit.headline,
    ]


def test_a_run_of_an_earlier_release_shows_no_margin():
    old = Judgement("recovers", Verdict.HELD, "Recovered in 6.00 s", "≤ 9 s", "6.00 s ± 99.9 ms")
    assert "±" not in exports.as_html(stored(replace(FAILED, expectations=(old,))))


def test_a_worker_that_stored_nothing_for_a_while_is_not_called_recovered():
    effect = EffectResult("stored", "once", Verdict.VIOLATED, "", 64, lost=1, delay=21.0)
    journey = JourneyResult("event", "", (), 64, 64, 1.0, None, None, effects=(effect,))
    users = Users("entry", ("nginx",), Recovery(availability=1.0))
    page = exports.as_html(stored(replace(FAILED, impact="unaffected", users=users, journeys=(journey,))))
    assert part(page, 'data-figure="recovery"').startswith(
        "Recovery time No outage but events were up to 21 s late"
    )
    assert "recovered in" not in page


def test_late_work_is_charted_and_exported():
    points, backlog = (DelayPoint(0.0, 0.2), DelayPoint(5.0, 87.0)), Backlog("f0", 5.0, 92.0)
    effect = EffectResult("stored", "once", Verdict.HELD, "", 64, delay=87.0, delays=points, backlog=backlog)
    journey = JourneyResult("order", "", (), 64, 64, 1.0, None, None, effects=(effect,))
    users = Users("entry", ("nginx",), Recovery(availability=1.0))
    run = stored(with_late_work(replace(FAILED, impact="unaffected", users=users, journeys=(journey,))))

    page = exports.as_html(run)
    assert part(page, 'id="data-delay"').startswith("Data delay 0 to 100 s")
    assert part(page, 'data-strip="Users"') == "Users up to 87 s late"
    assert "Work was delayed" in page
    assert (
        re.findall(r"(?i)users unaffected|no outage|noticed nothing", part(page, 'id="timeline"', "section"))
        == []
    )
    assert "journey.order.stored.delay," in b"".join(exports.as_csv(run)).decode()


def test_a_timeline_does_not_call_users_unaffected_beside_a_loss():
    effect = EffectResult("stored", "once", Verdict.VIOLATED, "", 145, lost=37)
    journey = JourneyResult("order", "", (), 145, 145, 1.0, None, None, effects=(effect,))
    users = Users("entry", ("nginx",), Recovery(availability=1.0))
    page = exports.as_html(stored(replace(FAILED, impact="unaffected", users=users, journeys=(journey,))))
    assert part(page, 'data-strip="Users"') == "Users 37 orders lost"


def test_an_amber_strip_does_not_say_that_its_checks_stayed_up():
    run = stored(FAILED)
    event = run.events.get(kind="interval", at=6)
    event.data["probes"]["mail"]["p50"] = 2.0
    event.save()
    assert part(exports.as_html(run), 'data-strip="mail"') == "mail briefly degraded"


def test_the_card_states_the_precision_of_slower_checks():
    assert PRECISION in part(exports.as_html(with_slower_checks(stored(FAILED))), 'id="next-step"', "section")


@pytest.mark.systems
@pytest.mark.parametrize("lines_of_notes", [1, 200])
def test_the_pdf_of_a_large_run_has_at_most_three_pages(admin_client, lines_of_notes):
    probes = (*PROBES, *(Recovery(f"s{i}", "mail", availability=1.0) for i in range(60)))
    passed = tuple(Judgement(f"s{i}: recovers", Verdict.HELD, "Recovered") for i in range(60))
    faults = tuple(replace(FAILED.faults[0], id=f"f{i}") for i in range(40))
    result = replace(
        FAILED, probes=probes, services=probes, faults=faults, expectations=passed + FAILED.expectations
    )
    run = with_slower_checks(stored(result))
    services.note(run, "Add a replica.\n" * lines_of_notes, "decision", "ada")
    pages = pages_of(admin_client.get(f"/runs/{run.pk}/report/pdf").content)
    assert len(pages) <= 3
    assert PRECISION in pages[0]
    for kept in ("Failed Recovery time for users", "Not listed: 50 more", "Add a replica."):
        assert kept in " ".join(pages)
    assert ("has everything else" in pages[-1]) is (lines_of_notes > 1)


@pytest.mark.systems
def test_the_full_pdf_has_all_figures_without_their_keys(client):
    link = services.share(stored(FAILED), 1, "ada").get_absolute_url()
    assert f"{link}pdf-full" in client.get(link).text
    text = " ".join(pages_of(client.get(f"{link}pdf-full").content))
    assert "All metrics" in text
    assert re.findall(r"judged\.\d|time_to_|violated|healed", text) == []


@pytest.mark.slow
def test_a_pdf_writes_nothing_into_the_log(capfd):
    run = stored(FAILED)
    process.stop_renderer()  # the next one writes to the captured streams
    capfd.readouterr()
    exports.as_pdf(run)
    process.stop_renderer()
    assert capfd.readouterr() == ("", "")
