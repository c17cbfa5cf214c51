from celery import shared_task
from django.utils import timezone

from apps.dashboard.models import KEPT, Setup, Snapshot
from apps.targets.models import Target


@shared_task(name="dashboard.set_up")  # type: ignore[untyped-decorator]  # Celery has no types
def set_up(pk: int) -> None:
    from apps.dashboard import _setups  # not above: an idle worker needs none of its modules

    _setups.perform_setup(pk)


@shared_task(name="dashboard.sweep")  # type: ignore[untyped-decorator]  # Celery has no types
def sweep() -> None:
    """Deletes old set-ups, with any recordings that never became a journey."""
    Setup.objects.filter(heard_at__lt=timezone.now() - KEPT).delete()


@shared_task(name="dashboard.snapshot")  # type: ignore[untyped-decorator]  # Celery has no types
def snapshot() -> None:
    """Stores the Overview's snapshots, the scores for past periods, and new versions of lists."""
    from apps.assessments.lists import history
    from apps.dashboard.overview import past_scores, snapshots

    history.store_changes()
    if Target.objects.count() >= Snapshot.MIN_SERVICES:
        snapshots.take_snapshots()
    past_scores.store_changes()
