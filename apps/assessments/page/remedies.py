"""What was not tested, with a link to the page that has the remedy."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from django.urls import reverse

from apps.targets import access
from apps.targets.models import Target
from apps.targets.names import keys_in
from engine.assessment import NotTested
from engine.assessment.plan_parts import DEPENDENCY, DRIVER, JOURNEY, SETTINGS
from engine.assessment.plans import data_loss
from engine.assessment.wording import Gaps, group_by_remedy

TABS = {DRIVER: "general", SETTINGS: "connection", DEPENDENCY: "dependencies"}  # of a service's form


class Button(NamedTuple):
    label: str
    url: str


class Explanation(NamedTuple):
    lead: str  # what all reasons have in common
    reasons: list[tuple[str, list[str], dict[str, list[str]]]]  # each with its tests, and those by place


def explain_gaps(group: Gaps) -> Explanation:
    """Names the tests beside each reason, and says only once that several tests can destroy data."""
    has_lead = group.action == data_loss.ALLOW and len(group.reasons) > 1
    reasons = [
        (
            reason.removeprefix(f"{data_loss.REASON} ") if has_lead else reason,
            list(dict.fromkeys(test for tests in places.values() for test in tests)),
            places,
        )
        for reason, places in group.reasons.items()
    ]
    return Explanation("These tests can destroy existing data." if has_lead else "", reasons)


def remedies(rows: Sequence[NotTested], entry: Target | None) -> list[tuple[Gaps, list[Button]]]:
    """Groups the untested failures by remedy, each with its buttons. Without an `entry`, there are none.

    An assessment from a terminal has no stored `entry`.
    """
    if entry is None:
        return [(group, []) for group in group_by_remedy(rows)]
    others = {gap.service for gap in rows if gap.action in TABS} - {entry.name}
    keys = keys_in(entry.environment.name, others) | {entry.name: entry.pk}
    remote = access.remote_services(entry) if any(gap.action == DRIVER for gap in rows) else {}
    names = {row.name for row in remote}
    return [(group, list(_remedy_buttons(group, entry, keys, names))) for group in group_by_remedy(rows)]


def _remedy_buttons(
    group: Gaps, entry: Target, keys: Mapping[str, int], remote: set[str]
) -> Iterator[Button]:
    if group.action == JOURNEY and entry.kind == "http":
        yield Button("Add journey", f"{reverse('journeys:add')}?service={entry.pk}")
    elif tab := TABS.get(group.action):
        names = list(dict.fromkeys(gap.service for gap in group.rows if gap.service in keys))
        if group.action == DRIVER and remote.intersection(names):
            yield Button("Set up access", f"{reverse('assessments:plan', args=[entry.pk])}#access")
            names = [name for name in names if name not in remote]
        for name in names:
            yield Button(f"Edit {name}", f"{reverse('targets:edit', args=[keys[name]])}#{tab}")
