"""The last hour of services, as the Overview shows it, for the list of services."""

from collections.abc import Iterable
from typing import NamedTuple

from django import template
from django.utils import timezone

from apps.dashboard.attention import failing_under_test
from apps.monitors import uptime
from apps.targets.models import Target

register = template.Library()


class Recent(NamedTuple):
    bars: list[str]
    text: str
    is_under_test: bool  # it fails checks because of a run


@register.simple_tag
def recent_health(targets: Iterable[Target]) -> dict[int, Recent]:
    strips, under_test = (
        uptime.strips([target.pk for target in targets], timezone.now()),
        failing_under_test(),
    )
    return {key: Recent(bars, uptime.bars_in_words(bars), key in under_test) for key, bars in strips.items()}
