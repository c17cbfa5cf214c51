"""When scheduled runs may start."""

from datetime import UTC, datetime, timedelta

import pytest
from django.test import Client
from django.utils import timezone

from apps.experiments.models import Experiment
from apps.hours import cron
from apps.schedules import permitted, services
from apps.schedules.models import Freeze, Schedule
from apps.targets.models import Environment
from engine.errors import BadInput

MONDAY = datetime(2026, 12, 21, tzinfo=UTC)


@pytest.mark.parametrize(
    ("line", "first", "words"),
    [
        ("0 3 L * *", "2026-12-31 03:00", "last day of every month"),
        ("0 3 * * MON#2", "2027-01-11 03:00", "second Monday"),
        ("0 3 * JAN SUN", "2027-01-03 03:00", "on Sunday in January"),
        ("2026-12-24 03:00", "2026-12-24 03:00", "Once, on Thu 24 Dec 2026 at 03:00"),
    ],
)
def test_lines_as_people_write_them(line: str, first: str, words: str) -> None:
    cron.check(line, "UTC")
    assert f"{cron.next_times(line, 'UTC', MONDAY)[0]:%Y-%m-%d %H:%M}" == first
    assert words in cron.words(line)


def test_a_single_time_comes_once_in_its_zone() -> None:
    assert cron.next_times("2026-12-24 03:00", "Asia/Tokyo", MONDAY) == [
        datetime(2026, 12, 23, 18, 0, tzinfo=UTC)
    ]


def test_a_time_that_has_passed_is_refused(dies: Experiment) -> None:
    with pytest.raises(BadInput, match="has passed"):
        services.save_schedule({"experiment": dies, "cron": "2020-12-24 03:00"}, by="ada")


def test_a_freeze_period_skips_runs_and_says_so(dies: Experiment, ada: Client) -> None:
    now = timezone.now().replace(minute=30, second=0, microsecond=0)
    schedule = Schedule.objects.create(experiment=dies, cron="30 * * * *", since=now - timedelta(minutes=5))
    local = {
        name: f"{now + timedelta(hours=h):%Y-%m-%dT%H:%M}" for name, h in (("starts_at", -1), ("ends_at", 2))
    }
    page = ada.post("/schedules/freezes/add/", {"name": "Christmas", **local}, follow=True).content.decode()
    assert "Freeze period “Christmas” added." in page
    (slot,) = services.tick(now)
    assert (slot.state, slot.reason) == ("skipped", "Freeze period: Christmas.")
    assert permitted.upcoming(schedule, now, 1, permitted.freezes()) == [now + timedelta(hours=2)]
    freeze = Freeze.objects.get()
    gone = ada.post(f"/schedules/freezes/{freeze.pk}/delete/", follow=True).content.decode()
    assert "Christmas deleted." in gone
    (slot,) = services.tick(now + timedelta(hours=1))
    assert slot.state == "started"


@pytest.mark.usefixtures("dies")
def test_the_hours_of_the_environment_hold_for_schedules() -> None:
    Environment.objects.update(hours="Mon-Fri 09:00-17:00")
    schedule = Schedule.objects.create(experiment=Experiment.objects.get(), cron="0 4,12 * * *")
    assert permitted.upcoming(schedule, MONDAY, 2, []) == [
        MONDAY + timedelta(hours=12),
        MONDAY + timedelta(days=1, hours=12),
    ]


def test_the_next_run_is_found_behind_a_long_freeze_period(dies: Experiment) -> None:
    end = MONDAY + timedelta(days=14)
    Freeze.objects.create(name="Christmas", starts_at=MONDAY, ends_at=end)
    schedule = Schedule.objects.create(experiment=dies, cron="* * * * *")
    assert permitted.upcoming(schedule, MONDAY, 2, permitted.freezes()) == [end, end + timedelta(minutes=1)]
