"""The alerts of a team's own monitoring in a report: their strip, and their table."""

from typing import NamedTuple

from apps.reports.page.statuses import DOWN, PARTLY, Span
from engine import alerts as _alerts
from engine.alerts import delivery
from engine.formats import text
from engine.judge.result import Alert, Alerting, Result
from engine.judge.result_parts import alert_result
from engine.records.verdict import Verdict


class AlertRow(NamedTuple):
    name: str
    labels: str
    fired: str
    resolved: str
    remark: str
    delivery: str
    route: str


def spans(alerting: Alerting, end: float) -> list[Span]:
    """Returns the time in which each alert fired, as bars of the timeline's strip."""
    return [
        Span(
            DOWN if alert.expected and not alert_result.why_not_sent(alert) else PARTLY,
            alert.fired_at,
            min(alert.resolved_at or end, end),
        )
        for alert in alerting.alerts
        if alert.fired_at < end
    ]


def note(result: Result) -> str:
    """Returns the few words beside the strip of alerts, such as `sent after 12 s`."""
    if result.alerting and result.alerting.sent_after is not None:
        return f"sent after {text.seconds(result.alerting.sent_after)}"
    alerts = result.alerting.alerts if result.alerting else ()
    if (
        alert := alert_result.deciding_alert(alerts, alert_result.injected_at(result))
    ) and alert_result.why_not_sent(alert):
        return "fired, not sent"
    if result.time_to_alert is not None:
        return f"fired after {text.seconds(result.time_to_alert)}"
    judged = [each for each in result.expectations if each.name in _alerts.JUDGEMENTS]
    if any(each.verdict is Verdict.UNKNOWN for each in judged):
        return "not tested"
    return (
        "no matching alert" if alerts or (result.alerting and result.alerting.has_unrelated) else "none fired"
    )


def rows(result: Result) -> list[AlertRow]:
    """Returns the rows of the table of alerts. Their times count from the first injection."""
    injected = alert_result.injected_at(result)

    def time_since_injection(at: float | None) -> str:
        if at is None:
            return "Not seen"
        return text.seconds(at - injected) if at > injected else "Before the fault"

    return [
        AlertRow(
            alert.name,
            _alerts.labels.line({name: value for name, value in alert.labels.items() if name != "alertname"}),
            time_since_injection(alert.fired_at),
            time_since_injection(alert.resolved_at),
            "" if alert.expected else "Other labels",
            text.capitalize(_describe_delivery(alert, injected).removeprefix("was ")),
            alert_result.route(alert),
        )
        for alert in (result.alerting.alerts if result.alerting else ())
    ]


def _describe_delivery(alert: Alert, injected: float) -> str:
    if alert.delivery_at is not None:
        after = alert.delivery_at - injected
        when = f"after {text.seconds(after)}" if after > 0 else "before the fault"
        return f"{delivery.WORDS[alert.delivery]} {when}{alert_result.caveat(alert)}"
    if alert.delivery == delivery.UNCONFIRMED:
        return delivery.WORDS[alert.delivery]
    return alert_result.why_not_sent(alert) or "not checked"
