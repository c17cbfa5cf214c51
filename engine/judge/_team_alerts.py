"""Did the expected alert fire in time, or none at all? A missing alert counts only while its source worked."""

from collections.abc import Sequence
from dataclasses import replace

from engine import text
from engine._alerts import ALERT, FIRING, NO_ALERT, RESOLVED, labels
from engine.experiment import Expect
from engine.judge.expectations import not_tested, timed
from engine.judge.recording import Recording
from engine.judge.result import Alert, Alerting, Result
from engine.verdict import Judgement, Verdict

SLACK = 0.5  # seconds by which a fault may be shorter than planned


def alerts_of(run: Recording) -> list[Alert]:
    """In the order in which they fired. One that is no longer muted begins anew."""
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
    return sorted(alerts, key=lambda alert: alert.fired_at)


def judged(run: Recording, met: Result) -> tuple[Alerting | None, list[Judgement]]:
    """`met` has the faults and what users met."""
    expect, alerts = run.experiment.expect, alerts_of(run)
    if not alerts and not expect.is_about_alerts:
        return None, []
    injected = min((fault.injected_at for fault in met.faults), default=0.0)
    new = [alert for alert in alerts if alert.fired_at > injected]
    first = next((alert for alert in new if alert.expected and not alert.muted), None)
    alerting = Alerting(
        tuple(alerts),
        fired_after=round(first.fired_at - injected, 6) if first else None,
        resolved_after=round(first.resolved_at - injected, 6) if first and first.resolved_at else None,
    )
    if expect.no_alerts:
        return alerting, [_none_fired(run, met, alerts, injected)]
    if expect.alert_within is None:
        return alerting, []
    judgement = _fired(run, met, alerts, injected, expect.alert_within)
    is_unheard = judgement.verdict is Verdict.VIOLATED and all(alert.muted for alert in new)
    down = _down_for(met)
    if is_unheard and down > (expect.users_recover_within or expect.alert_within):
        reason = f"the alert was {new[0].muted}" if new else "no alert fired"
        verb = "were down" if met.impact == "down" and not met.impact_basis else "were affected"
        headline = f"Users {verb} for {text.seconds(down)}, and {reason}"
        return replace(alerting, is_silent_outage=True), [replace(judgement, headline=headline)]
    return alerting, [judgement]


def _fired(run: Recording, met: Result, alerts: Sequence[Alert], injected: float, within: float) -> Judgement:
    expect, limit = run.experiment.expect, text.limit(within, "duration")
    expected = f"≤ {limit}{_with(expect)}"
    own = [alert for alert in alerts if alert.expected and alert.fired_at > injected]
    first = next((alert for alert in own if not alert.muted), None)
    timing = first and timed(ALERT, f"Alert {first.name} fired after", first.fired_at - injected, within)
    if timing and timing.verdict is Verdict.HELD:
        return replace(timing, expected=expected)
    if why := _why_unknown(run, met, alerts, injected, injected + within):
        return not_tested(ALERT, why, expected)
    if timing:
        return replace(timing, expected=expected)
    if own:
        line = f"Alert {own[0].name} fired after {text.seconds(own[0].fired_at - injected)}, but was {own[0].muted}"
        return Judgement(ALERT, Verdict.VIOLATED, line, expected, own[0].muted)
    needed, lasted = max(within, expect.alert_for or 0.0), _lasted(run, met)
    if lasted < needed - SLACK:
        why = f"the fault lasted {text.seconds(lasted)}, and a rule may wait {text.limit(needed, 'duration')}"
        return not_tested(ALERT, why, expected)
    if other := next((alert for alert in alerts if alert.fired_at > injected), None):
        lacking = {
            name: value for name, value in expect.alert_labels or () if other.labels.get(name) != value
        }
        line = f"Alert {other.name} fired without {labels.line(lacking)}"
        return Judgement(ALERT, Verdict.VIOLATED, line, expected, "other labels")
    return Judgement(ALERT, Verdict.VIOLATED, f"No alert fired within {limit}", expected, "no alert")


def _none_fired(run: Recording, met: Result, alerts: Sequence[Alert], injected: float) -> Judgement:
    expect = run.experiment.expect
    expected = f"none{_with(expect)}"
    if fired := [alert for alert in alerts if alert.expected and alert.fired_at > injected]:
        line = f"Alert {fired[0].name} fired after {text.seconds(fired[0].fired_at - injected)}, and none may"
        return Judgement(NO_ALERT, Verdict.VIOLATED, line, expected, text.count(len(fired), "alert"))
    if why := _why_unknown(run, met, alerts, injected, run.at(run.end)):
        return replace(not_tested(ALERT, why, expected), name=NO_ALERT)
    return Judgement(NO_ALERT, Verdict.HELD, f"No alert{_with(expect)} fired", expected, "none")


def _why_unknown(run: Recording, met: Result, alerts: Sequence[Alert], start: float, end: float) -> str:
    """Why an alert between these two times could have gone unseen; "" where it could not."""
    facts = (event.data for event in run.events if event.kind == "fact")
    source = next((fact["value"] for fact in facts if fact["name"] == "alerts"), None)
    if source is None or met.ending != "finished" or (run.experiment.faults and not met.faults):
        return "the run ended early"
    for alert in alerts:
        if (
            alert.expected
            and alert.fired_at <= start
            and (alert.resolved_at is None or alert.resolved_at > start)
        ):
            return f"{alert.name} was already firing before the fault"
    if source["source"] == "webhook":
        return "" if source["heard"] > start else "no message reached the webhook during the fault"
    for begin, until in source["gaps"]:
        if begin < end and until > start:
            return f"Alertmanager did not answer for {text.seconds(until - begin)}"
    return ""


def _lasted(run: Recording, met: Result) -> float:
    """For how long monitoring could see the first fault. Its outage may be longer than the fault itself."""
    if not met.faults:
        return 0.0
    fault = min(met.faults, key=lambda each: each.injected_at)
    end = fault.ended_at or fault.healing_at or run.at(run.end)
    return max(end - fault.injected_at, _down_for(met))


def _down_for(met: Result) -> float:
    """The longest time without a pause for which users got errors or no answer."""
    if met.impact not in ("errors", "down") or not met.users or met.users.recovery.in_doubt:
        return 0.0
    longest = met.users.recovery.worst_outage
    return min(met.users.failures_lasted, met.users.failures_lasted if longest is None else longest)


def _with(expect: Expect) -> str:
    return f" with {labels.line(dict(expect.alert_labels))}" if expect.alert_labels else ""
