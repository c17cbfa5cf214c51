"""Compares each expectation of an experiment with what was measured, and returns a judgement for it."""

import math
from collections.abc import Mapping, Sequence

from engine import undo
from engine.checkers.shared.anomalies import ONE_HOLDER
from engine.experiment import Experiment
from engine.experiment.objectives import Objectives
from engine.experiment.tolerance import Comparison
from engine.formats import text
from engine.formats.text import display_word
from engine.judge.availability.readings import Readings
from engine.judge.availability.recovery import Recovery, measures
from engine.judge.result import Fault, Gap, Operations
from engine.records.verdict import Judgement, Verdict

ONE_COPY = "linearizable"
MIN_MEASURED = 0.5  # the share of a run that must have checks
LOW_RATE = 0.4  # seconds between two checks, above which a limit may fall between them
NOT_RECOVERED = "not recovered"  # measured where the steady state never came back
NO_OUTAGE = "no outage"  # measured where it was never lost
END_IN_DOUBT = "recovery not seen"  # replaces NOT_RECOVERED if a gap or an overloaded host may be the cause
MEASURED = {"availability": "availability", "p50": "p50 latency", "p99": "p99 latency", "max": "max latency"}
BY_CHECKS = {"linearizable": "Linearizability", "isolation": "Isolation", "staleness": "Staleness"}


def expectations(
    experiment: Experiment,
    recoveries: Sequence[Recovery],
    raw: Mapping[str, Readings],
    judged: Mapping[str, Readings],
    operations: Operations | None,
    ending: str,
    checks: Sequence[Judgement] = (),
    waited: float = 0.0,
) -> list[Judgement]:
    """Judges each limit in the experiment's `expect` on recovery, availability, latency and data.

    `recoveries` has the recovery of each probe from each fault. `raw` and `judged` have the readings of each probe, as
    in `Recording.readings` and `Recording.judged`. `waited` is the seconds that the run waited for a recovery, by
    default its timeout.
    """
    expect = experiment.expect
    judgements = []
    if experiment.faults:
        limit = experiment.recovery.timeout if expect.recover_within is None else expect.recover_within
        judgements.append(
            _judge_recovery_time(
                experiment,
                recoveries,
                limit,
                waited or experiment.recovery.timeout,
                finished=ending == "finished",
            )
        )
    if expect.recover_after_rollback is not None:
        judgements.append(_judge_recovery_after_rollback(recoveries, expect.recover_after_rollback, ending))
    if expect.detect_within is not None:
        judgements.append(_judge_time_to_detect(recoveries, expect.detect_within))
    for bound in (expect.availability, expect.p99):
        if bound is not None:
            source = judged if bound.measure == "availability" else raw
            judgements.append(_judge_bound(bound, [measures(r).get(bound.measure) for r in source.values()]))
    if expect.loss:
        judgements.append(_judge_lost_writes(expect.loss, operations, checks))
    if expect.linearizable:
        judgements.append(_judge_by_checker("linearizable", ONE_COPY, ("linearizable",), checks))
    if expect.exclusive_lock:
        judgements.append(_judge_lock(checks))
    if expect.isolation is not None:
        judgements.append(
            _judge_by_checker("isolation", expect.isolation, ("list-append", "rw-register"), checks)
        )
    if expect.max_staleness is not None:
        at_most = f"≤ {text.seconds(expect.max_staleness)}"
        judgements.append(_judge_by_checker("staleness", at_most, ("staleness",), checks))
    return judgements


def _judge_by_checker(
    name: str, expected: str, checkers: tuple[str, ...], checks: Sequence[Judgement]
) -> Judgement:
    """Judges an expectation by the result of one of these checkers. It is not tested if none of them ran."""
    check = next((check for check in checks if check.name in checkers), None)
    if check is None:
        why = f"{BY_CHECKS[name]} not tested: needs another workload"
        return Judgement(name, Verdict.UNKNOWN, why, expected, "not tested")
    return Judgement(name, check.verdict, check.headline, expected, check.measured or check.verdict.value)


def _judge_lock(checks: Sequence[Judgement]) -> Judgement:
    """Judges whether only one client held the lock at a time, by the result of the checker `lock`."""
    check = next((check for check in checks if check.name == "lock"), None)
    if check is None or check.verdict is Verdict.UNKNOWN:
        return not_tested("lock", check.headline if check else "needs the workload lock", ONE_HOLDER)
    return Judgement("lock", check.verdict, check.headline, ONE_HOLDER, check.measured)


