"""Alerts of a team's own monitoring: their labels, the service that they are about, and their delivery."""

from engine.alerts import alertmanager, delivery, labels
from engine.alerts.messages import FIRING, RESOLVED, Sighting, key_of, read_webhook_alert
from engine.alerts.subjects import Labels, Scope, Subject
from engine.alerts.tracker import Tracker

__all__ = [
    "ALERT",
    "FIRING",
    "JUDGEMENTS",
    "NO_ALERT",
    "RESOLVED",
    "Labels",
    "Scope",
    "Sighting",
    "Subject",
    "Tracker",
    "alertmanager",
    "delivery",
    "key_of",
    "labels",
    "read_webhook_alert",
]

ALERT, NO_ALERT = JUDGEMENTS = ("alert", "no alerts")  # the names of the two expectations in a result
