"""The notifications of incidents. A destination that is told of a main incident is not told of its parts."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import UTC
from functools import partial
from typing import NamedTuple

from django.db.models import Q

from apps.monitors.models import OUTAGES, Incident
from apps.notifications import folding
from apps.notifications.event_kinds import About
from apps.notifications.models import Severity
from apps.notifications.services import has_routes, has_told, notify
from apps.targets.models import Target, qualified_names
from engine.formats.text import join

MAX_NAMED = 5  # services


class Message(NamedTuple):
    incident: Incident
    severity: int
    title: str
    text: str
    is_end: bool


def build_message(incident: Incident, name: str, what: str, news: str = "") -> Message:
    """Returns the notification “`name` is `what`”. If a run causes the incident, it is only informative."""
    severity = Severity.CRITICAL if incident.status in OUTAGES else Severity.WARNING
    name = qualified_names(Target).get(incident.target_id, name)
    title = f"{name} is {what}"
    cause = f"Run {incident.run_id}" if incident.run_id else "Not caused by an experiment"
    if incident.hurt:
        severity = Severity.INFO
        title = f"Run {incident.run_id} {'no longer ' if incident.ended_at else ''}affects {name}"
    elif incident.doubt:
        cause = unconfirmed_note(incident)
    if incident.ended_at:
        first_line = f"The incident began at {incident.began_at.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC."
    else:
        first_line = " ".join((news or incident.answer).splitlines())
    return Message(incident, severity, title, f"{first_line}\n{cause}", bool(incident.ended_at))


def unconfirmed_note(incident: Incident) -> str:
    return f"Unconfirmed: checks timed out while {incident.doubt}"


def failed_with(names: Sequence[str]) -> str:
    """Returns a phrase such as `shop and nginx failed with it`."""
    named = (
        [*names[: MAX_NAMED - 1], f"{len(names) - MAX_NAMED + 1} more"] if len(names) > MAX_NAMED else names
    )
    return f"{join(named)} failed with it"


def send(messages: Sequence[Message], *, has_links: bool) -> None:
    """Sends the notifications, and folds those of an incident's parts into that of the main incident."""
    if not messages or not (has_routes() or has_told([one.incident.pk for one in messages if one.is_end])):
        return
    for incident, severity, title, text, is_end in messages:
        notify(
            severity,
            title,
            text,
            target=incident.target_id,
            path=incident.get_absolute_url() if has_links else "",
            incident=incident.pk,
            resolved=is_end,
            about=About(run=incident.run_id),
        )
    keys = [one.incident.pk for one in messages]
    mains = Incident.objects.filter(pk__in=keys).values("part_of")
    related = Incident.objects.filter(Q(part_of__in=keys) | Q(part_of__in=mains)).order_by("began_at", "pk")
    groups: dict[int, dict[int, str]] = defaultdict(dict)  # the services of each main incident and its parts
    for main, main_name, part, name in related.values_list(
        "part_of", "part_of__target__name", "pk", "target__name"
    ):
        groups[main] |= {main: main_name, part: name}
    for main, names in groups.items():
        folding.fold_notices(main, names.keys() - {main}, partial(_describe_other_parts, names))
    send(_messages_for_remaining_parts([one.incident for one in messages if one.is_end]), has_links=True)


def _describe_other_parts(names: Mapping[int, str], incident: int) -> str:
    others = dict.fromkeys(name for key, name in names.items() if key != incident)
    return failed_with(list(others))


def _messages_for_remaining_parts(ended: Sequence[Incident]) -> list[Message]:
    """Returns messages for the still open parts of each group whose only notified part has now ended."""
    mains = {part.part_of_id for part in ended if part.part_of_id and has_told([part.pk])}
    rest = Incident.objects.filter(part_of__in=mains, ended_at=None).select_related("target").defer("logs")
    return [build_message(part, part.target.name, f"still {part.condition}") for part in rest]
