"""What only reports show."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from django import template
from django.utils.safestring import SafeString

from apps.reports import charts
from apps.runs.models import Run
from apps.targets.pages import colors
from engine import kinds
from engine.formats.text import bound
from engine.judge.result import beyond_headline

register = template.Library()
register.filter("legend", charts.legend)


@register.filter
def after_first_sentence(words: str) -> str:
    """The first sentence of a finding repeats the run's headline."""
    return f"{rest}." if (rest := beyond_headline("", words)) else ""


@register.filter
def distinct(values: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(values))


@register.filter
def told_tolerance(tolerance: Mapping[str, Any] | Iterable[str] | str) -> SafeString | str:
    """The tolerance of a probe: `availability ≥ 99 %, p99 ≤ 200 ms`."""
    if isinstance(tolerance, Mapping):
        return bound(", ".join(f"{key} {value}" for key, value in tolerance.items()))
    return bound(tolerance if isinstance(tolerance, str) else ", ".join(tolerance))


@register.simple_tag
def cluster_label(run: Run) -> str:
    """`Valkey, 3 nodes` for a run with a workload or a leader. One type may stand for several products."""
    service, result = run.target_document, run.result or {}
    nodes = len(service.get("nodes", ()))
    if nodes < 2 or not (run.version.document.get("workload") or result.get("leadership")):
        return ""
    version = next(iter((result.get("versions") or {}).get("target", {}).values()), "")
    named = re.match(r"(\D+) \d", version)
    product = named[1] if named else kinds.facts_of(service["kind"]).label or service["kind"]
    return f"{product}, {nodes} nodes"


@register.filter
def service_tones(run: Run) -> dict[str, str]:
    """The colors of the services of an active run. Until it has begun, any service may be among them."""
    return colors.tones(
        run.target, [service["name"] for service in run.involved] if run.phase and run.involved else None
    )
