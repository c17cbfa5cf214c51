"""The alert that decides a test, and the words for it that verdicts, key figures, pages and findings share."""

from collections.abc import Iterable

from engine.alerts import delivery
from engine.formats import text
from engine.judge.result import Alert, Result

__all__ = ["caveat", "counts_at", "deciding_alert", "injected_at", "route", "story", "why_not_sent"]


def injected_at(result: Result) -> float:
    return min((fault.injected_at for fault in result.faults), default=0.0)


def why_not_sent(alert: Alert) -> str:
    """Returns words that continue "The alert …" if it is known to have reached no one, or else ""."""
    if alert.muted:
        return f"was {alert.muted}"
    if alert.delivery == delivery.WAITING:
        return "was not sent"
    return delivery.WORDS[alert.delivery] if alert.delivery in delivery.NOT_SENT else ""


def counts_at(alert: Alert) -> float | None:
    """Returns when the alert counts as sent: its last visible step toward a receiver. None if it was not."""
    if why_not_sent(alert) or alert.delivery == delivery.UNCONFIRMED:
        return None
    return alert.delivery_at or alert.fired_at


def deciding_alert(alerts: Iterable[Alert], injected: float) -> Alert | None:
    """Returns the expected alert that was sent first, or else the one that came closest to being sent."""
    own = [alert for alert in alerts if alert.expected and alert.fired_at > injected]
    return min(own, key=_rank, default=None)


def _rank(alert: Alert) -> tuple[float, bool, bool]:
    return counts_at(alert) or float("inf"), bool(alert.muted), alert.delivery == delivery.UNROUTED


def story(alert: Alert, injected: float) -> str:
    """Returns words such as `fired after 4.00 s, and was sent after 34.0 s`."""
    fired = f"fired after {text.seconds(alert.fired_at - injected)}"
    if why := why_not_sent(alert):
        return f"{fired}, but {why}"
    if alert.delivery_at is not None:
        return f"{fired}, and {delivery.WORDS[alert.delivery]} after {text.seconds(alert.delivery_at - injected)}"
    return (
        f"{fired}, and {delivery.WORDS[alert.delivery]}" if alert.delivery == delivery.UNCONFIRMED else fired
    )


def caveat(alert: Alert) -> str:
    return " (delivery not checked)" if alert.delivery in delivery.NOT_CHECKED else ""


def route(alert: Alert) -> str:
    """Returns words such as `Receiver: pager. Its route has a group_wait of 30 s.`"""
    noun = "Receivers" if len(alert.receivers) > 1 else "Receiver"
    receivers = f"{noun}: {', '.join(alert.receivers)}." if alert.receivers else ""
    return f"{receivers} {alert.delivery_detail}".strip()
