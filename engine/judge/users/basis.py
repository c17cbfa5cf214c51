"""Determines which measurement an impact rests on, and words the impact so that it claims no more."""

from collections.abc import Sequence

import numpy as np

from engine.experiment import SteadyState
from engine.formats import text
from engine.journeys.health_requests import asks_only_for_health
from engine.judge.availability.readings import deciding_samples
from engine.judge.recording import Instrument, Recording
from engine.judge.result import Users
from engine.judge.users.impact import DOWN, ERRORS, UNAFFECTED
from engine.records.samples import Status

TIMEOUTS, MOSTLY_TIMEOUTS = "timeouts", "mostly timeouts"
HEALTH_CHECKS, PROCESS_CHECKS = "health checks", "process checks"
LATE_WORK, WRONG_DATA = "late work", "wrong data"
UNUSED = "service not used"
UNMEASURED = (PROCESS_CHECKS, UNUSED)  # with these, the run says nothing about users
CHECKS_PASSED = "Health checks passed"
LABELS = {
    LATE_WORK: "Work was delayed",
    WRONG_DATA: "No failed requests",
    TIMEOUTS: "Users waited",
    MOSTLY_TIMEOUTS: "Waits and errors",
    HEALTH_CHECKS: "Health checks failed",
}


def basis_of(run: Recording, impact: str, users: Users) -> str:
    """Returns what the impact rests on, such as only health checks, or "" if it means what its name says."""
    if impact == UNAFFECTED:
        return "" if _has_requests_of_users(run, users) else HEALTH_CHECKS
    if impact not in (ERRORS, DOWN):
        return ""
    if users.source in ("entry", "target") and not _users_would_fail(run, users.probes):
        return HEALTH_CHECKS
    if not users.errors:
        return TIMEOUTS
    return MOSTLY_TIMEOUTS if users.timed_out > users.errors else ""


def impact_label(impact: str, basis: str = "") -> str:
    """Returns a label such as `Down for users` or `Users waited`."""
    if impact == UNAFFECTED and basis != WRONG_DATA:
        return CHECKS_PASSED if basis == HEALTH_CHECKS else "Users unaffected"
    return LABELS.get(basis) or f"{text.display_word(impact)} for users"


def checks_a_process(run: Recording, state: Instrument) -> bool:
    """Returns whether the probe shows only that a worker's process runs."""
    if not isinstance(state, SteadyState):
        return False
    service = next((service for service in run.watched if service.name == state.service), run.target)
    is_portless = bool(service.nodes) and all(node.portless for node in service.nodes)
    return state.probe.indirect or (is_portless and state.probe.connects)


def _has_requests_of_users(run: Recording, users: Users) -> bool:
    """Returns False if only checks such as a ping or a connection to a port stand for the users."""
    kinds = {state.kind for state in run.instruments if state.name in users.probes}
    return users.source == "journeys" or bool(run.experiment.workload) or "http" in kinds


def _users_would_fail(run: Recording, probes: Sequence[str]) -> bool:
    """Returns whether the failures of these probes would also hit users.

    A health page may fail while all other pages work. A broken connection hits every page.
    """
    for i, state in enumerate(run.experiment.steady_state):
        if state.name not in probes or state.kind != "http":
            continue
        if not asks_only_for_health(run.requests.get(state.name, "")):
            return True
        checks = deciding_samples(run.samples, i, state.joins)
        broken = checks["scheduled"][checks["status"] == Status.CONNECTION]
        service = run.readings[state.name]
        if np.isin(service.scheduled[~service.good], broken).any():
            return True
    return False
