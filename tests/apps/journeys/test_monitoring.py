import pytest
from django.db import transaction

from apps.journeys import services
from apps.journeys.models import Journey
from apps.monitors.models import Incident
from tests.apps.journeys.application import ORDER, Application, add_service
from tests.support.dashboard.monitoring import monitoring
from tests.support.harness.deadline import until

pytestmark = pytest.mark.django_db(transaction=True)


def test_a_failing_journey_opens_an_incident_while_the_health_page_answers(
    application: Application, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("apps.monitors.process.POLL_INTERVAL", 0.1)
    monkeypatch.setattr(services, "INTERVALS", (0.1, 1.0))
    application.broken = True
    with transaction.atomic():
        shop = add_service("shop", application.address, look_every=0.1, connection={"timeout": "60s"})
        services.save(ORDER | {"monitor": "100ms"}, shop, "ada")
        services.save({"name": "not monitored", "steps": [{"get": "/never"}]}, shop, "ada")
    with monitoring():
        until(Incident.objects.exists)
        assert Journey.objects.get(name="order").failures >= shop.incident_checks
        application.broken = False
        until(lambda: Incident.objects.get().ended_at)
    incident = Incident.objects.get()
    assert (incident.status, incident.answer) == (
        "failing",
        "Journey order: POST /orders: status 500: <b>out of stock</b>",
    )
    assert set(application.asked) == {"GET /", "POST /login", "POST /orders"}
