"""Status pages as visitors see them, without a login."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest
from django.core.cache import cache
from django.test import Client
from django.utils import timezone

from apps.audit.models import Entry
from apps.monitors import rollup, uptime
from apps.monitors.incidents import ServiceCheck
from apps.schedules.models import Schedule
from apps.status.models import StatusPage
from apps.targets.models import Target
from engine.inspection import Health
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.django_db

SECRETS = ("orders", "sales", "n1", "127.0.0.1", "refused", "one node pauses", "memory")


@pytest.fixture(autouse=True)
def fresh() -> Iterator[None]:
    """Each visitor sees the status of now."""
    cache.clear()
    yield
    cache.clear()


def check(target: Target, health: Health, at: datetime) -> None:
    nodes = [
        {"name": node.name, "health": health, "answer": "refused", "leads": None, "took": None}
        for node in target.nodes.all()
    ]
    rollup.store([ServiceCheck(target.pk, at, target.look_every, nodes)])  # type: ignore[arg-type]


def add(client: Client, *targets: Target, **more: str) -> StatusPage:
    chosen = {f"show-{target.pk}": "on" for target in targets}
    names = {f"name-{target.pk}": f"Part {i}" for i, target in enumerate(targets, 1)}
    answer = client.post("/services/status-pages/add/", {"title": "Our shop", **chosen, **names, **more})
    assert answer.status_code == 302, answer.content.decode()
    return StatusPage.objects.latest("pk")


@pytest.mark.slow
def test_visitors_see_states_incidents_and_experiments_but_no_internals(
    admin_client: Client, client: Client
) -> None:
    orders, sales = factories.target("orders"), factories.target("sales")
    Target.objects.update(look_every=3600)  # on a busy machine, the checks are not too old
    now = timezone.now()
    for ago in range(60, 0, -5):
        at = now - timedelta(seconds=ago)
        check(orders, Health.UP if ago > 15 else Health.DOWN, at)
        check(sales, Health.DOWN if 20 <= ago <= 50 else Health.UP, at)
    soon = now + timedelta(hours=1)
    Schedule.objects.create(experiment=factories.experiment(sales), cron=f"{soon:%M %H} * * *", next_at=soon)
    page = add(admin_client, orders, sales)
    for address in (page.get_absolute_url(), f"{page.get_absolute_url()}wall/"):
        answer = client.get(address)
        text = answer.content.decode()
        assert "1 service down" in text
        assert text.index("Part 1") < text.index("Part 2")
        assert [secret for secret in SECRETS if secret in text] == []
        assert answer["X-Robots-Tag"] == "noindex, nofollow"
    text = client.get(page.get_absolute_url()).content.decode()
    for heading in ("Open incidents", "Planned experiments", "Past incidents"):
        assert heading in text
    assert "for 35.0 s" in text


def test_a_service_without_recent_checks_is_not_said_to_be_up(admin_client: Client, client: Client) -> None:
    orders = factories.target()
    check(orders, Health.UP, timezone.now() - timedelta(minutes=10))
    page = add(admin_client, orders)
    assert "1 service without data" in client.get(page.get_absolute_url()).content.decode()


def test_a_link_that_was_replaced_is_dead(admin_client: Client, client: Client) -> None:
    page = add(admin_client, factories.target())
    old = page.get_absolute_url()
    admin_client.post(f"/services/status-pages/{page.pk}/link/")
    page.refresh_from_db()
    assert client.get(old).status_code == 404
    assert client.get(page.get_absolute_url()).status_code == 200


def test_a_public_page_has_a_readable_address(admin_client: Client, client: Client) -> None:
    orders = factories.target()
    assert add(admin_client, orders, public="on").get_absolute_url() == "/status/our-shop/"
    assert add(admin_client, orders, public="on").key.startswith("our-shop-")
    assert Entry.objects.filter(kind="status page", changes__targets=[None, ["orders"]]).count() == 2
    assert "X-Robots-Tag" not in client.get("/status/our-shop/").headers


def test_a_page_needs_a_service(admin_client: Client) -> None:
    answer = admin_client.post("/services/status-pages/add/", {"title": "Empty"})
    assert answer.status_code == 400
    assert "Select at least one service." in answer.content.decode()


def test_a_shown_name_that_is_too_long_is_refused(admin_client: Client) -> None:
    service = factories.target(name="orders")
    given = {"title": "Shop", f"show-{service.pk}": "on", f"name-{service.pk}": "x" * 101}
    answer = admin_client.post("/services/status-pages/add/", given)
    assert answer.status_code == 400
    assert "Shown name of orders: " in answer.content.decode()


@pytest.mark.parametrize("zone", ["UTC", "America/Los_Angeles"])
def test_uptime_is_by_days_of_utc(settings, zone: str) -> None:
    settings.TIME_ZONE = zone
    target, now = factories.target(), datetime(2026, 3, 4, 12, tzinfo=UTC)
    for day, healths in ((2, [Health.UP] * 5), (3, [Health.UP, Health.DOWN])):
        for hour, health in enumerate(healths):
            check(target, health, datetime(2026, 3, day, hour, tzinfo=UTC))
    daily = uptime.daily([target], 4, now)[target.pk]
    assert daily.bars == ["none", "up", "down", "none"]
    assert daily.share == pytest.approx(6 / 7)


def test_the_hours_of_a_past_day_are_added_up_only_once() -> None:
    target, now = factories.target(), datetime(2026, 3, 9, 12, tzinfo=UTC)
    for day, health in ((5, Health.UP), (6, Health.DOWN), (8, Health.DOWN)):
        check(target, health, datetime(2026, 3, day, 23, tzinfo=UTC))
    assert uptime.daily([target], 5, now)[target.pk].bars == ["up", "down", "none", "down", "none"]
    target.buckets.filter(start__lt=datetime(2026, 3, 8, tzinfo=UTC)).delete()
    later = uptime.daily([target], 5, now.replace(day=10))[target.pk]
    assert later.bars == ["down", "none", "down", "none", "none"]


def test_a_page_without_services_does_not_say_that_all_are_up(admin_client: Client, client: Client) -> None:
    page = add(admin_client, factories.target())
    Target.objects.all().delete()
    for address in (page.get_absolute_url(), f"{page.get_absolute_url()}wall/"):
        text = client.get(address).text
        assert "No services on this page" in text
        assert "All services up" not in text
        assert "No incidents" not in text


def test_the_uptime_and_the_state_follow_the_latest_checks(admin_client: Client, client: Client) -> None:
    orders, now = factories.target(), timezone.now()
    Target.objects.update(look_every=3600)
    check(orders, Health.UP, now - timedelta(days=5))
    page = add(admin_client, orders)
    assert "100% uptime" in client.get(page.get_absolute_url()).text
    for ago in (15, 10, 5):
        check(orders, Health.FAILING, now - timedelta(seconds=ago))
    cache.delete(f"status:{page.key}")  # as after three seconds
    text = client.get(page.get_absolute_url()).text
    assert "25.0% uptime" in text
    assert "1 service down" in text
    assert "Degraded" not in text


def test_planned_experiments_can_be_left_out(admin_client: Client, client: Client) -> None:
    orders = factories.target()
    Schedule.objects.create(
        experiment=factories.experiment(orders), cron="0 3 * * *", next_at=timezone.now() + timedelta(hours=1)
    )
    shown, hidden = add(admin_client, orders), add(admin_client, orders, hides_experiments="on")
    assert "Planned experiments" in client.get(shown.get_absolute_url()).text
    assert "Planned experiments" not in client.get(hidden.get_absolute_url()).text


def test_schedules_that_are_over_hide_no_planned_experiment(admin_client: Client, client: Client) -> None:
    experiment, now = factories.experiment(), timezone.now()
    for _ in range(20):
        Schedule.objects.create(experiment=experiment, cron="2020-01-01 00:00", next_at=now)
    Schedule.objects.create(experiment=experiment, cron="0 3 * * *", next_at=now + timedelta(hours=1))
    assert "Planned experiments" in client.get(add(admin_client, experiment.target).get_absolute_url()).text
