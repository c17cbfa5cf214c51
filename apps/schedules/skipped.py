"""The scheduled runs that did not start, for the figures of a period."""

from collections.abc import Iterator
from datetime import datetime

from django.db.models import Q, QuerySet

from apps.assessments.lists.models import ListedTest
from apps.schedules.history import NOT_STARTED
from apps.schedules.models import KeptSkip, Schedule, Slot
from apps.targets.hidden import as_team_of
from apps.targets.models import Target


def skipped_between(entry: Target, start: datetime, end: datetime) -> set[tuple[datetime, int | None, str]]:
    """Returns the time, experiment and reason of each skipped start of the application, as its team sees them."""
    experiments = ListedTest._base_manager.filter(test_list__entry=entry).values("experiment")
    in_period = Q(fire_time__gte=start, fire_time__lt=end)
    with as_team_of(entry):
        of_slots = Q(schedule__experiment__target=entry) | Q(schedule__experiment__in=experiments)
        kept = KeptSkip.objects.filter(in_period, Q(target=entry) | Q(experiment__in=experiments))
        skips = [*_skips_among(Slot.objects.filter(in_period, of_slots)), *kept]
    return {(skip.fire_time, skip.experiment, skip.reason) for skip in skips}  # Undo brings slots back


def keep_skips(schedule: Schedule) -> None:
    """Copies the schedule's skipped starts, so that they outlast it. Call it before the schedule is deleted."""
    KeptSkip.objects.bulk_create(_skips_among(schedule.slots.all()))


def _skips_among(slots: QuerySet[Slot]) -> Iterator[KeptSkip]:
    rows = slots.filter(NOT_STARTED).select_related("schedule__experiment", "run")
    for slot in rows.defer("run__result", "run__target_document"):
        experiment = slot.schedule.experiment
        yield KeptSkip(
            target_id=experiment.target_id,
            experiment=None if slot.schedule.is_assessment else experiment.pk,
            fire_time=slot.fire_time,
            reason=slot.run.stop_reason if slot.run else slot.reason,
        )
