"""Advises on the team's alert rules and routes, after a run that has tested them."""

from engine.alerts import ALERT, delivery
from engine.assessment.advice.advice import Advice
from engine.judge.result import Alert, Alerting, Result
from engine.judge.result_parts import alert_result
from engine.records.verdict import Verdict

ADD_RULE = (
    "Alert on the errors or the reachability of {service}. "
    "If such a rule exists, check its expression, its `for` duration and the scrape interval."
)
ADD_LABELS = (
    " Other alerts fired. "
    "If one of them is about {service}, add that alert's `service` or `job` label to `alert_labels`."
)
UNWANTED = (
    "Unwanted alert",
    "Raise the alert rule's threshold or `for` duration, or make {service} tolerate the fault.",
)
OTHER_LABELS = (
    "Alert with other labels",
    "Add the expected labels to the rule, so that the alert matches its route.",
)
LATE_RULE = "Late alert", "Shorten the alert rule's `for` duration, or the scrape and evaluation intervals."
LATE_ROUTE = (
    "Late notification",
    "Check the `group_wait` and `group_interval` of the alert's route, and the `for` duration of the alert rule.",
)
BY_DELIVERY = {
    delivery.UNROUTED: ("Alert routed to no one", "Route the alert to a receiver that notifies someone."),
    delivery.FAILED: (
        "Failed notification",
        "Check the address and credentials of the receiver. Alertmanager's log has the error.",
    ),
}


def advise_on_missed_alert(alerting: Alerting, alert: Alert | None, within: float | None) -> tuple[str, str]:
    """Returns the title and the fix of the finding. Without `within`, the run expected no alert."""
    if within is None:
        return UNWANTED
    if alert is None:
        if any(not each.expected for each in alerting.alerts):
            return OTHER_LABELS
        return "Missing alert", ADD_RULE + (ADD_LABELS if alerting.has_unrelated else "")
    if alert.muted:
        return "Muted alert", f"The alert was {alert.muted}. Unmute the alert in Alertmanager."
    return BY_DELIVERY.get(
        alert.delivery, LATE_RULE if (alerting.fired_after or 0.0) > within else LATE_ROUTE
    )


def advise_after_alert_test(result: Result) -> Advice | None:
    """Returns the next step after an alert test that has no finding."""
    verdict = next((each.verdict for each in result.expectations if each.name == ALERT), None)
    if verdict in (None, Verdict.VIOLATED) or not result.alerting or result.ending != "finished":
        return None
    alert = alert_result.deciding_alert(result.alerting.alerts, alert_result.injected_at(result))
    if alert and alert.delivery == delivery.UNCONFIRMED:
        return Advice(f"Ask the person on call when the alert arrived. {alert.delivery_detail}".strip())
    if not alert or verdict is Verdict.UNKNOWN:
        return Advice("Fix the cause above and test the alert again.")
    if alert.delivery == delivery.SENT:
        return Advice("Repeat this test when your alert rules or routes change.")
    return Advice(f"Ask the person on call whether the alert arrived. {alert.delivery_detail}".strip())
