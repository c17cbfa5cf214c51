"""What assessments need of old runs, and what ends with a deleted service."""

from collections.abc import Iterator

from django.db.models import Q

from apps.accounts.visibility import everything
from apps.assessments.models import Assessment, Attempt, Finding, Source
from apps.audit.log import record
from apps.audit.models import Entry
from apps.experiments.models import LISTED
from apps.runs.models import Injection, Run
from apps.runs.pages import bulk_actions
from apps.targets.models import Target
from engine.errors import Refused


def needed_runs() -> Iterator[int]:
    """Yields the runs that data retention must keep: those of unclosed findings and active assessments."""
    yield from Finding.objects.exclude(Q(state=Finding.State.CLOSED) | Q(run=None)).values_list(
        "run", flat=True
    )
    yield from Source.objects.filter(cleared_at=None).exclude(run=None).values_list("run", flat=True)
    yield from Attempt.objects.filter(assessment__state__in=Assessment.ACTIVE).values_list("run", flat=True)


@everything()  # type: ignore[untyped-decorator]  # its module is exempt from types
def follow_service_deletion(target: Target) -> None:
    """Deletes a service's assessment runs and experiments, which no page lists. Raises Refused.

    Findings of other entry services that name the service stay.
    """
    for assessment in Assessment.objects.filter(state__in=Assessment.ACTIVE).only("involved"):
        if any(service["key"] == target.pk for service in assessment.involved):
            raise Refused(
                f"{target.name} is part of assessment {assessment.pk}, so it can't be deleted.",
                "Stop that assessment first.",
            )
    if target.experiments.filter(schedules__isnull=False).exists():
        raise Refused(
            f"{target.name} has a scheduled assessment, so it can't be deleted.", "Delete the schedule first."
        )
    if target.runs.listed().exists():
        return  # they keep the service from being deleted
    if Injection.objects.filter(
        Q(run__target=target) | Q(service=target), state__in=Injection.UNFINISHED
    ).exists():
        raise Refused(
            f"A rollback on {target.name} is not verified, so the service can't be deleted.",
            "Resolve it under Active faults first.",
        )
    bulk_actions.delete(Run.objects.filter(target=target))
    target.experiments.exclude(LISTED).delete()
    for row in target.findings.exclude(state=Finding.State.CLOSED):
        record(Entry.Action.DELETED, "finding", str(row), {"text": [row.shown.text, None]})
