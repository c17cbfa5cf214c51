"""The finding of a run whose alerting missed its expectation. It is about the team's rules, not about the fault."""

from dataclasses import replace

from engine import _alerts
from engine.assessment import kinds
from engine.assessment._runs import failures
from engine.assessment._runs.record import RunRecord
from engine.assessment.result import Finding
from engine.judge.headline import missed

SILENT_HARM, OTHER_HARM = 60, 30
ADD_RULE = (
    "Alert on the errors or the reachability of {service}. If such a rule exists, check its expression, "
    "its `for` and how often its data is scraped."
)


def finding_of(record: RunRecord) -> Finding | None:
    result = record.result
    judgement = next((each for each in missed(result) if each.name in _alerts.JUDGEMENTS), None)
    if not judgement or not result.alerting or result.ending != "finished":
        return None
    own = [alert for alert in result.alerting.alerts if alert.expected]
    if judgement.name == _alerts.NO_ALERT:
        title, fix = (
            "Unwanted alert",
            "Raise the threshold or the `for` of the rule, or make {service} bear the fault.",
        )
    elif result.alerting.fired_after is not None:
        title, fix = (
            "Late alert",
            "Shorten the `for` of the rule, or its intervals of scraping and evaluation.",
        )
    elif own:
        title, fix = "Muted alert", f"The alert was {own[-1].muted}. Remove what mutes it in Alertmanager."
    elif result.alerting.alerts:
        title, fix = (
            "Alert with other labels",
            "Add the expected labels to the rule, so that it reaches its route.",
        )
    else:
        title, fix = "Missing alert", ADD_RULE
    kind, harm = kinds.WRONG_ALERT, OTHER_HARM
    if result.alerting.is_silent_outage:
        kind, title, harm = kinds.SILENT_OUTAGE, "Silent outage", SILENT_HARM
    found = failures._finding(record, kind, title, harm, judgement.headline, result.faults)
    sentence = f"{judgement.headline}."
    return replace(
        found, text=sentence, fix=fix.format(service=found.service), limit=failures._limit(judgement)
    )
