"""The folded sections of the editor, each in one line."""

from collections.abc import Iterable, Mapping

from apps.experiments.editor_page.draft import Draft
from apps.experiments.editor_page.watched_draft import compared
from apps.experiments.timeline import IMPACT_CONDITIONS
from engine.formats.text import bound, uncapitalize
from engine.inspection import catalogue
from engine.workloads import REGISTRY as WORKLOADS

SECTIONS = {  # the fields of each section begin with
    "steady": ("probe", "every", "timeout", "availability", "p99"),
    "watched": ("watch-",),
    "workload": ("workload",),
    "load": ("load-",),
    "phases": ("baseline", "recovery_"),
    "expect": ("expect_",),
    "abort": ("abort_when",),
}
IMPACT_LIMITS = {
    "unaffected": "None",
    "slower": "Slower, no errors",
    "errors": "Errors, no outage",
    "down": "An outage",
}
EXPECTATIONS = {
    "expect_users_recover_within": "users recover within ",
    "expect_users_recover_after_rollback": "recovery of users after rollback ≤ ",
    "expect_users_p99": "p99 for users ",
    "expect_recover_within": "recovery time ≤ ",
    "expect_detect_within": "time to detect ≤ ",
    "expect_availability": "availability ",
    "expect_p99": "p99 ",
    "expect_availability_during_faults": "availability during faults ",
    "expect_p99_during_faults": "p99 during faults ",
    "expect_recover_after_rollback": "recovery after rollback ≤ ",
    "expect_lost_writes": "lost writes ≤ ",
    "expect_lost_for": "data loss ≤ ",
    "expect_faulty_node_availability": "availability of faulty nodes ",
    "expect_crashes": "crashes ≤ ",
    "expect_new_leader_within": "new leader ≤ ",
    "expect_leader_changes": "leader changes ≤ ",
    "expect_catch_up_within": "replica catch-up ≤ ",
    "expect_calls_per_pass": "calls per request ≤ ",
    "expect_call_factor": "call factor ≤ ",
    "expect_gives_up_within": "wait for a call ≤ ",
    "expect_alert_within": "alert within ",
}
PHASES = {
    "baseline": "baseline ",
    "recovery_timeout": "recovery timeout ",
    "recovery_stable": "recovered after ",
}


def section_of(field: str) -> str:
    """The section of a field; "" for the fields that are always visible."""
    return next((name for name, starts in SECTIONS.items() if field.startswith(starts)), "")


def summaries(draft: Draft, watched: Iterable[str]) -> dict[str, str]:
    """A line for each section, also where fields are invalid. `watched`: the names of the watched services."""
    values = draft.values
    conditions = values.get("abort_when", "").split("\n")
    return {
        "steady": _steady_state(values),
        "watched": ", ".join(watched) or "None",
        "workload": _workload(values),
        "load": values.get("load-command", "").strip() or "None",
        "phases": _joined(f"{text}{value}" for name, text in PHASES.items() if (value := values.get(name))),
        "expect": _expectations(values),
        "abort": _joined(line.strip() for line in conditions),
    }


def _expectations(values: Mapping[str, str]) -> str:
    limits = (
        f"{text}{compared(name.removeprefix('expect_'), value)}"
        for name, text in EXPECTATIONS.items()
        if (value := values.get(name, "").strip())
    )
    quiet = "no alert" if values.get("expect_no_alerts") else ""
    return _joined([IMPACT_CONDITIONS.get(values.get("expect_impact", ""), ""), *limits, quiet])


def _steady_state(values: Mapping[str, str]) -> str:
    limits = " and ".join(
        f"{name} {compared(name, value)}"
        for name in ("availability", "p99")
        if (value := values.get(name, "").strip())
    )
    check = f"{values.get('probe', '')} check every {values.get('every', '')}"
    return _joined([limits and f"{limits} outside faults", check])


def _workload(values: Mapping[str, str]) -> str:
    name = values.get("workload", "")
    if name not in WORKLOADS:
        return "None: only journeys can check data"
    return f"{catalogue.title('workloads', name)}: {uncapitalize(catalogue.first_paragraph(WORKLOADS.get(name))).rstrip('.')}"


def _joined(parts: Iterable[str]) -> str:
    return bound(" · ".join(filter(None, parts))) or "None"
