"""What the target's calls did under each fault with `to`, and the limits on that."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine.experiment import Expect, Step, patient_faults
from engine.formats import text
from engine.journeys import recorded
from engine.judge.calls import call_log
from engine.judge.calls._canceled_calls import OUTLASTS, Requests, find_canceled_calls
from engine.judge.calls.call_log import CallLog, Calls, Metered, begun_between, calls_of
from engine.judge.calls.journey_calls import between_ends, calls_per_lone_pass, typical
from engine.judge.expectations import not_tested
from engine.judge.fault_effects.traffic_signs import dead_connections, held_calls, later_calls
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.judge.result_parts.call_result import CallsOfJourney, CallsUnderFault
from engine.proxy.metering.meter import Outcome
from engine.records.samples import LineTail, Samples
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS
from engine.target import WORKER

PER_PASS, GIVES_UP = "calls per pass", "gives up"
MIN_BACKOFF = 0.02  # seconds
MIN_RETRIES = 1.1  # times the usual calls per pass, from which on a caller retries
SAME_MOMENT = 2_000_000  # ns by which a retry may be seen before the end of the call that it repeats
HANGS = 0.5  # seconds from which on the longest wait, if it has not ended, may be one without a timeout
LAST_MOMENT = NS // 20  # a shorter attempt to connect had only the rest of a timeout
SAME_WAIT = 0.1  # share by which the waits of one timeout differ
MIN_AGREEING = 0.5  # share of all waits
NO_FAULT = "no fault has `to`"


class _Load(NamedTuple):
    """Of a period from the start of one pass to that of another, so that no pass counts in part."""

    calls: int
    passes: int
    other_time: float  # seconds of the average pass outside its calls; 0 where none ended in time

    @property
    def per_pass(self) -> float:
        return self.calls / self.passes


def judge_outgoing_calls(run: Recording) -> tuple[list[CallsUnderFault], list[Judgement]]:
    log, expect = CallLog(LineTail(run.directory / call_log.FILE_NAME).read()), run.experiment.expect
    measured = [_measure(run, log, fault, to) for fault in run.faults if (to := _destination(run, fault))]
    judgements = []
    if (expect.calls_per_pass, expect.call_factor) != (None, None):
        judgements.append(_judge_calls_per_pass(measured, expect))
    if expect.gives_up_within is not None:
        judgements.append(_judge_timeout([figures for figures, _ in measured], expect.gives_up_within))
    return _with_held_calls(run, log, [figures for figures, _ in measured]), judgements


def _with_held_calls(run: Recording, log: CallLog, measured: list[CallsUnderFault]) -> list[CallsUnderFault]:
    """Adds, to each fault that hung a single call, the journey that waited for it, unless a worker called."""
    if not any(call_log.holds_one_call(step.fault) for step in run.experiment.faults):
        return measured
    workers = {service.name for service in (run.target, *run.watched) if service.kind == WORKER}
    held, ports = [], {}
    for fault in run.faults:
        step = _step(run, fault)
        if step and (to := step.fault.destination) and call_log.holds_one_call(step.fault):
            meters = log.between(fault.service, to.name)
            ports[fault.id] = tuple(sorted({port for meter in meters for port in meter.ports}))
            start, end = _period(run, fault)
            met = call_log.calls_under_fault(calls_of(meters), start, end, step.fault)
            call = held_calls.longest(fault.id, met, start, end)
            held += [call] if call and (fault.service or run.target.name) not in workers else []
    intervals = [int(state.every * NS) for state in run.journeys]
    journeys = (
        held_calls.waiting_journeys(held, recorded.sent(run.all_passes), intervals) if intervals else {}
    )
    names = {fault: run.journeys[i].name for fault, i in journeys.items()}
    return [
        replace(each, waiting_journey=names.get(each.fault, ""), ports=ports.get(each.fault, ()))
        for each in measured
    ]


def _period(run: Recording, fault: Fault) -> tuple[int, int]:
    over = fault.healing_at or fault.healed_at  # the warden's rollback has no beginning
    return run.ns(fault.injected_at), run.end if over is None else run.ns(over)


def _destination(run: Recording, fault: Fault) -> str:
    step = _step(run, fault)
    return to.name if step and (to := step.fault.destination) else ""


def _step(run: Recording, fault: Fault) -> Step | None:
    """Returns the experiment's step that planned the fault, such as step 2 for the id `f2.1`, or None."""
    number = fault.id.removeprefix("f").partition(".")[0]
    steps = run.experiment.faults[int(number) :] if number.isdecimal() else ()
    return steps[0] if steps else None


