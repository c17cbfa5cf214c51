"""Lists of tests for experiments and runs that were stored as plain rows."""

from datetime import UTC, datetime

from apps.assessments.lists import joining
from apps.assessments.lists.models import ListOfTests
from apps.experiments.models import Experiment


def fill_lists() -> None:
    """Makes each experiment a test that is older than its runs, as an upgrade does."""
    ListOfTests.objects.all().delete()
    Experiment.objects.update(created_at=datetime(2020, 1, 1, tzinfo=UTC))
    while joining.catch_up():
        pass
