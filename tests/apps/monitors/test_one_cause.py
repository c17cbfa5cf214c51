"""Failures with one cause are one incident and one message. Others stay apart, and alert."""

import re
from datetime import timedelta

import pytest
from django.utils import timezone

from apps.accounts.models import Team
from apps.monitors import services, story
from apps.monitors.models import Incident
from apps.notifications import services as notifications
from apps.notifications.models import Notice, Route, Severity
from apps.targets.models import Target
from engine.host.overload import Gauge, Overload
from tests.apps.monitors.stack import PORTS, Stack
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
ERRORS = {"nginx1": "errors", "shop1": "errors", "shop2": "errors", "worker1": "down"}


def listed(client, cause: str = "real") -> list[str]:
    return re.findall(
        r'<th scope="row"><a [^>]+>([a-z]+)', client.get(f"/services/incidents/?cause={cause}").text
    )


def told(route: str = "on call") -> list[str]:
    return [
        title.partition(" after")[0]
        for title in Notice.objects.filter(route__name=route).values_list("title", flat=True)
    ]


@pytest.mark.slow
@pytest.mark.parametrize("first", [{}, ERRORS], ids=["at once", "dependents are seen first"])
def test_a_dependency_and_its_dependents_are_one_incident(stack: Stack, admin_client, first):
    stack.check(1, **first)
    stack.check(2, cache1="down", **ERRORS)
    stack.check(1, cache1="down", **ERRORS)
    (summary,) = story.open_incidents()
    assert (listed(admin_client), told()) == (["cache"], ["cache is down"])
    assert "nginx, shop and worker failed with it" in summary.text
    assert "nginx, shop and worker failed with it" in Notice.objects.get().text
    assert "Real (1)" in admin_client.get("/services/incidents/").text
    assert "worker has been down" in admin_client.get(summary.incident.get_absolute_url()).text
    rows = admin_client.get("/api/v1/incidents").json()["incidents"]
    assert sorted(row["part_of"] or 0 for row in rows) == [0, *[summary.incident.pk] * 3]
    stack.check(**ERRORS)
    assert len(story.open_incidents()) == 1
    stack.check()
    assert told() == ["cache is down", "cache is up again"]
    assert story.summarize_period(stack.now - timedelta(days=1), stack.now).incidents == 1


def test_a_stack_that_is_stopped_from_the_top_is_one_incident(stack: Stack, admin_client):
    down = {}
    for nodes in (["nginx1"], ["worker1"], ["shop1", "shop2"], ["cache1"]):
        down |= dict.fromkeys(nodes, "down")
        stack.check(11, **down)
    assert (listed(admin_client), told()) == (["nginx"], ["nginx is down"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "seconds", "second"),
    [
        ({"cache1": "down"}, 0, {"wiki1": "down"}),  # another application
        ({"worker1": "down"}, 0, {"nginx1": "errors"}),  # which does not need the worker
        ({"nginx1": "errors"}, 20, {"cache1": "down"}),  # a cause can't come later
        ({"cache1": "down"}, 60, {"worker1": "down"}),
        ({"cache1": "down"}, 900, {"nginx1": "errors"}),
        ({"shop2": "down"}, 60, {"nginx1": "errors"}),  # the other node served it until then
    ],
)
def test_independent_failures_stay_apart(stack: Stack, admin_client, first, seconds, second):
    stack.check(**first)
    stack.check(1, every=seconds, **first)
    stack.check(**first, **second)
    assert len(listed(admin_client)) == len(told()) == len(story.open_incidents()) == 2


def test_a_dependent_that_stays_down_alerts_by_itself(stack: Stack, admin_client):
    stack.check(cache1="down", worker1="down")
    stack.check(worker1="down")
    assert "Recovering" in admin_client.get("/services/incidents/").text
    stack.check(7, every=10, worker1="down")
    stack.check()
    assert told() == ["cache is down", "cache is up again", "worker is still down", "worker is up again"]
    assert sorted(listed(admin_client)) == ["cache", "worker"]


def test_pausing_the_cause_silences_no_dependent(stack: Stack):
    stack.check(cache1="down", worker1="down")
    services.set_paused(stack.services["cache"], True)
    stack.check(1, worker1="down")
    assert told()[-1] == "worker is still down"


@pytest.fixture
def spare_cache(stack: Stack, monkeypatch: pytest.MonkeyPatch) -> None:
    """A service is only degraded while one of its nodes works."""
    monkeypatch.setitem(PORTS, "cache", [31, 32])


def test_a_part_is_told_where_the_cause_is_not_or_was_less_severe(stack: Stack, monkeypatch):
    monkeypatch.setitem(PORTS, "nginx", [11, 12])
    Route.objects.create(name="web team", severity=Severity.WARNING).targets.add(stack.services["nginx"])
    stack.check(shop2="down", nginx1="errors")
    assert (told(), told("web team")) == (["shop is degraded"], ["nginx is degraded"])
    send()
    stack.check(shop2="down", nginx1="down", nginx2="down")
    assert told() == ["shop is degraded", "nginx is down"]


def send() -> None:
    """Puts the waiting notices into messages, as the worker does before it sends them."""
    for route in Route.objects.all():
        notifications._group(route, timezone.now(), [])


def events(route: str) -> list[tuple[str, bool]]:
    return [(one.about["event"], one.resolved) for one in Notice.objects.filter(route__name=route)]


