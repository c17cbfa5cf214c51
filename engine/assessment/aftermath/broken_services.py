"""Which services a run has left broken, and the words for it."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.assessment import paths
from engine.assessment.call_question import steps as each_call
from engine.assessment.diagnosis.stopped_effects import final_exits
from engine.assessment.plan_parts import Plan, Step
from engine.assessment.progress.question_answers import stays_broken
from engine.formats import text
from engine.judge.result import Result
from engine.target import WORKER


class Broken(NamedTuple):
    services: tuple[str, ...]
    sentence: str  # without a period


def find_broken_now(
    plan: Plan, step: Step, result: Result, since: Sequence[tuple[Step, Result]], restarted: set[str]
) -> Broken:
    """Returns the services that are broken now, by `result` and by the failed runs `since` it.

    A run may reset connections before its first fault, and so break the callers of its own step.
    """
    earlier = find_broken_after(plan, step, result, restarted)
    gone = since[-1][1].not_running
    if gone and stays_broken(result) and set(gone) == set(earlier.services):
        return earlier  # which also names the fault
    if gone:
        return Broken(gone, f"{text.join(gone)} {'is' if len(gone) == 1 else 'are'} no longer running")
    resetting = (own for own, run in since if own.questions and run.own_load and run.own_load.reset)
    if names := tuple(dict.fromkeys(name for own in resetting for name in own.callers)):
        suspects = tuple(dict.fromkeys([*names, *earlier.services]))
        return Broken(
            suspects, f"The application fails since chaosboard reset the connections of {text.join(names)}"
        )
    return earlier


def find_broken_after(plan: Plan, step: Step, result: Result, restarted: set[str]) -> Broken:
    """Returns the services that a run left broken. A service is blamed only for its own exit or failed check. Without
    either, any caller of the step may be the cause.
    """
    title = f" “{step.title}”" if step.questions else ""
    since = f" after{title}" if title else ""
    if left := [fault.text for fault in result.faults if fault.state == "unverified" and fault.text]:
        return Broken((step.service,), f"{step.service} is still broken{since}: {left[0].rstrip('.')}")
    callers = each_call.callers_left_broken(result) or step.callers or (step.service,)
    if names := tuple(name for name in crashed_services(result) if name not in restarted):
        return Broken(names, f"{text.join(names)} crashed{f' during{title}' if title else ''}")
    if names := tuple(name for name in _failing_root_causes(plan, step, result) if name not in restarted):
        return Broken(names, f"{text.join(names)} {'is' if len(names) == 1 else 'are'} still broken{since}")
    suspects = tuple(
        dict.fromkeys([*crashed_services(result), *_failing_root_causes(plan, step, result), *callers])
    )
    return Broken(suspects, f"The application does not work{since}")


def crashed_services(result: Result) -> list[str]:
    """Returns the services that a crash left down. A child process counts only if the health check fails."""
    down = _services_with_failed_check(result)
    gone = (row["service"] for row in final_exits(result) if not row.get("worker") or row["service"] in down)
    return list(dict.fromkeys([*gone, *(each.service for each in result.stopped if each.crashed)]))


def _services_with_failed_check(result: Result) -> list[str]:
    checks = (probe for probe in result.probes if not probe.journey and not probe.in_doubt)
    failing = (p.service or result.target for p in checks if any(o.end is None for o in p.outages))
    return list(dict.fromkeys([*failing, *(each.service for each in result.stopped)]))


def _failing_root_causes(plan: Plan, step: Step, result: Result) -> list[str]:
    """Returns the services with a failed health check, except those that may only reflect a failure behind them: in
    another failing service, or in the caller that met the fault.
    """
    failing = _services_with_failed_check(result)
    callers = each_call.callers_left_broken(result) if each_call.is_call_step(step) else step.callers

    def is_in_front(name: str) -> bool:
        behind = {*failing, *(() if name in callers else callers)} - {name}
        return paths.service(plan, name).kind != WORKER and any(paths.path(plan, name, n) for n in behind)

    return [name for name in failing if not is_in_front(name)]
