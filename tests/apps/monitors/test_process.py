"""The monitoring process with the database, on simulated nodes."""

from collections.abc import Iterator
from datetime import timedelta

import pytest
from django.db import OperationalError, transaction
from django.test import Client
from django.urls import reverse
from django.utils import timezone

from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import Bucket, Watch, Watcher
from apps.monitors.recorder import Recorder
from apps.monitors.rollup import store
from apps.targets.models import Node, Target
from engine.inspection import Health
from tests.support.dashboard.monitoring import monitoring as monitoring_thread
from tests.support.harness.deadline import until
from tests.support.rows import factories

pytestmark = pytest.mark.django_db(transaction=True)


@pytest.fixture
def monitoring(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr("apps.monitors.process.POLL_INTERVAL", 0.1)
    with monitoring_thread():
        yield


def test_services_are_checked_until_they_are_paused(monitoring: None, admin_client: Client) -> None:
    with transaction.atomic():
        target = factories.target()
        Target.objects.update(look_every=0.2)
    until(lambda: Node.objects.filter(up=True, recent__0=True).count() == 3)
    assert Watch.objects.get().status == "up"
    assert {bucket.span for bucket in Bucket.objects.filter(up__gte=1)} == {60, 3600}

    address = reverse("monitors:change", args=[target.pk])
    admin_client.post(address, {"do": "pause"})
    page = admin_client.get(reverse("targets:detail", args=[target.pk])).content.decode()
    assert "Paused" in page
    assert "Resume monitoring" in page
    admin_client.post(address, {"do": "resume"})
    until(lambda: Node.objects.filter(up=True).count() == 3)


def test_checks_are_stored_once_where_a_later_transaction_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail_after_the_first(checks: Iterator[ServiceCheck]) -> set[int]:
        if Watch.objects.exists():
            raise OperationalError("database is locked")
        return store(checks)

    targets, recorder = [factories.target(name) for name in "abc"], Recorder()
    recorder.exchange()
    for target in targets:
        recorder.take(
            target.pk, {"nodes": [{"name": "n1", "health": Health.UP, "answer": "", "leads": None}]}, True
        )
    monkeypatch.setattr("apps.monitors.recorder.SERVICES_AT_ONCE", 2)
    monkeypatch.setattr("apps.monitors.rollup.store", fail_after_the_first)
    with pytest.raises(OperationalError):
        recorder.write()
    assert Watch.objects.count() == 2
    monkeypatch.undo()
    recorder.write()
    assert [bucket.up for bucket in Bucket.objects.filter(span=60)] == [1, 1, 1]


def test_another_host_takes_over_when_the_first_is_silent() -> None:
    target = factories.target()
    now = timezone.now()
    Watcher.objects.create(pk=1, holder="another host", until=now + timedelta(seconds=20))
    recorder = Recorder()
    assert recorder.exchange() == {}
    Watcher.objects.update(until=now - timedelta(seconds=1))
    assert recorder.exchange() == {target.pk: (target.to_engine(), 5.0)}
    assert recorder.exchange() is None
    assert Watcher.objects.get().holder != "another host"


def test_maintenance_needs_a_duration(admin_client: Client) -> None:
    target = factories.target()
    address = f"/api/v1/services/{target.pk}/monitoring"
    refused = admin_client.post(address, {"maintenance": "soon"}, "application/json")
    assert refused.json()["problems"][0]["where"] == "maintenance"
    begun = admin_client.post(address, {"maintenance": "2h"}, "application/json").json()
    assert begun["maintenance_until"]
    ended = admin_client.post(address, {"maintenance": None}, "application/json").json()
    assert ended["maintenance_until"] is None