def _measure(run: Recording, log: CallLog, fault: Fault, to: str) -> tuple[CallsUnderFault, _Load | None]:
    start, end = _period(run, fault)
    meters, passes = log.between(fault.service, to), recorded.sent(run.all_passes)
    calls = calls_of(meters)
    figures = CallsUnderFault(
        fault.id,
        to,
        calls=len(begun_between(calls, start, end)),
        connections=sum(meter.connections(start, end) for meter in meters),
        passes=sum(run.passes_begun(start, end).values()),
    )
    step, own = _step(run, fault), [meter for meter in meters if meter.node in fault.nodes]
    assert step
    met = call_log.calls_under_fault(calls_of(own), start, end, step.fault)
    attempts = [
        began for meter in own for began in begun_between(meter.connecting_at(end), start, end)["began"]
    ]
    is_patient = patient_faults.awaits_timeouts(run.experiment, step) and patient_faults.may_wait(
        run.experiment
    )
    sent = Requests(run.samples, passes, run.first_injection, is_patient)
    clients = {client for meter in own for client in meter.clients}
    figures = replace(
        _with_waits(figures, met, end, find_canceled_calls(met, end, attempts, sent)),
        client=clients.pop() if len(clients) == 1 else "",
        first_at=round((max(start, int(met["began"].min())) - run.ns(0)) / NS, 6) if len(met) else None,
        dead=dead_connections.between(own, start, end),
        connecting_for=_most((end - np.array(attempts)) / NS),
    )
    if not meters or any(meter.has_gap(start, end) for meter in meters):
        return figures, None
    usual = _load(calls, passes, run.ns(0), run.ns(0), run.first_injection)
    if (load := _load(calls, passes, start, _steady_load_start(passes, start, end), end)) is None:
        return figures, None
    pause = _retry_pause(begun_between(calls, start, end), load, usual) if usual else None
    return replace(
        figures,
        calls_per_pass=round(load.per_pass, 1),
        usual_calls_per_pass=usual and round(usual.per_pass, 1),
        retry_pause=pause,
        backs_off=None if pause is None else pause >= MIN_BACKOFF,
        journeys=tuple(_calls_by_journey(run, meters, start, end)),
        connects_per_pass=later_calls.connects_per_pass(run, meters),
    ), load


def _calls_by_journey(
    run: Recording, meters: Sequence[Metered], start: int, end: int
) -> Iterator[CallsOfJourney]:
    """Yields each journey's calls per pass. If passes overlap, all count for the only one that usually calls."""
    calls, passes = calls_of(meters), recorded.sent(run.all_passes)
    before = calls_per_lone_pass(calls, passes, run.ns(0), run.first_injection)
    during = calls_per_lone_pass(calls, passes, start, end)
    usual = {i: typical(counts) for i, counts in before.items()}
    users = [i for i in range(len(run.journeys)) if usual.get(i) != 0]
    for i, state in enumerate(run.journeys):
        now = typical(during[i], calling=i in users) if i in during else None
        if users == [i]:
            own = passes[passes["probe"] == i]
            apart = typical(calls_per_lone_pass(calls, own, start, end).get(i, []), calling=True)
            if now is None and apart > usual.get(i, 1):  # else they may have come before the fault worked
                now = apart  # exact, where a backlog skews the average
            if now is None and (queued := between_ends(calls, own, start, end) or 0) > usual.get(i, 1):
                now = queued
            if now is None and (load := _load(calls, own, start, _steady_load_start(own, start, end), end)):
                now = round(load.per_pass, 1)
            if i not in usual and (load := _load(calls, own, run.ns(0), run.ns(0), run.first_injection)):
                usual[i] = round(load.per_pass, 1)
        yield CallsOfJourney(state.name, now, usual.get(i), later_calls.calls_per_pass_at_end(run, meters, i))


