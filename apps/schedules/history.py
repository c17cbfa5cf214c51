"""What became of a schedule's planned times. A run may start much later than planned, or be refused in the queue."""

from datetime import datetime
from typing import Any, NamedTuple

from django.db.models import Exists, OuterRef, Q, QuerySet, Subquery

from apps.assessments.models import Attempt
from apps.runs.models import Injection, Run
from apps.schedules.models import Slot

PILLS: dict[str, str] = {Slot.State.STARTED: "ok", Slot.State.REFUSED: "bad", Slot.State.MISSED: "warn"}
_IS_STOPPED_EARLY = Q(run__state=Run.State.DONE, run__stop_reason__gt="") & ~Exists(
    Injection._base_manager.filter(run=OuterRef("run"))
)
NOT_STARTED = Q(state__in=(Slot.State.REFUSED, Slot.State.MISSED, Slot.State.SKIPPED)) | _IS_STOPPED_EARLY


class Row(NamedTuple):
    slot: Slot
    started_at: datetime | None
    state: str
    pill: str
    reason: str


def newest_rows(slots: QuerySet[Slot], count: int) -> list[Row]:
    """Returns the rows of the table *Scheduled runs*."""
    attempts = Attempt.objects.filter(assessment=OuterRef("assessment")).order_by("pk")
    annotated = slots.select_related("schedule__experiment", "run").annotate(
        is_stopped_early=_IS_STOPPED_EARLY,
        assessment_started_at=Subquery(attempts.values("run__started_at")[:1]),
    )
    return [_row_of(slot) for slot in annotated.defer("run__result", "run__target_document")[:count]]


def _row_of(slot: Any) -> Row:
    run = slot.run
    if slot.waiting_since or (run and run.state == Run.State.QUEUED):
        return Row(slot, None, "Queued", "go", slot.reason)
    if slot.is_stopped_early:
        return Row(slot, None, "Not started", "bad", run.stop_reason)
    started_at = run.started_at if run else slot.assessment_started_at
    return Row(slot, started_at, slot.get_state_display(), PILLS.get(slot.state, "unknown"), slot.reason)
