"""The Overview says what is down, what got worse and what to fix first, to those who may know."""

import re
import subprocess
from datetime import timedelta
from html import unescape
from random import Random

import pytest
from django.core import mail
from django.db import connection
from django.test import Client
from django.test.utils import CaptureQueriesContext
from django.utils import timezone
from django.utils.html import strip_tags

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.assessments.models import Finding
from apps.dashboard import board_state, latest, tasks
from apps.dashboard.models import OverviewShare, Period, Snapshot
from apps.dashboard.overview import Overview
from apps.experiments.models import Experiment
from apps.monitors import uptime
from apps.monitors.models import Bucket, Incident, Watch
from apps.monitors.rollup import floor
from apps.reports.models import SIGNER
from apps.schedules.models import Schedule, Slot
from apps.targets.models import Node, Target
from apps.weekly import services as weekly
from apps.weekly.models import Subscription
from tests.apps.assessments.conftest import client_of
from tests.apps.dashboard.test_home import RESULT
from tests.apps.runs.test_changes import ran
from tests.support.rows import factories, large_board
from tests.support.rows.stored_defects import defect
from tests.support.rows.stored_lists import fill_lists

pytestmark = pytest.mark.django_db
DAY = timedelta(days=1)


@pytest.fixture(autouse=True)
def nothing_kept(monkeypatch):
    monkeypatch.setattr(latest, "KEPT", 0)
    monkeypatch.setattr(board_state.latest, "_values", {})


@pytest.fixture
def shop():
    entry, *needed = (factories.target(name) for name in ("shop", "cache", "db"))
    entry.depends_on.set(needed)
    Node.objects.update(up=True)
    return entry


def words(client, address="/"):
    answer = client.get(address)
    assert answer.status_code == 200
    return " ".join(unescape(strip_tags(answer.text)).split())


def tiles(**options):
    fill_lists()
    return {tile.key: (tile.value, tile.note) for tile in Overview(**options).tiles}


def take_down(service):
    now, node = timezone.now(), f"{service}-n2"
    service.nodes.filter(name=node).update(up=False)
    began = now - timedelta(minutes=4)
    Incident.objects.create(target=service, status="part", began_at=began, seen_at=now, nodes=[node])


def test_the_page_answers_the_three_questions(admin_client, shop):
    take_down(shop)
    experiment = factories.experiment(shop, name="Cut <b>off")
    ran(experiment, 1.2, target_version="2.7")
    ran(experiment, 11, target_version="2.8")
    defect(shop, "crash", harm=45)
    defect(shop, harm=90, dependency="cache", location="shop.py:14", fix="Set `timeout`.")
    page = words(admin_client)
    assert page.index("shop-n2 has been down for 4 min.") < page.index("Open defects 2 1 critical · 2 new")
    assert re.search(
        "Worse Cut <b>off .shop.: recovery time rose from 1.20 s to 11.0 s since .*, version 2.8", page
    )
    assert "Fix first Critical No timeout from shop to cache shop.py:14 Set timeout" in page
    assert "shop 2 of 3 up" in page
    assert "1 incident (1 open)" in page
    assert "Needs attention" not in page  # the banner has said it


def test_a_node_that_a_run_took_down_is_no_outage_but_a_real_incident_beside_it_is(shop):
    def state():
        (application,) = Overview().applications.rows
        return application.notable[0].status, application.is_down, len(Overview().needs)

    shop.nodes.filter(name="shop-n1").update(up=False)
    assert state() == ("2 of 3 up", True, 1)
    factories.run(factories.experiment(shop), state="running", phase="fault")
    assert state() == ("2 of 3 up during a run", False, 0)
    take_down(shop)
    assert state() == ("1 of 3 up", True, 0)


def test_only_services_that_are_checked_count_as_up(shop):
    assert Overview().status == "All 3 services are up."
    factories.target("new")
    Target.objects.filter(name="db").update(paused=True)
    take_down(shop)
    assert Overview().status == "4 services: 1 up, 1 unhealthy, 1 without recent checks, 1 not monitored."
    Watch.objects.create(target=Target.objects.get(name="cache"), looked_at=timezone.now() - DAY / 100)
    assert Overview().status == "4 services: 1 unhealthy, 2 without recent checks, 1 not monitored."
    assert all(service.status for row in Overview().applications.rows for service in row.services)