def _with_waits(
    figures: CallsUnderFault, calls: Calls, end: int, is_canceled: NDArray[np.bool_]
) -> CallsUnderFault:
    waits, outcomes = (np.minimum(calls["ended"], end) - calls["began"]) / NS, calls["outcome"]
    timed = ~np.isin(outcomes, call_log.UNTIMED)
    waiting = timed & (calls["ended"] >= end)
    reads, connects, died = (
        calls[(outcomes == how) & ~waiting & ~is_canceled] for how in (*call_log.GIVEN_UP, Outcome.DIED)
    )
    gave_up = np.concatenate((reads, connects))
    return replace(
        figures,
        gave_up=len(gave_up),
        gave_up_after=_estimate_timeout(gave_up),
        read_timeout=_estimate_timeout(reads),
        connect_timeout=_estimate_timeout(_whole_attempts(connects)),
        canceled=int(is_canceled.sum()),
        died=len(died),
        died_after=_most((died["ended"] - died["began"]) / NS),
        waiting=int(waiting.sum()),
        waiting_for=_most(waits[waiting]),
        longest_wait=_most(waits[timed]),
        longest_shared_wait=_most(waits[outcomes == Outcome.SHARED]),
    )


def _whole_attempts(connects: Calls) -> Calls:
    """Drops attempts to connect that got only the last moment of a timeout, unless all are that short."""
    whole: Calls = connects[connects["ended"] - connects["began"] >= LAST_MOMENT]
    return whole if len(whole) else connects


def _estimate_timeout(calls: Calls) -> float | None:
    """Returns the median wait, or the shortest if they scatter: some clients close only at garbage collection."""
    if not len(calls):
        return None
    waits = (calls["ended"] - calls["began"]) / NS
    median = float(np.median(waits))
    agree = np.abs(waits - median) <= SAME_WAIT * median
    is_prompt = agree.mean() >= MIN_AGREEING and not call_log.closed_in_batches(calls)
    return round(median if is_prompt else float(waits.min()), 6)


def _most(waits: "np.typing.NDArray[np.float64]") -> float | None:
    return round(float(waits.max()), 6) if len(waits) else None


def _due(passes: Samples, start: int, end: int) -> Samples:
    found: Samples = passes[(passes["scheduled"] >= start) & (passes["scheduled"] < end)]
    return found


