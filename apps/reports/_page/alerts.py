"""The alerts of a team's own monitoring in a report: their strip, and their table."""

from typing import NamedTuple

from apps.reports._page.statuses import DOWN, PARTLY, Span
from engine import _alerts, text
from engine.judge.result import Alerting, Result
from engine.verdict import Verdict


class AlertRow(NamedTuple):
    name: str
    labels: str
    fired: str
    resolved: str
    remark: str


def spans(alerting: Alerting, end: float) -> list[Span]:
    return [
        Span(
            DOWN if alert.expected and not alert.muted else PARTLY,
            alert.fired_at,
            min(alert.resolved_at or end, end),
        )
        for alert in alerting.alerts
        if alert.fired_at < end
    ]


def note(result: Result) -> str:
    if result.time_to_alert is not None:
        return f"fired after {text.seconds(result.time_to_alert)}"
    judged = [each for each in result.expectations if each.name in _alerts.JUDGEMENTS]
    if any(each.verdict is Verdict.UNKNOWN for each in judged):
        return "not tested"
    return "none that counts" if result.alerting and result.alerting.alerts else "none fired"


def rows(result: Result) -> list[AlertRow]:
    """The times count from the first injection."""
    injected = min((fault.injected_at for fault in result.faults), default=0.0)

    def after(at: float | None) -> str:
        if at is None:
            return "Not seen"
        return text.seconds(at - injected) if at > injected else "Before the fault"

    return [
        AlertRow(
            alert.name,
            _alerts.labels.line({name: value for name, value in alert.labels.items() if name != "alertname"}),
            after(alert.fired_at),
            after(alert.resolved_at),
            text.capitalize(alert.muted) or ("" if alert.expected else "Other labels"),
        )
        for alert in (result.alerting.alerts if result.alerting else ())
    ]
