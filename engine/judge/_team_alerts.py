"""Was the expected alert sent in time, or did none fire? A missing alert counts only while its source worked."""

from collections.abc import Sequence
from dataclasses import replace

from engine.alerts import ALERT, FIRING, NO_ALERT, RESOLVED, delivery, labels
from engine.experiment import Expect
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.expectations import not_tested
from engine.judge.recording import Recording
from engine.judge.result import Alert, Alerting, Result
from engine.judge.result_parts import alert_result
from engine.records.verdict import Judgement, Verdict

SLACK = 0.5  # seconds by which a fault may be shorter than planned


def alerts_of(run: Recording) -> list[Alert]:
    """Returns the run's alerts in the order in which they fired. One that is no longer muted begins anew."""
    alerts: list[Alert] = []
    for event in (event for event in run.events if event.kind == "note"):
        if "alert" in event.data:  # of a run without an expectation
            alerts.append(Alert(event.data["alert"], event.at))
        elif change := event.data.get("alerting"):
            is_same = (alert.labels == change["labels"] and alert.resolved_at is None for alert in alerts)
            for i in [i for i, same in enumerate(is_same) if same]:
                alerts[i] = replace(alerts[i], resolved_at=max(event.at, alerts[i].fired_at))
            if change["state"] != RESOLVED:
                muted = "" if change["state"] == FIRING else change["state"]
                alerts.append(
                    Alert(change["name"], event.at, None, change["labels"], muted, change["expected"])
                )
        elif change := event.data.get("delivery"):
            alerts = [_apply_delivery(alert, change, event.at) for alert in alerts]
    return sorted(alerts, key=lambda alert: alert.fired_at)


def _apply_delivery(alert: Alert, change: Json, at: float) -> Alert:
    if alert.labels != change["labels"] or alert.resolved_at is not None:
        return alert
    return replace(
        alert,
        muted=delivery.MUTED if change["state"] == delivery.MUTED else "",
        delivery=change["state"],
        delivery_at=max(at, alert.fired_at) if change["state"] in delivery.TIMED else None,
        delivery_detail=change["detail"],
        receivers=tuple(change["receivers"]),
    )


def judge_alerts(run: Recording, met: Result) -> tuple[Alerting | None, list[Judgement]]:
    """Returns the run's alerts and the judgements on them. `met` has the faults and the impact on users."""
    expect, alerts = run.experiment.expect, alerts_of(run)
    if not alerts and not expect.is_about_alerts:
        return None, []
    injected = alert_result.injected_at(met)
    new = [alert for alert in alerts if alert.fired_at > injected]
    deciding = alert_result.deciding_alert(alerts, injected)
    first = deciding if deciding and not deciding.muted else None
    sent_at = first.delivery_at if first and first.delivery == delivery.SENT else None
    alerting = Alerting(
        tuple(alerts),
        fired_after=round(first.fired_at - injected, 6) if first else None,
        resolved_after=round(first.resolved_at - injected, 6) if first and first.resolved_at else None,
        sent_after=round(sent_at - injected, 6) if sent_at else None,
        has_unrelated=_source(run).get("has_unrelated", False),
    )
    if expect.no_alerts:
        return alerting, [_judge_no_alerts(run, met, alerts, injected)]
    if expect.alert_within is None:
        return alerting, []
    judgement = _judge_expected_alert(run, met, alerts, injected, expect.alert_within)
    is_unheard = judgement.verdict is Verdict.VIOLATED and all(map(alert_result.why_not_sent, new))
    down = _down_for(met)
    if is_unheard and down > (expect.users_recover_within or expect.alert_within):
        reason = f"the alert {alert_result.why_not_sent(deciding or new[0])}" if new else _no_alert(run)
        verb = "were down" if met.impact == "down" and not met.impact_basis else "were affected"
        headline = f"Users {verb} for {text.seconds(down)}, and {reason}"
        return replace(alerting, is_silent_outage=True), [replace(judgement, headline=headline)]
    return alerting, [judgement]


def _judge_expected_alert(
    run: Recording, met: Result, alerts: Sequence[Alert], injected: float, within: float
) -> Judgement:
    expect, limit = run.experiment.expect, text.limit(within, "duration")
    expected = f"≤ {limit}{_labels_clause(expect)}"
    first, end = alert_result.deciding_alert(alerts, injected), injected + within
    own = _judge_alert_time(first, injected, within, expected) if first else None
    if own and own.verdict is Verdict.HELD:
        return own
    if why := _why_unknown(run, met, alerts, injected, end) or _why_unconfirmed(run, alerts, injected, end):
        return not_tested(ALERT, why, expected)
    needs_more_time = first and first.delivery in (delivery.WAITING, delivery.ENDED)
    if own and not needs_more_time:
        return own
    needed, lasted = max(within, expect.alert_for or 0.0), _visible_duration(run, met)
    if lasted < needed - SLACK:
        waiter = "a route" if first else "a rule"
        why = (
            f"the fault lasted {text.seconds(lasted)}, and {waiter} may wait {text.limit(needed, 'duration')}"
        )
        return not_tested(ALERT, why, expected)
    if own:
        return own
    if other := next((alert for alert in alerts if alert.fired_at > injected), None):
        lacking = {
            name: value for name, value in expect.alert_labels or () if other.labels.get(name) != value
        }
        line = f"Alert {other.name} fired without {labels.line(lacking)}"
        return Judgement(ALERT, Verdict.VIOLATED, line, expected, "other labels")
    return Judgement(
        ALERT, Verdict.VIOLATED, f"{text.capitalize(_no_alert(run))} within {limit}", expected, "no alert"
    )


