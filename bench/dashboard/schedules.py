"""Schedules on a simulated clock: `python -m bench.schedules [--years 2]`.

Two schedulers look for due runs. Now and then both are off, from seconds to days, and now and then their clock is wrong by
hours. In the end, each fire time must have exactly one record, and none may have started twice by a clock that was right.
The true fire times are worked out here from the rules of each time zone, without chaosboard's cron. Runs are not performed.
"""

import argparse
import os
import random
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import NamedTuple
from zoneinfo import ZoneInfo

START = datetime(2026, 1, 15, 12, tzinfo=UTC)
ODD_PERIODS = 42  # a year; in two of seven the clock is wrong, in the others both schedulers are off
MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)


class Plan(NamedTuple):
    """Runs at `hour`:`minute` in a zone, on some weekdays, counted from Monday as 0."""

    zone: str
    hour: int
    minute: int
    days: tuple[int, ...] = tuple(range(7))

    @property
    def cron(self) -> str:
        days = ",".join(str((day + 1) % 7) for day in self.days) if len(self.days) < 7 else "*"
        return f"{self.minute} {self.hour} * * {days}"

    def times(self, start: datetime, end: datetime) -> Iterator[datetime]:
        """On each local day, the first minute at which the clocks there show this time or a later one."""
        zone = ZoneInfo(self.zone)
        day = start.astimezone(zone).date() - DAY
        while True:
            day += DAY
            wanted = datetime(day.year, day.month, day.day, self.hour, self.minute)
            moment = wanted.replace(tzinfo=UTC) - 15 * HOUR  # no zone is further ahead
            moment += max(timedelta(), wanted - moment.astimezone(zone).replace(tzinfo=None) - 3 * HOUR)
            while moment.astimezone(zone).replace(tzinfo=None) < wanted:
                moment += MINUTE
            if moment > end:
                return
            if moment > start and day.weekday() in self.days:
                yield moment


PLANS = (
    Plan("Europe/Berlin", 2, 30),  # in the hour that is skipped, and comes twice
    Plan("America/New_York", 1, 30, (0, 6)),
    Plan("Australia/Lord_Howe", 1, 45),  # changes by half an hour
    Plan("Africa/Casablanca", 2, 15),  # leaves its usual time for Ramadan
    Plan("America/Santiago", 0, 0),  # changes at midnight
    Plan("Asia/Beirut", 0, 0),
    Plan("Africa/Cairo", 0, 30),
    Plan("Pacific/Chatham", 3, 0),
    Plan("Asia/Kathmandu", 9, 0, (0, 1, 2, 3, 4)),
    Plan("Pacific/Kiritimati", 23, 59),
)


class Period(NamedTuple):
    start: datetime
    end: datetime
    offset: timedelta | None  # of the clock; None while both schedulers are off


def periods(end: datetime, years: float) -> list[Period]:
    """Absences and wrong clocks that do not overlap, in order."""
    chosen: list[Period] = []
    for i in range(round(ODD_PERIODS * years)):
        start = START + DAY + random.random() * (end - START - 8 * DAY)
        length = timedelta(seconds=10 * 25_000 ** random.random())  # up to three days
        offset = random.choice((-1, 1)) * random.uniform(1, 30) * HOUR if i % 7 < 2 else None
        if all(start > other.end + HOUR or start + length < other.start - HOUR for other in chosen):
            chosen.append(Period(start, start + length, offset))
    return sorted(chosen)


def looks(fire_times: set[datetime], end: datetime, odd: list[Period]) -> Iterator[tuple[datetime, bool]]:
    """When the schedulers look, by their own clock, and whether it is right; in the order of the true time.

    Each looks within seconds after each fire time that its clock shows; looks at which nothing can be due are left out.
    """
    true: list[tuple[datetime, timedelta]] = []
    for time_shown in fire_times:
        for offset in {timedelta(), *(period.offset for period in odd if period.offset)}:
            true += [
                (time_shown - offset + random.uniform(0, 5) * timedelta(seconds=1), offset) for _ in range(2)
            ]
    true += [(period.end + timedelta(seconds=1), timedelta()) for period in odd]
    true += [(period.start, period.offset) for period in odd if period.offset]
    for moment, offset in sorted([*true, (end, timedelta())]):
        current = next((period for period in odd if period.start <= moment <= period.end), None)
        if (current.offset if current else timedelta()) == offset and START < moment <= end:
            yield moment + offset, not offset


def simulate(years: float) -> int:
    import django

    django.setup()
    from django.core.management import call_command

    from apps.experiments.models import Experiment
    from apps.schedules import services
    from apps.schedules.models import Schedule, Slot
    from apps.targets.models import Environment, Target

    call_command("migrate", verbosity=0)
    services.log.setLevel("ERROR")  # it warns of each wrong clock
    services.request_run = lambda *_, **__: None
    environment, _ = Environment.objects.get_or_create(name="default")
    end = START + years * 365 * DAY
    expected: dict[int, set[datetime]] = {}
    for i, plan in enumerate(PLANS):
        target = Target.objects.create(name=f"service {i}", kind="http", environment=environment)
        experiment = Experiment.objects.create(name=f"experiment {i}", target=target)
        schedule = Schedule.objects.create(
            experiment=experiment, cron=plan.cron, timezone=plan.zone, since=START
        )
        expected[schedule.pk] = set(plan.times(START, end))

    odd = periods(end, years)
    started: Counter[tuple[int, datetime]] = Counter()
    number = 0
    for shown, right in looks(set().union(*expected.values()), end, odd):
        number += 1
        for slot in services.tick(shown):
            started[slot.schedule_id, slot.fire_time] += right and slot.state == Slot.State.STARTED
    double = sum(times > 1 for times in started.values())
    unrecorded = invented = 0
    for key, times in expected.items():
        recorded = set(Slot.objects.filter(schedule=key).values_list("fire_time", flat=True))
        unrecorded, invented = unrecorded + len(times - recorded), invented + len(recorded - times)
    states = Counter(Slot.objects.order_by().values_list("state", flat=True))
    print(
        f"schedules: {years:g} years, {len(PLANS)} schedules, {number} looks, {sum(p.offset is None for p in odd)} absences, "
        f"{sum(p.offset is not None for p in odd)} wrong clocks\n"
        f"schedules: {', '.join(f'{count} {state}' for state, count in states.items())}; "
        f"{double} started twice, {unrecorded} without a record, {invented} at a wrong time"
    )
    return int(bool(double or unrecorded or invented))


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.schedules", description=__doc__)
    parser.add_argument("--years", type=float, default=2)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    arguments = parser.parse_args()
    random.seed(arguments.seed)
    print(f"schedules: seed {arguments.seed}")
    with tempfile.TemporaryDirectory(prefix="chaosboard-schedules-") as folder:
        os.environ |= {"CHAOSBOARD_STATE": folder, "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
        return simulate(arguments.years)


if __name__ == "__main__":
    sys.exit(main())
