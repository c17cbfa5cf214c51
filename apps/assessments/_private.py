"""Withholds what a finding quotes of a service's logs and code. Neutral names can't hide such text."""

from collections.abc import Collection

from apps.runs.access import call_names
from engine.assessment import kinds, rules
from engine.assessment.plan_parts import CALLS
from engine.formats.json_object import Json

WITHHELD = "Only the team that owns the service can see its logs and code."
UNTRIED = "Some calls were not tested. To see them, you need access to both services."
LISTS = ("findings", "unconfirmed", "fixed", "still_open")  # the keys of a report that hold findings
OF_ALERTS = (kinds.WRONG_ALERT, kinds.SILENT_OUTAGE)


def redact_report(stored: Json, seen: Collection[str], *, sees_all: bool) -> Json:
    """Returns the report without the logs, code and calls of the services that are not in `seen`."""
    shown = stored | {
        key: [redact_finding(one, seen, sees_all=sees_all) for one in stored[key]]
        for key in LISTS
        if key in stored
    }
    if hidden := [row for row in stored.get("calls", ()) if not _are_both_services_seen(row, seen)]:
        arrows = {(CALLS, row["service"], row["dependency"]) for row in hidden}
        shown["not_tested"] = [
            gap | {"reason": UNTRIED}
            if (gap["question"], gap["service"], gap["dependency"]) in arrows
            else gap
            for gap in stored["not_tested"]
        ]
    if "coverage_table" in stored:
        shown["coverage_table"] = [_redact_coverage_row(row, seen) for row in stored["coverage_table"]]
    return shown


def with_cleanup_texts(report: Json) -> Json:
    """Returns the report with a general text for each leftover whose details are withheld."""
    rows = [
        row if row.get("text") else row | {"text": _cleanup_text(row), "remedy": "Tell its team."}
        for row in report.get("left_behind", ())
    ]
    return report | {"left_behind": rows}


def _cleanup_text(left: Json) -> str:
    if left["kind"] == "node":
        return f"A node of {left['service']} did not work at the end."
    return f"Test data may be left in {left['service']}."


def _redact_coverage_row(row: Json, seen: Collection[str]) -> Json:
    """Removes the call's name and the reason, which may quote it, unless both services are `seen`."""
    if _are_both_services_seen(row, seen) or not (row.get("call") or row["question"] == CALLS):
        return row
    return row | {"call": "", "reason": UNTRIED if row.get("reason") else ""}


def without_alerts(finding: Json) -> Json:
    """Returns the finding with general sentences in place of any that may name an alert, label or receiver."""
    if finding["kind"] not in OF_ALERTS:
        return finding
    fix = f"Check the alert rules of {finding['service']}, and where their alerts are sent."
    return finding | {
        "text": "Alerting did not work as the experiment expects.",
        "fix": fix,
        "general_fix": "",
    }


def _are_both_services_seen(part: Json, seen: Collection[str]) -> bool:
    return part["service"] in seen and (part["dependency"] or part["service"]) in seen


def redact_finding(stored: Json, seen: Collection[str], *, sees_all: bool) -> Json:
    """Returns the finding with only the evidence that comes from the services in `seen`."""
    # Any service may have made the call after which this one exited.
    may_be_foreign = stored.get("call") and rules.About.EXIT in rules.get_rule(stored["kind"]).about
    if not _are_both_services_seen(stored, seen) or (may_be_foreign and not sees_all):
        stored = stored | {"text": call_names.in_text(stored["text"]), "call": "", "shown_by": []}
    service, evidence = stored["service"], stored.get("evidence", ())
    hidden = [excerpt for excerpt in evidence if (excerpt.get("service") or service) not in seen]
    shown = stored | {"evidence": [excerpt for excerpt in evidence if excerpt not in hidden]}
    if service in seen and all(excerpt["type"] == "response" for excerpt in hidden):
        return shown  # no other field draws on the response of another service
    is_of_other_team = bool(seen) and service not in seen
    quotes_settings = is_of_other_team and rules.About.SETTINGS in rules.get_rule(stored["kind"]).about
    if stored.get("library") or quotes_settings:  # its fix names them too
        usual = getattr(rules.get_rule(stored["kind"]), "fix", "")
        shown["fix"] = stored.get("general_fix") or usual.format(
            service=service, dependency=stored["dependency"]
        )
    has_details = hidden or stored.get("location") or stored.get("missing")
    return shown | {
        "cause": "",
        "library": "",
        "location": None,
        "code": [],
        "missing": WITHHELD if has_details else "",
    }
