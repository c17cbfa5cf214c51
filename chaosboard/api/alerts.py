from contextlib import suppress
from typing import Any

from django.http import HttpRequest
from ninja import Router, Schema

from apps.runs import interventions, services
from apps.runs.models import Run
from apps.targets import hidden
from apps.targets.services import watched_by
from chaosboard.api.answers import body, request_schema
from engine import _alerts
from engine.errors import BadInput, Problem
from engine.experiment import Expect

router = Router()
MAX_ALERTS = 20  # of one message that are noted in a run
MAX_SIGHTINGS = 200  # the same, in a run that expects an alert or none
STATES = (_alerts.FIRING, _alerts.RESOLVED)
LABELS = {"type": "object", "additionalProperties": {"type": "string"}}
MOMENT = {"type": "string", "format": "date-time"}
ALERT = {
    "type": "object",
    "properties": {"status": {"type": "string"}, "labels": LABELS, "startsAt": MOMENT, "endsAt": MOMENT},
}


class Aborted(Schema):
    """The numbers of the runs that were aborted."""

    aborted: list[int]


@router.post(
    "/alerts",
    response=Aborted,
    summary="Webhook of Alertmanager: an alert that begins during a run that watches its `service` is noted, and aborts it",
    openapi_extra=request_schema({"alerts": {"type": "array", "items": ALERT}}, ["alerts"]),
)
def receive(request: HttpRequest, abort: bool = True) -> Any:
    alerts = body(request).get("alerts")
    if not isinstance(alerts, list) or not all(
        isinstance(alert, dict) and isinstance(alert.get("labels", {}), dict) for alert in alerts
    ):
        raise BadInput([Problem("alerts", "must be a list of alerts, as Alertmanager sends them")])
    sightings = [_alerts.of_webhook(alert) for alert in alerts if alert.get("status") in STATES]
    aborted = []
    for run in Run.objects.filter(state__in=Run.ACTIVE).select_related("target", "version"):
        watched, expect = _services_of(run), _expectations(run)
        if expect.is_about_alerts:
            interventions.alert_message(run, _visible(run, sightings)[:MAX_SIGHTINGS])
        names = [
            watched[labels["service"]] or labels.get("alertname", "")[:100] or "unnamed"
            for labels in _new(run, sightings)
            if labels.get("service") in watched and not expect.covers_alert(labels, watched)
        ]
        for name in () if expect.is_about_alerts else names[:MAX_ALERTS]:
            interventions.alert(run, name)
        if names and abort and services.abort(run, f"alert {names[0]}"):
            aborted.append(run.pk)
    return {"aborted": aborted}


def _new(run: Run, sightings: list[_alerts.Sighting]) -> list[dict[str, str]]:
    """The labels of those that began during the run: each message repeats older ones. Without a time, one is new."""
    began = (run.started_at or run.created_at).timestamp()
    firing = (alert for alert in sightings if alert["state"] == _alerts.FIRING)
    return [alert["labels"] for alert in firing if (alert["starts"] or began) >= began]


def _expectations(run: Run) -> Expect:
    with suppress(BadInput):  # a plug-in of the experiment is missing here
        return run.version.to_engine().expect
    return Expect()


def _visible(run: Run, sightings: list[_alerts.Sighting]) -> list[_alerts.Sighting]:
    """Without the alerts of other teams' services."""
    with hidden.as_team_of(run.target):
        names = hidden.known().hidden
    return [alert for alert in sightings if alert["labels"].get("service") not in names]


def _services_of(run: Run) -> dict[str, str]:
    """By their names. Alerts of another team's service get its neutral name, since theirs may name it; else ""."""
    names = [run.target.name]
    with suppress(BadInput):  # a watched service was deleted, or is one of another team
        names += [service.name for service in watched_by(run.version.to_engine(), run.target)]
    with hidden.as_team_of(run.target):
        keys = hidden.known().hidden
    return {name: f"of {hidden.neutral(keys[name])}" if name in keys else "" for name in names}