FROZEN = {"cache1": "errors", "shop1": "timeout", "shop2": "timeout", "nginx1": "timeout"}


@pytest.mark.usefixtures("spare_cache")
def test_a_degraded_cause_with_services_that_are_down_is_one_message_for_each_subscription(stack: Stack):
    for event in ("service_down", "service_degraded"):
        Route.objects.create(name=event, events=[event])
    for failing in (FROZEN, {"cache1": "errors", "nginx1": "timeout"}, {"cache1": "errors"}, {}):
        stack.check(**failing)
        send()
    assert told()[0].startswith("cache is degraded, and ")
    assert events("on call") == [("service_down", False), ("service_down", True)]
    assert events("service_degraded") == [("service_degraded", False), ("service_degraded", True)]
    assert {*Notice.objects.filter(route__name="on call").values_list("severity", flat=True)} == {3}
    assert not Notice.objects.filter(resolved=True, text__contains="status 502").exists()
    assert events("service_down")[0] == ("service_down", False)


@pytest.mark.parametrize(
    ("remaining", "expected"),
    [
        ({}, ["shop is down", "shop is up again"]),
        (
            {"nginx1": "timeout"},
            ["shop is down", "shop is up again", "nginx is still down", "nginx is up again"],
        ),
    ],
)
@pytest.mark.usefixtures("spare_cache")
def test_one_part_stands_for_the_others_as_long_as_it_lasts(stack: Stack, remaining, expected):
    Route.objects.create(name="pager", events=["service_down"])
    for failing in (FROZEN, {"cache1": "errors", **remaining}, {}):
        stack.check(**failing)
        send()
    assert told("pager") == expected


def test_the_outage_of_a_run_is_one_message_and_one_at_its_end(stack: Stack):
    Route.objects.create(name="outages", events=["run_outage"])
    run = stack.inject("cache", {"pause": {"nodes": ["cache1"]}})
    for failing in ({"cache1": "errors"}, FROZEN, FROZEN | {"cache1": "timeout"}, {}):
        stack.check(**failing)
        send()
    assert told("outages") == [f"Run {run.pk} affects cache", f"Run {run.pk} no longer affects cache"]


def test_services_of_two_teams_share_no_incident(stack: Stack):
    Target.objects.filter(name="cache").update(team=Team.objects.create(name="other"))
    stack.check(cache1="down", worker1="down")
    assert told() == ["worker is down"]
    assert not Incident.objects.exclude(part_of=None).exists()


def test_the_dependencies_of_a_failing_service_are_checked_at_once(stack: Stack):
    stack.check(1, nginx1="errors")
    assert stack.recorder.urgent == {stack.services[name].pk for name in ("nginx", "shop", "cache")}


@pytest.fixture
def overloaded(monkeypatch):
    monkeypatch.setattr(Gauge, "read", lambda gauge: Overload(0, 0, "load 30 on 2 cores"))


def test_timeouts_on_an_overloaded_host_are_unconfirmed_until_they_last(
    stack: Stack, admin_client, overloaded
):
    stack.check(wiki1="timeout", worker1="down")
    assert (listed(admin_client), listed(admin_client, "unconfirmed")) == (["worker"], ["wiki"])
    assert "host was overloaded (load 30 on 2 cores)" in Notice.objects.get(title="wiki is down").text
    stack.check(7, every=10, wiki1="timeout")
    assert sorted(listed(admin_client)) == ["wiki", "worker"]


def test_timeouts_while_a_run_starts_are_unconfirmed_in_its_application(stack: Stack, admin_client):
    factories.run(factories.experiment(stack.services["cache"]), state="running")
    stack.check(nginx1="timeout", wiki1="timeout")
    stack.check()
    assert (listed(admin_client), listed(admin_client, "unconfirmed")) == (["wiki"], ["nginx"])


def test_stored_placeholders_are_not_shown(stack: Stack, admin_client):
    stack.check(cache1="down")
    Incident.objects.update(
        answer="43b009a8e16a_voting-db-1: failed to resolve host 'db-1.invalid': [Errno -3] Temporary failure"
    )
    assert "voting-db-1: not running, or not on a network" in admin_client.get("/services/incidents/").text
    assert not re.findall("43b009|invalid", admin_client.get("/api/v1/incidents").text)


def test_timeouts_are_no_errors_of_users(stack: Stack):
    stack.check(wiki1="timeout")
    assert story.open_incidents()[0].users == "Users had to wait: checks timed out."
    stack.check(1, wiki1="errors")
    assert story.open_incidents()[0].users == "Users got errors."


@pytest.fixture
def two_sites(stack: Stack) -> Stack:
    stack.services["wiki"].depends_on.add(stack.services["cache"])
    return stack


def test_two_websites_with_one_store_are_two_applications(two_sites: Stack, admin_client):
    two_sites.check(nginx1="down")
    two_sites.check(nginx1="down", wiki1="down")
    assert sorted(listed(admin_client)) == ["nginx", "wiki"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "steps",
    [
        [{"cache1": "down"}, {"nginx1": "errors", "wiki1": "errors"}],
        [{"nginx1": "down"}, {"wiki1": "down"}, {"cache1": "down"}],
    ],
    ids=["the store fails", "all are stopped from the top"],
)
def test_one_cause_in_two_applications_is_one_incident(two_sites: Stack, admin_client, steps):
    failing = {}
    for step in steps:
        failing |= step
        two_sites.check(5, **failing)
    assert len(listed(admin_client)) == 1