def test_the_steps_of_one_assessment_are_no_trend(shop):
    experiment = factories.experiment(shop)
    for fault in ("kill", "latency"):
        run = factories.run(experiment, state="done", trigger="assessment 1")
        run.outcomes.create(
            target=shop, at=run.created_at, verdict="held", evidence={"faults": [fault]}, assessed=fault
        )
    assert len(Overview().applications.rows[0].scores) == 1


def test_nothing_is_called_good_without_a_test(admin_client, shop):
    page = words(admin_client)
    assert "Open defects Unknown" in page
    assert "cache, db and shop are up, but not tested." in page
    assert "No open defects" not in page
    experiment = factories.experiment(shop)
    ran(experiment, 2)
    assert Overview().comparison == "1 experiment has no earlier run."
    assert Overview().nothing_to_fix == "No open defects. Tested so far: 1 of 3 services."
    ran(experiment, 2)
    assert Overview().comparison == "Compared 1 experiment with earlier runs, and found none worse."


@pytest.mark.slow
def test_the_figures_follow_the_period(shop):
    experiment, now = factories.experiment(shop), timezone.now()
    ran(experiment, 3, started_at=now - 10 * DAY)
    ran(experiment, 2, 4, 9, 0, started_at=now - 2 * DAY, trigger="schedule 1")
    ran(experiment, 50, started_at=now - 2 * DAY, verdict="unknown")
    assert tiles()["recovery"] == ("4.00 s", "3.00 s the week before")
    assert tiles()["runs"] == ("4 of 5", "1 inconclusive · 4 scheduled")
    assert tiles(period=Period.MONTH)["recovery"][0] == "3.50 s"
    assert tiles(period=Period.DAY)["runs"][0] == "No runs"
    ran(experiment, None, verdict="violated")
    assert tiles(period=Period.DAY)["recovery"][0] == "Not recovered"
    assert tiles()["recovery"][1].startswith("1 run did not recover")


def test_a_change_and_its_finding_are_one_row(shop):
    def kinds():
        return [change.kind for change in Overview().changes.rows]

    experiment = factories.experiment(shop)
    ran(experiment, 1.2, 11)
    own, other = defect(shop), defect(shop, "crash")
    Finding.objects.filter(pk=own.pk).update(experiment=experiment)
    assert kinds() == ["worse", "new"]
    ran(experiment, 1.2)
    Finding.objects.filter(pk=own.pk).update(state="closed")
    own.history.create(kind="fixed")
    for kind in ("fixed", "back"):
        other.history.create(kind=kind)
    assert kinds() == ["back", "fixed"]
    Finding.objects.filter(pk=other.pk).update(state="accepted")
    assert kinds() == ["fixed"]


def test_applications_are_ranked_and_a_defect_counts_for_the_service_that_must_change(shop):
    factories.target("billing")
    for name, verdicts in {"sound": ["held"], "weak": ["held", "violated"]}.items():
        experiment = factories.experiment(factories.target(name), name=name)
        for verdict in verdicts:
            factories.run(experiment, state="done", verdict=verdict, result=RESULT)
    defect(Target.objects.get(name="cache"), tested=shop, dependency="db")
    rows = Overview().applications.rows
    assert [row.name for row in rows] == ["shop", "weak", "sound", "billing"]
    first, weak, sound, untested = rows
    assert {service.name: service.defects for service in first.services} == {"cache": 1, "db": 0, "shop": 0}
    assert weak.scores == [sound.score, weak.score]
    assert (untested.score, untested.tested_at) == (None, None)
    assert [row.name for row in Overview(q="cache").applications.rows] == ["shop"]
    defect(Target.objects.get(name="weak"))
    defect(Target.objects.get(name="sound"), harm=90)
    assert [row.name for row in Overview().applications.rows][:2] == ["sound", "weak"]


