from contextlib import suppress
from typing import Any

from django.http import HttpRequest
from ninja import Router, Schema

from apps.runs import interventions, services
from apps.runs.models import Run
from apps.targets.services import watched_by
from chaosboard.api.answers import body, request_schema
from engine.errors import BadInput, Problem

router = Router()
MAX_ALERTS = 20  # of one message that are noted in a run
LABELS = {"type": "object", "additionalProperties": {"type": "string"}}
ALERT = {"type": "object", "properties": {"status": {"type": "string"}, "labels": LABELS}}


class Aborted(Schema):
    """The numbers of the runs that were aborted."""

    aborted: list[int]


@router.post(
    "/alerts",
    response=Aborted,
    summary="Webhook of Alertmanager: firing alerts are noted in the runs that watch their `service`, and abort them",
    openapi_extra=request_schema({"alerts": {"type": "array", "items": ALERT}}, ["alerts"]),
)
def receive(request: HttpRequest, abort: bool = True) -> Any:
    alerts = body(request).get("alerts")
    if not isinstance(alerts, list) or not all(
        isinstance(alert, dict) and isinstance(alert.get("labels", {}), dict) for alert in alerts
    ):
        raise BadInput([Problem("alerts", "must be a list of alerts, as Alertmanager sends them")])
    firing = [alert.get("labels", {}) for alert in alerts if alert.get("status") == "firing"]
    aborted = []
    for run in Run.objects.filter(state__in=Run.ACTIVE).select_related("target", "version"):
        watched = _services_of(run)
        names = [
            str(labels.get("alertname") or "unnamed")[:100]
            for labels in firing
            if labels.get("service") in watched
        ]
        for name in names[:MAX_ALERTS]:
            interventions.alert(run, name)
        if names and abort and services.abort(run, f"alert {names[0]}"):
            aborted.append(run.pk)
    return {"aborted": aborted}


def _services_of(run: Run) -> list[str]:
    names = [run.target.name]
    with suppress(BadInput):  # a watched service was deleted, or is one of another team
        names += [service.name for service in watched_by(run.version.to_engine(), run.target)]
    return names
