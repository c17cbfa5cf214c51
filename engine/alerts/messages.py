"""Reads the alerts in a webhook of Alertmanager or Grafana, and in an answer of Alertmanager's API."""

import json
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from itertools import islice
from typing import Any, NotRequired, TypedDict

from engine.alerts.labels import MAX_LENGTH
from engine.formats.text import printable

FIRING, RESOLVED = "firing", "resolved"
MAX_LABELS = 50  # of one alert
_MUTED = {"silencedBy": "silenced", "inhibitedBy": "inhibited"}  # any other suppression is by a time interval


class Sighting(TypedDict):
    labels: dict[str, str]
    state: str  # firing, resolved, silenced, inhibited or muted
    starts: float | None  # epoch seconds, by the clock of the monitoring
    ends: float | None  # of a resolved one
    receivers: NotRequired[list[str]]  # only the API lists them


def key_of(alert: Sighting) -> str:
    return json.dumps(alert["labels"], sort_keys=True)


def read_webhook_alert(alert: Mapping[str, Any]) -> Sighting:
    is_over = alert.get("status") == RESOLVED
    ends = _parse_time(alert.get("endsAt")) if is_over else None
    return Sighting(
        labels=_read_labels(alert),
        state=RESOLVED if is_over else FIRING,
        starts=_parse_time(alert.get("startsAt")),
        ends=ends,
    )


def read_api_alerts(alerts: object) -> list[Sighting]:
    """Reads the answer to GET /api/v2/alerts, which lists no resolved alerts. Raises ValueError."""
    try:
        if not isinstance(alerts, list):
            raise TypeError
        return [
            Sighting(
                labels=_read_labels(alert),
                state=_read_state(alert["status"]),
                starts=_parse_time(alert["startsAt"]),
                ends=None,
                receivers=[printable(each["name"]) for each in alert.get("receivers") or ()],
            )
            for alert in alerts
        ]
    except (AttributeError, LookupError, TypeError):
        raise ValueError("not a list of alerts") from None


def _read_state(status: Mapping[str, Any]) -> str:
    if status["state"] != "suppressed":
        return FIRING
    return next((word for key, word in _MUTED.items() if status.get(key)), "muted")


def _read_labels(alert: Mapping[str, Any]) -> dict[str, str]:
    def to_short_line(text: object) -> str:
        return " ".join(printable(text)[:MAX_LENGTH].splitlines())

    return {
        to_short_line(name): to_short_line(value)
        for name, value in islice(alert.get("labels", {}).items(), MAX_LABELS)
    }


def _parse_time(value: object) -> float | None:
    with suppress(ValueError):
        moment = datetime.fromisoformat(str(value))
        if moment.year > 1:  # Go writes a missing time as the year 1
            return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()
    return None
