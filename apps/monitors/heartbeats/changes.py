"""What people decide about a heartbeat, on the page and in the API."""

import secrets
from collections.abc import Mapping

from django.db import IntegrityError, transaction
from django.urls import reverse
from django.utils import timezone

from apps import hours, links
from apps.hours.cron import NICKNAMES
from apps.monitors.heartbeats import names, schedule
from apps.monitors.models import Heartbeat
from engine.errors import BadInput, Problem
from engine.formats import units

KEYS = ("name", "schedule", "timezone", "grace")
MAX_PER_SERVICE = 50
MAX_NAME, MAX_SCHEDULE = 60, 100  # characters
INTERVALS = (5.0, 366 * 86400.0)  # seconds: the shortest and the longest
GRACES = (1.0, 30 * 86400.0)
USUAL_GRACE = 60.0


def save(heartbeat: Heartbeat, data: Mapping[str, object]) -> Heartbeat:
    """Adds or changes a heartbeat. Keys that are left out keep their values. Raises BadInput."""
    before = heartbeat.schedule, heartbeat.timezone, heartbeat.grace
    former_name = heartbeat.name
    problems = [Problem(key, f"Unknown key. Use {', '.join(KEYS)}.") for key in data if key not in KEYS]
    for key in ("name", "schedule", "timezone"):
        setattr(heartbeat, key, " ".join(str(data.get(key, getattr(heartbeat, key)) or "").split()))
    heartbeat.schedule = NICKNAMES.get(heartbeat.schedule.lower(), heartbeat.schedule)
    heartbeat.timezone = heartbeat.timezone or "UTC"
    heartbeat.grace = _parse_seconds(data.get("grace") or heartbeat.grace or USUAL_GRACE)
    if problems := [*problems, *_problems(heartbeat), *hours.zone_problems(heartbeat.timezone)]:
        raise BadInput(problems)
    changed = list(KEYS)
    if heartbeat.late_at and before != (heartbeat.schedule, heartbeat.timezone, heartbeat.grace):
        schedule.expect_next(heartbeat, timezone.now())  # the new schedule begins now
        changed += ["late_at", "excusable_from"]
    heartbeat.key = heartbeat.key or _new_key()
    try:
        with transaction.atomic():
            heartbeat.save(update_fields=changed if heartbeat.pk else None)
            if former_name not in ("", heartbeat.name):
                names.follow_rename(heartbeat, former_name)
    except IntegrityError:
        raise BadInput(
            [Problem("name", "This service has a heartbeat with this name. Enter another.")]
        ) from None
    return heartbeat


def replace_key(heartbeat: Heartbeat) -> None:
    heartbeat.key = _new_key()
    heartbeat.save(update_fields=["key"])


def url_of(heartbeat: Heartbeat) -> str:
    return links.absolute(reverse("heartbeat", args=[heartbeat.key]))


def _new_key() -> str:
    return secrets.token_hex(16)


def _parse_seconds(value: object) -> float:
    """Returns a number or a duration as seconds, and 0 for anything else."""
    try:
        is_number = isinstance(value, int | float) and not isinstance(value, bool)
        return float(str(value)) if is_number else units.parse(value, "duration")
    except ValueError:
        return 0.0


def _problems(heartbeat: Heartbeat) -> list[Problem]:
    problems, seconds = [], schedule.interval(heartbeat.schedule)
    if not 0 < len(heartbeat.name) <= MAX_NAME or not heartbeat.name.isprintable():
        problems.append(Problem("name", f"Enter a name of up to {MAX_NAME} characters."))
    elif not heartbeat.pk and heartbeat.target.heartbeats.count() >= MAX_PER_SERVICE:
        problems.append(
            Problem("name", f"A service can have {MAX_PER_SERVICE} heartbeats. Delete one first.")
        )
    is_valid = (
        schedule.is_cron(heartbeat.schedule) if seconds is None else INTERVALS[0] <= seconds <= INTERVALS[1]
    )
    if not is_valid or len(heartbeat.schedule) > MAX_SCHEDULE:
        text = "Enter an interval from 5s to 366d, such as 10m, or a cron expression, such as 30 2 * * 1-5."
        problems.append(Problem("schedule", text))
    if not GRACES[0] <= heartbeat.grace <= GRACES[1]:
        problems.append(Problem("grace", "Enter a duration from 1s to 30d, such as 5m."))
    return problems