def _judge_recovery_time(
    experiment: Experiment, recoveries: Sequence[Recovery], limit: float, waited: float, *, finished: bool
) -> Judgement:
    """Judges the longest recovery time of any probe from any fault against the limit, in seconds."""
    limit_text = "" if limit == math.inf else text.limit(limit, "duration")

    def judgement(verdict: Verdict, headline: str, measured: str) -> Judgement:
        return Judgement(
            "recovers", verdict, headline, f"≤ {limit_text}" if limit_text else "recovers", measured
        )

    stays_broken = finished and any(recovery.broken and recovery.longest is None for recovery in recoveries)
    if len(recoveries) < len(experiment.faults) and not stays_broken:
        why = "Recovery not tested: not every fault was injected"
        return judgement(Verdict.UNKNOWN, why, "not tested")
    broken = [recovery for recovery in recoveries if recovery.broken]
    if not broken:
        return judgement(Verdict.HELD, "Stayed in steady state", NO_OUTAGE)
    times = [recovery.longest for recovery in broken if recovery.longest is not None]
    if len(times) < len(broken):
        if not finished:
            return judgement(Verdict.UNKNOWN, "Recovery not tested: the run ended too early", "not measured")
        headline = f"Not recovered within {text.limit(waited, 'duration')}"
        return judgement(Verdict.VIOLATED, headline, NOT_RECOVERED)
    took, uncertainty = max(times) / 1e9, max(recovery.uncertainty for recovery in broken) / 1e9
    measured = text.seconds(took)
    if took <= limit:
        return judgement(Verdict.HELD, f"Recovered in {measured}", measured)
    may_have_met_limit_between_checks = uncertainty > LOW_RATE and took - uncertainty <= limit
    if may_have_met_limit_between_checks:
        return judge_duration("recovers", "Recovery took", took, limit, uncertainty)
    return judgement(Verdict.VIOLATED, f"Recovery took {measured} (limit {limit_text})", measured)


def _judge_recovery_after_rollback(recoveries: Sequence[Recovery], limit: float, ending: str) -> Judgement:
    """Judges the longest time from a rollback to the steady state against the limit, in seconds."""
    name, limit_text = "recovery after rollback", text.limit(limit, "duration")
    times = [recovery.from_healed for recovery in recoveries if recovery.from_healed is not None]
    if not recoveries or (len(times) < len(recoveries) and ending != "finished"):
        return not_tested(name, "no complete rollback", f"≤ {limit_text}")
    if len(times) < len(recoveries):
        return Judgement(
            name, Verdict.VIOLATED, "Not recovered after rollback", f"≤ {limit_text}", NOT_RECOVERED
        )
    uncertainty = max(recovery.held_back for recovery in recoveries) / 1e9
    return judge_duration(name, "Recovery after rollback took", max(times) / 1e9, limit, uncertainty)


def judge_duration(name: str, what: str, took: float, limit: float, uncertainty: float = 0.0) -> Judgement:
    """Judges a time against its limit, in seconds. The headline begins with the words in `what`.

    The time may be too long by `uncertainty`. If the limit lies within that range, the verdict is inconclusive.
    """
    limit_text, measured = text.limit(limit, "duration"), text.seconds(took)
    if took <= limit:
        return Judgement(name, Verdict.HELD, f"{what} {measured}", f"≤ {limit_text}", measured)
    if took - uncertainty <= limit:
        span = f"{text.seconds(max(took - uncertainty, 0))} to {measured}"
        headline = f"{what} {span}, so it may have missed the limit of {limit_text}"
        return Judgement(name, Verdict.UNKNOWN, headline, f"≤ {limit_text}", span)
    return Judgement(
        name, Verdict.VIOLATED, f"{what} {measured} (limit {limit_text})", f"≤ {limit_text}", measured
    )


def not_tested(name: str, why: str, expected: str) -> Judgement:
    """Returns the inconclusive judgement for a limit that could not be measured."""
    return Judgement(name, Verdict.UNKNOWN, f"{sentence(name)} not tested: {why}", expected, "not tested")


def _judge_time_to_detect(recoveries: Sequence[Recovery], limit: float) -> Judgement:
    """Judges the longest time from an injection to the first failed check against the limit, in seconds."""
    limit_text = text.limit(limit, "duration")
    times = [recovery.detect for recovery in recoveries if recovery.detect is not None]
    if not times:
        why = "Detection not tested: stayed in steady state"
        return Judgement("detects", Verdict.UNKNOWN, why, f"≤ {limit_text}", "nothing to detect")
    return judge_duration("detects", "Detected after", max(times) / 1e9, limit)


def _judge_bound(bound: Comparison, values: list[float | None]) -> Judgement:
    """Judges the worst availability or latency of the probes against the bound. `values` has one for each probe."""
    name = sentence(MEASURED[bound.measure])
    known = [v for v in values if v is not None]
    has_unmeasured_probe = len(known) < len(values)
    if has_unmeasured_probe and all(map(bound.holds, known)):
        why = f"{name} not tested: nothing was measured"
        return Judgement(bound.measure, Verdict.UNKNOWN, why, bound.text(), "unknown")
    worst = min(known) if bound.sign in (">=", ">") else max(known)
    measured = text.quantity(worst, bound.unit)
    if bound.holds(worst):
        return Judgement(bound.measure, Verdict.HELD, f"{name} {measured}", bound.text(), measured)
    return Judgement(
        bound.measure, Verdict.VIOLATED, sentence(out_of_bound(bound, worst)), bound.text(), measured
    )


