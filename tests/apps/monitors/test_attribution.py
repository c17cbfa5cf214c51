"""What a run's fault can explain belongs to the run. Any other outage alerts."""

from datetime import timedelta

import pytest
from django.utils import timezone

from apps.journeys.models import Journey
from apps.monitors import story
from apps.monitors.models import Bucket, Incident
from apps.notifications.models import Notice, Severity
from apps.status import contents
from apps.status.models import StatusPage
from apps.targets.models import Node, Target
from tests.apps.monitors.stack import Stack

pytestmark = pytest.mark.django_db


def alerts() -> list[str]:
    return list(Notice.objects.filter(severity__gt=Severity.INFO).values_list("title", flat=True))


def lost_uptime() -> set[str]:
    failed = Bucket.objects.exclude(down=0, failing=0)
    return set(failed.values_list("target__name", flat=True))


def causes() -> list[tuple[str, int | None, bool]]:
    return list(Incident.objects.order_by("pk").values_list("target__name", "run", "hurt"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "fault", "failing"),
    [
        ("nginx", {"hang": {"to": "shop"}}, {"nginx1": "timeout", "shop1": "timeout", "shop2": "timeout"}),
        ("shop", {"partition": {"to": "localhost:31"}}, {"cache1": "down", "worker1": "down"}),
        ("cache", {"kill": {}}, {"cache1": "down", "worker1": "down", "nginx1": "errors"}),
        ("shop", {"kill": {}}, {"shop1": "down", "shop2": "timeout"}),
        ("shop", {"partition": {"answer": "reset"}}, {"shop2": "down"}),
    ],
)
def test_what_a_fault_reaches_belongs_to_its_run(stack: Stack, service, fault, failing):
    run = stack.inject(service, fault)
    stack.check(**failing)
    assert set(causes()) == {(node[:-1], run.pk, True) for node in failing}
    stack.finish()
    stack.check(5, **failing)
    stack.check()
    assert (alerts(), lost_uptime()) == ([], set())
    assert story.summarize_period(timezone.now() - timedelta(days=1), timezone.now()) == (1.0, 0)


@pytest.mark.slow
@pytest.mark.parametrize("service", ["wiki", "cache"])
def test_a_service_beyond_the_fault_alerts(stack: Stack, service):
    stack.inject("nginx", {"hang": {"to": "shop"}})
    stack.check(**{f"{service}1": "down"})
    assert (alerts(), lost_uptime()) == ([f"{service} is down"], {service})


def test_a_second_service_at_the_address_of_the_node_is_hit_too(stack: Stack):
    Node.objects.filter(name="wiki1").update(address="localhost:21")
    run = stack.inject("shop", {"kill": {}})
    stack.check(wiki1="down")
    assert causes() == [("wiki", run.pk, True)]


def test_a_node_that_the_fault_did_not_touch_gets_its_own_incident(stack: Stack):
    run = stack.inject("shop", {"kill": {}})
    stack.check(shop1="down")
    stack.check(shop1="down", shop2="down")
    assert causes() == [("shop", run.pk, True), ("shop", None, False)]
    assert [one.headline for one in story.open_incidents()] == ["shop2 has been down for 2 s"]
    assert (alerts(), lost_uptime()) == (["shop is down"], {"shop"})


def test_a_fault_does_not_escalate_an_earlier_incident(stack: Stack):
    stack.check(shop2="down")
    stack.inject("shop", {"kill": {}})
    stack.check(shop1="down", shop2="down")
    assert (alerts(), lost_uptime()) == (["shop is degraded"], set())


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
def test_an_outage_from_before_the_fault_stays_real(stack: Stack, restarts):
    stack.check(3 if restarts else 1, nginx1="errors")
    stack.inject("shop", {"kill": {}})
    if restarts:
        stack.restart()
    stack.check(nginx1="errors")
    assert causes() == [("nginx", None, False)]
    assert not Bucket.objects.filter(target__name="nginx").exclude(hurt=0).exists()


def test_a_run_explains_nothing_before_its_first_injection(stack: Stack):
    stack.inject("cache", {"kill": {}}).injections.all().delete()
    stack.check(cache1="down")
    assert alerts() == ["cache is down"]


@pytest.mark.slow
@pytest.mark.parametrize("rollback", ["clean", "unverified"])
def test_an_outage_that_outlasts_its_run_alerts(stack: Stack, rollback):
    run = stack.inject("cache", {"kill": {}})
    stack.check(cache1="down")
    stack.finish(rollback)
    stack.restart()
    stack.check(cache1="down", every=5)
    assert (alerts(), stack.recorder.urgent) == ([], {run.target_id})
    stack.check(cache1="down", every=5)
    assert causes() == [("cache", run.pk, False)]
    assert (alerts(), lost_uptime()) == (["cache is still down after an experiment"], {"cache"})


def test_an_outage_after_the_recovery_is_real(stack: Stack):
    stack.inject("cache", {"kill": {}})
    stack.check()
    stack.finish()
    stack.check(5)
    stack.check(cache1="down")
    assert causes() == [("cache", None, False)]


def test_a_journey_through_the_fault_belongs_to_the_run_until_it_fails_again(stack: Stack):
    wiki, shop = (Target.objects.get(name=name) for name in ("wiki", "shop"))
    document = {"name": "buy", "steps": [{"get": "/"}]}
    journey = Journey.objects.create(
        target=wiki, name="buy", document=document, services={"shop": shop.pk}, every=300
    )
    stack.restart()
    run = stack.inject("cache", {"kill": {}})
    for _ in range(3):
        stack.recorder.journeys.take(journey.pk, "status 500")
    stack.check()
    stack.finish()
    stack.check(5, every=60)
    assert (causes(), alerts()) == ([("wiki", run.pk, True)], [])
    stack.recorder.journeys.take(journey.pk, "status 500")
    stack.check()
    assert alerts() == ["wiki is still down after an experiment"]


def test_a_status_page_shows_a_fault_as_maintenance(stack: Stack):
    page = StatusPage.objects.create(title="Status")
    page.services.create(target=Target.objects.get(name="shop"), name="Shop")
    stack.inject("nginx", {"hang": {"to": "shop"}})
    stack.check(shop1="timeout", shop2="timeout")
    status = contents.latest(page)
    (shop,) = status.services
    assert (shop.state, shop.experiment, shop.days.share, status.open) == ("maintenance", True, 1.0, [])


def test_a_status_page_shows_the_outage_after_a_failed_rollback(stack: Stack):
    page = StatusPage.objects.create(title="Status", key="stuck")  # pages are cached by their key
    page.services.create(target=Target.objects.get(name="cache"), name="Cache")
    stack.inject("cache", {"kill": {}})
    stack.finish("stuck")
    stack.check(cache1="down")
    status = contents.latest(page)
    assert (status.services[0].state, len(status.open)) == ("down", 1)


def test_a_later_fault_does_not_end_a_real_outage(stack: Stack):
    stack.inject("shop", {"kill": {}})
    stack.check(shop2="down")
    stack.inject("cache", {"kill": {}})
    stack.check(shop2="down")
    assert causes() == [("shop", None, False)]


def test_an_incident_opens_although_its_run_was_just_deleted(stack: Stack):
    run = stack.inject("cache", {"kill": {}})
    stack.check(1, cache1="down")
    stack.finish()
    run.delete()
    stack.check(cache1="down")
    assert causes() == [("cache", None, True)]