def _judge_alert_time(alert: Alert, injected: float, within: float, expected: str) -> Judgement:
    line, at = f"Alert {alert.name} {alert_result.story(alert, injected)}", alert_result.counts_at(alert)
    if at is None:
        late = ", but not in time" if alert.delivery == delivery.UNCONFIRMED else ""
        return Judgement(ALERT, Verdict.VIOLATED, line + late, expected, alert.muted or "not sent in time")
    measured = text.seconds(at - injected)
    if at - injected <= within:
        return Judgement(ALERT, Verdict.HELD, line + alert_result.caveat(alert), expected, measured)
    return Judgement(
        ALERT, Verdict.VIOLATED, f"{line} (limit {text.limit(within, 'duration')})", expected, measured
    )


def _judge_no_alerts(run: Recording, met: Result, alerts: Sequence[Alert], injected: float) -> Judgement:
    expect = run.experiment.expect
    expected = f"none{_labels_clause(expect)}"
    fired = [alert for alert in alerts if alert.expected and alert.fired_at > injected]
    if fired and (met.faults or not run.experiment.faults):
        line = f"Unexpected alert {fired[0].name} fired after {text.seconds(fired[0].fired_at - injected)}"
        return Judgement(NO_ALERT, Verdict.VIOLATED, line, expected, text.count(len(fired), "alert"))
    if why := _why_unknown(run, met, alerts, injected, run.at(run.end)):
        return replace(not_tested(ALERT, why, expected), name=NO_ALERT)
    return Judgement(
        NO_ALERT, Verdict.HELD, text.capitalize(_no_alert(run, _labels_clause(expect))), expected, "none"
    )


def _why_unknown(run: Recording, met: Result, alerts: Sequence[Alert], start: float, end: float) -> str:
    """Returns why an alert between these two times could have gone unseen, or "" if it could not."""
    source = _source(run)
    if not source or met.ending != "finished" or (run.experiment.faults and not met.faults):
        return "the run ended early"
    for alert in alerts:
        if (
            alert.expected
            and alert.fired_at <= start
            and (alert.resolved_at is None or alert.resolved_at > start)
        ):
            return f"{alert.name} was already firing before the fault"
    if (source.get("truncated") or 0.0) > start:
        return "there were too many alerts, and some were left out"
    if source["source"] == "webhook":
        return "" if source["heard"] > start else "no message reached the webhook during the fault"
    for begin, until in source["gaps"]:
        if begin < end and until > start:
            return f"Alertmanager did not answer for {text.seconds(until - begin)}"
    return ""


def _why_unconfirmed(run: Recording, alerts: Sequence[Alert], start: float, end: float) -> str:
    """Returns a reason if an alert may have been sent between these times without confirmation, or else ""."""
    for change in (event.data.get("delivery") for event in run.events if event.kind == "note"):
        if change and change["earliest"] is not None and change["earliest"] <= end:
            for alert in alerts:
                if alert.labels == change["labels"] and start < alert.fired_at <= end:
                    return f"can't tell whether {alert.name} was sent in time"
    return ""


def _source(run: Recording) -> Json:
    facts = (event.data for event in run.events if event.kind == "fact")
    return next((fact["value"] for fact in facts if fact["name"] == "alerts"), {})


def _no_alert(run: Recording, condition: str = "") -> str:
    return f"no {'matching ' if _source(run).get('has_unrelated') else ''}alert{condition} fired"


def _visible_duration(run: Recording, met: Result) -> float:
    """Returns the seconds for which monitoring could see the first fault, or its outage if that is longer."""
    if not met.faults:
        return 0.0
    fault = min(met.faults, key=lambda each: each.injected_at)
    end = fault.ended_at or fault.healing_at or run.at(run.end)
    return max(end - fault.injected_at, _down_for(met))


def _down_for(met: Result) -> float:
    """Returns the longest unbroken time, in seconds, for which users got errors or no answer."""
    if met.impact not in ("errors", "down") or not met.users or met.users.recovery.in_doubt:
        return 0.0
    longest = met.users.recovery.worst_outage
    return min(met.users.failures_lasted, met.users.failures_lasted if longest is None else longest)


def _labels_clause(expect: Expect) -> str:
    return f" with {labels.line(dict(expect.alert_labels))}" if expect.alert_labels else ""
