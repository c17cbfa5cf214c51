"""Whether the faults of a run have answered their questions."""

from collections.abc import Sequence

from engine.assessment.cluster import measured
from engine.assessment.diagnosis.stopped_effects import first_stopping_fault, has_left_jobs_waiting
from engine.assessment.plan_parts import HELD_CALLS, Step
from engine.formats import text
from engine.judge.fault_effects.traffic_signs import host_bans
from engine.judge.result import Fault, Result
from engine.judge.result_parts.journey_result import FAILED, UNAFFECTED, UNTESTED, JourneyUnderFault
from engine.records.causes import Cause, Reason
from engine.records.verdict import Verdict

MIN_STALL = 1.0  # seconds without checks or passes, from which on they may spoil a fault
MAX_STALLED = 0.1  # share of a fault's time
AFTERMATH = 5.0  # seconds after a rollback in which a stall may be why the application stays broken
UNDER_WAY = 1.0  # seconds before an injection in which a pass that it hits may have begun
NO_EFFECT = "The fault had no effect"
RATE_LIMIT = "A rate limit may have rejected"
# The remedies for a question that lacks its answer only for some of the journeys
JOURNEY_REMEDIES = {
    Cause.BUSY_HOST: "Assess again on a less busy host.",
    Cause.NO_REQUEST: "Raise the rate of that journey, or allow longer faults.",
}


def reasons_unanswered(step: Step, result: Result) -> dict[str, str]:
    """Maps each question whose fault was injected to the reason why it has no answer, or to "" if it has one."""
    if step.writes_data:
        has_begun = result.started and (result.faults or not step.document["faults"])
        return dict.fromkeys(step.asked, _why_unchecked(result)) if has_begun else {}
    faults: dict[str, list[Fault]] = {}
    for fault in result.faults:
        if question := step.question(fault.id):
            faults.setdefault(question, []).append(fault)
    if result.traced_arrows and result.ending == "finished":  # the table lists its own gaps
        first = result.traced_arrows[0]
        is_part = len(result.traced_arrows) < len(step.questions) and not (first.stopped or first.continues)
        return dict.fromkeys(faults, "The run tested only some of the calls." if is_part else "")
    if step.key == HELD_CALLS and result.ending == "finished":  # `hanging` asks what it leaves open
        cut = (f for f in result.faults if f.untested_cause == Cause.CUT_SHORT and not f.ended_by_restart)
        return dict.fromkeys(faults, next(map(_why_untested, cut), ""))
    return {question: _why_spoiled(step, pulses, result) for question, pulses in faults.items()}


def _why_unchecked(result: Result) -> str:
    """Returns why a run under a workload gave no answer, or "". A lost write counts even after an early end."""
    if measured.count_lost_writes(result) or (result.locks and result.locks.overlaps):
        return ""
    if result.ending != "finished":
        return f"The run ended early: {text.uncapitalize(result.ending_reason.rstrip('.'))}."
    if measured.why_not_recovered(result):
        return ""
    if leak := why_leaked(result):
        return leak
    if untested := next((fault.untested for fault in result.faults if fault.untested), ""):
        return f"The fault did not work as planned: {untested}."
    if result.locks:  # its rule tells whether the lock was tested
        return ""
    return "The data could not be read at the end." if measured.count_lost_writes(result) is None else ""


def _why_spoiled(step: Step, pulses: Sequence[Fault], result: Result) -> str:
    """Returns why the faults of one question gave no usable answer, such as a stall, or "" if they did."""
    if result.ending != "finished":
        return f"The run ended early: {text.uncapitalize(result.ending_reason.rstrip('.'))}."
    last = pulses[-1]
    if last == result.faults[-1] and (ban := describe_host_ban(result)):
        return ban
    if last == result.faults[-1] and (refusal := _refused_login_error(result)):
        return f"The login was refused at {refusal.rstrip('.')}."
    start, end = pulses[0].injected_at, last.healing_at or last.healed_at or last.injected_at
    if (stop := first_stopping_fault(result)) and stop.injected_at < start:
        return "A data check had stopped finding new data after an earlier fault."
    if has_left_jobs_waiting(last, result):
        return "Jobs may still have been waiting when a later fault ended a process."
    later = [fault.injected_at for fault in result.faults if fault.injected_at > last.injected_at]
    for rejected in result.own_load.rejections if result.own_load else ():
        if not later or rejected.at < min(later):
            return Reason(f"{RATE_LIMIT} {rejected.of}: {rejected.error.rstrip('.')}.", Cause.RATE_LIMIT)
    allowed = max(MIN_STALL, MAX_STALLED * (end - start))
    if last == result.faults[-1] and stays_broken(result):  # one stall can break a connection for good
        end, allowed = end + AFTERMATH, MIN_STALL
    stalled = sum(max(0.0, min(gap.to, end) - max(gap.from_, start)) for gap in result.unmeasured)
    if stalled >= allowed:
        return f"This machine stalled for {text.seconds(stalled)} of the fault."
    if all(f.untested and not f.ended_by_restart for f in pulses) or last.untested_cause == Cause.NO_HITS:
        return _why_untested(last)
    if step.lost_place and (part := next((fault for fault in pulses if fault.untested), None)):
        return _why_untested(part)
    if failing := _failing_before(start, result):
        return f"{text.capitalize(text.join(failing))} failed before the fault."
    ids = {fault.id for fault in pulses}
    under = [each for journey in result.journeys for each in journey.faults if each.fault in ids]
    if {each.impact for each in under} != {UNTESTED}:
        return next(iter(unknown_journeys(step, pulses, result).values()), "")
    if result.doubt and any(each.passes for each in under):
        return f"Can't tell what the fault did: {result.doubt}."
    return "No request was sent while the fault was active."


