"""Judges the limits of `expect` that apply to users, by the figures that the result shows."""

import math
from collections.abc import Iterator
from dataclasses import replace

from engine.experiment.parts import IMPACTS
from engine.experiment.tolerance import Comparison
from engine.formats import text
from engine.judge.expectations import NOT_RECOVERED, judge_duration, out_of_bound
from engine.judge.recording import Recording
from engine.judge.result import Fault, Result, Users
from engine.judge.users.basis import PROCESS_CHECKS, UNUSED
from engine.judge.users.impact import SLOWER
from engine.judge.users.outage_end import awaits_recovery
from engine.judge.users.unused_services import why_unused
from engine.judge.users.words import what_users_met
from engine.records.verdict import Judgement, Verdict

IMPACT, P99, RECOVER, AFTER_ROLLBACK = LIMITS = (
    "impact",
    "users p99",
    "users recover",
    "users recover after rollback",
)
ALLOWED = dict(zip(IMPACTS, ("unaffected", "no errors", "not down", "any"), strict=True))


def judge_user_limits(run: Recording, result: Result, unchecked: bool) -> list[Judgement]:
    """Judges the limits on the users' impact, latency and recovery time.

    `unchecked` says that many of the users' checks were not made, so that a recovery may only seem late.
    """
    experiment, expect = run.experiment, run.experiment.expect
    stated = {
        IMPACT: expect.impact and ALLOWED[expect.impact],
        P99: expect.users_p99 and expect.users_p99.text(),
        RECOVER: _at_most(experiment.limits.rto) or ("before the rollback" if experiment.tests_rto else ""),
        AFTER_ROLLBACK: _at_most(expect.users_recover_after_rollback),
    }
    if expect.impact == SLOWER and result.users and result.users.timed_out:
        stated[IMPACT] = "no errors or timeouts"
    is_recovery_measured = False
    if result.impact and result.users:
        found = {
            judgement.name: judgement
            for judgement in _judge_measured_limits(run, result, result.users, unchecked)
        }
        why, is_recovery_measured = "it could not be measured", RECOVER in found
    elif why := why_unmeasured(run, result):
        line = f"Impact on users not measured: {why}"
        found = {name: Judgement(name, Verdict.UNKNOWN, line, measured="not tested") for name in stated}
    else:
        found, why = {}, "no request during a fault"
    # The RTO applies to other experiments too, but only where they measure the users' recovery.
    is_about_recovery = expect.users_recover_within or (experiment.tests_rto and not experiment.exited)
    if not (is_recovery_measured or is_about_recovery):
        stated[RECOVER] = ""
    return [
        replace(found.get(name) or _not_tested(name, why), expected=expected)
        for name, expected in stated.items()
        if expected
    ]


def why_unmeasured(run: Recording, result: Result) -> str:
    """Returns why nothing in the run stands for users, or ""."""
    if result.impact_basis == UNUSED and result.users:
        return why_unused(run, result.users)
    return (
        f"only the process of {run.target.name} was checked" if result.impact_basis == PROCESS_CHECKS else ""
    )


