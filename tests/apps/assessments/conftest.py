from datetime import timedelta
from unittest.mock import Mock

import pytest
from django.contrib.auth.models import User
from django.db.models import F
from django.test import Client

from apps.assessments.models import Assessment
from apps.notifications.models import Route, Severity
from apps.runs.models import Run
from apps.targets.models import Target
from tests.support.rows import stored_assessments
from tests.support.servers.addresses import state as state


@pytest.fixture
def shop(db: None, monkeypatch: pytest.MonkeyPatch) -> Target:
    """With a route that gets all notifications. Its nodes are simulated, so no process starts to watch their calls."""
    monkeypatch.setattr("engine.host.sockets.call_record.Watcher", Mock(side_effect=OSError))
    Route.objects.create(name="all", url="", severity=Severity.INFO)
    return stored_assessments.shop()


@pytest.fixture(autouse=True)
def _no_check_by_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    """A test that stalls must not see the next check of a broken application."""
    monkeypatch.setattr("engine.assessment.progress.loop.FIRST_PAUSE", 600.0)


def client_of(user: User) -> Client:
    client = Client(headers={"Host": "localhost"})
    client.force_login(user, "django.contrib.auth.backends.ModelBackend")
    return client


def let_pass(**time: float) -> None:
    """Moves all that has happened into the past."""
    span = timedelta(**time)
    Run.objects.update(created_at=F("created_at") - span, finished_at=F("finished_at") - span)
    Assessment.objects.update(since=F("since") - span, approved_until=F("approved_until") - span)
