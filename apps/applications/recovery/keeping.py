"""What signed reports need of old runs, and what becomes of reports and links when their service is deleted."""

from collections.abc import Iterator

from apps.applications.models import RecoveryShare, SignedReport
from apps.targets.models import Target


def needed_runs() -> Iterator[int]:
    """Yields the runs that signed reports name, so that data retention keeps them."""
    for runs in SignedReport._base_manager.values_list("runs", flat=True).iterator():
        yield from runs


def follow_service_deletion(target: Target) -> None:
    """Hands a deleted service's signed reports to its team, and deletes the links to unsigned reports."""
    SignedReport._base_manager.filter(entry=target).update(last_team=target.team_id)
    RecoveryShare._base_manager.filter(entry=target, signed=None).delete()
