from collections.abc import Mapping
from contextlib import suppress
from math import inf
from typing import Any

from django.http import HttpRequest
from ninja import Router, Schema

from apps.accounts.visibility import everything
from apps.runs import services
from apps.runs.controls import interventions
from apps.runs.models import Run
from apps.targets import hidden
from apps.targets.names import keys_in
from apps.targets.ownership import alert_filter
from apps.targets.ownership.alerts import namesake_filter
from apps.targets.services import watched_by
from chaosboard.api.answers import body, request_schema
from engine import alerts as _alerts
from engine.errors import BadInput, Problem
from engine.experiment import Expect
from engine.formats.json_object import Json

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
    summary="Alertmanager webhook: record a new alert in the runs that watch its `service`, and abort them",
    openapi_extra=request_schema(
        {
            "alerts": {"type": "array", "items": ALERT},
            "truncatedAlerts": {"type": "integer"},
            "groupLabels": LABELS,
        },
        ["alerts"],
    ),
)
def receive(request: HttpRequest, abort: bool = True) -> Any:
    message = body(request, large=True)
    alerts = message.get("alerts")
    if not isinstance(alerts, list) or not all(
        isinstance(alert, dict) and isinstance(alert.get("labels", {}), dict) for alert in alerts
    ):
        raise BadInput([Problem("alerts", "must be a list of alerts, as Alertmanager sends them")])
    received = [_alerts.read_webhook_alert(alert) for alert in alerts if alert.get("status") in STATES]
    aborted = []
    for run in Run.objects.filter(state__in=Run.ACTIVE).select_related("target", "version"):
        is_of_namesake = namesake_filter(run.target)
        sightings = [alert for alert in received if not is_of_namesake(alert["labels"])]
        involved, expect = _services_of(run), _expectations(run)
        subjects = [_alerts.Subject.from_service(service) for service in involved]
        scope = _alerts.Scope(subjects, dict(expect.alert_labels or ()), bool(expect.no_alerts))
        watched = _neutral_names(run, [service["name"] for service in involved])
        unexpected = [
            labels
            for labels in _new(run, sightings)
            if labels.get("service") in watched and (expect.alert_within is None or not scope.counts(labels))
        ]
        if expect.is_about_alerts:
            passed = _pass_on(run, scope, sightings, message)
            if expect.no_alerts:
                unexpected += filter(scope.counts, _new(run, passed))
        names = [
            watched.get(labels.get("service", "")) or labels.get("alertname", "")[:100] or "unnamed"
            for labels in unexpected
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


def _pass_on(
    run: Run, scope: _alerts.Scope, sightings: list[_alerts.Sighting], message: Json
) -> list[_alerts.Sighting]:
    """Gives the run the alerts that matter to it, without those of other teams, and returns them."""
    permits = alert_filter(run.target)

    def matters(labels: _alerts.Labels) -> bool:
        return scope.counts(labels) or scope.is_related(labels)

    own = [alert for alert in sightings if matters(alert["labels"]) and permits(alert["labels"])]
    own.sort(key=lambda alert: (scope.counts(alert["labels"]), alert["starts"] or inf), reverse=True)
    given = message.get("groupLabels")
    group = {name: str(value) for name, value in given.items()} if isinstance(given, dict) else {}
    interventions.alert_message(
        run,
        own[:MAX_SIGHTINGS],
        is_truncated=bool(message.get("truncatedAlerts")) and scope.may_count_in(group),
        has_unrelated=any(not matters(labels) and permits(labels) for labels in _new(run, sightings)),
    )
    return own


def _services_of(run: Run) -> list[Mapping[str, Any]]:
    """The documents of the target and of the services that the run watches."""
    documents: list[Mapping[str, Any]] = [{**run.target_document, "name": run.target.name}]
    with suppress(BadInput):  # a watched service was deleted, or is one of another team
        documents += [service.to_dict() for service in watched_by(run.version.to_engine(), run.target)]
    return documents


def _neutral_names(run: Run, names: list[str]) -> dict[str, str]:
    """Alerts of another team's service get its neutral name, since their own may name it. The others get ""."""
    with hidden.as_team_of(run.target):
        unseen = hidden.known().hidden
    with everything():
        keys = keys_in(run.target.environment.name, names)
    return {name: f"of {hidden.neutral(keys[name])}" if keys.get(name) in unseen else "" for name in names}
