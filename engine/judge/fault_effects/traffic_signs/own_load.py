"""Finds the signs that a run's own passes and checks were too many for the application."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine import state
from engine.experiment import Experiment
from engine.faults import Fault
from engine.faults.links import request_faults
from engine.journeys import recorded
from engine.journeys.passes import logins, rate_limits
from engine.judge.recording import Recording
from engine.judge.result_parts.journey_result import CHECKS, LOGINS, PASSES, OwnLoad, Rejections
from engine.records import samples
from engine.records.samples import Samples, Status
from engine.runtime.clock import NS

COOL_DOWN = 5.0  # seconds after a rollback in which a caller may still honor the fault's rejections
RESOURCE_EXHAUSTED = 8  # of gRPC
MIN_TIMEOUTS = 3
LAST_PASSES = 8  # of a journey, which show how the run ended
MIN_STREAKS = 3  # of rejections between good answers, which tell a limiter that refills from an outage


class Lane(NamedTuple):
    """The passes of one journey, or the checks of one node, in order."""

    of: str
    sent: Samples
    rejected: NDArray[np.bool_]
    error: str  # of the first rejection

    @property
    def first(self) -> int:
        return int(self.sent["scheduled"][self.rejected][0])


def rate_limited_lanes(
    experiment: Experiment,
    directory: Path,
    since: int,
    first_fault: int,
    throttled: Sequence[tuple[int, int]] = (),
) -> Iterator[Lane]:
    """Yields the journeys and health checks that a rate limiter may have rejected after `since` (monotonic ns).

    In the `throttled` periods, the application may only pass on the rejections of a fault.
    """
    is_fresh = bool(experiment.pace and experiment.pace.measure)  # no earlier fault explains a 503
    for of, sent, errors, setup in _all_lanes(experiment, directory):
        limited, likely, unavailable = (
            np.array([test(error) for error in errors])[sent["error"]] & (sent["scheduled"] >= since)
            for test in (rate_limits.is_limited, rate_limits.may_be_limited, rate_limits.is_unavailable)
        )
        likely |= unavailable & (sent["scheduled"] + sent["latency"] < first_fault) & is_fresh
        for start, end in throttled:
            outside = (sent["scheduled"] + sent["latency"] < start) | (sent["scheduled"] > end)
            limited, likely = limited & outside, likely & outside
        rejected = likely if len(_streak_starts(sent, likely)) >= MIN_STREAKS else limited
        if rejected.any():
            first = sent[rejected][0]
            is_login = (first["node"] & recorded.REQUEST) < setup
            yield Lane(LOGINS if is_login else of, sent, rejected, errors[first["error"]])


def _all_lanes(experiment: Experiment, directory: Path) -> Iterator[tuple[str, Samples, Sequence[str], int]]:
    """Yields the kind, the samples, the error texts and the number of setup steps of each lane."""
    passes = np.sort(recorded.measured_passes(samples.load(directory / recorded.PASSES)), order="scheduled")
    errors = samples.reasons(directory / recorded.ERRORS)
    for i, journey in enumerate(experiment.journeys):
        yield PASSES, passes[passes["probe"] == i], errors, len(journey.setup)
    checks = list(_health_checks(experiment, directory))
    errors = samples.reasons(directory / "strings.jsonl")
    yield from ((CHECKS, own, errors, 0) for own in checks)


def _health_checks(experiment: Experiment, directory: Path) -> Iterator[Samples]:
    checks = np.sort(samples.load(directory / "samples.bin"), order="scheduled")
    for i, probe in enumerate(experiment.steady_state):
        own = checks[(checks["probe"] == i) & (probe.kind == "http")]
        yield from (own[own["node"] == node] for node in np.unique(own["node"]))


def _streak_starts(sent: Samples, rejected: NDArray[np.bool_]) -> NDArray[np.intp]:
    """Returns the positions of the rejections that follow a good answer."""
    return np.flatnonzero(rejected[1:] & (sent["status"][:-1] == Status.OK)) + 1


def _admitted_rate(lane: Lane, retry_after: float) -> float:
    """Returns the requests per second that the rate limiter let through.

    It counts over whole cycles of the limiter, or else from the start until it opens again.
    """
    due, rejected, streaks = lane.sent["scheduled"], lane.rejected, _streak_starts(lane.sent, lane.rejected)
    if len(streaks) >= MIN_STREAKS:
        start, end = streaks[0], streaks[-1]
        return float((~rejected[start:end]).sum() * NS / (due[end] - due[start]))
    opens = max(due[rejected][-1], lane.first + retry_after * NS)
    return float((~rejected & (due < opens)).sum() * NS / max(opens - due[0], NS))


def _overloading_rate(run: Recording) -> float | None:
    """Returns the highest rate of the journeys if their timeouts kept the run from its faults, or None."""
    timed_out = (recorded.measured_passes(run.all_passes)["status"] == Status.TIMEOUT).sum()
    if run.faults or run.recovered or timed_out < MIN_TIMEOUTS:
        return None
    return max(journey.rate for journey in run.experiment.journeys)


def _refused_login(run: Recording) -> str:
    """Returns the error of a journey whose last passes failed only because the login was refused, or ""."""
    lanes = _all_lanes(run.experiment, run.directory)  # those of the journeys come first
    for journey, (_, sent, errors, _) in zip(run.experiment.journeys, lanes, strict=False):
        failed = [one for one in sent[-LAST_PASSES:] if one["status"] != Status.OK]
        causes = [(int(one["node"] & recorded.REQUEST), errors[one["error"]]) for one in failed]
        if causes and all(logins.is_refused(journey, *cause) for cause in causes):
            return str(causes[-1][1])
    return ""


def _throttled_periods(run: Recording) -> Iterator[tuple[int, int]]:
    throttling = {f"f{i}" for i, step in enumerate(run.experiment.faults) if _is_throttling(step.fault)}
    for fault in run.faults:
        if fault.id.partition(".")[0] in throttling:
            yield (
                run.ns(fault.injected_at),
                run.ns(fault.healed_at + COOL_DOWN) if fault.healed_at else run.end,
            )


def _is_throttling(fault: Fault) -> bool:
    if not isinstance(fault, request_faults.RequestFault):
        return False
    http, grpc = fault.how().get("http_abort", {}), fault.how().get("grpc_abort", {})
    return http.get("status") == HTTPStatus.TOO_MANY_REQUESTS or grpc.get("code") == RESOURCE_EXHAUSTED


def measure_own_load(run: Recording) -> OwnLoad | None:
    """Returns signs that the run's own requests overloaded the application, or None without `pace`."""
    experiment, start = run.experiment, state.read(run.directory / recorded.START) or {}
    if experiment.pace is None:
        return None
    first_fault = run.first_injection if run.faults else np.iinfo(np.int64).max
    wait = start.get("retry_after", 0.0)
    rejections = [
        Rejections(
            lane.of,
            lane.error,
            at=0.0 if run.zero is None else run.at(int(ended[lane.rejected].min())),
            admitted=round(_admitted_rate(lane, wait if lane.of == PASSES else 0.0), 3),
            other_errors=bool((lane.sent["status"][~lane.rejected] != Status.OK).any()),
        )
        for lane in rate_limited_lanes(
            experiment, run.directory, run.zero or 0, first_fault, list(_throttled_periods(run))
        )
        for ended in [lane.sent["scheduled"] + lane.sent["latency"]]
    ]
    took = (own["latency"][own["status"] == Status.OK] for own in _health_checks(experiment, run.directory))
    return replace(
        OwnLoad.from_dict(start),
        capacity=start.get("capacity") or (_overloading_rate(run) if experiment.pace.measure else None),
        refused_login=start.get("refused_login") or _refused_login(run),
        max_rate=experiment.pace.max_rate,
        closed_loop=experiment.pace.closed_loop,
        check_interval=next((probe.every for probe in experiment.steady_state if probe.kind == "http"), 0.0),
        check_duration=max((round(int(own.min()) / NS, 3) for own in took if len(own)), default=0.0),
        rejections=tuple(sorted(rejections, key=lambda one: one.at)),
    )