def _steady_load_start(passes: Samples, start: int, end: int) -> int:
    """Returns when retries have reached a steady rate: one longest pass after `start`, at most halfway."""
    return start + min(int(_due(passes, start, end)["latency"].max(initial=0)), (end - start) // 2)


def _load(calls: Calls, passes: Samples, start: int, settled: int, end: int) -> _Load | None:
    starts = _due(passes, settled, end)["scheduled"]
    if not len(starts) or starts.min() == starts.max():
        return None
    counted, made = _due(passes, starts.min(), starts.max()), begun_between(calls, starts.min(), starts.max())
    whole = _due(passes[passes["scheduled"] + passes["latency"] < end], start, end)
    ended = begun_between(calls[calls["ended"] < end], start, end)
    in_calls = (ended["ended"] - ended["began"]).mean() * len(made) / len(counted) if len(ended) else 0
    return _Load(len(made), len(counted), float(whole["latency"].mean() - in_calls) / NS if len(whole) else 0)


def _retry_pause(calls: Calls, load: _Load, usual: _Load) -> float | None:
    """Estimates the seconds between retries, as the longer of two estimates that can only be too short.

    The next call after a failed one may belong to another pass. And a pass need not wait for all retries.
    """
    retries = load.per_pass - usual.per_pass
    failed = np.sort(calls[np.isin(calls["outcome"], (Outcome.FAILED, *call_log.GIVEN_UP))], order="ended")
    if not usual.calls or load.per_pass < usual.per_pass * MIN_RETRIES or not len(failed):
        return None
    starts = np.sort(calls["began"])
    after = np.searchsorted(starts, np.maximum(failed["ended"] - SAME_MOMENT, failed["began"] + 1))
    gaps = np.sort(starts[after[after < len(starts)]] - failed["ended"][after < len(starts)])
    of_retries = gaps[: max(1, round(len(gaps) * retries / load.per_pass))]
    by_calls = float(np.quantile(of_retries, 0.75)) / NS if len(gaps) else 0.0
    return round(max(by_calls, (load.other_time - usual.other_time) / retries, 0.0), 6)


def _most_calls(expect: Expect, usual: float | None) -> float:
    """Returns the lower of both limits on calls per pass. Fewer usual calls than one count as one."""
    by_factor = None if expect.call_factor is None else round(expect.call_factor * max(usual or 0, 1), 1)
    return min(limit for limit in (expect.calls_per_pass, by_factor) if limit is not None)


def _judge_calls_per_pass(
    measured: Sequence[tuple[CallsUnderFault, _Load | None]], expect: Expect
) -> Judgement:
    """Judges the calls per pass. Those of one more pass are allowed, since they may have come a moment late."""
    known = [(f, load, _most_calls(expect, f.usual_calls_per_pass)) for f, load in measured if load]
    over = [
        (figures, load, limit) for figures, load, limit in known if load.calls > limit * (load.passes + 1)
    ]
    if not over and (not known or len(known) < len(measured)):
        passes = all(figures.passes > 1 for figures, _ in measured)
        why = "not every call was seen" if passes else "no journey ran during the fault"
        return not_tested(PER_PASS, why if measured else NO_FAULT, f"≤ {_most_calls(expect, None):,g}")
    figures, load, limit = max(over or known, key=lambda row: row[1].per_pass)
    number, expected = f"{round(load.per_pass, 1):,g}", f"≤ {limit:,g}"
    line = f"{number} {'call' if number == '1' else 'calls'} to {figures.to} per journey"
    if not over:
        return Judgement(PER_PASS, Verdict.HELD, line, expected, number)
    line += f"{', without backoff' if figures.backs_off is False else ''} (limit {limit:,g})"
    return Judgement(PER_PASS, Verdict.VIOLATED, line, expected, number)


def _judge_timeout(measured: Sequence[CallsUnderFault], limit: float) -> Judgement:
    allowed = text.limit(limit, "duration")
    worst = max(measured, key=lambda figures: figures.longest_wait or -1, default=None)
    if worst is None:
        return not_tested(GIVES_UP, NO_FAULT, f"≤ {allowed}")
    longest = text.seconds(worst.longest_wait)
    if (worst.longest_wait or 0) > limit:
        hangs = worst.waiting_for == worst.longest_wait
        line = f"Still waited for {worst.to} after {longest}" if hangs else f"Waited {longest} for {worst.to}"
        measure = f"> {longest}" if hangs else longest
        return Judgement(GIVES_UP, Verdict.VIOLATED, f"{line} (limit {allowed})", f"≤ {allowed}", measure)
    why = next(filter(None, (_why_unseen(figures, limit) for figures in measured)), "")
    if why or worst.longest_wait is None:
        line = f"Timeout not tested: {why or f'no call to {worst.to} waited for an answer'}"
        return Judgement(GIVES_UP, Verdict.UNKNOWN, line, f"≤ {allowed}", "not tested")
    line = f"Gave up on {worst.to} after {longest}" if worst.gave_up else f"Waited {longest} for {worst.to}"
    return Judgement(GIVES_UP, Verdict.HELD, line, f"≤ {allowed}", longest)


def _why_unseen(figures: CallsUnderFault, limit: float) -> str:
    if (figures.longest_shared_wait or 0) > limit:
        return f"calls to {figures.to} share a connection"
    if figures.died and not figures.gave_up:
        return f"the caller exited after a wait of {text.seconds(figures.died_after)}"
    if figures.canceled and (figures.gave_up_after or 0) * OUTLASTS < (figures.longest_wait or 0):
        return f"calls to {figures.to} ended when a health check or a journey hung up"
    if (
        not figures.gave_up
        and figures.waiting_for == figures.longest_wait
        and (figures.waiting_for or 0) > HANGS
    ):
        return f"the fault ended after a wait of {text.seconds(figures.waiting_for)}"
    return ""
