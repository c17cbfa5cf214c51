"""Finds the probe or the operations that failed, their first error, and the fault that was active then."""

from collections.abc import Iterator
from typing import Any

import numpy as np

from engine.experiment import SteadyState
from engine.formats import text
from engine.journeys import recorded
from engine.judge.availability.readings import deciding_samples
from engine.judge.availability.recovery import Outage, outages
from engine.judge.recording import Recording
from engine.judge.result import Cause
from engine.records import samples
from engine.records.samples import AT_ENTRY, Status
from engine.runtime.clock import NS
from engine.target.entry import ENTRY


def causes(run: Recording) -> list[Cause]:
    """Returns the first error of each probe and journey with an outage, and of writes and reads, earliest first."""
    probes = (_probe_cause(run, i, state) for i, state in enumerate(run.experiment.steady_state))
    journeys = (journey_cause(run, i) for i in range(len(run.journeys)))
    return sorted([*filter(None, [*probes, *journeys]), *_workload_causes(run)], key=lambda cause: cause.at)


def _first_failure(run: Recording, name: str) -> tuple[int, int] | None:
    """Returns the due time and the end of the first failed check, in monotonic ns, or None without an outage.

    It counts from the fault with the longest outage, as the time to detect does, or else from that outage's start.
    """

    def length(outage: Outage) -> int:
        return (run.end if outage.end_ns is None else outage.end_ns) - outage.start_ns

    due, ended, good, _ = run.judged[name]
    if (outage := max(outages(run.judged[name]), key=length, default=None)) is None:
        return None
    end, stable = outage.end_ns or run.end, int(run.experiment.recovery.stable * NS)
    failed = np.flatnonzero(~good & (due <= end))
    own = failed[due[failed] >= outage.start_ns]
    behind = [
        at for at, healed in run.windows if at <= ended[own[0]] and outage.start_ns < (healed or end) + stable
    ]
    candidates = failed if outage.end_ns else own  # what never recovered is named by the error that stayed
    later = candidates[due[candidates] >= max(behind, default=outage.start_ns)]
    first = min(later if len(later) else own, key=lambda i: int(ended[i]))
    return int(due[first]), int(ended[first])


def _pass(run: Recording, i: int, due: int) -> Any:
    return run.passes[(run.passes["probe"] == i) & (run.passes["scheduled"] == due)][0]


def failed_request(run: Recording, i: int) -> str:
    """Returns the request at which the journey's first failed pass ended, or "" if none failed or it was slow."""
    state = run.journeys[i]
    failure = _first_failure(run, state.name)
    if failure is None or (first := _pass(run, i, failure[0]))["status"] == Status.OK:
        return ""
    return str(state.journey.requests[first["node"] & recorded.REQUEST].line)


def journey_cause(run: Recording, i: int) -> Cause | None:
    """Returns the request and the error of the journey's first failed pass, or None without an outage."""
    state = run.journeys[i]
    if (failure := _first_failure(run, state.name)) is None:
        return None
    due, ended = failure
    first = _pass(run, i, due)
    what, error = state.name, f"took {text.seconds(first['latency'] / 1e9)}"
    if line := failed_request(run, i):
        errors = samples.strings(run.directory / recorded.ERRORS)
        what, error = f"{state.name} ({line})", _text(errors, int(first["error"])).removeprefix(f"{line}: ")
    fault, active = _fault_at(run, ended)
    return Cause(what, run.at(ended), error, state.service, "", fault, active, state.name)


def _probe_cause(run: Recording, i: int, state: SteadyState) -> Cause | None:
    if (failure := _first_failure(run, state.name)) is None:
        return None
    due, ended = failure
    checks = deciding_samples(run.samples[run.samples["scheduled"] == due], i, state.joins)
    failed = [check for check in checks if check["status"] != Status.OK]
    check = min(failed or checks, key=lambda check: (check["status"] == Status.STANDBY, -check["latency"]))
    slow = f"answered after {text.seconds(check['latency'] / 1e9)}"
    node = next((lane.node_name for lane in run.lanes if (lane.probe, lane.node) == (i, check["node"])), "")
    node = ENTRY if check["node"] == AT_ENTRY else node
    return Cause(
        run.label(state.name) or state.name,
        run.at(ended),
        _text(run.check_errors, int(check["error"])) if failed else slow,
        state.service,
        node,
        *_fault_at(run, ended),
    )


def _workload_causes(run: Recording) -> Iterator[Cause]:
    """Yields the most frequent error of the writes and of the reads that the baseline did not have."""
    for kind in run.usual_operations:
        flow = run.operations[kind]
        known = flow.between(0, run.first_injection).error
        later = flow.between(run.first_injection, run.end)
        new = ~later.good & ~np.isin(later.error, known)
        if new.any():
            error = int(np.bincount(later.error[new]).argmax())
            at = int(later.ended[new & (later.error == error)][0])
            yield Cause(kind, run.at(at), _text(run.operation_errors, error), "", "", *_fault_at(run, at))


def _text(errors: list[str], number: int) -> str:
    return errors[number] if number < len(errors) else ""


def _fault_at(run: Recording, ns: int) -> tuple[str, bool]:
    """Returns the faults that were active at that time and True, or else the last one before it and False."""
    begun = [fault for fault in run.faults if fault.injected_at <= run.at(ns)]
    active = [fault.line for fault in begun if fault.healed_at is None or run.at(ns) <= fault.healed_at]
    if active:
        return text.join(list(dict.fromkeys(active))), True
    return (begun[-1].line if begun else ""), False