def unknown_journeys(step: Step, pulses: Sequence[Fault], result: Result) -> dict[str, Reason]:
    """Returns why the faults of one question tell nothing about a journey, by the journey's name."""
    ids, unknown = {fault.id for fault in pulses}, {}
    for journey in result.journeys:
        name = step.journeys.get(journey.name, journey.name)
        under = [each for each in journey.faults if each.fault in ids]
        if any(is_in_doubt(each, result) for each in under):
            why = f"Can't tell what the fault did to journey {name}: {result.doubt}."
            unknown[name] = Reason(why, Cause.BUSY_HOST)
        elif under and not any(each.passes for each in under):
            why = f"Journey {name} sent no request while the fault was active."
            unknown[name] = Reason(why, Cause.NO_REQUEST)
    return unknown


def is_in_doubt(under: JourneyUnderFault, result: Result) -> bool:
    """Returns whether requests failed, but the verdict excused that because of overload or a gap."""
    had_outage = not under.recovered or under.time_to_recover_from_injected is not None
    has_failed = had_outage or under.availability not in (1, None)
    return bool(result.doubt) and has_failed and under.impact not in (FAILED, UNAFFECTED)


def why_leaked(result: Result) -> str:
    """Returns a sentence if traffic got past a fault of the run. Such a run closes no finding."""
    return next((_why_untested(f) for f in result.faults if f.untested_cause == Cause.LEAKED), "")


def _why_untested(fault: Fault) -> Reason:
    if fault.untested_cause == Cause.LEAKED:
        return Reason(f"The fault did not hold: {fault.untested}.", Cause.LEAKED)
    if fault.untested_cause == Cause.CUT_SHORT:  # as after a stall of the run itself
        return Reason(f"The fault did not last: {fault.untested}.", Cause.CUT_SHORT)
    if fault.untested_cause == Cause.UNREAD:
        return Reason(f"The fault {fault.untested}.", Cause.UNREAD)
    return Reason(f"{NO_EFFECT}: {fault.untested}.", Cause.NO_EFFECT)


def _refused_login_error(result: Result) -> str:
    """Returns the error of a refused login, if nothing else kept the run from recovering."""
    is_down = any(outage.end is None for p in result.probes if not p.journey for outage in p.outages)
    return result.own_load.refused_login if result.own_load and stays_broken(result) and not is_down else ""


def _failing_before(injected: float, result: Result) -> list[str]:
    """Returns the journeys whose outage began before the fault could meet them, and lasted into it."""
    usual = {journey.name: journey.usual_p99 or 0.0 for journey in result.journeys}
    return [
        f"journey {probe.probe}"
        for probe in result.probes
        if probe.journey
        for since in [injected - max(UNDER_WAY, 2 * usual.get(probe.probe, 0.0))]
        if any(o.start < since and (o.end is None or o.end > injected) for o in probe.outages)
    ]


def stays_broken(result: Result) -> bool:
    """Returns whether a probe or a journey still failed at the end of the run's recovery timeout."""
    return any(row.name == "recovery" and row.verdict is Verdict.VIOLATED for row in result.evidence)


def describe_host_ban(result: Result) -> str:
    """Returns the message and remedy if a server has banned its client's host, which no restart fixes, or ""."""
    return next(
        (f"{row.headline.rstrip('.')}." for row in result.expectations if row.name == host_bans.NAME), ""
    )


def has_exited_node(result: Result) -> bool:
    """Returns whether a node exited during the run and had not come back by its end."""
    return bool(exited_services(result))


def exited_services(result: Result) -> list[str]:
    rows = result.measurements.get("exits", ())
    return [row["service"] for row in rows if row["back_at"] is None and not row.get("worker")]
