"""Records which requests of users don't call a service that gets a fault.

It sends each of them a few times before the checks begin, since the traffic of the checks would look like calls.
"""

import asyncio
from collections.abc import Iterator
from functools import partial

from engine import state as files
from engine.experiment import Experiment, SteadyState
from engine.inspection import reach
from engine.inspection.checks import unreachable
from engine.journeys import trial
from engine.journeys.health_requests import asks_only_for_health
from engine.journeys.sending import User
from engine.judge.recording import REQUESTS_WITHOUT_CALLS, Instrument
from engine.run.preparation.parts import RunParts
from engine.run.summary import request_line, states_of_users
from engine.target import WORKER, Target


def record_requests_without_calls(run: RunParts) -> None:
    if run.experiment.pace or run.experiment.exited:  # an assessment has traced the calls of its journeys
        return
    known = {service.name: service for service in (*run.other_services, run.target)}
    found: dict[str, list[str]] = {}
    for service in (known[name] for name in _services_hit(run.experiment) if name in known):
        callers = [each for each in known.values() if service.name in each.depends_on and each.kind != WORKER]
        for state in _requests_to_try(run, service):
            entry = known[state.service or run.target.name]
            route = reach.Route(entry, callers or [entry], service)
            if reach.misses(route, partial(_send, run, state, entry, User(0))):
                found.setdefault(service.name, []).append(state.name)
    if found:
        files.write(run.directory / REQUESTS_WITHOUT_CALLS, found)


def _services_hit(experiment: Experiment) -> Iterator[str]:
    hit = ((step.fault.destination, step.service or experiment.target) for step in experiment.faults)
    yield from dict.fromkeys(called.name if called else service for called, service in hit)


def _requests_to_try(run: RunParts, service: Target) -> list[Instrument]:
    """Returns the probes and journeys to test for calls to the service, or [] if one is assumed to use it."""
    states = states_of_users(run.experiment, run.services)
    of_users = [state for state in states if not asks_only_for_health(request_line(state, run.services))]
    return of_users if all(_can_try(run.experiment, state, service) for state in of_users) else []


def _can_try(experiment: Experiment, state: Instrument, service: Target) -> bool:
    if service.kind == WORKER or (state.service or experiment.target) == service.name:
        return False
    if isinstance(state, SteadyState):
        return state.kind == "http"
    journey = state.journey
    if journey.effects or service.name in journey.services:  # a worker may call the service much later
        return False
    # Further writes and logins are only worth it where the verdict depends on them.
    return experiment.expect.has_user_limits or not any(each.changes_data for each in journey.requests)


def _send(run: RunParts, state: Instrument, entry: Target, user: User) -> bool:
    """Makes one check or pass, and returns whether it succeeded."""
    run.end_if_stopped()
    if isinstance(state, SteadyState):
        return not unreachable(entry, state.timeout, state.probe, with_faults=False)
    services = (run.target, *run.other_services)
    return asyncio.run(trial.perform(state.journey, services, effects=False, user=user)).ok
