"""What the clients of a workload met. Without a journey, they are the users of the service."""

from dataclasses import replace

from engine.judge.availability.readings import readings, timed_out
from engine.judge.availability.recovery import availability
from engine.judge.recording import Recording
from engine.judge.result import Outage, Recovery, Result
from engine.judge.users.impact import DOWN, ERRORS, SLOWER, UNAFFECTED
from engine.judge.users.totals import measure_users
from engine.judge.users.unused_services import unused_service
from engine.runtime.clock import NS

WORKLOAD = "workload"


def with_clients(run: Recording, checked: Result) -> Result:
    """Returns the result with the workload's clients as its users, where they tell more than the checks.

    On a cluster they do unless the checks saw something worse. Elsewhere they must have seen something worse themselves,
    or be the only ones that use the target.
    """
    if not (run.experiment.workload and checked.users and run.usual_operations):
        return checked
    are_only_users = unused_service(run, checked) == run.target.name
    if checked.users.source == "journeys" and not are_only_users:
        return checked
    calls = run.client_calls
    if not len(calls["writes"]):
        return checked
    own = {kind: readings(samples) for kind, samples in calls.items()}
    timeouts = {kind: timed_out(samples) for kind, samples in calls.items()}
    recovery = replace(
        _recovery_from_write_pauses(run), availability=availability(run.without_own_waits(own["writes"]))
    )
    impact, users = measure_users(run, WORKLOAD, own, [recovery], checked, timeouts)
    if not impact:
        return checked
    if impact == UNAFFECTED and recovery.broken:
        impact = SLOWER
    timeout = run.experiment.workload[1].timeout if users.timed_out else None
    met = replace(checked, impact=impact, users=replace(users, probes=checked.users.probes, timeout=timeout))
    if are_only_users:
        return met
    if len(run.target.nodes) > 1 and checked.users.source == "target":
        return max(met, checked, key=_severity)
    return max(checked, met, key=_severity)


def _severity(result: Result) -> tuple[bool, bool, bool]:
    recovery = result.user_recovery
    stays_down = recovery.broken and recovery.time_to_recover_from_injected is None
    return stays_down, result.impact in (ERRORS, DOWN), recovery.broken


def _recovery_from_write_pauses(run: Recording) -> Recovery:
    """Returns recovery figures in which each pause in writes is an outage. The longest is the recovery time."""
    spacing = run.usual_operations["writes"].spacing / NS
    recovery = Recovery(probe="writes", uncertainty=spacing, time_to_recover_from_healed=0.0)
    if not (pauses := run.write_pauses):
        return recovery
    recovery = replace(
        recovery,
        broken=True,
        time_to_detect=(pauses[0][0] - run.first_injection) / NS + spacing,
        outages=tuple(_outage(run, start, end, spacing) for start, end in pauses),
        own_wait=sum(run.own_wait_in(*pause) for pause in pauses) / NS,
    )
    if recovery.outages[-1].end is None:
        return replace(recovery, time_to_recover_from_healed=None)
    start, end = max(pauses, key=lambda pause: pause[1] - pause[0])
    return replace(
        recovery,
        worst_outage=round((end - start) / NS, 6),
        time_to_recover_from_injected=round((end - start - run.own_wait_in(start, end)) / NS, 6),
        time_to_recover_from_healed=round(max(_after_rollback(run, *pause) for pause in pauses) / NS, 6),
        recovered_at=run.at(end),
    )


def _outage(run: Recording, start: int, end: int, spacing: float) -> Outage:
    if end == run.end:
        return Outage(run.at(start), None, None, spacing)
    return Outage(run.at(start), run.at(end), round((end - start) / NS, 6), spacing)


def _after_rollback(run: Recording, start: int, end: int) -> int:
    """Returns for how many ns the pause went on after all faults before it were rolled back."""
    rolled_back = max(healed or run.end for injected, healed in run.windows if injected < end)
    return max(end - max(start, rolled_back), 0)
