"""The finding of a run whose alerting missed its expectation. It is about the team's rules, not about the fault."""

from dataclasses import replace

from engine import alerts as _alerts
from engine.alerts import delivery
from engine.assessment import kinds
from engine.assessment.advice.alerts import advise_on_missed_alert
from engine.assessment.result import Finding
from engine.assessment.runs import failures
from engine.assessment.runs.record import RunRecord
from engine.judge.headline import failed_judgements
from engine.judge.result_parts import alert_result

SILENT_HARM, OTHER_HARM = 60, 30
KINDS = (kinds.SILENT_OUTAGE, kinds.WRONG_ALERT)
PROVEN_BY = "; delivery: "  # in a finding's `limit`, before the states of delivery that can close it


def find_alert_problem(record: RunRecord) -> Finding | None:
    result = record.result
    judgement = next((each for each in failed_judgements(result) if each.name in _alerts.JUDGEMENTS), None)
    if not judgement or not result.alerting:
        return None
    alert = alert_result.deciding_alert(result.alerting.alerts, alert_result.injected_at(result))
    within = record.experiment.expect.alert_within
    title, fix = advise_on_missed_alert(result.alerting, alert, within)
    kind, harm = kinds.WRONG_ALERT, OTHER_HARM
    if result.alerting.is_silent_outage:
        kind, title, harm = kinds.SILENT_OUTAGE, "Silent outage", SILENT_HARM
    found = failures.build_run_finding(record, kind, title, harm, judgement.headline, result.faults)
    fix, limit = fix.format(service=found.service), failures.limit_of(judgement)
    if alert:
        fix = f"{fix} {alert_result.route(alert)}".strip()
        if alert.delivery in (delivery.SENT, delivery.FAILED):
            limit += f"{PROVEN_BY}{delivery.SENT}"
        elif alert.delivery in (delivery.DUE, delivery.UNCONFIRMED, *delivery.NOT_SENT):
            limit += f"{PROVEN_BY}{delivery.SENT} {delivery.DUE}"
    return replace(found, text=f"{judgement.headline}.", fix=fix, limit=limit)


def why_not_gone(record: RunRecord, finding: Finding) -> str:
    """Returns why this run doesn't close the alert finding, such as an unchecked delivery, or "" if it does."""
    limit, _, proofs = finding.limit.partition(PROVEN_BY)
    if why := failures.why_not_gone(record, replace(finding, limit=limit)):
        return why
    alerts = record.result.alerting.alerts if record.result.alerting else ()
    is_proven = not proofs or any(alert.delivery in proofs.split() for alert in alerts)
    return "" if is_proven else "The run did not check that the alert was sent."