def sentence(line: str) -> str:
    """Capitalizes the line, unless it begins with a name such as `p99`."""
    return line if line[1:2].isdigit() else text.capitalize(line)


def out_of_bound(bound: Comparison, value: float | None) -> str:
    """Words a missed bound, as in `availability 53.7% (min 60%)` or `p99 latency 820 ms (limit 500 ms)`."""
    kind = "min" if bound.sign in (">=", ">") else "limit"
    measured = "not measured" if value is None else text.quantity(value, bound.unit)
    return f"{MEASURED[bound.measure]} {measured} ({kind} {text.limit(bound.bound, bound.unit)})"


def lost_writes(operations: Operations) -> str:
    """Words the number of lost writes, as in `37 of 1,779 acknowledged writes lost`."""
    if operations.overwritten and not operations.lost:
        checked = text.count(operations.checked or 0, "checked write")
        return f"0 of {checked} lost ({operations.overwritten:,} more were overwritten)"
    return (
        f"{operations.lost or 0:,} of {text.count(operations.acknowledged or 0, 'acknowledged write')} lost"
    )


def _judge_lost_writes(
    allowed: Objectives, operations: Operations | None, checks: Sequence[Judgement]
) -> Judgement:
    """Judges the acknowledged writes that were lost, by their number and by their time."""
    expected = allowed.loss_in_words or "0 lost"
    if not operations or not operations.acknowledged or operations.lost is None:
        reasons = [check.headline for check in checks if check.verdict is Verdict.UNKNOWN]
        if not operations:
            why = "no workload"
        elif not operations.acknowledged:
            why = "none acknowledged"
        else:
            why = reasons[0] if reasons else "not checked"
        return Judgement(
            "lost writes", Verdict.UNKNOWN, f"Lost writes not tested: {why}", expected, "unknown"
        )
    line, measured = lost_writes(operations), f"{operations.lost:,} lost"
    is_allowed = allowed.allows_loss(operations.lost, operations.lost_span)
    if is_allowed is None:
        why = f"{line}, but the time of that loss is unknown"
        return Judgement("lost writes", Verdict.UNKNOWN, why, expected, measured)
    if allowed.rpo and operations.lost_span:
        measured += f" over {text.seconds(operations.lost_span)}"
    return Judgement(
        "lost writes", Verdict.HELD if is_allowed else Verdict.VIOLATED, line, expected, measured
    )


def clean(faults: Sequence[Fault]) -> Judgement:
    """Judges whether the rollback of every fault was verified."""
    expected = "all faults rolled back"
    if not faults:
        return Judgement("clean", Verdict.HELD, "No faults injected", expected, "no faults")
    state = undo.worst_state(fault.state for fault in faults)
    if state == "clean":
        return Judgement("clean", Verdict.HELD, "All faults rolled back", expected, display_word(state))
    has_failed = state == "stuck"
    unclean = (fault for fault in faults if fault.state != "clean")
    remaining = next(fault for fault in unclean if fault.state == "stuck" or not has_failed)
    where = f"on {text.join(remaining.nodes)}" if remaining.nodes else ""
    if has_failed:
        line = f"Rollback failed: {remaining.name} active {where}".strip()
        return Judgement("clean", Verdict.VIOLATED, line, expected, display_word(state))
    return Judgement(
        "clean",
        Verdict.UNKNOWN,
        f"Rollback not verified: {remaining.name} {where}".strip(),
        expected,
        display_word(state),
    )


def in_effect(fault: Fault) -> Judgement:
    """Returns the inconclusive judgement for a fault that had no effect, or that ended long before its time."""
    why = f"{text.capitalize(fault.name)} not tested: {fault.untested}"
    return Judgement("in effect", Verdict.UNKNOWN, why, "faults in effect until their end", fault.untested)


def judge_coverage(gaps: Sequence[Gap], duration: float) -> Judgement:
    """Judges whether enough of the run has checks, since a gap is no evidence of a steady state."""
    unmeasured = sum(gap.to - gap.from_ for gap in gaps)
    expected = f"checks for at least {text.share(MIN_MEASURED)} of the run"
    share = text.share(1 - unmeasured / duration)
    if unmeasured <= (1 - MIN_MEASURED) * duration:
        return Judgement("measured", Verdict.HELD, f"Checked for {share} of the run", expected, share)
    why = f"Not measured: this machine was too busy for {text.seconds(unmeasured)}"
    return Judgement("measured", Verdict.UNKNOWN, why, expected, share)


def rollback_details(faults: Sequence[Fault]) -> str:
    """Words the faults that were left behind, or else what the system showed after the rollbacks."""
    remaining = [fault for fault in faults if fault.state != "clean"]
    if remaining:
        return "; ".join(f"{fault.line}: {display_word(fault.state)}, {fault.text}" for fault in remaining)
    return "; ".join(dict.fromkeys(fault.text for fault in faults if fault.text)) or "no faults injected"
