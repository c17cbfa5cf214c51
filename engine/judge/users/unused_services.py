"""Finds a service that had a fault, and that none of the measured requests uses. Their success then shows nothing."""

from engine.experiment import SteadyState
from engine.journeys.health_requests import asks_only_for_health
from engine.judge.recording import Instrument, Recording
from engine.judge.result import Result, Users
from engine.judge.users.impact import UNAFFECTED
from engine.judge.users.words import fault_of


def unused_service(run: Recording, result: Result) -> str:
    """Returns a service that had a fault but no measured request, if users seem unaffected, or else ""."""
    users = result.users
    if not users or users.source == "workload" or result.impact != UNAFFECTED:
        return ""
    return _first_unused(run, users)


def why_unused(run: Recording, users: Users) -> str:
    """Returns a clause such as `no measured request uses back`."""
    service = _first_unused(run, users)
    if (users.recovery.service or run.target.name) == service:
        return f"only the health page of {service} was checked"
    return f"no measured request uses {service}"


def request_of(run: Recording, state: Instrument) -> str:
    return run.requests.get(state.name, "") if isinstance(state, SteadyState) else state.journey.line


def _first_unused(run: Recording, users: Users) -> str:
    """Returns the first service with a fault that no user request reaches, or "". A fault on calls counts for the one
    called.
    """
    states = [state for state in run.instruments if state.name in users.probes]
    for fault in run.faults:
        planned = fault_of(run, fault)
        called = planned.destination if planned else None
        service = called.name if called else fault.service or run.target.name
        if not any(_may_use(run, state, service) for state in states):
            return service
    return ""


def _may_use(run: Recording, state: Instrument, service: str) -> bool:
    if asks_only_for_health(request_of(run, state)):
        return False
    if state.kind == "tcp":  # a connection to a port reaches nothing behind that port
        return (state.service or run.target.name) == service
    return state.name not in run.requests_without_calls.get(service, ())