def _judge_measured_limits(
    run: Recording, result: Result, users: Users, unchecked: bool
) -> Iterator[Judgement]:
    expect, recovery = run.experiment.expect, users.recovery
    if expect.impact:
        verdict = (
            Verdict.HELD if IMPACTS.index(result.impact) <= IMPACTS.index(expect.impact) else Verdict.VIOLATED
        )
        yield Judgement(IMPACT, verdict, what_users_met(result, users), measured=result.impact)
    if expect.users_p99:
        yield _judge_latency(expect.users_p99, users)
    if unchecked or any(fault.ended_by_restart for fault in result.faults):
        return
    rto = run.experiment.limits.rto or (math.inf if run.experiment.tests_rto else None)
    for name, limit, took, words in (
        (RECOVER, rto, recovery.time_to_recover_from_injected, "Recovery took"),
        (
            AFTER_ROLLBACK,
            expect.users_recover_after_rollback,
            recovery.time_to_recover_from_healed,
            "After the rollback, the outage went on for",
        ),
    ):
        if limit is None:
            continue
        if not recovery.broken and recovery.work:
            yield Judgement(name, Verdict.HELD, "No request failed", measured="no errors")
        elif not recovery.broken:
            yield Judgement(name, Verdict.HELD, "No outage for users", measured="no outage")
        elif took is not None:
            what = f"{words} at least" if recovery.at_least else words
            in_time = _judge_time(name, what, took, limit, recovery.held_back)
            yield _unless_by_rollback(run, result, in_time) if name == RECOVER else in_time
        elif result.ending == "finished":
            waited = text.limit(run.waited_for_recovery, "duration")
            line = f"Users were still affected {waited} after the rollback"
            yield Judgement(name, Verdict.VIOLATED, line, measured=NOT_RECOVERED)


def _judge_time(name: str, what: str, took: float, limit: float, uncertainty: float) -> Judgement:
    if limit == math.inf:
        return Judgement(name, Verdict.HELD, f"{what} {text.seconds(took)}", measured=text.seconds(took))
    return judge_duration(name, what, took, limit, uncertainty)


def _unless_by_rollback(run: Recording, result: Result, in_time: Judgement) -> Judgement:
    """Returns `in_time`, unless users recovered only through the rollback of a fault that they should survive."""
    needed = [fault for fault in result.faults if fault.needed_rollback and awaits_recovery(run, fault)]
    if not needed:
        return in_time
    fault, rto = max(needed, key=lambda each: each.lasted), run.experiment.limits.rto
    if rto is None or fault.lasted >= rto:
        line = f"Users recovered only after the rollback, {text.seconds(fault.lasted)} after the fault began"
        return replace(in_time, verdict=Verdict.VIOLATED, headline=line)
    if in_time.verdict is Verdict.VIOLATED or result.ending != "finished":
        return in_time
    return replace(
        in_time, verdict=Verdict.UNKNOWN, headline=why_too_short(fault, rto), measured="not tested"
    )


def why_too_short(fault: Fault, rto: float) -> str:
    """Says that a fault ended before users had recovered, and before the RTO had passed."""
    lasted, limit = text.seconds(fault.lasted), text.limit(rto, "duration")
    return f"RTO not tested: the fault was limited to {lasted}, and users may need up to {limit}"


def _judge_latency(bound: Comparison, users: Users) -> Judgement:
    """Judges the users' p99. Timeouts or a few requests give no percentile, but can still exceed the limit."""
    if (wait := users.p99_wait) is None:
        return Judgement(P99, Verdict.VIOLATED, "No request succeeded during the fault", measured="no answer")
    verdict, took = Verdict.HELD if bound.holds(wait) else Verdict.VIOLATED, text.seconds(wait)
    limit = text.limit(bound.bound, "duration")
    if users.timeout and wait >= users.timeout:
        timeout = text.limit(users.timeout, "duration")
        if bound.bound > users.timeout and verdict is Verdict.HELD:
            return _not_tested(P99, f"requests timed out after {timeout}, below the limit")
        line = f"Requests took more than {timeout} (p99 limit {limit})"
        return Judgement(P99, verdict, line, measured=f"> {timeout}")
    if wait != users.p99:
        return Judgement(P99, verdict, f"The slowest requests took {took} (p99 limit {limit})", measured=took)
    line = f"p99 latency {took}" if verdict is Verdict.HELD else out_of_bound(bound, wait)
    return Judgement(P99, verdict, line, measured=took)


def _at_most(limit: float | None) -> str:
    return "" if limit is None else f"≤ {text.limit(limit, 'duration')}"


def _not_tested(name: str, why: str) -> Judgement:
    return Judgement(
        name, Verdict.UNKNOWN, f"{text.expectation(name)} not tested: {why}", measured="not tested"
    )
