"""Quotes what the servers of a store logged and answered, for a finding whose cause is not known."""

from dataclasses import replace

from engine.assessment import rules
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.finding_evidence.logged_errors import Source
from engine.assessment.quotes import shorten_quote, words
from engine.assessment.result import Excerpt, Finding
from engine.assessment.signs.observations import Observation

MAX_LINES = 3
MIN_WARNING_SPAN = 1.0  # seconds for which a warning must recur. Others come by chance, or with each start


def add_server_errors(finding: Finding, observation: Observation) -> Finding:
    """Returns the finding with the new errors of the servers' logs, and the error that most writes got."""
    if not observation.result.faults:
        return finding
    logs, sentences = _new_errors(finding, observation), []
    if logs:
        row = logs[0].row
        times = f" {row['count']:,} times" if row["count"] > 1 else ""
        quote = shorten_quote(row["text"].partition("\n")[0])
        sentences.append(f"{row['node']} logged “{quote}”{times}.")
    if error := next((each.error for each in observation.result.causes if each.what == "writes"), ""):
        sentences.append(f"Writes failed with “{shorten_quote(error)}”.")
    if not logs:
        sentences.append(_why_no_quote(observation))
    evidence = tuple(
        Excerpt("log", row["node"], row["at"], row["text"], row["service"], row["count"])
        for row in (log.row for log in logs[:MAX_LINES])
    )
    return replace(finding, cause=" ".join(filter(None, sentences)), evidence=evidence)


def _new_errors(finding: Finding, observation: Observation) -> list[Source]:
    """Returns the new errors in the servers' logs, one for each pattern, the most telling first.

    The logs of a run include those of the coordinator. A lost connection may be no more than the fault itself.
    """
    is_recovery = rules.get_rule(finding.kind).category == rules.RECOVERY
    since = observation.end if is_recovery else 0.0
    rows = [
        row
        for row in observation.result.measurements.get("logs", ())
        if row.get("new") and row.get("text") and row["level"] != "info" and row["last_at"] >= since
        if row["level"] == "error" or row["last_at"] - row["at"] >= MIN_WARNING_SPAN
        if not words.is_hang_up(row["text"], [])
    ]
    rows.sort(
        key=lambda row: (
            is_recovery and row["last_at"] < (since + observation.last_pass) / 2,
            words.says_no_connection(row["text"]),
            row["level"] != "error",
            -row["count"],
            row["at"],
        )
    )
    first = {row["pattern"]: row for row in reversed(rows)}
    return [logged_errors.parse_source("log", row) for row in rows if first[row["pattern"]] is row]


def _why_no_quote(observation: Observation) -> str:
    if "logs" not in observation.result.measurements:
        return ""
    rows = logged_errors.collected_rows(observation, "logs", observation.dependency)
    if missing := next((row["missing"] for row in rows if row.get("missing")), ""):
        return f"A log could not be read: {missing}"
    return "The nodes logged no new error that could explain it."
