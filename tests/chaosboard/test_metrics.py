"""What Prometheus reads, and what Alertmanager sends."""

from datetime import UTC, datetime

import pytest
from django.test import Client
from prometheus_client.parser import text_string_to_metric_families

from apps.runs.controls import interventions
from apps.runs.models import Injection
from chaosboard import metrics
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = pytest.mark.django_db


def test_services_runs_and_faults_are_told(admin_client: Client) -> None:
    run = factories.run(
        state="done", verdict="held", result={"recovery": {"time_to_recover_from_injected": 1.5}}
    )
    Injection.objects.create(run=run, step="f0", node="n1", line="kill n1", state="stuck")
    down, failing, _ = run.target.nodes.all()
    run.target.nodes.update(up=True)
    run.target.nodes.filter(pk=down.pk).update(up=False)
    run.target.nodes.filter(pk=failing.pk).update(up=False, failing=True)
    metrics.latest._values.clear()
    text = admin_client.get("/metrics").content.decode()
    samples = {
        (sample.name.removeprefix("chaosboard_"), *sample.labels.values()): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }
    assert samples["service_up", "default", "orders"] == 1
    assert [samples["service_nodes", "default", "orders", s] for s in ("up", "degraded", "down")] == [1, 1, 1]
    assert samples["faults", "stuck"] == 1
    assert samples["finished_runs", "held"] == 1
    assert samples["experiment_recovery_seconds", "default", "one node pauses", "orders"] == 1.5
    assert samples["halted",] == 0


def test_a_firing_alert_aborts_the_run_of_its_service(admin_client: Client) -> None:
    run = factories.run(state="running")
    labels = {"alertname": "TooManyErrors", "service": "orders"}
    for status, aborted in (("resolved", []), ("firing", [run.pk])):
        alerts = {"version": "4", "alerts": [{"status": status, "labels": labels}]}
        answer = admin_client.post("/api/v1/alerts", alerts, "application/json")
        assert answer.json() == {"aborted": aborted}
    run.refresh_from_db()
    assert run.stop_reason == "aborted by alert TooManyErrors"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("began", "aborts"),
    [
        ("2026-03-01T11:59:59.999999999Z", False),
        ("2026-03-01T13:30:00+02:00", False),
        ("2026-03-01T11:00:00", False),
        ("2026-03-01T12:00:00.123456789Z", True),
        ("2026-03-01T07:30:00-05:00", True),
        ("0001-01-01T00:00:00Z", True),
        ("soon", True),
        (None, True),
    ],
)
@pytest.mark.parametrize("state_of_run", ["running", "queued"])
def test_an_alert_from_before_a_run_is_not_about_it(
    admin_client: Client, state_of_run: str, began: str | None, aborts: bool
) -> None:
    noon = datetime(2026, 3, 1, 12, tzinfo=UTC)
    times = {"created_at": noon.replace(hour=9), "started_at": noon}
    run = factories.run(state=state_of_run, **(times if state_of_run == "running" else {"created_at": noon}))
    alert = {"status": "firing", "labels": {"alertname": "Slow", "service": "orders"}, "startsAt": began}
    answer = admin_client.post("/api/v1/alerts", {"alerts": [alert]}, "application/json")
    assert answer.json() == {"aborted": [run.pk] if aborts else []}
    assert run.interventions.exists() is aborts


def test_an_alert_of_a_watched_service_is_noted_once_and_need_not_abort(admin_client: Client) -> None:
    run = factories.run(state="running")
    factories.target("shop").depends_on.add(run.target)
    for service in ("shop", "shop", "other"):
        alerts = {
            "alerts": [{"status": "firing", "labels": {"alertname": f"{service} slow", "service": service}}]
        }
        assert admin_client.post("/api/v1/alerts?abort=no", alerts, "application/json").json() == {
            "aborted": []
        }
    assert [alert.by for alert in run.interventions.all()] == ["shop slow"]


def test_an_expected_alert_reaches_its_run_and_aborts_nothing(admin_client: Client) -> None:
    expect = {"alert_within": "1m", "alert_labels": {"severity": "page"}}
    run = factories.run(factories.experiment(expect=expect), state="running")
    for severity, aborted in (("page", []), ("ticket", [run.pk])):
        labels = {"alertname": "Down\x1b\nfor all", "service": "orders", "severity": severity}
        alerts = {"alerts": [{"status": "firing", "labels": labels}]}
        assert admin_client.post("/api/v1/alerts", alerts, "application/json").json() == {"aborted": aborted}
    first, _ = interventions.take(run)
    assert first.alerts[0]["labels"]["alertname"] == "Down\ufffd for all"