@pytest.mark.parametrize("minute", [0, 37])
def test_a_bar_has_the_worst_check_of_its_two_minutes(shop, minute):
    now, dice = floor(timezone.now(), 3600) + timedelta(minutes=minute), Random(1)
    states = {
        now - timedelta(minutes=i): dice.choice(uptime.STATES[1:]) for i in (*range(20), *range(30, 70))
    }
    Bucket.objects.bulk_create(Bucket(target=shop, span=60, start=at, **{s: 1}) for at, s in states.items())
    starts = [floor(now, 120) - timedelta(minutes=2 * i) for i in reversed(range(30))]
    pairs = ([states.get(at + timedelta(minutes=i), "none") for i in (0, 1)] for at in starts)
    assert uptime.strips([shop.pk], now)[shop.pk] == [max(pair, key=uptime.STATES.index) for pair in pairs]


def test_a_browser_can_convert_each_time(admin_client, shop):
    schedule = Schedule.objects.create(experiment=factories.experiment(shop), cron="0 3 * * *")
    Slot.objects.create(schedule=schedule, fire_time=timezone.now(), state="missed")
    page = admin_client.get("/").text
    assert "scheduled run did not start" in page
    assert not re.search(r"\d\d:\d\d", re.sub("<time .*?</time>", "", page))


@pytest.mark.slow
def test_bad_parameters_fall_back_on_the_page_and_are_refused_by_the_api(admin_client, shop):
    assert "the week before" in words(admin_client, "/?period=-1&page=x&q=%25")
    assert "the day before" in words(admin_client, "/?period=1")
    assert admin_client.get("/api/v1/overview?period=2").status_code == 400
    assert admin_client.get("/api/v1/overview?period=30").json()["applications"][0]["name"] == "shop"
    assert "from 1 to 90" in admin_client.post("/overview/share/", {"days": "0"}, follow=True).text


@pytest.mark.slow
@pytest.mark.parametrize("threshold", [1, 100], ids=["with snapshots", "without"])
def test_the_number_of_queries_does_not_grow(admin_client, monkeypatch, threshold):
    def queries(services):
        large_board.fill(services, 5 * services, live=1, minutes=2, hours=2)
        large_board.add_trouble()
        Target.objects.update(rto=30)
        fill_lists()
        tasks.snapshot()
        for client in (admin_client, client_of(large_board.member())):
            client.get("/")
            with CaptureQueriesContext(connection) as captured:
                assert "Open incident" in client.get("/").text
            yield len(captured)

    monkeypatch.setattr(Snapshot, "MIN_SERVICES", threshold)
    few, many = list(queries(4)), list(queries(12))
    assert all(after <= before for before, after in zip(few, many, strict=True)), (few, many)


@pytest.fixture
def owner(shop):
    """Owns the shop. Its dependency vault is another team's, and both have all kinds of news."""
    blue, red = Team.objects.create(name="blue"), Team.objects.create(name="red")
    vault = factories.target("vault")
    shop.depends_on.add(vault)
    Target.objects.update(team=blue)
    Target.objects.filter(pk=vault.pk).update(team=red)
    for service in (shop, vault):
        take_down(service)
        experiment = factories.experiment(service, name=f"Kill {service}")
        ran(experiment, 1, 11)
        Schedule.objects.create(experiment=experiment, cron="0 3 * * *")
        defect(service, location="private.py:14", dependency="vault")
    defect(vault, "crash", tested=shop)
    fill_lists()
    user = factories.user("lead", None)
    teams.set_role(user, Role.OWNER, blue)
    return user


