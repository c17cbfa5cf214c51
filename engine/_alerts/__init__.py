"""Alerts of a team's own monitoring: their labels, and what Alertmanager and Grafana say of them."""

from engine._alerts import alertmanager, labels
from engine._alerts.messages import FIRING, RESOLVED, Sighting, of_webhook

__all__ = [
    "ALERT",
    "FIRING",
    "JUDGEMENTS",
    "NO_ALERT",
    "RESOLVED",
    "Sighting",
    "alertmanager",
    "labels",
    "of_webhook",
]

ALERT, NO_ALERT = JUDGEMENTS = ("alert", "no alerts")  # the names of the two expectations in a result
