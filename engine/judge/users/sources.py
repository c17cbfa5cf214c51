"""Adds the users' figures to a result: exactly from the files of a run, or estimated from its events."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from engine.formats.json_object import Json
from engine.judge.availability import probe_recovery
from engine.judge.availability.readings import Integers, Readings, timed_out
from engine.judge.recording import Instrument, Recording
from engine.judge.result import Recovery, Result
from engine.judge.users.audience import user_probes, watched_summary
from engine.judge.users.basis import PROCESS_CHECKS, UNUSED, basis_of, checks_a_process
from engine.judge.users.clients import with_clients
from engine.judge.users.totals import measure_users
from engine.judge.users.unused_services import request_of, unused_service
from engine.judge.users.words import first_part, is_graceful, words_of
from engine.runtime.clock import NS


def from_recording(run: Recording, result: Result) -> Result:
    """Returns the result with `impact`, `users`, `nodes`, and the summary of each fault."""
    source, names = user_probes(_summary(run))
    result = replace(result, nodes=tuple(probe_recovery.of_nodes(run, result.faults)))
    readings = {name: run.readings[name] for name in _without_process_checks(run, names)}
    result = _with_users(run, result, source, readings, {name: _timeouts(run, name) for name in readings})
    result = with_clients(run, result)
    if unused_service(run, result):
        return replace(result, impact="", impact_basis=UNUSED)
    if result.users:
        return replace(result, impact_basis=basis_of(run, result.impact, result.users))
    return replace(result, impact_basis=PROCESS_CHECKS if result.faults and not readings else "")


def from_events(run: Recording, result: Result) -> Result:
    """Returns the result with `impact` and `users` estimated from events, for a run whose files are gone."""
    source, names = user_probes(run.summary)
    intervals = [event.data for event in run.events if event.kind == "interval"]
    readings = {
        name: _estimate_readings(run, intervals, name) for name in _without_process_checks(run, names)
    }
    result = _with_users(run, result, source, readings, dict.fromkeys(readings, np.zeros(0, np.int64)))
    return replace(result, users=result.users and replace(result.users, estimated=True))


def _without_process_checks(run: Recording, probes: Sequence[str]) -> list[str]:
    of_processes = {state.name for state in run.instruments if checks_a_process(run, state)}
    return [name for name in probes if name not in of_processes]


def _timeouts(run: Recording, probe: str) -> Integers:
    """Returns when the checks or passes that timed out were due."""
    for i, state in enumerate(run.experiment.steady_state):
        if state.name == probe:
            return timed_out(run.samples, i, state.joins, state.timeout)
    i = [journey.name for journey in run.journeys].index(probe)
    return timed_out(run.passes, i, timeout=run.journeys[i].journey.timeout)


def _with_users(
    run: Recording,
    result: Result,
    source: str,
    readings: Mapping[str, Readings],
    timeouts: Mapping[str, Integers],
) -> Result:
    faults = tuple(
        replace(
            fault,
            summary=words_of(run, fault).summary,
            is_graceful=is_graceful(run, fault),
            part_of=first_part(run, fault),
        )
        for fault in result.faults
    )
    # Early releases stored only the worst probe of each service, the first one without its name.
    known = result.probes or result.services or [result.recovery]
    named = (replace(own, probe=own.probe or next(iter(readings), "")) for own in known)
    recoveries = [_with_end(run, own) for own in named if own.probe in readings]
    if run.has_test_clients:
        recoveries = [_from_onset(own) for own in recoveries]
    if not recoveries or not result.started or not any(len(own.good) for own in readings.values()):
        return replace(result, faults=faults)
    impact, users = measure_users(run, source, readings, recoveries, result, timeouts)
    return replace(result, faults=faults, impact=impact, users=users)


def _with_end(run: Recording, recovery: Recovery) -> Recovery:
    """Fills in `recovered_at`, which earlier releases did not store. That needs a run with one fault."""
    took = recovery.time_to_recover_from_injected
    if recovery.recovered_at is not None or took is None or len(run.faults) != 1:
        return recovery
    end = run.first_injection + round(took * NS)
    waited = sum(until - since for since, until in run.own_waits if since < end)
    return replace(recovery, recovered_at=run.at(end + waited))


def _from_onset(recovery: Recovery) -> Recovery:
    """Returns the recovery timed from the first failure, since a failover may begin long after its fault."""
    took = recovery.time_to_recover_from_injected
    return replace(recovery, time_to_recover_from_injected=took and round(took - recovery.onset, 6))


def _summary(run: Recording) -> Json:
    """Rebuilds the probes and services of the run's first event from its files, which every release has."""

    def probe(state: Instrument) -> Json:
        return {
            "name": state.name,
            "kind": state.kind,
            "service": state.service,
            "request": request_of(run, state),
        }

    watched = [watched_summary(service, run.target) for service in run.watched]
    return {"target": run.target.name, "probes": list(map(probe, run.instruments)), "watched": watched}


def _estimate_readings(run: Recording, intervals: Sequence[Json], probe: str) -> Readings:
    """Spreads the checks of each interval evenly over it. Good ones get its median latency, and one its highest.

    An interval counts answers above the latency limit of the steady state as bad. Here they are slow, not failed.
    """
    bounds = (s.tolerance.bound(m) for s in run.instruments if s.name == probe for m in ("p99", "max"))
    limit = min(filter(None, bounds), default=np.inf)
    checks: list[tuple[int, int, bool]] = []
    for interval in intervals:
        if not (own := interval["probes"].get(probe)):
            continue
        total, usual, highest = own["total"], own["p50"] or 0.0, own.get("max") or 0.0
        good = total if highest > limit else own["good"]
        row = [(usual if n < good - 1 else highest, True) for n in range(good)] + [(0.0, False)] * (
            total - good
        )
        if checks and not checks[-1][2]:  # an outage goes on, so the failures come first
            row.reverse()
        for n, (took, is_good) in enumerate(row):
            due = run.ns(interval["t"] + interval["width"] * (n + 0.5) / total)
            checks.append((due, due + int(took * NS), is_good))
    scheduled, completed, flags = np.array(checks, np.int64).reshape(-1, 3).T
    return Readings(scheduled, completed, flags.astype(bool))
