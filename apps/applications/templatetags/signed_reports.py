"""What the pages that delete runs say about signed recovery reports."""

from django import template
from django.db.models import QuerySet

from apps.applications.recovery.keeping import needed_runs
from apps.runs.models import Run

register = template.Library()


@register.filter
def count_signed(runs: QuerySet[Run]) -> int:
    """Returns how many of these runs a signed report names."""
    signed = set(needed_runs())
    return len(signed.intersection(runs.values_list("pk", flat=True))) if signed else 0