@pytest.mark.slow
def test_snapshots_change_no_figure_and_follow_a_new_run(owner, shop, monkeypatch):
    def shown():
        answer = client_of(owner).get("/api/v1/overview").json()
        return answer["figures"]["uptime"], answer["applications"][0]["scores"]

    def run(verdict):
        ended = {"state": "done", "verdict": verdict, "finished_at": timezone.now()}
        factories.run(Experiment.objects.get(target=shop), result=RESULT, **ended)

    for service in Target.objects.all():
        start = floor(timezone.now(), 3600)
        service.buckets.create(span=3600, start=start, up=9, down=50 if service.name == "vault" else 1)
    run("violated")
    run("held")
    share, (low, high) = shown()
    monkeypatch.setattr(Snapshot, "MIN_SERVICES", 1)
    assert shown() == (share, [low, high]) == (0.9, [low, Snapshot.objects.get(target=shop).score])
    run("violated")
    assert shown()[1] == [low, high, low]
    tasks.snapshot()
    assert Snapshot.objects.get(target=shop).earlier_scores == [low, high]


def link_of(user):
    client_of(user).post("/overview/share/", {"days": "7"})
    return OverviewShare.objects.first().get_absolute_url()


@pytest.mark.slow
def test_a_team_its_mail_and_its_link_see_nothing_of_another_team(owner, admin_client):
    assert "Kill vault" in words(admin_client)
    soon, client = timezone.now() + timedelta(hours=1), client_of(owner)
    Subscription.objects.create(
        user=owner, wanted=True, address="a@b.org", day=soon.weekday(), hour=soon.hour
    )
    assert weekly.tick(soon) == 1
    signed_in = [client.get(address).text for address in ("/", "/api/v1/overview")]
    public = [Client().get(link_of(owner)).text, mail.outbox[0].body, mail.outbox[0].alternatives[0][0]]
    for text in (*signed_in, *public):
        assert all(news in text for news in ("shop-n2 has been down", "Kill shop", "No timeout"))
        assert "vault" not in text
        assert ("private.py" in text) is (text in signed_in)
    answer = client.get("/api/v1/overview").json()
    assert [answer["figures"][name] for name in ("open_defects", "runs", "incidents")] == [2, 2, 1]
    assert answer["applications"][0]["defects"] == 2


@pytest.mark.slow
def test_a_link_follows_the_rights_of_its_maker(owner):
    blue, red = Team.objects.order_by("name")
    teams.set_role(owner, Role.OWNER, red)
    link = link_of(owner)
    assert "vault" in words(Client(), link)
    teams.set_role(owner, Role.VIEWER, red)
    assert "vault" not in words(Client(), link)
    teams.set_role(owner, Role.OPERATOR, blue)
    assert Client().get(link).status_code == 404


@pytest.mark.slow
def test_a_link_is_its_makers_and_ends_when_it_is_revoked_expires_or_its_maker_leaves(admin_client, shop):
    maker, other = factories.user("ada"), client_of(factories.user("bob"))
    links = [link_of(maker) for _ in range(3)]
    revoked, expired, left = OverviewShare.objects.order_by("pk")
    assert links[0] in admin_client.get("/").text
    assert "/shared/" not in other.get("/").text + other.get("/api/v1/overview/shares").text
    assert other.post(f"/overview/shares/{revoked.pk}/revoke/").status_code == 404
    assert Client().get(links[0])["X-Robots-Tag"] == "noindex, nofollow"
    assert Client().get(f"/shared/overview/{SIGNER.sign(str(left.pk))}/").status_code == 404  # of a report
    assert client_of(maker).delete(f"/api/v1/overview/shares/{revoked.pk}").json()["state"] == "revoked"
    OverviewShare.objects.filter(pk=expired.pk).update(ends_at=timezone.now())
    assert [Client().get(link).status_code for link in links] == [404, 404, 200]
    maker.is_active = False
    maker.save()
    assert Client().get(links[2]).status_code == 404
    assert re.search("Suspended.*Revoke", words(admin_client))


@pytest.mark.systems
def test_the_pdf_of_a_link_has_the_same_content_in_the_readers_zone(owner):
    content = Client().get(f"{link_of(owner)}pdf?zone=Asia/Tokyo").content
    text = " ".join(subprocess.check_output(["pdftotext", "-raw", "-", "-"], input=content).decode().split())
    assert [
        news for news in ("shop-n2 has been down", "Kill shop", "No timeout", "12:00 JST") if news not in text
    ] == [], text
    assert not any(hidden in text for hidden in ("vault", "private.py"))
